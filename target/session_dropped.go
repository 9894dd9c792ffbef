package target

import (
	"errors"
	"maps"
	"sync"
	"time"
)

const (
	// droppedLifetime is how long a session that has ended without a logout is remembered. Initiators try to log in
	// again every few seconds, so this covers a switch that restarts.
	droppedLifetime = 2 * time.Minute
	// maxDropped bounds the table. While it is full, further sessions are not recorded.
	maxDropped = 4096
)

type droppedKey struct{ initiator, target string }

// DroppedSession is a session that has recently ended without a logout.
type DroppedSession struct {
	Login
	ExpiresIn time.Duration // how much longer it is remembered
}

type droppedSession struct {
	login Login
	ended time.Time
}

// droppedSessions remembers the sessions that have ended without a logout. Its zero value is empty.
type droppedSessions struct {
	mu  sync.Mutex // guards all
	all map[droppedKey]droppedSession
}

// recordEnd notes the end of a session. A logout also ends what is remembered of the initiator's earlier sessions.
func (d *droppedSessions) recordEnd(l Login, cause error, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.all == nil {
		d.all = map[droppedKey]droppedSession{}
	}

	if len(d.all) == maxDropped {
		d.expire(now)
	}

	key := droppedKey{l.Initiator, l.Target}
	delete(d.all, key)

	if !errors.Is(cause, ErrLogout) && len(d.all) < maxDropped {
		d.all[key] = droppedSession{l, now}
	}
}

// expire is called with mu.
func (d *droppedSessions) expire(now time.Time) {
	maps.DeleteFunc(d.all, func(_ droppedKey, s droppedSession) bool { return now.Sub(s.ended) > droppedLifetime })
}

func (d *droppedSessions) list(now time.Time) (all []DroppedSession) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.expire(now)
	for _, s := range d.all {
		all = append(all, DroppedSession{s.login, droppedLifetime - now.Sub(s.ended)})
	}

	return all
}

// DroppedSessions returns the logins of the sessions that have recently ended without a logout, in no order. Their
// initiators have probably just lost the connection, and will come back.
func (s *Server) DroppedSessions() []DroppedSession { return s.dropped.list(time.Now()) }

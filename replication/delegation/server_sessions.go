package delegation

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// dialWait is how long one attempt to open a session may take.
	dialWait = 3 * time.Second
	// generationWait is how long a mirror waits until the leader has told a node about its generation. Sending the
	// generations is the first thing that the leader does when a node has restarted.
	generationWait = 2 * time.Second
	// generationPollPause is the pause between two queries whether the node knows the generation.
	generationPollPause = 20 * time.Millisecond
)

// sessionPool has the sessions with other nodes, and with this one, under one epoch. All mirrors of the epoch share
// them.
type sessionPool struct {
	dialer peer.ServerDialer
	epoch  peer.Epoch
	users  int // mirrors that use the sessions; guarded by Server.mu

	ctx  context.Context // ends when the sessions are closed
	stop context.CancelFunc
	work sync.WaitGroup

	mu  sync.Mutex // guards all
	all map[ids.Node]*dialAttempt
}

// dialAttempt is an attempt to open a session, and then the session.
type dialAttempt struct {
	ended   chan struct{} // closed when the attempt has ended; then the fields below are set, and never change
	session peer.Session  // nil if err is set
	err     error
}

func newSessions(d peer.ServerDialer, e peer.Epoch) *sessionPool {
	s := &sessionPool{dialer: d, epoch: e, all: map[ids.Node]*dialAttempt{}}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// isOver tells whether the attempt has failed, or its session has ended.
func (a *dialAttempt) isOver() bool {
	select {
	case <-a.ended:
	default:
		return false
	}
	if a.err != nil {
		return true
	}
	select {
	case <-a.session.Done():
		return true
	default:
		return false
	}
}

// get returns the session with a node. If there is none, it makes an attempt to open one, or waits for the attempt
// that is under way. The result isNew is false if the attempt had already ended, so that the session comes from the
// cache.
func (s *sessionPool) get(ctx context.Context, n ids.Node) (p peer.Session, isNew bool, err error) {
	s.mu.Lock()
	a := s.all[n]
	if s.ctx.Err() != nil {
		s.mu.Unlock()
		return nil, true, peer.ErrLost
	}
	if a == nil || a.isOver() {
		a = &dialAttempt{ended: make(chan struct{})}
		s.all[n] = a
		s.work.Go(func() { s.open(n, a) })
	}
	s.mu.Unlock()
	select {
	case <-a.ended:
		return a.session, false, a.err
	default:
	}
	select {
	case <-a.ended:
		return a.session, true, a.err
	case <-ctx.Done():
		return nil, true, context.Cause(ctx)
	}
}

func (s *sessionPool) open(n ids.Node, a *dialAttempt) {
	defer close(a.ended)
	ctx, cancel := context.WithTimeout(s.ctx, dialWait)
	defer cancel()
	a.session, a.err = s.dialer.OpenServer(ctx, n, s.epoch)
}

// close closes all sessions. Commands that are under way end with peer.ErrLost.
func (s *sessionPool) close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.work.Wait()
	for _, a := range s.all {
		if a.err == nil {
			a.session.Close()
		}
	}
}

// serviceSessions gives the mirror of one service its sessions. It implements mirror.Sessions.
type serviceSessions struct {
	*sessionPool
	id Service
}

// Session returns a session with the node n, once that node has confirmed that it accepts the service's epoch and
// generation. If the leader has not announced these to the node yet, Session retries for up to generationWait.
func (l serviceSessions) Session(ctx context.Context, n ids.Node) (peer.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, generationWait)
	defer cancel()
	for {
		s, isNew, err := l.get(ctx, n)
		if err == nil {
			err = l.confirm(ctx, s)
		}
		wasDead := errors.Is(err, peer.ErrLost) && !isNew // a new session may succeed
		switch {
		case err == nil:
			return s, nil
		case !wasDead && !errors.Is(err, peer.ErrNotAnnounced):
			return nil, err
		}
		select {
		case <-time.After(generationPollPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// confirm asks the node of a session whether it accepts commands of the service.
func (l serviceSessions) confirm(ctx context.Context, s peer.Session) error {
	c := peer.Command{Kind: peer.ConfirmEpoch, Volume: l.id.Volume, Generation: l.id.Generation}

	return peer.DoUntil(ctx, s, c).Err
}

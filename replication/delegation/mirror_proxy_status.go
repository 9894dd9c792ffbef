package delegation

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/replication/mirror"
)

const (
	// statusWait is how long Status waits for the server.
	statusWait = 200 * time.Millisecond
	// statusAge is how long Status returns a cached status without asking the server again.
	statusAge = 100 * time.Millisecond
)

// statusCache has what a server has last said about all its mirrors. So a caller that lists all volumes waits for at
// most one answer, or one timeout, for each server.
type statusCache struct {
	// turn is a lock in the form of a channel with capacity 1. It guards the fields below.
	turn    chan struct{}
	channel Channel   // the channel of the last status query
	asked   time.Time // when the last status query ended
	all     map[Service]mirror.Status

	isExpired atomic.Bool // the next query asks the server, however new the cache is; it needs no lock
}

// Status returns the state of the mirror as the server reports it. If the server does not answer within statusWait,
// Status returns the last state that it has received.
func (m *Mirror) Status() mirror.Status {
	now, isKnown := m.fetchStatus()
	m.o.mu.Lock()
	defer m.o.mu.Unlock()
	if isKnown {
		// Callers compare scrub reports by pointer, so an unchanged report has to keep its old pointer.
		if last := m.status.Scrubbed; last != nil && now.Scrubbed != nil && last.Began.Equal(now.Scrubbed.Began) {
			now.Scrubbed = last
		}
		m.status = now
	}
	return m.status
}

// fetchStatus asks the server for the status of all its mirrors, unless it was asked a moment ago. It returns the
// newest status of this mirror that the server has sent.
func (m *Mirror) fetchStatus() (_ mirror.Status, isKnown bool) {
	m.o.mu.Lock()
	s := m.o.statuses[m.Server()]
	if s == nil {
		s = &statusCache{turn: make(chan struct{}, 1)}
		m.o.statuses[m.Server()] = s
	}
	c := m.h.c
	order, isOpen := TaskBatch{Channel: c.id, Server: c.process, Status: true}, c.state != closed
	m.o.mu.Unlock()

	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if isOpen && (s.isExpired.Swap(false) || s.channel != order.Channel || time.Since(s.asked) >= statusAge) {
		ctx, cancel := context.WithTimeout(context.Background(), statusWait)
		defer cancel()
		var a TaskAck
		if err := m.o.cfg.Call(ctx, m.Server(), order, &a); err == nil {
			s.all = make(map[Service]mirror.Status, len(a.Status))
			for _, x := range a.Status {
				s.all[x.Service] = x.Status
			}
		}
		s.channel, s.asked = order.Channel, time.Now()
	}
	status, isKnown := s.all[m.h.id]
	return status, isKnown
}

// expireStatus makes the next Status ask the server, so that the status after a drain includes the last writes.
func (m *Mirror) expireStatus() {
	m.o.mu.Lock()
	defer m.o.mu.Unlock()

	if s := m.o.statuses[m.Server()]; s != nil {
		s.isExpired.Store(true)
	}
}

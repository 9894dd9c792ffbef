package target

import (
	"context"
	"net"
	"time"
)

// Repeated is the table of refusals that were logged.
type Repeated = loggedRefusals

// Known gives tests access to loggedRefusals.isRecent.
func (r loggedRefusals) Known(l Login, err error, now time.Time) bool { return r.isRecent(l, err, now) }

// Free returns how much memory of the budget is free.
func (s *Server) Free() (small, large int64) {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.budget.small.Load(), s.budget.large
}

// Backlog returns how many bytes waiting commands hold.
func (s *Server) Backlog() int64 { return s.budget.backlog.used.Load() }

// LeaveHalfSent brings every session into the state in which the reader has begun to send the response of a task that
// holds n bytes, and the writer has ended before it could send the rest. The sessions must be idle when it is called.
func (s *Server) LeaveHalfSent(n int64) (sessions int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for x := range s.sessions {
		x.mu.Lock()
		if !s.budget.takeLarge(x, 0, n, false) {
			panic("no memory is left")
		}
		x.largeBytes += n
		x.mu.Unlock()
		x.out.mu.Lock()
		x.out.remainder = append(x.out.remainder, sendItem{kind: itemTask, task: heldTask(n)})
		x.out.mu.Unlock()
		sessions++
	}
	return sessions
}

// ServeConn serves one connection and returns when it has ended.
func (s *Server) ServeConn(c net.Conn) {
	s.work.Add(1)
	s.serveConn(c)
}

func heldTask(n int64) *Task {
	t := new(Task)
	t.large = n
	return t
}

// OnLoops returns how many sessions have their readers on a loop.
func (s *Server) OnLoops() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.matchingSessions(func(x *session) bool {
		x.mu.Lock()
		defer x.mu.Unlock()
		return x.runner.IsOnLoop()
	}))
}

// TakePlaces takes all places for responses from all sessions.
func (s *Server) TakePlaces() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for x := range s.sessions {
		for range maxControl {
			x.control <- struct{}{}
		}
	}
}

// DropSessions ends the sessions for which match returns true, with the given cause. It waits until invariant 4 (dead
// writes stay dead) holds for all their tasks. If ctx is done first, it returns the cause of ctx. A nexus must not call
// it, because it would wait for itself; it uses Task.Drop or Login.Drop instead.
func (s *Server) DropSessions(ctx context.Context, match func(SessionInfo) bool, cause error) error {
	s.mu.Lock()
	all := s.matchingSessions(func(se *session) bool { return se.opened.Load() && match(se.info()) })
	s.mu.Unlock()
	for _, se := range all {
		se.drop(cause)
	}
	for _, se := range all {
		select {
		case <-se.gone:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

package initiator

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// pathState is what the watcher knows about a path when it judges it. Times are counted from the beginning of the
// session.
type pathState struct {
	now         time.Duration
	lastRecv    time.Duration // when the last PDU arrived
	activeSince time.Duration // since when the target has had commands
	probed      time.Duration // when the current probe was sent; 0: there is none
	active      bool          // the target has commands
	oldest      time.Duration // the last activity of the longest-idle command; valid if the field waits is true
	waits       bool          // there is a command to which Timeouts.Command applies
	progressed  time.Duration // when the target is last known to have made progress with its commands
	reportsLate bool          // somebody wants to hear of late commands (Config.OnLate)
}

// pathAction is what the watcher has to do about a path.
type pathAction struct {
	err   error         // not nil: the path is dead
	probe bool          // send a probe
	late  bool          // call Config.OnLate
	next  time.Duration // when to judge again; 0: only when something happens
}

// maxTimeouts is the longest time that a command may wait at a target that keeps reporting progress, as a multiple of
// Timeouts.Command. Without this bound, a command that the target has lost would wait for ever while other commands
// make progress.
const maxTimeouts = 40

// checkTimeouts decides whether a path is dead or needs a probe, and when to check again (INVARIANTS.md, "Timeouts");
// it is a pure function. A path with commands under way is dead when nothing has arrived for the recovery timeout. Any
// path on which nothing arrives is probed by a NOP-Out, and is dead when the probe has no response. So a target that
// holds I/O for a long time is not given up: it answers probes. With a command timeout, a path is also dead when a
// single command hangs while others are answered, unless the target is known to work through a queue.
func checkTimeouts(t Timeouts, p pathState) pathAction {
	var v pathAction
	at := func(d time.Duration) {
		if v.next == 0 || d < v.next {
			v.next = d
		}
	}
	if p.probed != 0 {
		due := max(p.probed, p.lastRecv) + t.NoopTimeout // the response may be queued behind what is arriving
		if p.now >= due {
			return pathAction{err: ErrNoopTimeout}
		}
		at(due)
	}
	if t.Recovery > 0 {
		if p.active {
			due := max(p.lastRecv, p.activeSince) + t.Recovery
			if p.now >= due {
				return pathAction{err: ErrRecoveryTimeout}
			}
			at(due)
		} else {
			at(p.now + t.Recovery) // it may get commands at any time
		}
	}
	if t.Command > 0 {
		since := p.now // a command may be submitted at any time
		if p.waits {
			since = min(max(p.oldest, p.progressed), p.oldest+(maxTimeouts-1)*t.Command)
		}
		if p.now >= since+t.Command {
			return pathAction{err: ErrCommandTimeout}
		}
		at(since + t.Command)
		if p.reportsLate {
			v.late = p.now >= since+t.Command/3
			at(max(since+t.Command/3, p.now+t.Command/8))
		}
	}
	if t.NoopInterval > 0 && p.probed == 0 {
		due := p.lastRecv + t.NoopInterval
		if p.now >= due {
			v.probe = true
			at(p.now + t.NoopTimeout)
			return v
		}
		at(max(due, p.now+t.NoopInterval/4))
	}
	return v
}

// maxWakeDelay is how late the watcher's timer may fire. If it fires later, this machine was paused, and responses may
// wait unread. All timeouts then begin again.
const maxWakeDelay = 500 * time.Millisecond

// watch is the watcher goroutine: it enforces the timeouts, sends NOP-Out probes and drives a logout, until the session
// has ended.
func (s *Session) watch() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var planned time.Duration
	var drainUntil time.Duration
	for {
		select {
		case <-timer.C:
		case <-s.kick:
		}
		var tuned Timeouts
		if s.cfg.CurrentTimeouts != nil {
			tuned = s.cfg.CurrentTimeouts()
		}
		s.mu.Lock()
		if s.err != nil {
			s.mu.Unlock()
			return
		}
		if s.cfg.CurrentTimeouts != nil {
			s.cfg.Timeouts = tuned
		}
		now := s.now()
		if planned > 0 && now > planned+maxWakeDelay {
			s.lastRecv, s.resumed = now, now
			if s.probed != 0 {
				s.probed = now
			}
		}
		p := pathState{now: now, lastRecv: s.lastRecv, activeSince: s.activeSince, probed: s.probed, active: s.sent > 0,
			progressed: s.progressed, reportsLate: s.cfg.OnLate != nil}
		p.oldest, p.waits = s.oldest()
		v := checkTimeouts(s.cfg.Timeouts, p)
		if v.late {
			s.cfg.OnLate()
		}
		if v.probe {
			s.probed = max(now, 1)
			s.sendControl(controlPDU{bhs: nopOut(tagNoop)})
		}
		if s.draining != nil && v.err == nil {
			if drainUntil == 0 {
				drainUntil = now + s.cfg.Timeouts.Logout
			}
			s.drain(now >= drainUntil)
			if v.next == 0 || drainUntil < v.next {
				v.next = drainUntil
			}
		}
		if v.err != nil {
			s.terminateLocked(v.err)
		}
		planned = v.next
		s.mu.Unlock()
		timer.Stop()
		if planned > 0 {
			timer.Reset(planned - now)
		}
	}
}

// Progressed tells the session that the target made progress with its commands at some time. Timeouts.Command is
// counted from then on.
func (s *Session) Progressed(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progressed = max(s.progressed, at.Sub(s.begun))
}

// oldest returns the time of the last activity of the command that has been inactive the longest. Commands with
// NoTimeout do not count. It returns false if there is no other command. For a command that waits to be sent, the time
// begins when any command was last sent: if the window lets nothing through, the target hangs, even if only commands
// with NoTimeout fill the window. Time for which this machine was paused does not count.
func (s *Session) oldest() (since time.Duration, ok bool) {
	if s.cfg.Timeouts.Command == 0 {
		return 0, false
	}
	for i := range s.slots {
		if c := s.slots[i].cmd; c != nil && !c.NoTimeout && (!ok || c.lastActivity < since) {
			since, ok = c.lastActivity, true
		}
	}
	if s.draining == nil { // a logout sends no further commands, and has its own timeout
		for c := range s.pending.all() {
			if at := max(c.lastActivity, s.placed); !c.NoTimeout && (!ok || at < since) {
				since, ok = at, true
			}
		}
	}
	return max(since, s.resumed), ok
}

// drain continues a logout. When the target has no command any more, it sends the request; the reader takes the
// response. If the parameter late is true, the logout has timed out, and drain ends the session instead.
func (s *Session) drain(late bool) {
	switch {
	case late:
		s.terminateLocked(s.draining)
	case !s.loggingOut && s.sent == 0:
		s.loggingOut = true
		var p controlPDU
		p.bhs.Init(iscsi.OpLogoutReq, iscsi.FlagFinal|iscsi.LogoutSession)
		p.bhs.SetITT(tagLogout)
		s.sendControl(p)
	}
}

// Logout ends the session gracefully. New commands are refused; those that the target has are finished; then the
// session logs out. Logout returns when the session has ended, which takes at most the logout timeout. If ctx ends
// before that, it closes the session at once.
func (s *Session) Logout(ctx context.Context) {
	s.mu.Lock()
	if s.draining == nil {
		s.draining = ErrClosed
	}
	s.kickLocked()
	s.mu.Unlock()
	select {
	case <-ctx.Done():
		s.Close()
		<-s.done
	case <-s.done:
	}
}

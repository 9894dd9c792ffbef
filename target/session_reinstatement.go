package target

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// register creates the session of a login and enters it into the server's tables, so that no concurrent login can
// create a duplicate. If the same initiator port has an earlier session, register first ends that session
// (reinstatement), and waits until invariant 4 (dead writes stay dead) holds for its tasks.
func (s *Server) register(l *pendingLogin, n iscsi.Names) (*session, error) {
	p := sessionKey{strings.ToLower(n.Initiator), strings.ToLower(n.Target), n.ISID, l.login.Group}
	for {
		s.mu.Lock()
		if s.closed {
			s.mu.Unlock()
			return nil, ErrUnavailable
		}
		var old *session
		if n.TSIH != 0 {
			// The initiator wants to add a connection to an existing session. A session has only one connection here,
			// so the new connection replaces the old one (RFC 7143 6.3.4). At error recovery level 0 no task survives
			// the replacement of its connection. So the old session can be ended, and a new one made.
			old = s.tsihs[n.TSIH]
			if old == nil || old.port != p || n.Discovery {
				s.mu.Unlock()
				return nil, &Refusal{Status: iscsi.LoginNoSession, Why: fmt.Sprintf("there is no session %04xh",
					n.TSIH)}
			}
			if old.cid != n.CID {
				s.mu.Unlock()
				return nil, &Refusal{Status: iscsi.LoginTooManyConns, Why: "a session has one connection"}
			}
		} else if !n.Discovery {
			old = s.ports[p]
		}
		if old == nil {
			se, err := s.addSession(l, n, p)
			s.mu.Unlock()
			return se, err
		}
		s.mu.Unlock()
		if err := l.reinstate(old); err != nil {
			return nil, err
		}
		n.TSIH = 0 // The session with that TSIH has ended.
	}
}

// reinstate ends an old session and waits for its end, at most until this login's deadline. If the initiator has
// already closed the connection of this login, the old session is left alone, because it may come from a newer login of
// that initiator.
func (l *pendingLogin) reinstate(old *session) error {
	if l.initiatorLeft() {
		return &Refusal{Status: iscsi.LoginInitiatorError, Why: "the initiator has left while it logged in"}
	}
	old.drop(ErrReinstated)
	timer := time.NewTimer(time.Until(l.deadline))
	defer timer.Stop()
	select {
	case <-old.gone:
		return nil
	case <-timer.C:
	case <-l.srv.quit:
	}
	return &Refusal{Status: iscsi.LoginUnavailable, Temporary: true,
		Why: "the commands of the session before have not ended yet"}
}

// addSession makes a session and enters it into the tables. Called with mu.
func (s *Server) addSession(l *pendingLogin, n iscsi.Names, p sessionKey) (*session, error) {
	isPeer := !n.Discovery && s.cfg.IsPeerTarget != nil && s.cfg.IsPeerTarget(n.Target)
	if !isPeer && len(s.sessions)-len(s.peerSessions) >= s.cfg.Sessions {
		return nil, limitRefusal("%d sessions", s.cfg.Sessions)
	}
	if n.Discovery { // Discovery needs no authentication, so it must not be able to use up all sessions.
		most := min(s.cfg.Sessions/4, maxDiscoveries) + 1
		if len(s.matchingSessions(func(se *session) bool { return se.login.Discovery })) >= most {
			return nil, limitRefusal("%d sessions for discovery", most)
		}
	}
	first := l.firstCmdSN()
	se := &session{srv: s, conn: l.conn, login: l.login, port: p, cid: n.CID, since: time.Now(),
		params: l.negotiation.Params(),
		reader: l.reader, window: newCommandWindow(first, s.cfg.Queue), tasks: make(map[uint32]*Task),
		recentlyAborted: abortedTags{tags: make([]uint32, 2*s.cfg.Queue)}, wake: make(chan struct{}, 1),
		control: make(chan struct{}, maxControl), dead: make(chan struct{}), gone: make(chan struct{})}
	se.sentMax = se.window.max
	se.done = se.finishTask
	for {
		if s.nextTSIH++; s.nextTSIH != 0 && s.tsihs[s.nextTSIH] == nil {
			break
		}
	}
	se.tsih = s.nextTSIH
	s.tsihs[se.tsih] = se
	s.sessions[se] = struct{}{}
	if isPeer {
		s.peerSessions[se] = struct{}{}
	}
	if !n.Discovery {
		s.ports[p] = se
	}
	return se, nil
}

// limitRefusal returns the refusal for a connection or login that would exceed the maximum number of connections or
// sessions. The parameter what is a format that names the resource, and most is the maximum. The initiator may try
// again later.
func limitRefusal(what string, most int) *Refusal {
	return &Refusal{Status: iscsi.LoginOutOfResources, Temporary: true,
		Why: "this node has " + fmt.Sprintf(what, most) + ", which is its limit"}
}

// removeSession takes a session that has ended out of the tables, and wakes those that wait for its end.
func (s *Server) removeSession(se *session) {
	s.mu.Lock()
	delete(s.sessions, se)
	delete(s.peerSessions, se)
	delete(s.tsihs, se.tsih)
	if s.ports[se.port] == se {
		delete(s.ports, se.port)
	}
	if all := s.floatingSessions[se.port.target]; slices.Contains(all, se) {
		s.floatingSessions[se.port.target] = slices.DeleteFunc(slices.Clone(all),
			func(o *session) bool { return o == se })
		if len(all) == 1 {
			delete(s.floatingSessions, se.port.target)
		}
	}
	s.mu.Unlock()
	close(se.gone)
}

// pingOtherSessions registers a session at a floating address, and pings every other session that the same target has
// at a floating address. Those sessions then have to prove that their initiators still use them (invariant 8, fence).
func (s *Server) pingOtherSessions(se *session) {
	s.mu.Lock()
	others := s.floatingSessions[se.port.target]
	s.floatingSessions[se.port.target] = append(slices.Clip(others), se)
	s.mu.Unlock()
	for _, o := range others {
		o.pingBeforeLogin()
	}
}

// abandonSession ends a session whose login failed after the session was registered.
func (s *Server) abandonSession(se *session, cause error) {
	se.mu.Lock()
	if se.cause == nil {
		se.cause = cause
		close(se.dead)
	}
	se.mu.Unlock()
	se.close(cause)
	s.removeSession(se)
}

// abortUnitTasks stops the tasks of all sessions that are addressed to one of the units. Their initiators get TASK
// ABORTED, except in the session `by`, which has requested the reset.
func (s *Server) abortUnitTasks(by *session, units []any) {
	s.mu.Lock()
	all := s.matchingSessions(func(se *session) bool { return se.opened.Load() && se.nexus != nil })
	s.mu.Unlock()
	for _, se := range all {
		se.stopMatching(func(t *Task) bool { return slices.Contains(units, se.nexus.Unit(t.LUN)) }, se != by)
	}
}

// dropTarget ends all other sessions that are logged in to the same target as the session `of`. The caller ends that
// session itself.
func (s *Server) dropTarget(of *session, cause error) {
	s.mu.Lock()
	all := s.matchingSessions(func(se *session) bool {
		return se != of && se.opened.Load() && se.port.target == of.port.target && !se.login.Discovery
	})
	s.mu.Unlock()
	for _, se := range all {
		se.drop(cause)
	}
}

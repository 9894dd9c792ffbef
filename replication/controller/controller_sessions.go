package controller

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// nodeSession is the session with a node, or the attempt to open one. There is one for each node, and all mirrors share
// it. The lock of Controller guards session and err.
type nodeSession struct {
	attempt uint64
	epoch   peer.Epoch
	cancel  context.CancelFunc // gives the attempt up
	session peer.Session       // nil while it is being opened, and after it has ended
	settled chan struct{}      // closed when the attempt has ended
	gone    chan struct{}      // closed when the session has ended and Core knows that
	err     error              // why there is no session; set when the attempt or the session has ended
}

// openSession begins to open a session. The lock of Controller is held.
func (r *Controller) openSession(e OpenSession) {
	ctx, cancel := context.WithTimeout(r.ctx, r.openTimeout())
	l := &nodeSession{attempt: e.Attempt, epoch: e.Epoch, cancel: cancel, settled: make(chan struct{}),
		gone: make(chan struct{})}
	r.sessions[e.Node] = l
	r.wg.Go(func() {
		defer cancel()
		s, err := r.d.Dialer.Open(ctx, e.Node, e.Epoch)
		r.mu.Lock()
		if r.sessions[e.Node] != l || r.closed { // Core has given the attempt up
			r.mu.Unlock()
			if err == nil {
				s.Close()
			}
			return
		}
		if err != nil {
			l.err = err
			close(l.settled)
			r.stepLocked(SessionFailed{Attempt: e.Attempt, Err: err})
			r.mu.Unlock()
			return
		}
		// Core must know the answer to the fence before a mirror can get the session.
		l.session = s
		r.stepLocked(SessionOpened{Attempt: e.Attempt, Fenced: s.FenceReport()})
		close(l.settled)
		r.mu.Unlock()
		r.watchSession(e, l, s)
	})
}

// watchSession waits until a session has ended, and then tells Core.
func (r *Controller) watchSession(e OpenSession, l *nodeSession, s peer.Session) {
	select {
	case <-s.Done():
	case <-r.ctx.Done():
		<-s.Done() // Controller.Close closes all sessions
	}
	r.mu.Lock()
	mine := r.sessions[e.Node] == l
	if mine {
		l.session, l.err = nil, peer.ErrLost
		r.stepLocked(SessionLost{Attempt: e.Attempt, Err: s.Err()})
		close(l.gone)
	}
	r.mu.Unlock()
	if !mine {
		return
	}
	if r.d.SuspectServer != nil {
		r.d.SuspectServer(e.Node)
	}
	s.Close() // the session is dead already, but still holds resources
}

// closeSession closes a session, or gives up the attempt to open one. The lock of Controller is held.
func (r *Controller) closeSession(e CloseSession) {
	l := r.sessions[e.Node]
	if l == nil || l.attempt != e.Attempt {
		return
	}
	delete(r.sessions, e.Node)
	l.cancel()
	l.err = peer.ErrLost
	close(l.gone)
	if l.session == nil {
		close(l.settled)
		return
	}
	r.wg.Go(l.session.Close)
	l.session = nil
}

// poll asks a node again which pools it has. The lock of Controller is held.
func (r *Controller) poll(e Poll) {
	s := r.session(e.Node)
	r.wg.Go(func() {
		if s == nil {
			r.step(Polled{Attempt: e.Attempt, Err: peer.ErrLost})
			return
		}
		ctx, cancel := context.WithTimeout(r.ctx, r.openTimeout())
		defer cancel()
		f, err := s.Poll(ctx)
		r.step(Polled{Attempt: e.Attempt, Fenced: f, Err: err})
	})
}

// session returns the session with a node, or nil. The lock of Controller is held.
func (r *Controller) session(n ids.Node) peer.Session {
	if l := r.sessions[n]; l != nil {
		return l.session
	}
	return nil
}

// command sends a peer command to a node. Only a Create has a timeout: after CallTimeout it is given up, although the
// node may still execute it. Every other command is waited for as long as the session lives. If such a command were
// given up and then executed late, it could damage a replica that was created in the meantime.
func (r *Controller) command(e Command) {
	s := r.session(e.Node)
	r.wg.Go(func() {
		if s == nil {
			r.step(CommandDone{ID: e.ID, Err: peer.ErrLost})
			return
		}
		ctx, cancel := r.ctx, context.CancelFunc(func() {})
		if e.C.Kind == peer.Create {
			ctx, cancel = context.WithTimeout(r.ctx, r.cfg.CallTimeout)
		}
		defer cancel()

		answer := peer.DoUntil(ctx, s, e.C)
		r.step(CommandDone{ID: e.ID, Err: answer.Err, Answer: answer, Now: time.Now()})
	})
}

// epochSessions gives a mirror the sessions of one epoch. Once that epoch is over, its method Session returns
// peer.ErrLost.
type epochSessions struct {
	r     *Controller
	epoch peer.Epoch
}

// Session returns the session with a node; see mirror.Sessions. If an attempt to open one is under way, Session waits
// for it. In the pause between two attempts, it returns the error of the last one.
func (s *epochSessions) Session(ctx context.Context, n ids.Node) (peer.Session, error) {
	for {
		s.r.mu.Lock()
		l := s.r.sessions[n]
		if l == nil || l.epoch != s.epoch {
			s.r.mu.Unlock()
			return nil, peer.ErrLost
		}
		session, err, settled := l.session, l.err, l.settled
		s.r.mu.Unlock()
		wait := settled
		if session != nil {
			select {
			case <-session.Done():
				wait = l.gone // watchSession will tell Core, which then opens a new session
			default:
				return session, nil
			}
		} else if err != nil {
			return nil, errors.Join(peer.ErrLost, err)
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
)

// frontend models what package target does for hosts: sessions, session reinstatement, aborts, and NOT READY if the
// volume is not served here.
type frontend struct {
	n           *node
	sessions    []*hostSession
	revocations []*accessRevocation // the leaders' orders to keep a host out
}

// hostSession is a frontend's end of a session with a client.
type hostSession struct {
	fe        *frontend
	initiator int // the client's index, or -1 before the login
	end       *simworld.End
	cmds      map[uint32]*hostCmd // the commands that were not answered yet
	// submitted has the commands that the session has submitted to a mirror.
	submitted []*op
	ended     bool
	// aliveAt is the latest time at which the host is known to have used the session: the time of its login, or of a
	// ping that it has answered. waiting has the commands that wait for a ping.
	aliveAt int64
	waiting []*op
	// began is the time of the login, and challenged that of the last login of another session in a following run.
	began, challenged int64
}

// hostCmd is a command that was submitted to a mirror.
type hostCmd struct {
	s       *hostSession
	o       *op
	aborted bool
	old     []byte // the bytes that a swap has found
}

// These are the messages between hosts and portals.
type (
	msgLogin    struct{ initiator int }
	msgLoggedIn struct{}
	msgCmd      struct{ o *op }
	msgAbort    struct{ id uint32 }
	msgAborted  struct{ id uint32 }
	msgDone     struct {
		id     uint32
		status status
		data   []byte
	}
)

type status uint8

const (
	good status = iota
	notReady
	busy
	noSpace
	medium
)

func (s status) String() string {
	return [...]string{"good", "not ready", "busy", "no space", "medium error"}[s]
}

func (fe *frontend) accept(end *simworld.End) {
	if !fe.relayToServer(end) {
		fe.answer(end)
	}
}

func (fe *frontend) answer(end *simworld.End) {
	s := &hostSession{fe: fe, initiator: -1, end: end, cmds: map[uint32]*hostCmd{}}
	fe.sessions = append(fe.sessions, s)
	end.Recv = s.recv
	end.Closed = s.drop
}

func (s *hostSession) recv(m any) {
	switch m := m.(type) {
	case msgLogin:
		s.login(m.initiator)
	case msgCmd:
		s.command(m.o)
	case msgPong:
		s.pong(m)
	case msgAbort:
		s.waiting = slices.DeleteFunc(s.waiting, func(o *op) bool { return o.id == m.id })
		if cmd := s.cmds[m.id]; cmd != nil {
			cmd.aborted = true
			delete(s.cmds, m.id)
			s.fe.n.c.settleOp(cmd.o)
		}
		s.send(msgAborted(m))
	}
}

// login ends the initiator's other sessions on this node before it answers (invariant 4). Their commands continue in
// the mirror, which keeps their ranges locked.
func (s *hostSession) login(initiator int) {
	s.initiator, s.aliveAt = initiator, s.fe.n.c.history.tick()
	if s.began = s.aliveAt; s.fe.n.c.plan.following != notFollowing {
		s.challengeOthers()
		s.send(msgLoggedIn{})
		return
	}
	old := s.fe.sessions
	s.fe.sessions = []*hostSession{s}
	for _, o := range old {
		if o == s {
			continue
		}
		if o.initiator != initiator {
			s.fe.sessions = append(s.fe.sessions, o)
			continue
		}
		o.drop()
		for _, x := range o.submitted {
			s.fe.n.c.settleOp(x)
		}
	}
	s.send(msgLoggedIn{})
}

func (s *hostSession) command(o *op) {
	if c := s.fe.n.c; c.isPlanted(BreakDeadWrites) && !o.late && c.w.Rand.Chance(0.3) {
		o.late = true
		o.node, o.epoch = s.fe.n.host, 0
		s.submitted = append(s.submitted, o)
		// This happens even if the session has ended by then.
		s.fe.n.proc.After(c.w.Rand.Between(0, 3*time.Second), func() { s.command(o) })
		return
	}
	m := s.fe.n.mirrorOf(o.vol)
	if m != nil && s.awaitsPing(o, m) {
		return
	}
	if m == nil {
		m = s.breakPassOn(o)
	}
	if m == nil || !s.fe.mayServe(o.vol) || !s.fe.allowsAccess(o) {
		s.send(msgDone{o.id, notReady, nil})
		return
	}
	if int64(o.block+o.n)*blockSize > m.core.Geometry().Size {
		s.send(msgDone{o.id, notReady, nil}) // the node's mirror does not know yet that the volume has grown
		return
	}
	o.node, o.epoch, o.order, o.serving = s.fe.n.host, m.epoch, s.fe.n.c.history.tick(), m.serving
	o.replaced = m.isReplaced()
	o.unmapped = s.fe.n.c.needsMap(o) && !s.fe.n.c.isMapped(s.fe.n.c.committed.state)
	cmd := &hostCmd{s: s, o: o}
	s.cmds[o.id] = cmd
	s.submitted = append(s.submitted, o)
	r := &block.Request{Off: int64(o.block) * blockSize, Len: int64(o.n) * blockSize, Owner: cmd, Done: cmd.done,
		FUA: o.fua, Connection: s.connection()}
	switch o.kind {
	case opRead:
		r.Op, r.Data = block.Read, make([]byte, r.Len)
	case opWrite:
		r.Op, r.Data, r.MayRetain = block.Write, make([]byte, r.Len), true
		for i := range o.n {
			fillBlock(r.Data[i*blockSize:(i+1)*blockSize], o.block+i, o.value())
		}
	case opZero:
		r.Op = block.Zero
	case opFlush:
		r.Op = block.Flush
	case opSwap:
		r.Op, r.Data, r.Modify = block.Update, make([]byte, r.Len), cmd.modify
	}
	m.submit(r)
}

// errRefused is returned by a swap that changes nothing.
var errRefused = errors.New("refused")

// modify decides what a swap does with the bytes that it has found. Like COMPARE AND WRITE, it may refuse to change
// them.
func (cmd *hostCmd) modify(r *block.Request) error {
	o := cmd.o
	cmd.old = append([]byte(nil), r.Data...)
	if r.Data[8]&3 == 3 { // the value of the first block decides
		o.kind = opRead // from now on the history treats it as a read
		return errRefused
	}
	for i := range o.n {
		fillBlock(r.Data[i*blockSize:(i+1)*blockSize], o.block+i, o.value())
	}
	return nil
}

func (cmd *hostCmd) done(r *block.Request) {
	s, o, c := cmd.s, cmd.o, cmd.s.fe.n.c
	if r.Op == block.Write && (!r.Retained || c.isPlanted(BreakRetained)) {
		// The buffer may be reused from now on.
		for i := range r.Data {
			r.Data[i] = 0xee
		}
	}
	var st status
	switch {
	case r.Err == nil, errors.Is(r.Err, errRefused):
		r.Err = nil
		c.checkCompleted(s.fe.n, o)
	case errors.Is(r.Err, block.ErrEnded):
		s.drop()
		return
	case errors.Is(r.Err, block.ErrHeld):
		st = busy
		if c.isPlanted(BreakHeldMedium) {
			st = medium
		}
	case errors.Is(r.Err, block.ErrNoSpace):
		st = noSpace
	case errors.Is(r.Err, block.ErrMedium):
		st = medium
	default:
		c.fail("a host's %v ended with %v", o, r.Err)
		return
	}
	if r.Err != nil {
		c.settleOp(o)
	}
	if s.ended || cmd.aborted {
		return
	}
	delete(s.cmds, o.id)
	if r.Op == block.Update {
		r.Data = cmd.old
	}
	s.send(msgDone{o.id, st, r.Data})
}

func (s *hostSession) send(m any) {
	if !s.ended {
		s.end.Send(m)
	}
}

// drop ends a session. Its commands continue in the mirror, but nobody gets the answers.
func (s *hostSession) drop() {
	if s.ended {
		return
	}
	s.ended = true
	s.end.Close()
	for i, o := range s.fe.sessions {
		if o == s {
			s.fe.sessions = append(s.fe.sessions[:i:i], s.fe.sessions[i+1:]...)
		}
	}
}

// standby ends the sessions that have commands in the mirror of this volume, which was closed (invariant 8).
func (fe *frontend) standby(v ids.Volume) {
	for _, s := range append([]*hostSession(nil), fe.sessions...) {
		for _, cmd := range s.cmds {
			if fe.n.c.volIDs[cmd.o.vol] == v {
				s.drop()
				break
			}
		}
	}
}

package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the nodes that serve volumes in the leader's place. It takes the place of package distant.

const (
	beat       = 250 * time.Millisecond // how often a server tells the leader that it is there
	beatLimit  = time.Second            // after that time without a sign the leader gives it up
	closeLimit = 500 * time.Millisecond // how long the leader waits until a server has closed a mirror
	askLimit   = 3 * time.Second        // after that the outcome of a server's proposal is unknown
)

// links has the sessions that a node's mirrors use.
type links interface {
	sessionWith(ids.Node) *session
	reach(*mirrorShell, ids.Node)
}

// far is the connection between the leader and the node that serves a volume in its place.
type far struct {
	leader, server *simworld.End
	heard          time.Duration // when the leader last heard of the server, by its own clock
	number         uint64        // of the server's last proposal
	turn           uint64        // the highest number that the leader has seen
	isClosed       bool          // the leader's controller knows that the mirror is closed
	// servings is catalog.Volume.Servings of this service.
	servings uint64
	// cut is the step of a cut that the server has not answered yet, or nil.
	cut *mirror.CutOrder

	isNoting bool     // the server is recording the outcome of a lock
	joiner   ids.Node // the node whose joining the server's last proposal about the in-sync set asks for, or zero
}

// order has a mirror do something for the leader.
func (m *mirrorShell) order(fn func()) {
	if m.far == nil {
		m.do(fn)
		return
	}
	m.far.leader.Send(func() { m.do(fn) })
}

// toLeader has the leader do something for a mirror.
func (m *mirrorShell) toLeader(fn func()) {
	if m.far == nil {
		m.r.later(fn)
		return
	}
	m.far.server.Send(fn)
}

// openAt opens a mirror on another node.
func (r *controllerShell) openAt(e controller.OpenMirror, m *mirrorShell) {
	host, ok := r.n.hostOf(e.Server)
	r.mirrors[m.id] = m
	m.far = &far{heard: r.n.proc.Now(), servings: e.Volume.Servings}
	lost := func(wait time.Duration) {
		m.far.leader, m.far.server = &simworld.End{}, &simworld.End{}
		m.far.leader.Vanish()
		m.far.server.Vanish()
		r.n.proc.After(wait, func() { r.serverLost(m) })
	}
	if !ok || r.n.host == host {
		lost(0)
		return
	}
	s := r.n.c.nodes[host]
	if !s.listening() || !r.n.c.net.Open(r.n.host, host) || !r.n.c.net.Open(host, r.n.host) {
		lost(time.Second)
		return
	}
	m.far.leader, m.far.server = r.n.c.net.Connect(r.n.host, r.n.proc, host, s.proc)
	run := func(msg any) { msg.(func())() }
	m.far.leader.Recv, m.far.server.Recv = run, run
	m.far.leader.Closed = func() { r.serverLost(m) }
	m.far.leader.Send(func() { s.serve(m) })
	m.breakReopen()
	var watch func()
	watch = func() {
		if r.mirrors[m.id] != m {
			return
		}
		if r.n.proc.Now()-m.far.heard > beatLimit {
			r.serverLost(m)
			return
		}
		r.n.proc.After(beat, watch)
	}
	r.n.proc.After(beat, watch)
}

// serverLost is called when the leader hears nothing more of a server. The server may go on.
func (r *controllerShell) serverLost(m *mirrorShell) {
	if r.mirrors[m.id] == m {
		r.lostServer[m.id] = true
	}
	r.mirrorEnded(m, peer.ErrLost)
}

// sayClosed tells the controller that a mirror has ended, as far as the leader can know.
func (m *mirrorShell) sayClosed() {
	if !m.far.isClosed {
		m.far.isClosed = true
		m.failCut()
		m.r.step(controller.MirrorClosed{Volume: m.id, Epoch: m.epoch})
	}
}

// failCut tells the controller that a server which has ended will not do the step of a cut that it was asked for.
func (m *mirrorShell) failCut() {
	o := m.far.cut
	if o == nil {
		return
	}
	x := mirror.CutReport{ID: o.ID, Step: o.Step}
	if o.Step != mirror.CutEnd {
		x.Err = mirror.ErrClosed
	}
	m.r.breakCutStep(m.id, &x)
	m.cutDone(x)
}

// serve begins to run a mirror that the leader has opened on this node, unless a later one has run here already.
func (n *node) serve(m *mirrorShell) {
	if n.fe == nil || m.serving <= n.newest[m.id] || n.view().Epoch > m.epoch {
		m.far.server.Close()
		return
	}
	if former := n.serving[m.id]; former != nil {
		former.close(errors.New("the leader has given the volume to this node anew"))
	}
	n.newest[m.id], m.began = m.serving, n.c.hist.tick()
	n.c.stats["volumes that another node serves"]++
	n.serving[m.id] = m
	l := n.links[m.epoch]
	if l == nil {
		l = &serverLinks{n: n, epoch: m.epoch, newest: map[ids.Node]*session{}, waiting: map[ids.Node][]func(error){},
			shut: map[ids.Node]time.Duration{}}
		n.links[m.epoch] = l
	}
	m.links = l
	m.do(func() {})
	m.toLeader(func() {
		if m.r.mirrors[m.id] == m {
			m.r.step(controller.MirrorOpened{Volume: m.id, Epoch: m.epoch})
		}
	})
	var tell func()
	tell = func() {
		if !m.closed {
			m.toLeader(func() { m.far.heard = m.r.n.proc.Now() })
			n.proc.After(beat, tell)
		}
	}
	tell()
}

// isOffered tells whether a server lets hosts use its mirror. Its copy of the catalog must have this service as the
// present one, and so everything that was committed before.
func (m *mirrorShell) isOffered() bool {
	st := m.n.machine.state
	return st.Epoch == uint64(m.epoch) && st.Volumes[m.id].Servings == m.far.servings || m.breaks(BreakOldCopy)
}

// unserve is called when the mirror of a volume that this node has served has ended.
func (n *node) unserve(m *mirrorShell) {
	if n.serving[m.id] == m {
		delete(n.serving, m.id)
		n.fe.standby(m.id)
	}
}

// endServing closes what this node has served for leaders of former epochs.
func (n *node) endServing() {
	for _, id := range n.c.volIDs {
		if m := n.serving[id]; m != nil && m.epoch < n.view().Epoch {
			m.close(errors.New("another leader has taken over"))
		}
	}
}

// inService returns the mirrors that run on this node.
func (n *node) inService() []*mirrorShell {
	out := n.controller.inOrder()
	for _, id := range n.c.volIDs {
		if m := n.serving[id]; m != nil {
			out = append(out, m)
		}
	}
	return out
}

// mirrorOf returns the mirror that serves a volume for the present leader, on whichever node, or nil.
func (c *Cluster) mirrorOf(vol int) *mirrorShell {
	l := c.leader()
	if l == nil || l.controller == nil {
		return nil
	}
	m := l.controller.mirrors[c.volIDs[vol]]
	if m == nil || m.ended || m.far != nil && m.n.mirrorOf(vol) != m {
		return nil
	}
	return m
}

// presentMirrors returns the mirrors that serve volumes for the present leader, on whichever node.
func (c *Cluster) presentMirrors() (out []*mirrorShell) {
	for vol := range c.volIDs {
		if m := c.mirrorOf(vol); m != nil {
			out = append(out, m)
		}
	}
	return out
}

// propose has the leader propose something for a server, and calls done with the outcome.
func (m *mirrorShell) propose(b catalog.Body, done func(catalog.Result, error)) {
	if m.far == nil {
		m.n.propose(b, done)
		return
	}
	m.far.number++
	number, isOver := m.far.number, false
	end := func(out catalog.Result, err error) {
		if !isOver {
			isOver = true
			done(out, err)
		}
	}
	m.n.proc.After(askLimit, func() { end(catalog.Result{}, catalog.ErrUnknown) })
	switch b := b.(type) {
	case catalog.AddMember:
		m.far.joiner = b.Node
	case catalog.RemoveMember:
		if m.far.joiner = (ids.Node{}); m.breaks(BreakServerShrink) {
			m.n.feignRemoval(b, end)
		}
	}
	m.sendProposal(b, func() {
		if !m.mayPropose(b, number) {
			return // the outcome is unknown to the server, and nothing happens
		}
		m.far.turn = max(m.far.turn, number)
		m.r.n.propose(b, func(out catalog.Result, err error) {
			m.far.leader.Send(func() { end(out, err) })
		})
	})
}

// serverLinks has the sessions of a server with all nodes, under one epoch.
type serverLinks struct {
	n       *node
	epoch   peer.Epoch
	newest  map[ids.Node]*session
	waiting map[ids.Node][]func(error) // by node, what to call when the present attempt to reach it has ended
	shut    map[ids.Node]time.Duration // by node, until when it cannot be reached, by the world's clock
}

func (l *serverLinks) sessionWith(id ids.Node) *session { return l.newest[id] }

func (l *serverLinks) reach(m *mirrorShell, id ids.Node) {
	l.with(id, func(err error) { m.reached(id, err) })
}

// with calls done when there is a session with a node, or an attempt to open one has failed.
func (l *serverLinks) with(id ids.Node, done func(error)) {
	if s := l.newest[id]; s != nil && !s.dead {
		l.n.proc.After(0, func() { done(nil) })
		return
	}
	if l.n.c.w.Now() < l.shut[id] {
		l.n.proc.After(time.Millisecond, func() { done(peer.ErrLost) })
		return
	}
	l.waiting[id] = append(l.waiting[id], done)
	if len(l.waiting[id]) > 1 {
		return
	}
	end := func(err error) {
		w := l.waiting[id]
		delete(l.waiting, id)
		for _, fn := range w {
			fn(err)
		}
	}
	s := l.n.openSession(id, l.epoch, nil)
	s.server = l.n.id()
	s.opened = func(_ peer.Fenced, err error) {
		if err == nil {
			l.newest[id] = s
		}
		end(err)
	}
	s.lost = func(error) {
		if l.newest[id] != s {
			return
		}
		delete(l.newest, id)
		for _, v := range l.n.c.volIDs {
			if m := l.n.serving[v]; m != nil && m.links == l {
				m.do(func() { m.core.Lost(id) })
			}
		}
	}
}

// found tells a server's mirror whether a node has a replica that it can use, according to the node's answer.
func (m *mirrorShell) found(to ids.Node, f peer.Fenced) {
	if !m.core.NeedsReplica(to) {
		m.core.Back(to, 0, ids.ID{})
		return
	}
	v, place, ok := m.n.volumePlace(m.id, to)
	for _, p := range f.Pools {
		for _, r := range p.Replicas {
			if ok && r.Spec.Volume == m.id && p.Pool == place.Pool && !p.Busy && !r.Foreign &&
				v.Owns(p.Pool, r.Spec.Lineage) {
				m.core.Back(to, r.Seq, r.Incarnation)
				return
			}
		}
	}
	m.core.Unreachable(to, peer.ErrNoReplica)
}

// joinFar lets a server's mirror begin a resync, as soon as it has a session with the replica's node.
func (m *mirrorShell) joinFar(node ids.Node, j mirror.Joiner, end func(error)) {
	fail := func(err error) { m.toLeader(func() { end(err) }) }
	m.links.(*serverLinks).with(node, func(err error) {
		if err != nil {
			fail(err)
			return
		}
		m.links.sessionWith(node).poll(func(f peer.Fenced, err error) {
			if err != nil || m.closed {
				fail(peer.ErrLost)
				return
			}
			m.do(func() {
				m.found(node, f)
				if err := m.core.StartResync(m.breakJoiner(j)); err != nil {
					delete(m.resynced, node)
					fail(err)
				}
			})
		})
	})
}

// startServers starts an admin who wants other nodes than the leader to serve volumes, and changes his mind.
func (c *Cluster) startServers() {
	if !c.plan.servers {
		return
	}
	rand := simworld.NewRand(c.seed + 1<<51)
	most := 3 * time.Second
	if c.plan.spread && c.seed%2 == 1 {
		most = time.Second
	}
	var change func()
	change = func() {
		if c.leader() != nil && c.truth.view.Servers && !c.isHushed() {
			var to ids.Node
			if n := c.nodes[rand.Intn(len(c.nodes))]; !n.witness && rand.Chance(0.8) {
				to = n.id()
			}
			vol := rand.Intn(len(c.vols))
			if c.plan.spread && rand.Chance(0.8) {
				to = c.otherMember(vol)
			}
			c.wishServer(vol, to)
		}
		if !c.calmed {
			c.w.After(rand.Between(100*time.Millisecond, most), change)
		}
	}
	c.w.After(0, change)
}

// serverFence is the fence of a server's session. The leader must have fenced the node before.
func (s *storeSession) serverFence(e peer.Epoch, server ids.Node) {
	st := s.st
	switch {
	case e < st.epoch():
		s.end.Send(msgRefused{&peer.EpochError{Accepted: st.epoch()}})
		return
	case e > st.n.epoch:
		s.end.Close()
		return
	}
	s.epoch, s.server, s.up = e, server, true
	for _, o := range st.sessions {
		if o.server == server && !o.over {
			o.over = true
			o.end.Close()
		}
	}
	st.sessions = append(st.sessions, s)
	s.end.Send(msgFenced{st.fenced(s, st.epoch())})
}

// refusesTerm returns why a server's command is not executed, or nil.
func (s *storeSession) refusesTerm(c *peer.Command) error {
	st := s.st
	known := st.terms[c.Volume]
	s.terms[c.Volume] = max(s.terms[c.Volume], c.Term)
	switch {
	case s.server.IsZero() || c.Term == known && known > 0 || st.n.c.breaks(BreakTerm),
		st.n.c.breaks(BreakTermForgot) && known == 0,
		st.n.c.breaks(BreakSessionTerm) && s.terms[c.Volume] == known:
		return nil
	case c.Term < known:
		return peer.ErrTerm
	}
	return peer.ErrNotTold
}

// setTerm confirms a term when no command of a lower one is under way any more.
func (s *storeSession) setTerm(m msgCommand) {
	st := s.st
	if m.c.Term < st.terms[m.c.Volume] {
		s.end.Send(msgAnswer{m.tag, peer.Answer{Err: peer.ErrTerm}, nil})
		return
	}
	st.terms[m.c.Volume] = m.c.Term
	tries := 0
	var wait func()
	wait = func() {
		isBusy := slices.ContainsFunc(st.sessions, func(o *storeSession) bool {
			return !o.server.IsZero() && o.uses[m.c.Volume] > 0
		})
		switch {
		case !isBusy || st.n.c.breaks(BreakTermBusy):
			s.end.Send(msgAnswer{m.tag, peer.Answer{}, nil})
		case tries == 20:
			s.end.Send(msgAnswer{m.tag, peer.Answer{Err: peer.ErrNotTold}, nil})
		default:
			tries++
			st.n.proc.After(10*time.Millisecond, wait)
		}
	}
	st.n.proc.After(200*time.Microsecond, wait)
}

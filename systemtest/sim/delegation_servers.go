package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file models the environment of delegated volumes, which another node than the leader serves: the server's
// sessions, each node's table of generations, and the admin who moves volumes.

// links has the sessions that a node's mirrors use.
type links interface {
	sessionWith(ids.Node) *session
	reconnect(*mirrorShell, ids.Node)
}

// delegatedMirror is the simulation's state for a mirror that runs on another node than the leader. The two ends learn
// of each other only through the cores of package delegation.
type delegatedMirror struct {
	leaderEnd
	serverEnd
	servings uint64 // catalog.Volume.Servings of this service

	offeredAfterReplace time.Duration // for how long hosts were offered the mirror since it was replaced
	isRecordingLock     bool          // the server is recording the outcome of a lock
	// joiner is the node whose joining the server's last proposal about the in-sync set asks for, or zero.
	joiner ids.Node
}

// service names a time in which one node serves a volume. Unlike a delegation.Service it stays unique if a planted
// fault falsifies generations.
type service struct {
	volume   ids.Volume
	epoch    peer.Epoch
	servings uint64
}

func serviceOf(p mirror.Params) service { return service{p.Volume.ID, p.Epoch, p.Volume.Servings} }

// isOffered tells whether a server lets hosts use its mirror. Its copy of the catalog must have this service as the
// present one, and so everything that was committed before.
func (m *mirrorShell) isOffered() bool {
	st := m.n.stateMachine.state
	if m.delegated.isolated || st.Index < m.delegated.committed {
		return false
	}
	return st.Epoch == uint64(m.epoch) && st.Volumes[m.id].Servings == m.delegated.servings ||
		m.isPlantedOnServer(BreakOldCopy)
}

// runningMirrors returns the mirrors that run on this node.
func (n *node) runningMirrors() []*mirrorShell {
	out := n.controller.sortedMirrors()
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
	if m == nil || m.ended || m.delegated != nil && m.n.mirrorOf(vol) != m {
		return nil
	}
	return m
}

// currentMirrors returns the mirrors that serve volumes for the present leader, on whichever node.
func (c *Cluster) currentMirrors() (out []*mirrorShell) {
	for vol := range c.volIDs {
		if m := c.mirrorOf(vol); m != nil {
			out = append(out, m)
		}
	}
	return out
}

// serverLinks has the sessions of a server with all nodes, under one epoch.
type serverLinks struct {
	n            *node
	epoch        peer.Epoch
	newest       map[ids.Node]*session
	waiting      map[ids.Node][]func(error) // by node, what to call when the present attempt to reach it has ended
	blockedUntil map[ids.Node]time.Duration // by node, until when it cannot be reached, by the world's clock
}

func (l *serverLinks) sessionWith(id ids.Node) *session { return l.newest[id] }

func (l *serverLinks) reconnect(m *mirrorShell, id ids.Node) {
	l.withSession(id, func(err error) { m.onReconnectEnded(id, err) })
}

// withSession calls done when there is a session with a node, or an attempt to open one has failed.
func (l *serverLinks) withSession(id ids.Node, done func(error)) {
	if s := l.newest[id]; s != nil && !s.dead {
		l.n.proc.After(0, func() { done(nil) })
		return
	}
	if l.n.c.w.Now() < l.blockedUntil[id] {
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
	s.opened = func(_ peer.FenceReport, err error) {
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
				m.step(func() { m.core.SessionLost(id) })
			}
		}
	}
}

// reportReplicaState reports to a server's mirror whether a node has a usable replica, according to the node's response
// to the fence.
func (m *mirrorShell) reportReplicaState(to ids.Node, f peer.FenceReport) {
	if !m.core.NeedsReplica(to) {
		m.core.Reconnected(to, 0, ids.ID{})
		return
	}
	v, place, ok := m.n.volumePlace(m.id, to)
	if !ok { // The node's copy of the catalog may be behind. The product judges by the volume in the leader's task.
		v = m.params.Volume
		i := slices.IndexFunc(v.Replicas, func(p catalog.Place) bool { return p.Node == to })
		if ok = i >= 0; ok {
			place = v.Replicas[i]
		}
	}
	for _, p := range f.Pools {
		for _, r := range p.Replicas {
			if ok && r.Spec.Volume == m.id && p.Pool == place.Pool && !p.Busy && !r.Foreign &&
				v.Owns(p.Pool, r.Spec.Lineage) {
				m.core.Reconnected(to, r.Seq, r.Incarnation)
				return
			}
		}
	}
	m.core.Unreachable(to, peer.ErrNoReplica)
}

// startDelegatedResync lets a server's mirror begin a resync, as soon as it has a session with the replica's node.
// answer is called with the result.
func (m *mirrorShell) startDelegatedResync(j mirror.Joiner, answer func(error)) {
	node := j.Node
	m.links.(*serverLinks).withSession(node, func(err error) {
		if err != nil {
			answer(err)
			return
		}
		m.links.sessionWith(node).poll(func(f peer.FenceReport, err error) {
			if err != nil || m.closed {
				answer(peer.ErrLost)
				return
			}
			m.step(func() {
				m.reportReplicaState(node, f)
				answer(m.core.StartResync(m.breakJoiner(j)))
			})
		})
	})
}

// startServers starts an admin who wants other nodes than the leader to serve volumes, and who often changes that
// choice.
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
		if c.leader() != nil && !c.areFaultsPaused() {
			var to ids.Node
			if n := c.nodes[rand.Intn(len(c.nodes))]; !n.witness && rand.Chance(0.8) {
				to = n.id()
			}
			vol := rand.Intn(len(c.vols))
			if c.plan.spread && rand.Chance(0.8) {
				to = c.otherMember(vol)
			}
			c.requestServer(vol, to)
		}
		if !c.faultsEnded {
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
		if o.server == server && !o.ended {
			o.ended = true
			o.end.Close()
		}
	}
	st.sessions = append(st.sessions, s)
	s.end.Send(msgFenced{st.fenceReport(s, st.epoch())})
}

// checkGeneration returns why a server's command is not executed, or nil.
func (s *storeSession) checkGeneration(c *peer.Command) error {
	st := s.st
	known := st.generations[c.Volume]
	s.generations[c.Volume] = max(s.generations[c.Volume], c.Generation)
	switch {
	case s.server.IsZero() || c.Generation == known && known > 0 || st.n.c.isPlanted(BreakGeneration),
		st.n.c.isPlanted(BreakGenerationForgotten) && known == 0,
		st.n.c.isPlanted(BreakSessionGeneration) && s.generations[c.Volume] == known:
		return nil
	case c.Generation < known:
		return peer.ErrGeneration
	}
	return peer.ErrNotAnnounced
}

// setGeneration confirms a generation when no command of a lower one is under way any more.
func (s *storeSession) setGeneration(m msgCommand) {
	st := s.st
	if m.c.Generation < st.generations[m.c.Volume] {
		s.end.Send(msgResponse{m.tag, peer.Response{Err: peer.ErrGeneration}, nil})
		return
	}
	st.generations[m.c.Volume] = m.c.Generation
	tries := 0
	var wait func()
	wait = func() {
		isBusy := slices.ContainsFunc(st.sessions, func(o *storeSession) bool {
			return !o.server.IsZero() && o.uses[m.c.Volume] > 0
		})
		switch {
		case !isBusy || st.n.c.isPlanted(BreakGenerationBusy):
			s.end.Send(msgResponse{m.tag, peer.Response{}, nil})
		case tries == 20:
			s.end.Send(msgResponse{m.tag, peer.Response{Err: peer.ErrNotAnnounced}, nil})
		default:
			tries++
			st.n.proc.After(10*time.Millisecond, wait)
		}
	}
	st.n.proc.After(200*time.Microsecond, wait)
}

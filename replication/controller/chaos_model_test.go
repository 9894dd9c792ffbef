package controller

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// fence lets a node answer one attempt to open a session, or loses the answer after the node has recorded the epoch.
func (c *chaos) fence(s *site) {
	o, ok := pick(c, s.open)
	if !ok || s.node.down {
		return
	}
	s.open = slices.DeleteFunc(s.open, func(x OpenSession) bool { return x.Attempt == o.Attempt })
	n := c.w.nodes[o.Node]
	was := n.accepted
	f, err := n.fence(o.Epoch)
	if err == nil && o.Epoch > was {
		for _, x := range c.sites { // the node ends every session of a lower epoch
			if l, ok := x.live[o.Node]; ok && l.Epoch < o.Epoch {
				c.cut(x, l)
			}
		}
	}
	if err == nil && c.r.IntN(6) == 0 && !c.healed {
		err = peer.ErrLost
	}
	if err != nil {
		c.deliver(s, SessionFailed{Attempt: o.Attempt, Err: err})
		return
	}
	s.live[o.Node] = o
	c.deliver(s, SessionOpened{Attempt: o.Attempt, Fenced: f})
}

// cut ends a session. Its leader learns of that later.
func (c *chaos) cut(s *site, o OpenSession) {
	delete(s.live, o.Node)
	s.dying = append(s.dying, o.Attempt)
}

func (c *chaos) poll(s *site) {
	p, ok := pick(c, s.polls)
	if !ok {
		return
	}
	s.polls = slices.DeleteFunc(s.polls, func(x Poll) bool { return x == p })
	l := s.live[p.Node]
	if l.Attempt != p.Attempt || c.w.nodes[p.Node].accepted != l.Epoch {
		c.deliver(s, Polled{Attempt: p.Attempt, Err: peer.ErrLost})
		return
	}
	c.deliver(s, Polled{Attempt: p.Attempt, Fenced: c.w.nodes[p.Node].answer()})
}

// write is a write by a client. It goes to all members, and is acknowledged when all have it, or when those that have
// not were removed from the set.
func (c *chaos) write(s *site) {
	if len(c.w.view.Volumes) == 0 {
		return
	}
	id := c.w.view.Volumes[c.r.IntN(len(c.w.view.Volumes))].ID
	m := s.mirrors[id]
	if m == nil || s.node.down || m.drains {
		return
	}
	if !m.opened {
		m.opened = true
		c.deliver(s, MirrorOpened{Volume: id, Epoch: m.epoch})
		return
	}
	value := 0
	for _, p := range m.members {
		value = max(value, c.have[p][id])
	}
	value++
	durable := m.seq
	if c.r.IntN(2) == 0 {
		m.seq++
	}
	var missed []catalog.Place
	for _, p := range m.members {
		rep := c.w.pool(p).replica(id)
		if rep == nil || !c.accepts(s, m, p) || !c.calm && c.r.IntN(30) == 0 {
			missed = append(missed, p)
			continue
		}
		c.have[p][id] = value
		if m.seq > rep.Seq {
			rep.Seq, rep.Durable = m.seq, durable
		}
	}
	if len(missed) == len(m.members) {
		return
	}
	for _, p := range missed { // the set shrinks before the write is acknowledged (invariant 2)
		if s != c.leader {
			return
		}
		if _, err := c.w.apply(catalog.RemoveMember{Epoch: m.epoch, Volume: id, Version: m.version,
			Node: p.Node}); err != nil {
			return
		}
		m.version++
		m.members = slices.DeleteFunc(slices.Clone(m.members), func(x catalog.Place) bool { return x == p })
		c.logf("mirror of %s removes %s", name(id), name(p.Pool))
		c.check()
		c.deliver(s, ViewChanged{View: c.w.view})
	}
	if s.mirrors[id] == m {
		c.data[id] = value
	}
}

// resync copies everything to a replica at once.
func (c *chaos) resync(s *site) {
	r, ok := pick(c, s.resyncs)
	if !ok || s.node.down {
		return
	}
	s.resyncs = slices.DeleteFunc(s.resyncs, func(x StartResync) bool { return x.Volume == r.Volume })
	m, p := s.mirrors[r.Volume], r.Member.Place
	rep := c.w.pool(p).replica(r.Volume)
	var err error = peer.ErrLost
	if m != nil && m.opened && rep != nil && c.accepts(s, m, p) && s == c.leader &&
		c.accepts(s, m, m.members[0]) {
		m.seq++ // the mirror makes a write-intent bit when the replica joins
		c.have[p][r.Volume] = c.have[m.members[0]][r.Volume]
		rep.Seq = max(rep.Seq, m.seq)
		if _, err = c.w.apply(catalog.AddMember{Epoch: m.epoch, Volume: r.Volume, Version: m.version,
			Node: p.Node}); err == nil {
			m.version++
			m.members = append(slices.Clone(m.members), p)
			c.check()
		}
	}
	c.deliver(s, ResyncEnded{Volume: r.Volume, Node: p.Node, Epoch: s.core.Status().Epoch, Err: err})
	c.deliver(s, ViewChanged{View: c.w.view})
}

func (c *chaos) command(s *site) {
	if len(s.cmds) == 0 {
		return
	}
	e := s.cmds[0]
	s.cmds = s.cmds[1:]
	var err error
	p, n := catalog.Place{Node: e.Node, Pool: e.C.Spec.Pool}, c.w.nodes[e.Node]
	isOpen := s.live[e.Node].Epoch == n.accepted && !n.down
	switch {
	case e.C.Kind == peer.SetGeneration:
		err = c.setTerm(n, isOpen && s.live[e.Node].Attempt == s.sentBy[e.ID], e.C)
	case isOpen && isAboutPoints(e.C.Kind): // The model keeps no snapshot points.
	case isOpen && (e.C.Kind == peer.Reset || e.C.Kind == peer.Create):
		c.w.pool(p).put(e.C.Spec)
		c.have[p][e.C.Volume] = 0
	case isOpen && e.C.Kind == peer.Grow && c.w.pool(p).replica(e.C.Volume) != nil:
		c.w.pool(p).replica(e.C.Volume).Spec.Size = e.C.Spec.Size
	case e.C.Kind == peer.Delete && !n.down:
		c.w.pool(p).remove(e.C.Volume)
		c.have[p][e.C.Volume] = 0
	default:
		err = peer.ErrLost
	}
	c.deliver(s, CommandDone{ID: e.ID, Err: err})
}

// crash stops a node. It may also put one of the node's pools back to an earlier state.
func (c *chaos) crash(s *site, revert bool) {
	// Not while the removal of the pool's last companion may be under way: no rule can help then.
	revert = revert && len(c.raft) == 0
	c.logf("%s crashes", name(s.node.id))
	if c.leader == s {
		c.depose()
	}
	s.node.down, s.node.terms = true, nil
	for _, x := range c.sites {
		if l, ok := x.live[s.node.id]; ok {
			c.cut(x, l)
		}
	}
	c.raft = slices.DeleteFunc(c.raft, func(x raftEntry) bool { return x.s == s })
	c.boot(s)
	for _, x := range c.sites { // this takes longer than others need to notice that the node is gone
		for len(x.dying) > 0 && revert {
			at := x.dying[0]
			x.dying = x.dying[1:]
			c.deliver(x, SessionLost{Attempt: at, Err: peer.ErrLost})
		}
	}
	p := s.node.pools[c.r.IntN(2)]
	at := catalog.Place{Node: s.node.id, Pool: p.id}
	if snap, ok := c.snaps[p.id]; ok && revert && c.detectable(at, snap) {
		c.logf("%s is reverted", name(p.id))
		p.accepted, p.replicas, c.have[at] = snap.accepted, slices.Clone(snap.replicas), clone(snap.have)
	}
	c.snaps[p.id] = snapshot{accepted: p.accepted, replicas: slices.Clone(p.replicas), have: clone(c.have[at])}
}

// detectable tells whether the rules can find out that a pool was put back, and whether the volumes survive that.
func (c *chaos) detectable(at catalog.Place, snap snapshot) bool {
	for i := range c.w.view.Volumes {
		v := &c.w.view.Volumes[i]
		if !slices.Contains(v.InSync, at) {
			continue
		}
		known := v.LastServed == 0 || peer.ContainsEpoch(snap.accepted, v.LastServed)
		if known && snap.have[v.ID] < c.data[v.ID] {
			return false // some writes have left no write-intent bit
		}
		if !slices.ContainsFunc(v.InSync, func(p catalog.Place) bool {
			return p != at && c.have[p][v.ID] >= c.data[v.ID] && peer.ContainsEpoch(c.w.pool(p).accepted, v.LastServed)
		}) {
			return false
		}
	}
	return true
}

func clone(m map[ids.Volume]int) map[ids.Volume]int {
	out := make(map[ids.Volume]int, len(m))
	maps.Copy(out, m)
	return out
}

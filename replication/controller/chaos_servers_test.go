package controller

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestChaosServers is TestChaos with volumes that other nodes serve. Admins change their minds about that, servers die
// or are taken for dead, and go on with what they had. None of them ever acknowledges a write that the next server
// lacks, or reads bytes that are out of date.
func TestChaosServers(t *testing.T) {
	first, n := uint64(1), *chaosSeeds
	if *chaosSeed != 0 {
		first, n = *chaosSeed, 3
	}
	for seed := first; seed < first+uint64(n/3); seed++ {
		runServers(newChaos(t, seed))
	}
}

func runServers(c *chaos) {
	c.delegates = true
	c.steady = true
	for range 3000 {
		c.step()
	}
	c.heal()
}

// bitten is what the model says when it finds a rule that a node breaks on purpose.
type bitten string

// TestChaosServersBites: the model finds it if nodes do not care about generations, or forget them when they restart
// and then accept any.
func TestChaosServersBites(t *testing.T) {
	for _, bite := range []string{"term", "floor"} {
		found := bitten("")
		for seed := uint64(1); seed <= 300 && found == ""; seed++ {
			func() {
				defer func() {
					if b, ok := recover().(bitten); ok {
						found = b
						t.Logf("%s: found by seed %d: %s", bite, seed, b)
					}
				}()
				c := newChaos(t, seed)
				c.bite = bite
				runServers(c)
			}()
		}
		if found == "" {
			t.Errorf("nobody notices that nodes break the rule %q", bite)
		}
	}
}

// drain makes a mirror finish its I/O, or fail to. Before that, the hosts are asked whether they can follow.
func (c *chaos) drain(s *site, e Effect) bool {
	if a, ok := e.(QueryHosts); ok {
		ev := HostsReported{Volume: a.Volume, Node: a.Node}
		if c.r.IntN(4) == 0 {
			ev.Without = []string{"host"}
		}
		s.ending = append(s.ending, ev)
		if !c.healed && c.r.IntN(4) == 0 { // a host with one path logs in while the volume is about to move
			s.ending = append(s.ending, Recall{Volume: a.Volume})
		}
		return true
	}
	d, ok := e.(DrainMirror)
	if ok {
		m := s.mirrors[d.Volume]
		m.drains = true
		ev := MirrorDrained{Volume: d.Volume, Epoch: m.epoch}
		if c.r.IntN(5) == 0 {
			ev.Err = ErrTimeout
		}
		s.ending = append(s.ending, ev)
	}
	return ok
}

// closed takes a mirror away from its leader, as CloseMirror does. If another node runs the mirror, that node may not
// have heard of it.
func (c *chaos) closed(s *site, m *mmirror) {
	delete(s.mirrors, m.volume)
	if !m.server.IsZero() && c.r.IntN(4) > 0 {
		c.lost = append(c.lost, m)
	}
	s.ending = append(s.ending, MirrorClosed{Volume: m.volume, Epoch: m.epoch})
}

// accepts tells whether a member executes the commands of a mirror.
func (c *chaos) accepts(s *site, m *mmirror, p catalog.Place) bool {
	n := c.w.nodes[p.Node]
	if m.server.IsZero() {
		_, err := s.core.UsableMember(*find(c.w.view, m.volume), p)
		return err == nil && c.reaches(s, p, m.epoch)
	}
	knows := n.terms[m.volume] == m.term || c.bite == "term" || c.bite == "floor" && n.terms[m.volume] == 0
	return !n.down && !c.w.nodes[m.server].down && n.accepted == m.epoch && knows
}

// setTerm does what a node does when the leader tells it a generation.
func (c *chaos) setTerm(n *mnode, isOpen bool, k peer.Command) error {
	switch {
	case !isOpen:
		return peer.ErrLost
	case !c.healed && c.r.IntN(8) == 0: // a disk is still executing a command of the former server
		return peer.ErrNotAnnounced
	case k.Generation < n.terms[k.Volume]:
		c.fatalf("%s is told that %s has term %d after %d", name(n.id), name(k.Volume), k.Generation, n.terms[k.Volume])
	}
	if n.terms == nil {
		n.terms = make(map[ids.Volume]uint32)
	}
	n.terms[k.Volume] = k.Generation
	return nil
}

// serve does what concerns the nodes that serve volumes.
func (c *chaos) serve(s *site) {
	if c.leader != nil && c.r.IntN(3) > 0 {
		s = c.leader
	}
	switch k := c.r.IntN(100); {
	case k < 20 && len(s.ending) > 0:
		ev := s.ending[0]
		s.ending = s.ending[1:]
		c.deliver(s, ev)
	case k < 45:
		c.command(s)
	case k < 60:
		c.poll(s)
	case k < 75:
		c.write(s)
	case k < 85 && len(c.lost) > 0:
		c.goOn(c.lost[c.r.IntN(len(c.lost))])
	case k < 87 && !c.healed && c.delegates:
		v := c.w.view.Volumes[c.r.IntN(len(c.w.view.Volumes))].ID
		c.w.wish(v, []ids.Node{{}, nodeID("a"), nodeID("b"), nodeID("c")}[c.r.IntN(4)], catalog.PathsNodes)
		if c.leader != nil {
			c.deliver(c.leader, ViewChanged{View: c.w.view})
		}
	case k < 89 && !c.healed:
		c.endMirror(s)
	}
}

// endMirror lets a mirror end by itself, or takes a server for lost.
func (c *chaos) endMirror(s *site) {
	for i := range c.w.view.Volumes {
		m := s.mirrors[c.w.view.Volumes[i].ID]
		if m == nil || c.r.IntN(3) > 0 {
			continue
		}
		c.closed(s, m)
		closed := s.ending[len(s.ending)-1]
		s.ending = s.ending[:len(s.ending)-1]
		s.resyncs = slices.DeleteFunc(s.resyncs, func(r StartResync) bool { return r.Volume == m.volume })
		c.deliver(s, MirrorEnded{Volume: m.volume, Epoch: m.epoch, Err: mirror.ErrFlush})
		s.ending = append(s.ending, closed)
		return
	}
}

// goOn lets a server go on that does not know that it was replaced. Nobody proposes the removal of a member for it any
// more. So it acknowledges a write only if all of its members have it, and answers a read only if all confirm.
func (c *chaos) goOn(m *mmirror) {
	for _, s := range c.sites {
		o := s.mirrors[m.volume]
		for _, p := range m.members {
			if o != nil && o.epoch == m.epoch && slices.Contains(o.members, p) && c.accepts(nil, m, p) {
				c.fatalf("%s takes commands of two servers of %s, the former one is %s", name(p.Pool), name(m.volume),
					name(m.server))
			}
		}
	}
	value := 0
	for _, p := range m.members {
		if c.w.pool(p).replica(m.volume) == nil || !c.accepts(nil, m, p) {
			return
		}
		value = max(value, c.have[p][m.volume])
	}
	if value < c.data[m.volume] {
		c.fatalf("%s reads write %d of %s, and %d was acknowledged", name(m.server), value, name(m.volume),
			c.data[m.volume])
	}
	for _, p := range m.members {
		c.have[p][m.volume] = value + 1
	}
	c.data[m.volume] = value + 1
}

package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// poolSpace returns the free space of each pool. There is enough everywhere.
func (c *Cluster) poolSpace() (out []controller.Space) {
	for _, x := range c.nodes {
		for _, p := range x.pools {
			out = append(out, controller.Space{Node: x.id(), Pool: p.id, Free: 1 << 40})
		}
	}
	return out
}

// startReplicaChanges starts an admin who adds, removes and moves replicas. Only some runs have one.
func (c *Cluster) startReplicaChanges() {
	if c.w.Rand.Chance(0.5) {
		return
	}
	pace := []time.Duration{300 * time.Millisecond, 2 * time.Second, 5 * time.Second}[c.w.Rand.Intn(3)]
	grows, drains := c.w.Rand.Chance(0.7), c.w.Rand.Chance(0.5)
	var change func()
	change = func() {
		if c.faultsEnded {
			return
		}
		if drains && c.w.Rand.Chance(0.2) {
			c.drain()
		} else if grows && c.w.Rand.Chance(0.3) {
			c.grow()
		} else {
			c.changeReplicas()
		}
		c.w.After(c.w.Rand.Between(pace/4, pace), change)
	}
	c.w.After(c.w.Rand.Between(0, 2*pace), change)
}

// changeReplicas asks the present leader for one change of a volume's replicas, whether it makes sense or not.
func (c *Cluster) changeReplicas() {
	l, vol := c.leader(), c.w.Rand.Intn(len(c.vols))
	v := c.committedVolume(vol)
	node := func() ids.Node { return c.nodes[c.w.Rand.Intn(len(c.nodes))].id() }
	kind, from, to := c.w.Rand.Intn(3), node(), node()
	if l == nil || v == nil {
		return
	}
	if kind != 0 && c.w.Rand.Chance(0.8) { // usually a node that has a replica
		from = v.Replicas[c.w.Rand.Intn(len(v.Replicas))].Node
	}
	if c.w.Rand.Chance(0.5) {
		to = ids.Node{}
	}
	ev, what := func(id uint64) controller.Event {
		c.noteRemovalRequest(vol, from)
		return controller.RemoveReplica{Request: id, Volume: v.ID, Node: from, Why: catalog.WhyAsked}
	}, "removal"
	if kind < 2 {
		req := controller.AddReplica{Volume: v.ID, Node: to, Space: c.poolSpace(), Why: catalog.WhyAsked}
		if what = "addition"; kind == 1 {
			req.Instead, what = from, "move"
		}
		ev = func(id uint64) controller.Event { req.Request = id; return req }
	}
	l.proc.After(0, func() {
		l.controller.adminRequest(func(err error) {
			c.trace(l.host, "%s of a replica of volume %d, from %s to %s: %v", what, vol, c.nameOf(from), c.nameOf(to),
				err)
			if err == nil {
				c.stats[what+"s of replicas"]++
			}
		}, ev)
	})
}

// grow asks the present leader to make a volume larger.
func (c *Cluster) grow() {
	l, vol := c.leader(), c.w.Rand.Intn(len(c.vols))
	v := c.committedVolume(vol)
	size := c.vols[vol].Size + 4096*int64(1+c.w.Rand.Intn(3*region/4096))
	if l == nil || v == nil || v.Size > 3*c.vols[vol].Size {
		return
	}
	size += v.Size - c.vols[vol].Size
	l.proc.After(0, func() {
		l.controller.adminRequest(func(err error) {
			c.trace(l.host, "volume %d is to have %d bytes: %v", vol, size, err)
			if err == nil {
				c.stats["volumes that grew"]++
			}
		}, func(id uint64) controller.Event {
			return controller.ResizeVolume{Request: id, Volume: v.ID, Size: size}
		})
	})
}

// drain drains a node for a while.
func (c *Cluster) drain() {
	n := c.nodes[c.w.Rand.Intn(len(c.nodes))]
	if n.witness {
		return
	}
	c.setDrain(n, true)
	c.after(500*time.Millisecond, 8*time.Second, func() { c.setDrain(n, false) })
}

func (c *Cluster) setDrain(n *node, on bool) {
	l := c.leader()
	if l == nil {
		return
	}
	b := catalog.SetDrain{Node: n.id(), On: on}
	if c.w.Rand.Chance(0.3) {
		b.Pool = n.pools[0].id
	}
	c.stats["nodes or pools drained, or not any more"]++
	l.propose(b, func(catalog.Result, error) {})
}

// undrain ends all drains after the faults.
func (c *Cluster) undrain() {
	l := c.leader()
	for i := range c.committed.view.Nodes {
		if n := &c.committed.view.Nodes[i]; l != nil && len(n.Draining) > 0 {
			l.propose(catalog.SetDrain{Node: n.ID}, func(catalog.Result, error) {})
			for _, p := range n.Pools {
				l.propose(catalog.SetDrain{Node: n.ID, Pool: p}, func(catalog.Result, error) {})
			}
		}
	}
	c.w.After(time.Second, c.undrain)
}

// blockCount returns how many blocks a volume has.
func (c *Cluster) blockCount(vol int) int {
	if v := c.committedVolume(vol); v != nil {
		return int(v.Size / blockSize)
	}
	return c.plan.blocks
}

// checkSizes checks that every member has at least the volume's size in the catalog, unless its pool was reverted. An
// adopted replica may be smaller until the volume is served again. It is made larger after the next fence, and nobody
// reads it before that.
func (c *Cluster) checkSizes() {
	for vol := range c.vols {
		v := c.committedVolume(vol)
		if v == nil || v.Foreign {
			continue
		}
		for _, p := range v.InSync {
			short := v.Adopted.Short && v.Adopted.Pool == p.Pool && v.LastServed == 0
			if r := c.replicaAt(p, vol); r != nil && r.spec.Size < v.Size && !short && !c.isRevertedMember(p.Pool,
				vol) {
				c.fail("invariant 15: volume %d has %d bytes, and in-sync member %s has %d", vol, v.Size,
					c.nameOf(p.Node), r.spec.Size)
				return
			}
		}
	}
}

// isRetirement tells whether p removes a healthy member from the set. A command with version 0 only asks for the
// outcome of an earlier one.
func isRetirement(p catalog.Body) bool {
	r, ok := p.(catalog.RemoveMember)
	return ok && r.Reason == mirror.ErrRetired.Error() && r.Version != 0
}

// checkRetired checks invariant 1 when a healthy member leaves. None of the remaining members may have been dead since
// before the removal was requested, or since before its outcome was unknown.
func (m *mirrorShell) checkRetired(p catalog.Body) {
	if !isRetirement(p) {
		return
	}
	r, c := p.(catalog.RemoveMember), m.n.c
	c.stats["members that retire"]++
	for _, x := range m.core.Status().Members {
		h, ok := m.n.hostOf(x.Node)
		if x.Node == r.Node || !ok {
			continue
		}
		if n := c.nodes[h]; !n.proc.Alive() && n.died < m.retireRequestedAt {
			c.fail("invariant 1: %s leaves volume %d, and %s, which is left, has been dead since %v, before that was "+
				"wanted at %v", c.nameOf(r.Node), m.vol,
				c.nameOf(x.Node), n.died, m.retireRequestedAt)
			return
		}
	}
}

// leftoverReplica returns a text about a replica that exists although the catalog does not list it. It returns "" if
// there is none. Pools that were reverted do not count.
func (c *Cluster) leftoverReplica() string {
	for vol := range c.vols {
		v := c.committedVolume(vol)
		if v == nil {
			continue
		}
		for _, n := range c.nodes {
			for _, p := range n.pools {
				at := catalog.Place{Node: n.id(), Pool: p.id}
				r := p.replicas[v.ID]
				if r == nil || p.revertedAt != 0 || n.hasRejoined || slices.Contains(v.Replicas, at) {
					continue
				}
				// After a restore, a replica that no node had found when its volume was adopted is not deleted, but
				// reported.
				if c.catalogRestore.base == nil || v.Owns(p.id, r.spec.Lineage) {
					return fmt.Sprintf("%s holds a replica of volume %d that was removed", c.hostName(n.host), vol)
				}
			}
		}
	}
	return ""
}

// breakCommand may answer a command of the controller itself. Then it returns true.
func (r *controllerShell) breakCommand(e controller.Command) bool {
	c := r.n.c
	if e.C.Kind == peer.Grow && c.isPlanted(BreakGrow) && c.w.Rand.Chance(0.3) {
		r.later(func() { r.step(controller.CommandDone{ID: e.ID}) })
		return true
	}
	if (e.C.Kind == peer.BeginSnapshot || e.C.Kind == peer.PersistSnapshot) && c.isPlanted(BreakLastState) {
		r.later(func() { r.step(controller.CommandDone{ID: e.ID}) })
		return true
	}
	if e.C.Kind != peer.Delete || c.volIndex(e.C.Volume) < 0 || c.committedVolume(c.volIndex(e.C.Volume)) == nil {
		return false
	}
	switch {
	case c.isPlanted(BreakLeftBehind):
	case c.isPlanted(BreakDeleteLate):
		if s := r.newest[e.Node]; s != nil {
			r.n.proc.After(c.w.Rand.Between(0, time.Second), func() {
				s.submit(&peer.Call{Command: e.C, Done: func(*peer.Call) {}})
			})
		}
	default:
		return false
	}
	r.later(func() { r.step(controller.CommandDone{ID: e.ID}) })
	return true
}

// breakRetired deletes a replica as soon as the catalog says that it is to leave.
func (n *node) breakRetired(p catalog.Body, err error) {
	b, ok := p.(catalog.RetireReplica)
	if !ok || err != nil || !n.c.isPlanted(BreakDeleteEarly) {
		return
	}
	if h, ok := n.hostOf(b.Node); ok {
		for _, pool := range n.c.nodes[h].pools {
			delete(pool.replicas, b.Volume)
		}
	}
}

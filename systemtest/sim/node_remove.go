package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file has the admin who removes nodes, and the check for volumes that lack replicas after that.

// startRemovals makes a machine fail and removes it from the cluster. Only some runs have this.
func (c *Cluster) startRemovals() {
	if c.plan.removes {
		c.after(100*time.Millisecond, c.plan.faultDuration/2,
			func() { c.removeNode(c.nodes[c.w.Rand.Intn(c.plan.storage)]) })
	}
}

// removeNode makes a machine fail and removes it as soon as no volume needs it. Later the machine joins as a new node
// with the pools that it had.
func (c *Cluster) removeNode(n *node) {
	if !c.allAreVoters(n) || !n.proc.Alive() {
		c.after(100*time.Millisecond, time.Second, func() { c.removeNode(n) })
		return
	}
	id, until := n.id(), c.w.Now()+8*time.Second
	n.stop(true)
	c.trace(n.host, "node: is to be removed")
	var ask func()
	ask = func() {
		switch l := c.leader(); {
		case n.proc.Alive(): // the faults have ended, and the node was started
		case c.isRemoved(id) && c.w.Rand.Chance(0.2), c.w.Now() > until:
			n.start()
		default:
			if l != nil && !c.isRemoved(id) {
				l.controller.removeNode(id)
			}
			c.w.After(c.w.Rand.Between(100*time.Millisecond, 600*time.Millisecond), ask)
		}
	}
	ask()
}

// removeNode does the same as Controller.RemoveNode.
func (r *controllerShell) removeNode(id ids.Node) {
	r.adminRequest(func(err error) {
		if err != nil { // the node alone has a snapshot
			r.n.c.stats["nodes that stay for a snapshot"]++
			return
		}
		r.n.propose(catalog.RemoveNode{Node: id}, func(_ catalog.Result, err error) {
			r.step(controller.NodeRemoved{Node: id, Decided: !errors.Is(err, catalog.ErrUnknown)})
		})
	}, func(request uint64) controller.Event { return controller.RemoveNode{Request: request, Node: id} })
}

func (c *Cluster) isRemoved(id ids.Node) bool { return slices.Contains(c.committed.state.Removed, id) }

// resetIfRemoved tells whether the machine's identity was removed from the cluster. If so, the machine begins with an
// empty catalog, as after a join.
func (n *node) resetIfRemoved() bool {
	if !n.c.isRemoved(n.id()) || n.disk.conf() == nil {
		return false
	}
	n.c.stats["nodes that were removed"]++
	n.disk = &raftDisk{id: n.id()}
	n.epoch, n.recorded, n.earlierDisk, n.hasRejoined = 0, nil, nil, true
	return true
}

// lacksReplicas tells whether a volume has too few replicas although a node could take another one. A node with a
// leftover replica of another lineage is never chosen, even if volume force has once adopted that replica.
func (c *Cluster) lacksReplicas(vol int, v *catalog.Volume) bool {
	return v.MissingReplicas() > 0 && c.plan.replace != 0 && slices.ContainsFunc(c.nodes[:c.plan.storage],
		func(n *node) bool {
			r := n.pools[0].replicas[c.volIDs[vol]]
			return !catalog.HasNode(v.Replicas, n.id()) && (r == nil || r.spec.Lineage == v.Lineage)
		})
}

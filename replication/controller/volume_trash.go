package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// When a volume is deleted, its replicas stay as long as it is in the trash. They are deleted when it is purged. If
// it is restored from the trash, it is a volume like any other. See "Creating and deleting" in DESIGN.md.

// isInTrash tells whether a volume is in the trash.
func (c *Core) isInTrash(v ids.Volume) bool {
	_, found := slices.BinarySearchFunc(c.view.Trash, v, func(a, b ids.Volume) int {
		return slices.Compare(a[:], b[:])
	})
	return found
}

// sweepDeleted deletes the replicas of volumes that were purged since its last call, on all nodes that can be
// reached.
func (c *Core) sweepDeleted() {
	k := len(c.view.Deleted)
	if k == 0 || c.view.Deleted[k-1] == c.current.swept {
		return
	}
	c.current.swept = c.view.Deleted[k-1]
	for _, n := range c.current.order {
		c.eachLeftover(n, func(p catalog.Place, v ids.Volume, deleted bool) {
			if deleted && !c.isDeleting(p, v) {
				c.deleteReplica(p, v)
			}
		})
	}
	c.confirmPurges()
}

// A confirmation only lets the catalog forget a purge, so it can wait until many share one command.
const (
	minConfirmedPurges = 64
	maxConfirmedPurges = 1024
)

// confirmPurges tells the catalog which pools have deleted the replicas of purged volumes. No other pool of the node
// may have one either, because a move between pools leaves two. If the proposal fails, the next purge repeats it.
func (c *Core) confirmPurges() {
	cur := c.current
	if cur.confirmation.busy || len(c.view.PendingPurges) < minConfirmedPurges {
		return
	}

	fencedOn := map[ids.Pool]*node{}
	for _, n := range cur.order {
		for _, pool := range n.listed {
			if c.isFenced(catalog.Place{Node: n.id, Pool: pool}) {
				fencedOn[pool] = n
			}
		}
	}

	done := slices.DeleteFunc(slices.Clone(c.view.PendingPurges), func(p catalog.PendingPurge) bool {
		n := fencedOn[p.Pool]

		return n == nil || slices.ContainsFunc(n.listed, func(pool ids.Pool) bool {
			_, isThere := n.pools[pool].replicas[p.Volume]
			return isThere
		})
	})
	if len(done) >= minConfirmedPurges {
		command := catalog.ConfirmPurges{Purges: done[:min(len(done), maxConfirmedPurges)]}
		c.proposeAttempt(&cur.confirmation, command, func(Decided) {})
	}
}

// isDeleting tells whether a replica is being deleted.
func (c *Core) isDeleting(p catalog.Place, v ids.Volume) bool {
	for _, cmd := range c.current.commands {
		if cmd.kind == peer.Delete && cmd.place == p && cmd.volume == v {
			return true
		}
	}
	return false
}

// retirement says what is left of the mirror of a volume that was deleted in this epoch.
type retirement uint8

const (
	retiredBusy    retirement = iota // the mirror was closed while something was under way
	retiredDrained                   // it had finished everything, but some of its commands may not be answered yet
	retiredClosed                    // all of its commands have been answered
)

// retirementOf returns the state of a mirror that is being closed because its volume was deleted.
func retirementOf(v *vol) retirement {
	if v.stage == drained {
		return retiredDrained
	}
	return retiredBusy
}

// mirrorClosed is called when a mirror has stopped completely, whether it was closed or had ended by itself.
func (c *Core) mirrorClosed(ev MirrorClosed) {
	if c.current == nil || c.current.epoch != ev.Epoch {
		return
	}
	if c.current.retired[ev.Volume] == retiredDrained {
		c.current.retired[ev.Volume] = retiredClosed
	}
	if v := c.current.vols[ev.Volume]; v != nil && (v.stage == closing || v.stage == ended) {
		v.isClosed = true
		c.batchReopens()
		c.current.poolMoves.dueNow()
	}
}

// readWait is how long a volume that was restored from the trash waits for the nodes to say what state its replicas are
// in. After that the epoch ends, and a new fence finds out which nodes can be used.
const readWait = 3 * time.Second

// resumeFromTrash is called when a volume that was served earlier in this epoch is restored from the trash. What the
// nodes have said about its replicas is out of date. So its nodes are asked again, and then it is judged like any other
// volume. resumeFromTrash returns false if something from before the deletion may still change a replica. Then the
// epoch has to end (DESIGN.md, "Back from the trash").
func (c *Core) resumeFromTrash(v *vol, tv *catalog.Volume) bool {
	if c.current.retired[tv.ID] != retiredClosed || c.snapshots.isUsing(tv.ID) {
		return false
	}
	for _, cmd := range c.current.commands {
		if cmd.volume == tv.ID {
			return false
		}
	}
	delete(c.current.retired, tv.ID)
	c.current.restored = c.nextID()
	v.restored, v.restoredAt, v.prior = c.current.restored, c.now, tv.LastServed
	if _, isGiven := c.current.generations[tv.ID]; isGiven {
		c.raiseGeneration(tv.ID, true, ids.Node{}) // no node serves a volume twice under the same generation
	}
	for _, n := range c.current.order {
		n.poll = backoff{}
	}
	return true
}

// awaitsReplicaState tells whether a volume has come back from the trash, and some node has not yet said what state its
// replica is in now. Nodes without a session are not waited for here: they say it when they are fenced.
func (c *Core) awaitsReplicaState(tv *catalog.Volume, v *vol) bool {
	return slices.ContainsFunc(tv.InSync, func(p catalog.Place) bool {
		n := c.current.nodes[p.Node]
		return n != nil && n.up && n.lastAnswered < v.restored
	})
}

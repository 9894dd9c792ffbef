package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// pendingCommand is a command to a replica that its node has not answered yet.
type pendingCommand struct {
	kind   peer.Kind
	place  catalog.Place // of the replica
	volume ids.Volume
	end    func(CommandDone) // called with the answer; nil if nobody needs it
}

// send sends a peer command to the node of a replica. The callback end gets the answer, unless the epoch ends first.
func (c *Core) send(p catalog.Place, pc peer.Command, end func(CommandDone)) (id uint64) {
	id = c.nextID()
	c.current.commands[id] = pendingCommand{kind: pc.Kind, place: p, volume: pc.Volume, end: end}
	c.emit(Command{ID: id, Node: p.Node, C: pc})
	return id
}

// deleteReplica deletes a replica of a volume that was purged or never created. Nobody waits for the answer.
func (c *Core) deleteReplica(p catalog.Place, v ids.Volume) {
	c.erase(replicaErasure{volume: v, place: p, reason: erasure.Unused}, nil)
}

// commandDone takes the answer to a command. Answers to commands of former epochs are ignored.
func (c *Core) commandDone(ev CommandDone) {
	if c.current == nil {
		return
	}
	cmd, ok := c.current.commands[ev.ID]
	if !ok {
		return
	}
	delete(c.current.commands, ev.ID)
	if cmd.kind == peer.Delete && ev.Err == nil {
		c.noteReplicaDeleted(cmd.place, cmd.volume)
	}
	if cmd.end != nil {
		cmd.end(ev)
	}
}

// noteReplicaDeleted removes a deleted replica from the leader's record of its pool. If a Poll is in flight, it also
// remembers the deletion, so that an outdated answer does not add the replica again.
func (c *Core) noteReplicaDeleted(at catalog.Place, v ids.Volume) {
	if n := c.current.nodes[at.Node]; n != nil && n.pools[at.Pool] != nil {
		p := n.pools[at.Pool]
		delete(p.replicas, v)
		if n.polling {
			n.deleted = append(n.deleted, replicaKey{v, at})
		}
		p.order = slices.DeleteFunc(p.order, func(o ids.Volume) bool { return o == v })
	}
}

// noteReplicaCreated notes a replica that was made after its node was fenced: it exists, is empty, and has no active
// regions. If its volume was purged meanwhile, the replica is deleted.
func (c *Core) noteReplicaCreated(p catalog.Place, s peer.Spec) peer.FencedReplica {
	rep := peer.FencedReplica{Spec: s}
	if n := c.current.nodes[p.Node]; n != nil && n.pools[p.Pool] != nil {
		n.pools[p.Pool].put(rep)
	}
	if slices.Contains(c.view.Deleted, s.Volume) {
		c.deleteReplica(p, s.Volume)
	}
	return rep
}

// handleLeftovers handles the replicas on a node that the catalog does not list. Such a replica is deleted if its
// volume was purged (deleted for good), or if it was made for a clone that was never created. Any other replica is left
// alone, because the creation of its volume may still be committed (invariant 15). The first eight replicas that are
// left alone are reported in the event log.
func (c *Core) handleLeftovers(n *node) {
	others := 0
	c.eachLeftover(n, func(p catalog.Place, v ids.Volume, deleted bool) {
		if deleted {
			c.deleteReplica(p, v)
		} else if others++; others <= 8 {
			c.logEvent(event.Leftover, v, n.id, event.Args{})
		}
	})
}

// eachLeftover calls f for each replica on a node that the catalog does not list. The argument deleted is true if the
// replica can safely be deleted: its volume was purged, or it is an unused leftover of a clone.
func (c *Core) eachLeftover(n *node, f func(p catalog.Place, v ids.Volume, deleted bool)) {
	if !n.up {
		return
	}
	for _, id := range n.listed {
		if n.pools[id].Busy {
			continue
		}
		for _, v := range n.pools[id].order {
			p := catalog.Place{Node: n.id, Pool: id}
			tv := c.byID[v]
			if (tv != nil && (tv.Foreign || slices.Contains(tv.Replicas, p) || c.isDuplicate(tv, p) ||
				slices.Contains(tv.Retired, p))) || c.isCreating(v) || c.isInTrash(v) ||
				tv != nil && (c.isSwitching(v) || c.isSecondCopy(tv, p) ||
					hasPlaceOn(tv.Replicas, n.id) && c.isMisplaced(tv, placeOf(tv, n.id))) {
				continue
			}
			if tv != nil && c.snapshots.isUnrescued(tv, p) {
				continue // the catalog is about to list it again
			}
			f(p, v, tv == nil && slices.Contains(c.view.Deleted, v) || c.isUnusedClone(n.pools[id].replicas[v]))
		}
	}
}

// isCreating tells whether a volume is being created.
func (c *Core) isCreating(v ids.Volume) bool {
	return slices.ContainsFunc(c.current.creating, func(m *volumeCreation) bool { return m.volume.ID == v })
}

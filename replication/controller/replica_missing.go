package controller

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// This file adds replicas to degraded volumes, which have fewer replicas than an admin wants them to have. See
// "Replicas that a volume lacks" in DESIGN.md.

// missingPause is how long the leader waits before it makes a replica that a volume lacks. An admin who has just
// removed a node may be about to choose the place of the new replica.
const missingPause = time.Minute

// noteMissing records since when the volumes of a scan have lacked replicas.
func (c *Core) noteMissing(volumes iter.Seq[*catalog.Volume], isFull bool) {
	missing := c.autoMoves.missing
	for tv := range volumes {
		if _, known := missing[tv.ID]; !known && tv.MissingReplicas() > 0 {
			missing[tv.ID] = c.now
		} else if known && tv.MissingReplicas() == 0 && c.current.vols[tv.ID].change.request == nil {
			delete(missing, tv.ID)
		}
	}
	if isFull {
		maps.DeleteFunc(missing, func(id ids.Volume, _ time.Duration) bool { return c.byID[id] == nil })
	}
}

// addMissing begins to make a replica that a volume lacks, if the delay (missingPause) is over and there is a place for
// it.
func (c *Core) addMissing(v *vol, tv *catalog.Volume) bool {
	if tv.MissingReplicas() == 0 || c.cfg.ReplaceAfter == 0 {
		return false
	}
	if due := c.autoMoves.missing[tv.ID] + min(missingPause, c.cfg.ReplaceAfter); c.now < due &&
		!c.hasPlaceAtSource(tv) {
		c.current.places.dueBy(due)
		return false
	}
	place, known := c.placeToMove(tv, ids.Node{})
	switch {
	case !known:
		return false
	case place.Pool.IsZero() && slices.ContainsFunc(tv.Retired, c.isFenced):
		return false // a place may become free when a former replica is deleted
	case place.Pool.IsZero():
		c.logNoPlace(tv, ids.Node{}, event.Args{Case: event.NotMade, Count: int64(tv.StayingReplicas()),
			Wanted: int64(tv.Wanted)})
		return false
	}
	c.beginAutoAdd(v, tv, &replicaRequest{place: place})
	return true
}

// hasPlaceAtSource tells whether a clone can get a replica in a pool that has its source. No other place is as good, so
// the leader need not wait for an admin to choose one.
func (c *Core) hasPlaceAtSource(tv *catalog.Volume) bool {
	goal := placing.NewReplicas{Volume: tv, Size: c.sourcesOf(tv), Fit: placing.AtSource}

	return tv.Source != nil && c.mayHavePlace(goal)
}

// beginAutoAdd begins to make a replica that the leader itself has decided on.
func (c *Core) beginAutoAdd(v *vol, tv *catalog.Volume, w *replicaRequest) {
	delete(c.autoMoves.loggedNoPlace, tv.ID)
	c.incomingClaims().AddNewReplica(tv, w.place.Pool, c.copySize(tv))
	v.change.request = w
}

// replaceOnSameNode rebuilds a lost replica in another pool of the same node. It is the fallback if no other node has
// space for the replica, or only one in the room of another replica. A node can have only one replica of a volume, so
// the old replica is removed from the catalog first, and then addMissing makes the new one. The delay missingPause is
// counted from when the pool went offline, so addMissing does not wait again. The result wished says that the removal
// was requested. The result known is false while the nodes are being asked for their free space.
func (c *Core) replaceOnSameNode(v *vol, tv *catalog.Volume, p catalog.Place) (wished, known bool) {
	if has, known := c.hasSpaceOnSameNode(tv, p); !has {
		return false, known
	}
	c.logReplicaLost(tv, p.Node, "")
	c.autoMoves.missing[tv.ID] = c.autoMoves.offlineSince[p.Pool]
	v.change.request = &replicaRequest{node: p.Node, why: catalog.WhyLost}
	return true, true
}

// moveWithinNode replaces a replica in a draining pool by a new one in another pool of the same node. It is the
// fallback if no other node has space for the replica. A node can have only one replica of a volume, so the old replica
// must be removed before the new one is made. To let the volume survive a node failure meanwhile, two other replicas
// must be in sync and reachable. The result wished says that the removal was requested. The result known is false while
// the nodes are being asked for their free space.
func (c *Core) moveWithinNode(v *vol, tv *catalog.Volume, p catalog.Place) (wished, known bool) {
	others := 0
	for _, q := range tv.InSync {
		if q.Node != p.Node && !tv.Leaves(q.Node) && c.isFenced(q) {
			others++
		}
	}
	if others < 2 || c.isNodeDraining(p.Node) || c.cfg.ReplaceAfter == 0 || c.snapshots.mayRemove(tv, p.Node,
		catalog.WhyDrain, removalPlanned) != nil {
		return false, true
	}
	if has, known := c.hasSpaceOnSameNode(tv, p); !has {
		return false, known
	}
	c.autoMoves.missing[tv.ID] = c.now - missingPause // no pause: the place of the new replica is known
	v.change.request = &replicaRequest{node: p.Node, why: catalog.WhyDrain}
	return true, true
}

// logReplicaLost logs that the lost replica on node n is being rebuilt. The parameter to is the name of the node that
// gets the new replica. It is empty if the replica is rebuilt in another pool of n.
func (c *Core) logReplicaLost(tv *catalog.Volume, n ids.Node, to string) {
	a := c.snapshots.lostSnapshotArgs(tv, n)
	a.To, a.Seconds = to, c.cfg.ReplaceAfter.Seconds()
	c.logEvent(event.ReplicaLost, tv.ID, n, a)
}

// logNoPlace writes one event that there is no place for a replica. The leader looks for a place again when the free
// space may have changed.
func (c *Core) logNoPlace(tv *catalog.Volume, n ids.Node, what event.Args) {
	if a := &c.autoMoves; !a.loggedNoPlace[tv.ID] {
		a.loggedNoPlace[tv.ID] = true
		what.Bytes = c.copySize(tv).Full
		c.logEvent(event.ReplicaStuck, tv.ID, n, what)
	}
	next := c.autoMoves.space.at + maxSpaceAge
	if next <= c.now {
		next = c.now + maxSpaceAge
	}
	c.current.places.dueBy(next)
}

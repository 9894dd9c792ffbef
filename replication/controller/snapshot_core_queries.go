package controller

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the methods by which snapshotManager queries the rest of Core's state, such as which pools are fenced
// and which volumes are served. They are documented in the interface coreQueries.

func (c *Core) isFenced(p catalog.Place) bool { return c.current != nil && c.fencedPool(p) != nil }

func (c *Core) replicaAt(p catalog.Place, id ids.Volume) (peer.FencedReplica, bool) {
	return c.current.replicaAt(p, id)
}

func (c *Core) isServed(id ids.Volume) bool {
	if c.current == nil {
		return false
	}
	v := c.current.vols[id]
	return v != nil && v.stage == open
}

func (c *Core) isFirstServed(id ids.Volume) bool { return c.current.vols[id].prior == 0 }

func (c *Core) maySnapshot(tv *catalog.Volume) (err error, isFinal bool) {
	v := c.current.vols[tv.ID]
	switch {
	case v.isWaiting():
		return fmt.Errorf("%s: %w: %s", tv.Name, ErrNotServed, v.reason), true
	case v.stage != open:
		return fmt.Errorf("%s: %w", tv.Name, ErrNotServed), false
	case v.resize != nil:
		return fmt.Errorf("%s is made larger: %w", tv.Name, ErrBusy), false
	}
	return nil, false
}

func (c *Core) isGrowing(id ids.Volume) bool   { return c.current.vols[id].resize != nil }
func (c *Core) isResyncing(id ids.Volume) bool { return c.current.vols[id].isResyncing() }

func (c *Core) resyncTo(id ids.Volume, n ids.Node) *resync { return c.current.vols[id].resyncOf(n) }

func (c *Core) isFilledByCopies(p catalog.Place) bool {
	return slices.ContainsFunc(c.snapshots.volumesIn(p), func(tv *catalog.Volume) bool {
		v := c.current.vols[tv.ID]
		if v == nil {
			return false
		}

		// A replica keeps its last state between the attempts of its resync, too.
		t := c.snapshots.transfers[tv.ID]
		return v.resyncOf(p.Node) != nil || t.mayFill(p) || t.hasBaseIn(p.Pool)
	})
}

func (c *Core) resyncsDue(v ids.Volume) { c.current.resync.dueFor(c.common, v) }
func (c *Core) placesDue(v ids.Volume)  { c.current.places.dueFor(c.common, v) }

func (c *Core) countsAsLost(p catalog.Place) bool {
	since, isAway := c.autoMoves.offlineSince[p.Pool]
	if !isAway || c.snapshots.epoch == 0 || c.isFenced(p) {
		return false
	}
	if due := since + c.snapshots.lostAfter(); c.now < due {
		c.current.places.dueBy(due)
		return false
	}
	return true
}

// mayReset tells whether a replica of another lineage may be recreated for a resync. Recreating it destroys its
// snapshots, so it has to wait in three cases: the leader is still finding out which snapshots the replica has; the
// replica has the only copy of a snapshot; or the catalog cannot list one of the replica's snapshots because the volume
// has too many.
func (c *Core) mayReset(tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	s := c.snapshots
	if !s.isAligned(tv.ID, p) {
		return false // resyncs are checked again once the replica's snapshots are known
	}
	if err := s.mayRemove(tv, p.Node, "", removalForReset); err != nil {
		rs.block(CauseSnapshots, err.Error())
		c.logOnlyCopy(tv, p.Node, err)
		return false
	}
	if i := s.inventories[replicaKey{tv.ID, p}]; i != nil && i.unlisted > 0 {
		rs.err = fmt.Sprintf("the replica of %s on node %s has %s from before the catalog was restored, and the "+
			"volume has no place for more: pmsapp snapshot delete makes some, or pmsapp volume replica remove "+
			"gives them up", tv.Name, c.nodeName(p.Node), formatCount(i.unlisted, "snapshot"))
		rs.block(CauseSnapshots, "")
		c.logReplicaStays(tv, p.Node, rs.err)
		return false
	}
	return true
}

// logOnlyCopy logs, once, that a replica cannot be removed because it has the only copy of some snapshots. It logs
// nothing unless a snapshot transfer of the volume has failed.
func (c *Core) logOnlyCopy(tv *catalog.Volume, n ids.Node, why error) {
	if t := c.snapshots.transfers[tv.ID]; t != nil && t.err != "" {
		c.logReplicaStays(tv, n, why.Error())
	}
}

// logReplicaStays writes an event that says why a replica stays, but only once for each replica.
func (c *Core) logReplicaStays(tv *catalog.Volume, n ids.Node, why string) {
	key := replicaKey{tv.ID, placeOf(tv, n)}
	if c.autoMoves.loggedOnlyCopy == nil {
		c.autoMoves.loggedOnlyCopy = make(map[replicaKey]bool)
	}
	if !c.autoMoves.loggedOnlyCopy[key] {
		c.autoMoves.loggedOnlyCopy[key] = true
		c.logEvent(event.ReplicaStuck, tv.ID, n, event.Args{Why: why})
	}
}

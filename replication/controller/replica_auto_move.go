package controller

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// autoMoveState is what the leader remembers for the moves that it begins by itself. The leader rebuilds lost replicas
// elsewhere, and drains nodes and pools for an admin. This state is kept from one epoch to the next. Otherwise each
// take-over would reset offlineSince, and a pool might never be offline for long enough to count as lost.
type autoMoveState struct {
	offlineSince    map[ids.Pool]time.Duration   // since when a pool with replicas has been out of reach
	missing         map[ids.Volume]time.Duration // since when a volume has had fewer replicas than it should have
	space           freeSpace
	promises        committedPromises
	handOverBackoff backoff             // the pause between hand-overs while this node is being drained
	flatten         map[ids.Volume]bool // clones that somebody has asked to flatten
	lossAccepted    map[replicaKey]bool // absent replicas that an admin has given up

	// What admins were told already, so that they are not told again.
	loggedNoPlace  map[ids.Volume]bool // there was no space for a replica of the volume on any other node
	loggedOnlyCopy map[replicaKey]bool // the replica could not be removed, since no other one has some snapshots
	replicasLeft   map[ids.Node]int    // how many replicas a node that is being drained had when it was last checked
}

func newAutoMoveState() autoMoveState {
	return autoMoveState{offlineSince: make(map[ids.Pool]time.Duration), loggedNoPlace: make(map[ids.Volume]bool),
		missing: make(map[ids.Volume]time.Duration), replicasLeft: make(map[ids.Node]int),
		flatten: make(map[ids.Volume]bool), lossAccepted: make(map[replicaKey]bool)}
}

// nodeView returns a node as the catalog lists it, or the zero value if it is not listed.
func (c *common) nodeView(id ids.Node) (n catalog.NodeView) {
	if i := slices.IndexFunc(c.view.Nodes, func(n catalog.NodeView) bool { return n.ID == id }); i >= 0 {
		n = c.view.Nodes[i]
	}
	return n
}

// isPoolDraining tells whether a pool is being emptied, so that its replicas have to move elsewhere.
func (c *Core) isPoolDraining(p catalog.Place) bool {
	return slices.Contains(c.nodeView(p.Node).Draining, p.Pool)
}

// awaitsNewDisk tells whether a replica in a dead pool is to be rebuilt on the disk that replaces the pool. The
// replacement retires that replica as soon as its volume allows it. A replica that could be read when the replacement
// began has a PoolMove instead.
func (c *Core) awaitsNewDisk(tv *catalog.Volume, p catalog.Place) bool {
	return slices.Contains(c.nodeView(p.Node).Replaced, p.Pool) && !c.isFenced(p) &&
		!catalog.MovesOutOf(c.view.PoolMoves, tv.ID, p.Pool)
}

// isNodeDraining tells whether a whole node is being emptied.
func (c *Core) isNodeDraining(id ids.Node) bool { return c.nodeView(id).Leaves }

// shouldNotLead tells whether a node is being drained or is in maintenance. It leads only if no other node can.
func (c *Core) shouldNotLead(id ids.Node) bool {
	return c.isNodeDraining(id) || c.nodeView(id).Maintenance
}

// planMoves starts to replace replicas in lost or draining pools, and to add replicas that volumes lack. It also
// cancels moves that are not needed any more. At most Config.Replacements such new replicas are being made at a time.
// Volumes with only one replica in sync come first. The parameters describe the scan.
func (c *Core) planMoves(volumes iter.Seq[*catalog.Volume], isFull bool) {
	if isFull {
		c.noteOfflinePools()
	}
	c.noteMissing(volumes, isFull)
	under := c.movesUnderWay(volumes)
	if isFull || under < c.cfg.Replacements && c.anyNeedsPlace(volumes) {
		c.recountIncoming()
	}
	for _, isAlone := range []bool{true, false} {
		for tv := range volumes {
			if (len(tv.InSync) == 1) == isAlone && c.planMove(tv, under < c.cfg.Replacements) {
				c.current.gettingReplica[tv.ID] = true
				under++
			}
		}
	}
	if isFull {
		c.logNodeDrained()
		c.handOverIfDraining()
	}
}

// planMove does the work of planMoves for one volume. It returns true if it has begun to make or move a replica, which
// it does only if the parameter mayBegin is true.
func (c *Core) planMove(tv *catalog.Volume, mayBegin bool) (begun bool) {
	v := c.current.vols[tv.ID]
	if v.stage != open || v.change.request != nil || v.resize != nil || !v.change.next.due(c.now,
		c.current.places.dueBy) {
		return false
	}
	if len(tv.Leaving) > 0 {
		c.cancelMove(v, tv)
		// If all replicas are to leave, the last one stays until there is another one.
		return tv.StayingReplicas() == 0 && v.change.request == nil && mayBegin && c.addMissing(v, tv)
	}
	if mayBegin && (c.beginReplicaMove(v, tv) || c.addMissing(v, tv)) {
		return true
	}
	if (!mayBegin || c.autoMoves.space.inFlight) && c.mayNeedPlace(tv) {
		c.current.places.wait(ids.Node{}, tv.ID)
	}
	return false
}

// mayNeedPlace tells whether a volume lacks a replica, or has one in a pool that is offline or is being emptied.
func (c *Core) mayNeedPlace(tv *catalog.Volume) bool {
	return tv.MissingReplicas() > 0 || slices.ContainsFunc(tv.Replicas, func(p catalog.Place) bool {
		_, isOffline := c.autoMoves.offlineSince[p.Pool]
		return isOffline || c.isPoolDraining(p)
	})
}

// anyNeedsPlace tells whether planMove may look for a place for one of the volumes.
func (c *Core) anyNeedsPlace(volumes iter.Seq[*catalog.Volume]) bool {
	for tv := range volumes {
		if c.mayNeedPlace(tv) {
			return true
		}
	}
	return false
}

// movesUnderWay counts the volumes that are getting a new replica on the leader's own initiative, up to
// Config.Replacements. It looks at the volumes of the scan, and at those that it has found before.
func (c *Core) movesUnderWay(volumes iter.Seq[*catalog.Volume]) (n int) {
	for tv := range volumes {
		if c.isGettingReplica(tv) {
			c.current.gettingReplica[tv.ID] = true
		}
	}
	for id := range c.current.gettingReplica {
		if tv := c.byID[id]; tv == nil || !c.isGettingReplica(tv) {
			delete(c.current.gettingReplica, id)
		} else if n++; n == c.cfg.Replacements {
			break
		}
	}
	return n
}

// isGettingReplica tells whether a volume counts against Config.Replacements.
func (c *Core) isGettingReplica(tv *catalog.Volume) bool {
	v := c.current.vols[tv.ID]
	w := v.change.request
	isWished := w != nil && w.request == 0 && !w.place.Pool.IsZero()
	moves := func(l catalog.LeavingReplica) bool { return l.Why != catalog.WhyAsked && !tv.Leaves(l.Node) }
	isCopied := func(p catalog.Place) bool { // a failed copy does not count
		rs := v.resyncOf(p.Node)
		return spaceclaim.IsInitialSync(tv, p) && c.isFenced(p) && (rs == nil || rs.err == "" && rs.source.text == "")
	}
	return isWished || slices.ContainsFunc(tv.Leaving, moves) ||
		tv.Wanted > 0 && slices.ContainsFunc(tv.Replicas, isCopied)
}

// noteOfflinePools records since when pools with replicas have been out of reach. Time in maintenance does not count.
func (c *Core) noteOfflinePools() {
	there := make(map[ids.Pool]bool)
	for _, list := range [][]catalog.Volume{c.view.Volumes, c.view.Trashed} {
		for i := range list {
			for _, p := range list[i].Replicas {
				if there[p.Pool] {
					continue
				}
				there[p.Pool] = true
				if _, known := c.autoMoves.offlineSince[p.Pool]; c.fencedPool(p) != nil ||
					c.nodeView(p.Node).InMaintenanceWindow {
					delete(c.autoMoves.offlineSince, p.Pool)
				} else if !known {
					c.autoMoves.offlineSince[p.Pool] = c.now
				}
			}
		}
	}
	for p := range c.autoMoves.offlineSince {
		if !there[p] {
			delete(c.autoMoves.offlineSince, p)
		}
	}
	maps.DeleteFunc(c.autoMoves.lossAccepted, func(k replicaKey, _ bool) bool {
		return !there[k.place.Pool] || c.isFenced(k.place)
	})
}

// isPoolLost tells whether a pool has been out of reach for so long that its replicas are to be recreated elsewhere.
func (c *Core) isPoolLost(p catalog.Place) bool {
	since, away := c.autoMoves.offlineSince[p.Pool]
	if !away || c.cfg.ReplaceAfter == 0 {
		return false
	}
	if due := since + c.cfg.ReplaceAfter; c.now < due {
		c.current.places.dueBy(due)
		return false
	}
	return true
}

// beginReplicaMove begins to replace one replica of a volume whose pool is lost or is being drained, if there is a
// place for the new replica. It returns whether it has begun.
func (c *Core) beginReplicaMove(v *vol, tv *catalog.Volume) bool {
	for _, p := range tv.Replicas {
		why := ""
		switch {
		case c.keepsMisplaced(tv, p):
			continue
		case !hasPlaceOn(tv.InSync, p.Node) && c.isPoolLost(p):
			why = catalog.WhyLost
		case c.isPoolDraining(p) && !c.isEmptyingWithinNode(p) && !c.awaitsNewDisk(tv, p):
			why = catalog.WhyDrain
		default:
			continue
		}
		place, known := c.placeToMove(tv, p.Node)
		if known && (place.Pool.IsZero() || why == catalog.WhyLost && c.isBetterOnSameNode(tv, p, place)) {
			leave := c.moveWithinNode
			if why == catalog.WhyLost {
				leave = c.replaceOnSameNode
			}
			var wished bool
			if wished, known = leave(v, tv, p); wished {
				return true
			}
		}
		if !known {
			return false // the nodes are being asked for their free space, and then this is tried again
		}
		if place.Pool.IsZero() && why == catalog.WhyDrain && catalog.MovesOutOf(c.view.PoolMoves, tv.ID, p.Pool) {
			continue // it needs no other node, even if its new pool is not open yet
		}
		if place.Pool.IsZero() {
			c.logNoPlace(tv, p.Node, event.Args{Case: event.NotMoved})
			continue
		}
		if why == catalog.WhyLost {
			c.logReplicaLost(tv, p.Node, c.nodeName(place.Node))
		}
		c.beginAutoAdd(v, tv, &replicaRequest{place: place, instead: p.Node, why: why})
		return true
	}
	return false
}

// cancelMove cancels a move that the leader has begun, if it is not needed any more or cannot be finished. The new
// replica is removed, and the old one stays.
func (c *Core) cancelMove(v *vol, tv *catalog.Volume) {
	for _, l := range tv.Leaving {
		if l.Why == catalog.WhyAsked || l.For.IsZero() || hasPlaceOn(tv.InSync, l.For) {
			continue
		}
		from, to := placeOf(tv, l.Node), placeOf(tv, l.For)
		isBack := l.Why == catalog.WhyLost && c.isFenced(from)
		mayStay := l.Why == catalog.WhyDrain && !c.isPoolDraining(from)
		if isBack || mayStay || c.isPoolLost(to) || c.isPoolDraining(to) {
			// With the reason WhyDrain, removing the new replica does not lower the volume's wanted number of replicas,
			// whatever happens to the old replica in the meantime.
			v.change.request = &replicaRequest{node: l.For, stays: l.Node, why: catalog.WhyDrain}
			return
		}
	}
}

// placeOf returns the place of a volume's replica on a node, or the zero value if there is none.
func placeOf(tv *catalog.Volume, n ids.Node) catalog.Place { return catalog.PlaceOn(tv.Replicas, n) }

// logNodeDrained writes an event when a node that is being drained has no replica any more.
func (c *Core) logNodeDrained() {
	for i := range c.view.Nodes {
		n := &c.view.Nodes[i]
		left := 0
		for k := range c.view.Volumes {
			if hasPlaceOn(c.view.Volumes[k].Replicas, n.ID) {
				left++
			}
		}
		before, isLogged := c.autoMoves.replicasLeft[n.ID]
		if !n.Leaves {
			delete(c.autoMoves.replicasLeft, n.ID)
			continue
		}
		if left == 0 && (!isLogged || before > 0) {
			c.logEvent(event.NodeDrained, ids.Volume{}, n.ID, event.Args{})
		}
		c.autoMoves.replicasLeft[n.ID] = left
	}
}

// handOverIfDraining begins to hand the leadership over if this node is being drained or is in maintenance mode, and
// some other storage node is neither.
func (c *Core) handOverIfDraining() {
	cur := c.current
	if !c.shouldNotLead(c.self) || cur.handOver != nil || c.isCreatingOrDeleting() {
		return
	}
	among := c.successors()
	if len(among) == 0 {
		return
	}
	if h := &c.autoMoves.handOverBackoff; c.now < h.next {
		c.current.places.dueBy(h.next)
		return
	}
	c.autoMoves.handOverBackoff.increase(c.now, c.cfg.YieldMin, c.cfg.YieldMax)
	c.beginChoosing(&handOverState{candidates: among, until: c.now + reportWait})
}

package controller

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// This file finds the place for a new replica. The replica may be one of a new volume, one that an admin asks for, or
// one that moves or is missing. In each case the controller tells the planner what it knows of the nodes
// (nodeReport), and package placement has the rules.

// Space is the free space of a pool.
type Space = placing.PoolSpace

// CopySize is the space that a new replica needs.
type CopySize = placing.CopySize

// CopySizes has the space that a new replica of each volume needs.
type CopySizes = map[ids.Volume]placing.CopySize

// PlaceError is returned when there are not enough places for new replicas. It is an ErrOverProvisioned if there would
// be enough places, but pools have provisioned too much space. It is an ErrInvalid if the node that was named has a
// replica of another lineage. Otherwise it is an ErrNoPlace.
type PlaceError struct {
	Refused []placing.Refusal // the other pools that were considered
	text    error
}

func (e *PlaceError) Error() string { return e.text.Error() }
func (e *PlaceError) Unwrap() error { return e.text }

func (e *PlaceError) because(format string, args ...any) error {
	e.text = fmt.Errorf(format, args...)

	return e
}

// countOverProvisioned counts the nodes that could get a replica if their pools had not provisioned too much space.
func (e *PlaceError) countOverProvisioned() int {
	nodes := make(map[ids.Node]bool)
	for _, r := range e.Refused {
		if r.Why == placing.PoolOverprovisioned {
			nodes[r.Place.Node] = true
		}
	}
	return len(nodes)
}

// place asks the planner. It returns the places that were found, and the error for the case that they are too few. The
// parameter space has the free space of the pools.
func (c *Core) place(goal placing.NewReplicas, space []Space) ([]catalog.Place, *PlaceError) {
	facts := placing.Cluster{View: c.view, Pools: c.withPromises(space), Report: c.nodeReport, Works: c.isFenced}
	plan := facts.Plan(goal)

	return plan.Places(), &PlaceError{Refused: plan.Refused}
}

// mayHavePlace tells whether a goal without a size can be reached if the pools have space.
func (c *Core) mayHavePlace(goal placing.NewReplicas) bool {
	places, _ := c.place(goal, nil)

	return len(places) > 0
}

// nodeReport returns what this leader knows of a node as a place for a replica of the volume.
func (c *Core) nodeReport(tv *catalog.Volume, id ids.Node) placing.NodeReport {
	n := c.current.nodes[id]
	if n == nil {
		return placing.NodeReport{}
	}

	return placing.NodeReport{Up: n.up, Reported: n.listed, IsRemoved: c.isRemoving(id),
		HasForeign: c.hasForeign(tv, n), Reusable: catalog.PlaceOn(c.reusableReplicas(tv), id).Pool}
}

// NodeReport is the leader's nodeReport, as far as its status shows it. With that, a caller gets the same plans.
func (s Status) NodeReport(v *catalog.Volume, n ids.Node) placing.NodeReport {
	out := placing.NodeReport{Reusable: catalog.PlaceOn(s.ReusableReplicas(*v), n).Pool}
	out.HasForeign = slices.ContainsFunc(s.Leftovers, func(l LeftoverStatus) bool {
		return l.Node == n && l.Volume == v.ID && l.Whole && l.Spec.Lineage != v.Lineage
	})

	if i := slices.IndexFunc(s.Nodes, func(x NodeStatus) bool { return x.Node == n }); i >= 0 {
		out.Up, out.Reported = s.Nodes[i].Reachable, slices.Concat(s.Nodes[i].Fenced, s.Nodes[i].Busy)
	}

	return out
}

// beingCleaned tells whether a former replica on a node is still to be deleted.
func (c *Core) beingCleaned(tv *catalog.Volume, id ids.Node) bool {
	return slices.ContainsFunc(tv.Retired, func(p catalog.Place) bool {
		return p.Node == id && c.nodeReport(tv, id).IsToBeDeleted(p.Pool)
	})
}

// hasForeign tells whether a node has a replica of another lineage. Such a replica is kept until an admin gives it up
// (clearPlace).
func (c *Core) hasForeign(tv *catalog.Volume, n *node) bool {
	return slices.ContainsFunc(n.listed, func(id ids.Pool) bool {
		rep, there := n.pools[id].replicas[tv.ID]
		return there && !n.pools[id].Busy && !rep.Foreign && rep.Spec.Lineage != tv.Lineage
	})
}

// placesForNew chooses the places for a new volume, on the nodes that the request names, if it names any.
func (c *Core) placesForNew(ev *CreateVolume) ([]catalog.Place, error) {
	goal := placing.NewReplicas{Volume: &ev.Volume, Count: ev.Replicas, Fit: placing.NotFull, Nodes: ev.On}

	places, e := c.place(goal, ev.Space)
	if len(places) == ev.Replicas {
		return places, nil
	}
	if tight := e.countOverProvisioned(); len(places)+tight >= ev.Replicas {
		return nil, e.because("%w, on %d nodes (the volume needs %d)", ErrOverProvisioned, tight, ev.Replicas)
	}

	why := ""
	if ev.MayBeDegraded && c.lacksOnlyAbsentNodes(places, e.Refused, ev.Replicas) {
		why = c.whyNotDegraded(ev)
		if why == "" {
			return places, nil
		}
	}
	if ev.MayBeDegraded && why == "" && e.countOverProvisioned() > 0 { // That, and not the absence, is the obstacle.
		return nil, e.because("%w", ErrOverProvisioned)
	}

	return nil, e.because("%w: %d can be reached and have space, and the volume needs %d%s", ErrNoPlace, len(places),
		ev.Replicas, why)
}

// placeToAdd chooses the place for a replica that an admin asks for. If the request names a node or a pool, that is
// used. A node in maintenance mode is accepted if the request names it and replaces no replica.
func (c *Core) placeToAdd(tv *catalog.Volume, ev *AddReplica) (none catalog.Place, _ error) {
	goal := placing.NewReplicas{Volume: tv, Size: ev.Size, Fit: placing.NotFull, Pool: ev.Pool, Instead: ev.Instead}
	goal.Size.SourcePools = c.sourcePools(tv)
	if !ev.Node.IsZero() {
		goal.Nodes, goal.AllowsMaintenance = []ids.Node{ev.Node}, ev.Instead.IsZero()
	}

	places, e := c.place(goal, ev.Space)
	switch {
	case len(places) > 0:
		return places[0], nil
	case e.countOverProvisioned() > 0:
		return none, e.because("%w", ErrOverProvisioned)
	case c.nodeReport(tv, ev.Node).HasForeign:
		return none, e.because("%w: node %s holds a replica of %s of another lineage", ErrInvalid, c.nodeName(ev.Node),
			tv.Name)
	case len(e.Refused) == 0:
		return none, e.because("%w: there is no such pool", ErrNoPlace)
	}

	return none, e.because("%w: %s", ErrNoPlace, c.describeRefusals(e.Refused))
}

// describeRefusals returns a text that says why the nodes cannot get a replica.
func (c *Core) describeRefusals(refused []placing.Refusal) string {
	phrases := map[placing.Obstacle]string{
		placing.PoolOffline:         "node %s cannot be reached, or its pool",
		placing.PoolDraining:        "node %s, or its pool, is being emptied",
		placing.NodeInMaintenance:   "node %s is in maintenance",
		placing.NodeHasReplica:      "node %s has one",
		placing.NodeHasRemains:      "a former one on node %s is not deleted yet",
		placing.NodeHasForeign:      "node %s has a copy of another lineage",
		placing.PoolTooFull:         "node %s has no free space",
		placing.PoolOverprovisioned: "the pool of node %s is over-provisioned",
		placing.PoolOtherClass:      "a pool of node %s has another class than the volume",
		placing.PoolUnencrypted:     "a pool of node %s is unencrypted, and no encrypted replica moves there",
	}
	var out []string
	for _, r := range refused {
		text := fmt.Sprintf(phrases[r.Why], c.nodeName(r.Place.Node))
		if !slices.Contains(out, text) {
			out = append(out, text)
		}
	}
	return formatFewNames(out)
}

// placeToMove chooses the place for a replica that the leader makes by itself. The pool must have space for the
// replica's data, in addition to everything else that is being copied there: if the pool became full, the volumes
// in it would stop. The result known is false if the caller has to try again later: the nodes are being asked for their
// free space, or a clone waits for its source to reach a better pool. The parameter instead names the node whose
// replica is replaced, or is zero.
func (c *Core) placeToMove(tv *catalog.Volume, instead ids.Node) (place catalog.Place, known bool) {
	goal := placing.NewReplicas{Volume: tv, Instead: instead}

	place, known = c.placeCopy(goal)
	if known && tv.Source != nil && !slices.Contains(c.sourcePools(tv), place.Pool) && c.mayHavePlace(goal) &&
		c.awaitsPlace(tv) {
		return catalog.Place{}, false
	}

	return place, known
}

// placeCopy returns the place that has space for a whole copy beside the other copies, or zero. The result known is
// false while the nodes are being asked for their free space.
func (c *Core) placeCopy(goal placing.NewReplicas) (place catalog.Place, known bool) {
	if !c.mayHavePlace(goal) {
		return place, true
	}
	if !c.knowsSpaceFor(goal.Volume) {
		return place, false
	}

	goal.Size = c.copySize(goal.Volume)
	if places, _ := c.place(goal, c.spaceLeft()); len(places) > 0 {
		place = places[0]
	}

	return place, true
}

// hasSpaceOnSameNode tells whether the replica at p could be rebuilt in another pool of the same node.
func (c *Core) hasSpaceOnSameNode(tv *catalog.Volume, p catalog.Place) (has, known bool) {
	if tv.Wanted == 0 {
		return false, true
	}

	place, known := c.placeCopy(placing.NewReplicas{Volume: tv, Nodes: []ids.Node{p.Node}, Instead: p.Node,
		MayStay: true})

	return !place.Pool.IsZero(), known
}

// isBetterOnSameNode tells whether the lost replica at p should be rebuilt in another pool of its node, because the
// best place on another node is in the room of another replica.
func (c *Core) isBetterOnSameNode(tv *catalog.Volume, p, elsewhere catalog.Place) bool {
	others := slices.DeleteFunc(tv.StayingPlaces(), func(q catalog.Place) bool { return q == p })
	if !c.view.Rooms.Shares(elsewhere.Node, others) || c.view.Rooms.Shares(p.Node, others) {
		return false
	}

	place, _ := c.placeCopy(placing.NewReplicas{Volume: tv, Instead: p.Node, MayStay: true})

	return place.Node == p.Node
}

// knowsSpaceFor is like knowsSpace, but also needs the size of a volume that is to get a replica.
func (c *Core) knowsSpaceFor(tv *catalog.Volume) bool {
	answer := &c.autoMoves.space
	if _, known := answer.sizes[tv.ID]; !known && answer.sizes != nil {
		answer.fresh = false
	}

	return c.knowsSpaceOrAsks(func() QuerySpace { return QuerySpace{Measure: c.volumesToCopy()} })
}

// volumesToCopy returns the volumes that are getting a new replica, or may need one.
func (c *Core) volumesToCopy() (volumes []ids.Volume) {
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]
		if tv.MissingReplicas() > 0 || len(tv.InSync) < len(tv.Replicas) ||
			slices.ContainsFunc(tv.Replicas, c.isPoolDraining) {
			volumes = append(volumes, tv.ID)
		}
	}

	return volumes
}

// copySize returns the space that a new replica of a volume needs. A volume that was not measured counts as full.
func (c *Core) copySize(tv *catalog.Volume) placing.CopySize {
	size, known := c.autoMoves.space.sizes[tv.ID]
	if !known {
		size = placing.CopySize{Full: tv.Size, Linked: tv.Size}
	}

	size.SourcePools = c.sourcePools(tv) // A pool may have got or lost the source since the answer.
	return size
}

// sourcesOf returns the size of a replica that takes no space, with the pools that have the source of a clone.
func (c *Core) sourcesOf(tv *catalog.Volume) placing.CopySize {
	return placing.CopySize{SourcePools: c.sourcePools(tv)}
}

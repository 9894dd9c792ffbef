package controller

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// This file finds the place for a new replica. The replica may be one of a new volume, one that an admin asks for, or
// one that moves or is missing. In each case the controller tells package placement what it knows of the nodes
// (placementNode), and that package has the rules.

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
	Needed  int               // how many replicas are to be placed, each on another node
	Found   int               // how many places there are for them
	Refused []placing.Refusal // the other pools that were considered
	text    error
}

func (e *PlaceError) Error() string { return e.text.Error() }
func (e *PlaceError) Unwrap() error { return e.text }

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

// placementOptions lists the pools of all storage nodes, each with the reason, if any, why it cannot take a new replica
// of the volume. The parameter space has the free space of the pools. If it is nil, free space is ignored. The
// parameter instead names the node whose replica is to be replaced by the new one, or is zero.
func (c *Core) placementOptions(tv *catalog.Volume, instead ids.Node, space []Space) []placing.Option {
	nodes := make([]placing.Node, len(c.current.order))
	for i, n := range c.current.order {
		nodes[i] = c.placementNode(tv, n, instead)
	}
	return placing.Options(tv, nodes, c.withPromises(space))
}

// placementNode returns what this leader knows of a node as a place for a replica of the volume. The parameter instead
// names the node whose replica the new one replaces, or is zero.
func (c *Core) placementNode(tv *catalog.Volume, n *node, instead ids.Node) placing.Node {
	out := placing.Node{ID: n.id, Up: n.up, Reported: n.listed, HasForeign: c.hasForeign(tv, n),
		Encryption: placing.EncryptionRule{Unencrypted: c.view.UnencryptedPools, From: placing.MovingFrom(tv, instead,
			c.isFenced)}, Rooms: placing.RoomRule{Rooms: c.view.Rooms, Instead: instead}}
	out.Reusable = poolOn(c.reusableReplicas(tv), n.id)
	sources := c.sourcePools(tv)
	for _, id := range n.expect {
		p := catalog.Place{Node: n.id, Pool: id}
		out.Pools = append(out.Pools, placing.Pool{ID: id, Draining: c.refusesNewReplicas(p),
			Offline:  c.fencedPool(p) == nil,
			IsSource: slices.Contains(sources, id), Class: c.view.ClassOf(id)})
	}
	return out
}

// PlacementNodes returns the input for package placement with which a caller can predict where the leader will put a
// replica of the volume. The parameter members lists the nodes of the cluster. The parameter from is the pool that the
// replica moves out of, if any; an encrypted replica may not move to an unencrypted pool. No pool is reported as
// offline, because the leader can use every working pool within moments, and the caller learns from the nodes
// themselves which pools work.
func (s Status) PlacementNodes(members []catalog.Node, v catalog.Volume, from ids.Pool) (out []placing.Node) {
	reusable := s.ReusableReplicas(v)
	for _, m := range members {
		n := placing.Node{ID: m.ID, HasForeign: slices.ContainsFunc(s.Leftovers, func(l LeftoverStatus) bool {
			return l.Node == m.ID && l.Volume == v.ID && l.Whole && l.Spec.Lineage != v.Lineage
		}), Encryption: placing.EncryptionRule{Unencrypted: s.Unencrypted, From: from}}
		if i := slices.IndexFunc(s.Nodes, func(x NodeStatus) bool { return x.Node == m.ID }); i >= 0 {
			n.Up, n.Reported = s.Nodes[i].Reachable, slices.Concat(s.Nodes[i].Fenced, s.Nodes[i].Busy)
		}
		n.Reusable = poolOn(reusable, m.ID)
		for _, p := range m.Pools {
			n.Pools = append(n.Pools, placing.Pool{ID: p.ID, Draining: m.Draining || p.Draining,
				Class: s.Classes[p.ID].Class})
		}
		out = append(out, n)
	}
	return out
}

// beingCleaned tells whether a former replica on a node is still to be deleted.
func (c *Core) beingCleaned(tv *catalog.Volume, id ids.Node) bool {
	site := placing.Node{ID: id}
	if n := c.current.nodes[id]; n != nil {
		site = c.placementNode(tv, n, ids.Node{})
	}
	return site.HasRemains(tv)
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
	options := c.placementOptions(&ev.Volume, ids.Node{}, ev.Space)
	if len(ev.On) > 0 {
		options = slices.DeleteFunc(options, func(s placing.Option) bool { return !slices.Contains(ev.On, s.Node) })
	}
	places, refused := placing.Choose(options, ev.Replicas, 1)
	if len(places) == ev.Replicas {
		return places, nil
	}
	e := &PlaceError{Needed: ev.Replicas, Found: len(places), Refused: refused}
	if tight := e.countOverProvisioned(); len(places)+tight >= ev.Replicas {
		e.text = fmt.Errorf("%w, on %d nodes (the volume needs %d)", ErrOverProvisioned, tight, ev.Replicas)
	} else {
		e.text = fmt.Errorf("%w: %d can be reached and have space, and the volume needs %d", ErrNoPlace, len(places),
			ev.Replicas)
	}
	return nil, e
}

// optionsToAdd lists the pools that are candidates for a replica that an admin adds, each with the reason, if any, why
// it cannot take the replica. Unlike placementOptions, it accepts a node in maintenance mode if the request names that
// node and replaces no replica: the admin may have replaced the node's disk.
func (c *Core) optionsToAdd(tv *catalog.Volume, ev *AddReplica) []placing.Option {
	n := c.current.nodes[ev.Node]
	if n == nil || !ev.Instead.IsZero() || !c.nodeView(n.id).Maintenance {
		return c.placementOptions(tv, ev.Instead, ev.Space)
	}
	site := c.placementNode(tv, n, ids.Node{})
	for i, p := range site.Pools {
		site.Pools[i].Draining = c.isGivenUp(catalog.Place{Node: n.id, Pool: p.ID})
	}
	return placing.Options(tv, []placing.Node{site}, c.withPromises(ev.Space))
}

// placeToAdd chooses the place for a replica that an admin asks for. If the request names a node or a pool, that is
// used.
func (c *Core) placeToAdd(tv *catalog.Volume, ev *AddReplica) (catalog.Place, error) {
	options := slices.DeleteFunc(c.optionsToAdd(tv, ev), func(s placing.Option) bool {
		return !ev.Node.IsZero() && s.Node != ev.Node || !ev.Pool.IsZero() && s.Pool != ev.Pool
	})
	for i, o := range options {
		options[i].Takes = ev.Size.In(o.Pool)
	}

	places, refused := placing.Choose(options, 1, 1)
	if len(places) > 0 {
		return places[0], nil
	}
	e := &PlaceError{Needed: 1, Refused: refused}
	n := c.current.nodes[ev.Node]
	switch {
	case e.countOverProvisioned() > 0:
		e.text = ErrOverProvisioned
	case n != nil && c.hasForeign(tv, n):
		e.text = fmt.Errorf("%w: node %s holds a replica of %s of another lineage", ErrInvalid, c.nodeName(n.id),
			tv.Name)
	case len(refused) == 0:
		e.text = fmt.Errorf("%w: there is no such pool", ErrNoPlace)
	default:
		e.text = fmt.Errorf("%w: %s", ErrNoPlace, c.describeRefusals(refused))
	}
	return catalog.Place{}, e
}

// describeRefusals returns a text that says why the nodes cannot get a replica.
func (c *Core) describeRefusals(refused []placing.Refusal) string {
	phrases := map[placing.Obstacle]string{
		placing.PoolOffline:         "node %s cannot be reached, or its pool",
		placing.PoolDraining:        "node %s, or its pool, is being emptied",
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
		if n := c.nodeView(r.Place.Node); n.Maintenance && r.Why == placing.PoolDraining {
			text = "node " + n.Name + " is in maintenance"
		}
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
	if places, _ := placing.Choose(c.placementOptions(tv, instead, nil), 1, 0); len(places) == 0 {
		return catalog.Place{}, true
	}
	if !c.knowsSpaceFor(tv) {
		return catalog.Place{}, false
	}
	places, _ := placing.ChooseForCopy(c.placementOptions(tv, instead, c.spaceLeft()), c.copySize(tv))
	if len(places) > 0 {
		place = places[0]
	}
	if tv.Source != nil && !slices.Contains(c.sourcePools(tv), place.Pool) && c.awaitsPlace(tv) {
		return catalog.Place{}, false
	}
	return place, true
}

// hasSpaceOnSameNode tells whether the replica at p could be rebuilt in another pool of the same node. The result known
// is false while the nodes are being asked for their free space.
func (c *Core) hasSpaceOnSameNode(tv *catalog.Volume, p catalog.Place) (has, known bool) {
	n := c.current.nodes[p.Node]
	if tv.Wanted == 0 || n == nil {
		return false, true
	}
	fits := func(space []Space, size placing.CopySize) bool {
		_, found := placing.ChooseOnSameNode(tv, c.placementNode(tv, n, p.Node), p.Pool, space, size)
		return found
	}
	if !fits(nil, placing.CopySize{}) {
		return false, true
	}
	if !c.knowsSpaceFor(tv) {
		return false, false
	}
	return fits(c.spaceLeft(), c.copySize(tv)), true
}

// isBetterOnSameNode tells whether the lost replica at p should be rebuilt in another pool of its node, because the
// best place on another node is in the room of another replica.
func (c *Core) isBetterOnSameNode(tv *catalog.Volume, p, elsewhere catalog.Place) bool {
	rule := placing.RoomRule{Rooms: c.view.Rooms, Instead: p.Node}
	if !rule.Shares(tv, elsewhere.Node) || rule.Shares(tv, p.Node) {
		return false
	}

	rest := *tv
	rest.Replicas = slices.DeleteFunc(slices.Clone(tv.Replicas), func(q catalog.Place) bool { return q == p })
	places, _ := placing.ChooseForCopy(c.placementOptions(&rest, p.Node, c.spaceLeft()), c.copySize(tv))

	return len(places) > 0 && places[0].Node == p.Node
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
		return placing.CopySize{Full: tv.Size}
	}

	size.SourcePools = c.sourcePools(tv) // A pool may have got or lost the source since the answer.
	return size
}

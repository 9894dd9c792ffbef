package capacity

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file plans the moves that spread the replicas of volumes over rooms. DESIGN.md argues why they and the moves for
// space do not undo each other.

// VolumesInSharedRooms returns the volumes that have two replicas in one room.
func (c Cluster) VolumesInSharedRooms() []catalog.Volume {
	rooms := c.State.Rooms()
	if rooms == nil {
		return nil
	}

	isSpread := func(v catalog.Volume) bool { return rooms.Count(v.Replicas) == len(v.Replicas) }

	return slices.DeleteFunc(c.State.VolumesByName(), isSpread)
}

// VolumesToSpread names the volumes that `pool rebalance` would spread over more rooms now.
func (c Cluster) VolumesToSpread() (names []string) {
	if len(c.VolumesInSharedRooms()) == 0 {
		return nil
	}

	for _, m := range c.PlanMoves() {
		if m.RoomsGained > 0 {
			names = append(names, c.State.Volumes[m.Volume].Name)
		}
	}

	slices.Sort(names)

	return slices.Compact(names)
}

// planForRooms moves one replica of each volume that another room can take. Parents come before their clones, so that
// the clones can follow them, and go on sharing their data.
func (p *Projection) planForRooms() {
	var volumes []*catalog.Volume
	for i := range p.view.Volumes {
		v := &p.view.Volumes[i]
		if p.view.Rooms.Count(v.Replicas) < len(v.Replicas) && p.hasFurtherRoom(v) && p.isSettled(v) {
			volumes = append(volumes, v)
		}
	}

	slices.SortFunc(volumes, func(a, b *catalog.Volume) int {
		return cmp.Or(p.countAncestors(a)-p.countAncestors(b), cmp.Compare(a.Name, b.Name))
	})

	g := goal{maxFill: crowdedFill - 1, minRoomsGained: 1}
	for _, v := range volumes {
		if len(p.moves) >= MaxMoves {
			return
		}

		for _, from := range leavingOrder(v) {
			if m, isFound := p.bestTarget(Move{Volume: v.ID, From: from}, g); isFound {
				p.add(m)
				break
			}
		}
	}
}

// hasFurtherRoom tells whether a room without a replica of the volume has a pool of its class that is not crowded. With
// three replicas in two rooms none ever has, and each status would try all moves of all volumes in vain.
func (p *Projection) hasFurtherRoom(v *catalog.Volume) bool {
	for i := range p.c.Pools {
		to := &p.c.Pools[i]
		isElsewhere := !catalog.HasNode(v.Replicas, to.Node) && !p.view.Rooms.Shares(to.Node, v.Replicas)
		if isElsewhere && !to.IsCrowded() && v.AllowsClass(to.ClassIn(p.c.State)) {
			return true
		}
	}

	return false
}

// isSettled tells whether a volume has all its replicas in sync in working pools, and none of them moves. Only then
// is it known where they will be.
func (p *Projection) isSettled(v *catalog.Volume) bool {
	isUnsettled := func(r catalog.Place) bool {
		return p.index(r.Pool) < 0 || !slices.Contains(v.InSync, r) || p.leaving[replicaIn{v.ID, r.Pool}]
	}

	return v.MissingReplicas() == 0 && !slices.ContainsFunc(v.Replicas, isUnsettled)
}

func (p *Projection) countAncestors(v *catalog.Volume) (count int) {
	for ; v != nil && v.Source != nil; v = p.volumes[v.Source.Volume] {
		count++
	}

	return count
}

// leavingOrder returns the replicas of a volume in the order in which they should leave. The one beside the guest is
// the last. That is on the node that should serve the volume, or else the first one, which a plugin has asked for.
func leavingOrder(v *catalog.Volume) (order []catalog.Place) {
	for _, r := range v.Replicas {
		if r.Node != v.PreferredServer() {
			order = slices.Insert(order, 0, r)
		} else {
			order = append(order, r)
		}
	}

	return order
}

// getsSource tells whether the parent of a clone has a replica at a place, or gets one. A new replica of the clone
// there waits for its source, and shares its data.
func (p *Projection) getsSource(clone *catalog.Volume, at catalog.Place) bool {
	if clone.Source == nil {
		return false
	}

	parent := p.volumes[clone.Source.Volume]

	return parent != nil && slices.Contains(p.placesAfterMoves(parent), at)
}

// placesAfterMoves returns where the replicas of a volume are when the moves between nodes have ended.
func (p *Projection) placesAfterMoves(v *catalog.Volume) []catalog.Place {
	places := v.StayingPlaces()
	if len(p.arriving[v.ID]) == 0 {
		return places
	}

	for _, m := range p.moves {
		if i := slices.Index(places, m.From); i >= 0 && m.Volume == v.ID && !m.IsWithinNode() {
			places[i] = m.To
		}
	}

	return places
}

// placesBeside returns where the other replicas of a volume will be when one has moved.
func (p *Projection) placesBeside(m Move) []catalog.Place {
	isMoving := func(r catalog.Place) bool { return r.Node == m.From.Node }

	return slices.DeleteFunc(p.placesAfterMoves(p.volumes[m.Volume]), isMoving)
}

// roomsGained returns Move.RoomsGained. It is 0 while the move has no target.
func (p *Projection) roomsGained(m Move) int {
	if p.view.Rooms == nil || m.IsWithinNode() || m.To.Node.IsZero() {
		return 0
	}

	others := p.placesBeside(m)
	roomsWith := func(at catalog.Place) int { return p.view.Rooms.Count(append(slices.Clip(others), at)) }

	return roomsWith(m.To) - roomsWith(m.From)
}

package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file plans the moves that spread the replicas of volumes over rooms. DESIGN.md argues why they and the moves for
// space do not undo each other.

// planForRooms moves one replica of each volume that another room can take. Parents come before their clones, so that
// the clones can follow them, and go on sharing their data.
func (p *planner) planForRooms() {
	var volumes []*catalog.Volume
	for i := range p.whole.Volumes {
		v := &p.whole.Volumes[i]
		if p.View.Rooms.Count(v.Replicas) < len(v.Replicas) && p.hasFurtherRoom(v) && p.isSettled(v) {
			volumes = append(volumes, v)
		}
	}

	slices.SortFunc(volumes, func(a, b *catalog.Volume) int {
		return cmp.Or(p.countAncestors(a)-p.countAncestors(b), cmp.Compare(a.Name, b.Name))
	})

	g := moveLimits{reason: ReasonRoom, maxFill: crowdedFill - 1, minRoomsGained: 1}
	for _, v := range volumes {
		if len(p.result.Moves) >= MaxMoves {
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
func (p *planner) hasFurtherRoom(v *catalog.Volume) bool {
	for i := range p.today {
		to := &p.today[i]
		isElsewhere := !catalog.HasNode(v.Replicas, to.Node) && !p.View.Rooms.Shares(to.Node, v.Replicas)
		if isElsewhere && !to.IsCrowded() && v.AllowsClass(to.Class) {
			return true
		}
	}

	return false
}

// isSettled tells whether a volume has all its replicas in sync in working pools, and none of them moves. Only then
// is it known where they will be.
func (p *planner) isSettled(v *catalog.Volume) bool {
	isUnsettled := func(r catalog.Place) bool {
		return p.index(r.Pool) < 0 || !slices.Contains(v.InSync, r) || p.leaving[replicaIn{v.ID, r.Pool}]
	}

	return v.MissingReplicas() == 0 && !slices.ContainsFunc(v.Replicas, isUnsettled)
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

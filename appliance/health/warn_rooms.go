package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// roomsShared warns of the volumes that `pool rebalance` would spread over more rooms, and then of those that it is
// spreading. The plan decides, so the command always has a move that helps.
func roomsShared(f Facts) []warning.Warning {
	rooms := f.State.Rooms()
	if !f.Leading || rooms == nil { // Only the leader knows the free space.
		return nil
	}

	shared := warning.SharedRoom{Volumes: f.Space().VolumesToSpread()}
	if len(shared.Volumes) == 0 {
		shared = warning.SharedRoom{Volumes: volumesBeingSpread(f.State, rooms), Moving: true}
	}

	if len(shared.Volumes) == 0 {
		return nil
	}

	return singleWarning(warning.RoomShared.About(warning.Cluster(), shared))
}

// volumesBeingSpread names the volumes whose in-sync replicas share a room until a move of an admin has ended.
func volumesBeingSpread(st *catalog.State, rooms catalog.Rooms) (names []string) {
	isAsked := func(l catalog.LeavingReplica) bool { return l.Why == catalog.WhyAsked }

	for v := range st.VisibleVolumes() {
		now := rooms.Count(v.InSync)
		if slices.ContainsFunc(v.Leaving, isAsked) && now < len(v.InSync) && now < rooms.Count(v.StayingPlaces()) {
			names = append(names, v.Name)
		}
	}

	return names
}

// roomsUnset names the storage nodes without a room in a cluster that has rooms. A node that has just joined is one.
func roomsUnset(f Facts) (out []warning.Warning) {
	if f.State.Rooms() == nil {
		return nil
	}

	for _, n := range f.Nodes {
		if n.Role == Storage && !n.Draining && n.Room == "" {
			out = append(out, warning.RoomUnset.About(warning.Node(n.Name), warning.None{}))
		}
	}

	return out
}

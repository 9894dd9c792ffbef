package whatif

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// DurableCopies counts the replicas of a volume that are in sync, are to stay, and outlast a restart.
func (p Protection) DurableCopies(v catalog.Volume) (n int) {
	for _, at := range v.InSync {
		if !v.Leaves(at.Node) && !p.Facts.IsInMemory(at.Pool) {
			n++
		}
	}

	return n
}

// ReliesOnMemory tells whether a volume has fewer than two durable copies because of a pool in memory.
func (p Protection) ReliesOnMemory() bool {
	isInMemory := func(at catalog.Place) bool { return p.Facts.IsInMemory(at.Pool) }

	for _, v := range p.State.Volumes {
		if v.Hidden == nil && slices.ContainsFunc(v.InSync, isInMemory) && p.DurableCopies(v) < 2 {
			return true
		}
	}

	return false
}

// OnlyInMemory names the volumes and the locked snapshots that a pool has, and no disk. Scratch volumes are meant to be
// lost.
func (p Protection) OnlyInMemory(pool ids.Pool, now time.Time) (names []string) {
	isOnNoDisk := func(copies []ids.Pool) bool {
		isDisk := func(id ids.Pool) bool { return !p.Facts.IsInMemory(id) }

		return slices.Contains(copies, pool) && !slices.ContainsFunc(copies, isDisk)
	}

	for _, v := range p.State.Volumes {
		var members []ids.Pool
		for _, at := range v.InSync {
			members = append(members, at.Pool)
		}

		if v.Hidden == nil && !v.Scratch && isOnNoDisk(members) {
			names = append(names, v.Name)
		}
	}

	for id, snapshots := range p.State.Snapshots {
		volume := cmp.Or(p.State.Volumes[id].Name, p.State.Trash[id].Volume.Name)

		for _, x := range snapshots {
			if x.IsLocked(now) && isOnNoDisk(x.CompleteIn) && !slices.Contains(names, volume) {
				names = append(names, volume+"@"+x.Name)
			}
		}
	}

	return names
}

// Move takes replicas away from a node or a pool. A field that is zero stands for any volume, node or pool.
type Move struct {
	Volume   ids.Volume
	From, To catalog.Place
	IsDrop   bool // the replicas get no successors
}

func (m Move) concerns(v catalog.Volume) bool { return m.Volume.IsZero() || m.Volume == v.ID }

func contains(scope, at catalog.Place) bool {
	return (scope.Node.IsZero() || scope.Node == at.Node) && (scope.Pool.IsZero() || scope.Pool == at.Pool)
}

// Exposed names the volumes that lose a durable copy by a move, and are left with fewer than two.
func (p Protection) Exposed(m Move) (volumes []string) {
	for v := range p.State.VisibleVolumes() {
		at := catalog.PlaceOn(v.InSync, m.From.Node)
		isMoved := m.concerns(v) && contains(m.From, at) && !v.Leaves(at.Node)

		if isMoved && !p.Facts.IsInMemory(at.Pool) && p.DurableCopies(v) <= 2 && (m.IsDrop || p.endsInMemory(v, m)) {
			volumes = append(volumes, v.Name)
		}
	}

	return volumes
}

// LeftOver names the volumes whose replicas the target node of a move cannot take, because it has one already.
func (p Protection) LeftOver(m Move) (volumes []string) {
	for v := range p.State.VisibleVolumes() {
		isOnBoth := catalog.HasNode(v.Replicas, m.From.Node) && catalog.HasNode(v.Replicas, m.To.Node)
		if isOnBoth && !v.Leaves(m.From.Node) {
			volumes = append(volumes, v.Name)
		}
	}

	return volumes
}

// endsInMemory tells whether only pools in memory can take a replica. If there is a choice, the planner avoids them.
func (p Protection) endsInMemory(v catalog.Volume, m Move) bool {
	var isInMemory []bool

	for _, n := range p.State.Nodes {
		isTaken := n.ID != m.From.Node && catalog.HasNode(v.Replicas, n.ID)

		for _, pool := range n.Pools {
			at := catalog.Place{Node: n.ID, Pool: pool.ID}
			if !isTaken && !n.Draining && !pool.Draining && contains(m.To, at) && !contains(m.From, at) {
				isInMemory = append(isInMemory, p.Facts.IsInMemory(pool.ID))
			}
		}
	}

	return len(isInMemory) > 0 && !slices.Contains(isInMemory, false)
}

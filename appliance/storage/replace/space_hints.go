package replace

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file gives the hints about a lack of space their size and their node. Package capacity decides the size.

// diskFor returns the disk that holds new replicas of some volumes.
func (g decommission) diskFor(st *catalog.State, volumes []catalog.Volume) capacity.Relief {
	disk, _ := g.capacity(st).DiskForCopies(volumes, nil) // The caller knows the node.

	return disk
}

// addDiskHint advises the disk that a node needs for new replicas of some volumes.
func (g decommission) addDiskHint(st *catalog.State, node string, volumes []catalog.Volume) string {
	return "give " + node + " " + g.diskFor(st, volumes).Disk() + ": pmsapp pool add PATH --node " + node
}

// addDiskElsewhereHint advises a disk for a node that lacks only the space for a volume. The disk also holds the other
// replicas of the scope that wait for space there, so that the repeated command is not refused for the next one.
func (g decommission) addDiskElsewhereHint(st *catalog.State, v catalog.Volume) string {
	g = g.withDrainPlan(st)
	full := g.candidateNodes(st, v).Full
	if len(full) == 0 {
		return "add a node with " + g.diskFor(st, []catalog.Volume{v}).Disk()
	}

	waiting := slices.DeleteFunc(slices.Clone(st.AllVolumes()), func(other catalog.Volume) bool {
		if !g.needsOtherNode(st, other) {
			return other.ID != v.ID
		}

		takers := g.candidateNodes(st, other)

		return len(takers.Eligible) > 0 || !slices.Contains(takers.Full, full[0])
	})

	return g.addDiskHint(st, st.NodeName(full[0]), waiting)
}

// largerDiskHint names no class, because the new pool inherits that of the old one.
func (s poolReplacement) largerDiskHint(st *catalog.State) string {
	return "name a disk of at least " + s.diskFor(st, s.mustFit(st)).Size() + " on " + s.node.Name +
		", or delete what is not needed"
}

// largerPoolHint advises the space that the replica of a volume at p needs to become complete.
func (g decommission) largerPoolHint(st *catalog.State, v catalog.Volume, p catalog.Place) string {
	lacks := g.used.CopySize(st, v).In(p.Pool) - g.used.AllocatedIn(v.ID, p.Pool)

	return g.capacity(st).Hint([]catalog.Place{p}, capacity.Need{Volume: v.ID, Lacks: max(lacks, 0)})
}

// outgrownHint advises more space, in parentheses, if what is left in the old pool no longer fits into the new one.
// Otherwise it is empty.
func (s poolReplacement) outgrownHint(st *catalog.State) string {
	lacks := s.totalCopySize(s.mustFit(st)) - totalFree(s.usableSpace(s.to))
	if lacks <= 0 || s.to.pool.IsZero() || s.broken[s.to.pool] {
		return ""
	}

	to := catalog.Place{Node: s.to.node.ID, Pool: s.to.pool}

	return " (" + s.capacity(st).Hint([]catalog.Place{to}, capacity.Need{Lacks: lacks}) + ")"
}

func (g decommission) capacity(st *catalog.State) capacity.Cluster {
	return capacity.Cluster{State: st, Used: g.used, Pools: g.pools, OverSubscription: g.overSubscription}
}

package exports

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// AreSame reports whether hosts certainly see the same in two states of the catalog. That holds after most commands
// about replicas, and is much cheaper to find out than to update all targets.
func AreSame(was, now *catalog.State) bool {
	changed, isComplete := now.ReplicaChanges(was)
	if !isComplete {
		return false
	}
	isExported := func(x catalog.Snapshot) bool { return x.Export != nil }
	for _, id := range changed {
		before, v := was.Volumes[id], now.Volumes[id]
		if Geometry(before) != Geometry(v) || isPresumed(was, before) != isPresumed(now, v) ||
			isSolidState(was, before) != isSolidState(now, v) ||
			slices.ContainsFunc(was.Snapshots[id], isExported) || slices.ContainsFunc(now.Snapshots[id], isExported) {
			return false
		}
	}
	return true
}

package health

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has the rules for warnings about volumes whose data is in danger although all their replicas are healthy.

// volumeDataWarnings applies the rules of this file.
func volumeDataWarnings(f Facts) []warning.Warning {
	return f.applyRules(severalWriters, lostWrites, rootNotSquashed)
}

func severalWriters(f Facts) (out []warning.Warning) {
	all := map[string]warning.WriteConflict{} // Two nodes may report a volume while it moves.
	for _, n := range f.nodesThatReported() {
		maps.Copy(all, n.Machine.WriteConflicts)
	}
	for _, volume := range slices.Sorted(maps.Keys(all)) {
		out = append(out, warning.SeveralWriters.About(warning.Volume(volume), all[volume]))
	}
	return out
}

func lostWrites(f Facts) (out []warning.Warning) {
	for _, v := range f.State.VolumesByName() {
		for _, x := range f.State.Snapshots[v.ID] {
			if x.IsRescued() {
				out = append(out, warning.LostWrites.About(warning.Volume(v.Name), warning.Rescued{Snapshot: x.Name}))
			}
		}
	}
	return out
}

// rootNotSquashed warns of share rules that squash root to the anonymous user 0, which is root again. It ignores rules
// that squash all users to root, because some admins want that.
func rootNotSquashed(f Facts) (out []warning.Warning) {
	for _, v := range f.State.VolumesByName() {
		var a warning.Unsquashed
		for _, r := range f.State.Shares[v.ID].Rules {
			if r.Squash == catalog.SquashRoot && r.AnonUID == 0 {
				a.Clients = append(a.Clients, r.Clients.String())
			}
		}
		if len(a.Clients) > 0 {
			out = append(out, warning.RootNotSquashed.About(warning.Volume(v.Name), a))
		}
	}
	return out
}

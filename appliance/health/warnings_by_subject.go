package health

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// WarningsBySubject returns the warnings that each volume, snapshot, pool and node shows as its own, the most serious
// first.
func (f Facts) WarningsBySubject(all []warning.Warning) map[warning.Subject][]warning.Warning {
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b warning.Warning) int {
		return cmp.Compare(b.Kind.Row().Level, a.Kind.Row().Level)
	})

	volumes := map[string]catalog.Volume{}
	for _, v := range f.Volumes {
		volumes[v.Name] = f.State.Volumes[v.ID]
	}

	own := map[warning.Subject][]warning.Warning{}
	for _, w := range sorted {
		subjects := append(w.Affected(), f.alsoAffected(w, volumes)...)
		if w.Kind == warning.ScrubOverdue.Kind { // Its text names volumes that the reader of one may not know of.
			w.Text = f.Summary(w)
		}

		isListed := map[warning.Subject]bool{}
		for _, s := range subjects {
			if !isListed[s] {
				own[s] = append(own[s], w)
				isListed[s] = true
			}
		}
	}

	return own
}

// alsoAffected returns what a warning concerns although its arguments do not name it. The parameter volumes has the
// volumes by their names.
func (f Facts) alsoAffected(w warning.Warning, volumes map[string]catalog.Volume) (all []warning.Subject) {
	switch w.Kind {
	case warning.PoolFull.Kind:
		for _, name := range f.volumesInPool(w.Subject) {
			all = append(all, warning.Volume(name))
		}

	case warning.ScrubOverdue.Kind:
		for name, v := range volumes {
			if v.IsScrubOverdue(f.Now) {
				all = append(all, warning.Volume(name))
			}
		}

	case warning.SnapshotCopies.Kind:
		v := volumes[w.Subject.Name]
		for _, x := range f.State.SnapshotsOf(v.ID) {
			lacks := func(member catalog.Place) bool { return !slices.Contains(x.CompleteIn, member.Pool) }
			if slices.ContainsFunc(v.InSync, lacks) {
				all = append(all, warning.Snapshot(v.Name, x.Name))
			}
		}
	}

	return all
}

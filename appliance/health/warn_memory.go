package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// copiesOnlyInMemory finds the pools in memory that have data of which no disk has a copy.
func copiesOnlyInMemory(f Facts) (out []warning.Warning) {
	for _, p := range f.Pools() {
		if !p.IsInMemory {
			continue
		}

		if names := f.protection().OnlyInMemory(p.ID, f.Now); len(names) > 0 {
			slices.Sort(names)
			out = append(out, warning.OnlyInMemory.About(f.subjectOf(p), warning.VolumesOf(names)))
		}
	}

	return out
}

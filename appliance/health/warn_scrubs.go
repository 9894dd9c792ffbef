package health

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// scrubsOverdue returns one warning for all volumes whose scrub has missed its deadline. The leader sets deadlines only
// while scrubs are switched on.
func scrubsOverdue(f Facts) []warning.Warning {
	var names []string
	var first time.Time
	for _, x := range f.Volumes {
		if v := f.State.Volumes[x.ID]; v.IsScrubOverdue(f.Now) {
			if names = append(names, v.Name); first.IsZero() || v.ScrubDeadline.Before(first) {
				first = v.ScrubDeadline
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	return singleWarning(warning.ScrubOverdue.About(warning.Cluster(),
		warning.LateScrubs{Volumes: warning.VolumesOf(names), Deadline: first}))
}

package backupstatus

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// guestWarnings returns the warnings about guests that could not be fully restored from their backups.
func guestWarnings(st *catalog.State) (out []warning.Warning) {
	// A guest with disks in two Proxmox storages has two records with the same disks. Keep only one of them.
	holders := slices.CompactFunc(st.VolumesWithGuests(), func(v, w catalog.Volume) bool {
		return v.Guest.ID == w.Guest.ID && slices.Equal(v.Guest.Disks, w.Guest.Disks)
	})
	if len(holders) == 0 {
		return nil
	}
	running, backedUp, isScratch := backupSchedules(st), map[string]bool{}, map[string]bool{}
	for v := range st.VisibleVolumes() {
		backedUp[v.Name], isScratch[v.Name] = isScheduled(running, v), v.Scratch
	}
	for _, v := range holders {
		g, it, hasSome := v.Guest, warning.Volume(v.Name), false
		var lacks []string
		for _, d := range g.Disks {
			hasSome = hasSome || backedUp[d.Volume] && !d.Optional
			// missingGuests reports scratch volumes, which no schedule would help.
			if !backedUp[d.Volume] && !d.Optional && !isScratch[d.Volume] {
				lacks = append(lacks, d.Key)
			}
		}
		if hasSome && len(lacks) > 0 {
			out = append(out, warning.GuestPartlyBackedUp.About(it, warning.Guest{ID: g.ID, Name: g.Name,
				Disks: lacks}))
		}
		if g.BootTest.Result == catalog.BootTestFailed {
			out = append(out,
				warning.GuestNotStarting.About(it, warning.Guest{ID: g.ID, Name: g.Name, Why: g.BootTest.Why}))
		}
	}
	return out
}

package backupstatus

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// These follow the Proxmox plugin (plugin/proxmox/guests/DESIGN.md).
const (
	overlaySuffix = ".writes.qcow2" // ends the name of the volume that takes the writes during a live restore
	firstTestCopy = 999_999_000     // the lowest number of a copy for a boot test
)

// auxiliary matches the volumes that Proxmox makes for its own work: a snapshot's memory, and a backup's buffer. No
// reported configuration has them. They are no scratch volumes if they are old, or have come back from the trash.
var auxiliary = regexp.MustCompile(`vm-\d+-(?:state|fleece)-`)

// Owner is the guest after which a volume is named. Name may be empty.
type Owner struct{ Prefix, ID, Name string }

// guest is what the catalog knows of a guest in one storage of the hypervisor: from its record, which it may lack, and
// from the names of volumes.
type guest struct {
	warning.Guest
	holder   catalog.Volume   // the volume that has its record; zero: there is no record
	disks    []catalog.Volume // those in this cluster that need a backup
	unlisted []catalog.Volume // the disks that are named after it, and that no record has
	overlaid []catalog.Volume // the disks below its overlays; zero: the restore was cancelled
	// isRestoring is set while one of its disks is restored. Its configuration gets the others only after that.
	isRestoring bool
}

// guestsIn returns all guests of which the catalog has a record or a disk, sorted by their numbers.
func guestsIn(st *catalog.State, owners map[string]Owner) []*guest {
	type key struct{ prefix, id string }
	all, isListed, volumes, named := map[key]*guest{}, map[string]bool{}, st.VolumesByName(),
		map[string]catalog.Volume{}
	for _, v := range volumes {
		named[v.Name] = v
	}
	for _, v := range st.VolumesWithGuests() {
		g := &guest{ID: v.Guest.ID, Name: v.Guest.Name, holder: v}
		for _, d := range v.Guest.Disks {
			isListed[d.Volume] = true
			if disk, ok := named[d.Volume]; ok && !d.Optional && !isExempt(disk) {
				g.disks = append(g.disks, disk)
			}
		}
		all[key{v.Guest.Prefix, g.ID}] = g
	}
	for _, v := range volumes {
		o, ok := owners[v.Name]
		if number, _ := strconv.Atoi(o.ID); !ok || v.Share || number >= firstTestCopy {
			continue
		}
		k := key{o.Prefix, o.ID}
		g := cmp.Or(all[k], &guest{ID: o.ID})
		all[k], g.Name = g, cmp.Or(g.Name, o.Name)
		if name, isOverlay := strings.CutSuffix(v.Name, overlaySuffix); isOverlay {
			g.overlaid = append(g.overlaid, named[name])
		} else if v.Restoring != nil {
			g.isRestoring = true
		} else if !isListed[v.Name] && !v.NeedsNoBackup() && !auxiliary.MatchString(v.Name) {
			g.unlisted = append(g.unlisted, v)
		}
	}
	var out []*guest
	for _, k := range slices.SortedFunc(maps.Keys(all), func(a, b key) int {
		return cmp.Or(len(a.id)-len(b.id), cmp.Compare(a.id, b.id), cmp.Compare(a.prefix, b.prefix))
	}) {
		g := all[k]
		if g.isRestoring {
			g.unlisted = nil
		}
		if g.holder.Guest == nil {
			g.disks = g.unlisted
		}
		out = append(out, g)
	}
	return out
}

// isExempt tells whether an admin has said that a volume needs no backup.
func isExempt(v catalog.Volume) bool {
	v.Scratch = false
	return v.NeedsNoBackup()
}

// coverage has the schedules that decide whether a guest is in the backups.
type coverage struct {
	running, paused []catalog.Schedule
	byRepository    [][]catalog.Schedule // the running schedules of each repository
}

func coverageOf(st *catalog.State) coverage {
	c := coverage{running: backupSchedules(st)}
	for _, r := range st.RepositoriesByName() {
		c.byRepository = append(c.byRepository, activeSchedules(st, r))
	}
	// The schedules of a restored site wait until their repository is taken over, which is no fault.
	c.paused = slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool {
		return !x.Paused || x.BackupTo.IsZero() || st.Repositories[x.BackupTo].ReadOnly
	})
	return c
}

func anyScheduled(all []catalog.Schedule, volumes []catalog.Volume) bool {
	return slices.ContainsFunc(volumes, func(v catalog.Volume) bool { return isScheduled(all, v) })
}

// gapOf returns why new backup runs cannot restore a guest at all, if there is such a reason.
func (c coverage) gapOf(g *guest) (warning.GuestGap, bool) {
	backedUp := slices.DeleteFunc(slices.Clone(g.disks), func(v catalog.Volume) bool {
		return !isScheduled(c.running, v)
	})
	getsAll := func(of []catalog.Schedule) bool {
		return !slices.ContainsFunc(backedUp, func(v catalog.Volume) bool { return !isScheduled(of, v) })
	}
	// Until a cluster has a schedule for backups, the warning Unprotected is enough.
	backsUp := len(c.running)+len(c.paused) > 0
	switch {
	case slices.ContainsFunc(g.overlaid, func(v catalog.Volume) bool { return backsUp || v.Restoring == nil }):
		return warning.GapOverlay, true
	case !backsUp || len(g.disks) == 0:
		return "", false
	case slices.ContainsFunc(g.disks, func(v catalog.Volume) bool { return v.Scratch && !isScheduled(c.running, v) }):
		return warning.GapScratch, true
	case len(backedUp) == 0 && anyScheduled(c.paused, g.disks):
		return warning.GapPaused, true
	case len(backedUp) == 0:
		return warning.GapUnscheduled, true
	case g.holder.Guest == nil:
		return warning.GapNoConfig, true
	case anyScheduled(c.running, g.unlisted):
		return warning.GapStaleConfig, true
	default:
		return warning.GapSplit, !slices.ContainsFunc(c.byRepository, getsAll)
	}
}

// missingGuests returns one warning for each reason why new backup runs lack guests.
func missingGuests(st *catalog.State, owners map[string]Owner) (out []warning.Warning) {
	c, missing := coverageOf(st), map[warning.GuestGap][]warning.Guest{}
	for _, g := range guestsIn(st, owners) {
		// A guest with disks in two storages is named once.
		if gap, ok := c.gapOf(g); ok {
			if had := missing[gap]; len(had) == 0 || had[len(had)-1].ID != g.ID {
				missing[gap] = append(had, g.Guest)
			}
		}
	}
	for _, gap := range warning.GuestGaps() {
		if all := missing[gap]; len(all) > 0 {
			out = append(out, warning.GuestsMissing.About(warning.Cluster(), warning.MissingGuestsOf(gap, all)))
		}
	}
	return out
}

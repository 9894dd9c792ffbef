package schedules

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// failuresToWarn is in how many consecutive runs the freeze of a guest must fail before people are warned. A guest that
// reboots misses one or two.
const failuresToWarn = 3

// guest is a guest that a schedule can have frozen.
type guest struct {
	id       string
	record   ids.Volume   // the volume that has its record, or the first of its records
	prefixes []string     // of the hypervisor's storages in which it has disks
	disks    []string     // the names of all its volumes
	volumes  []ids.Volume // those that the schedule covers
}

// guestsOf returns the guests that have a volume in a schedule. It leaves out guests that share a volume, because
// freezing one of them would not stop the writes of the other.
func guestsOf(st *catalog.State, x catalog.Schedule) []guest {
	all, users := recordedGuests(st), map[string]int{}
	for _, g := range all {
		for _, name := range g.disks {
			users[name]++
		}
	}
	all = slices.DeleteFunc(all, func(g guest) bool {
		return slices.ContainsFunc(g.disks, func(name string) bool { return users[name] > 1 })
	})
	byName := map[string]catalog.Volume{}
	for v := range st.VisibleVolumes() {
		byName[v.Name] = v
	}
	for i, g := range all {
		for _, name := range g.disks {
			if v, exists := byName[name]; exists && !v.Share && x.Covers(v) {
				all[i].volumes = append(all[i].volumes, v.ID)
			}
		}
	}
	return slices.DeleteFunc(all, func(g guest) bool { return len(g.volumes) == 0 })
}

// recordedGuests joins the records that the storages of a guest have sent. A storage speaks only for the volumes with
// its own prefix. So a guest is left out unless the storage of each of its disks has sent the same list of disks.
func recordedGuests(st *catalog.State) (all []guest) {
	for _, v := range st.VolumesWithGuests() {
		if i := slices.IndexFunc(all, func(g guest) bool {
			return g.id == v.Guest.ID && slices.Equal(st.Volumes[g.record].Guest.Disks, v.Guest.Disks)
		}); i >= 0 {
			all[i].prefixes = append(all[i].prefixes, v.Guest.Prefix)
			continue
		}
		g := guest{id: v.Guest.ID, record: v.ID, prefixes: []string{v.Guest.Prefix}}
		for _, d := range v.Guest.Disks {
			if d.Volume != "" && !slices.Contains(g.disks, d.Volume) {
				g.disks = append(g.disks, d.Volume)
			}
		}
		all = append(all, g)
	}
	return slices.DeleteFunc(all, func(g guest) bool {
		return slices.ContainsFunc(g.disks, func(name string) bool {
			return !slices.ContainsFunc(g.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		})
	})
}

// guestsToFreeze returns the guests of which all volumes in the schedule can have a snapshot now.
func (d dueSnapshot) guestsToFreeze(st *catalog.State) []guest {
	return slices.DeleteFunc(guestsOf(st, d.schedule), func(g guest) bool {
		return slices.ContainsFunc(g.volumes, func(v ids.Volume) bool { return !slices.Contains(d.volumes, v) })
	})
}

// withFrozen returns d with the snapshots of the confirmed freezes in place of new snapshots of their volumes. A freeze
// counts only if it has a snapshot of each volume that its guest has in the schedule now.
func (d dueSnapshot) withFrozen(st *catalog.State, freezes []freeze) dueSnapshot {
	if len(freezes) == 0 {
		return d
	}
	d.volumes, d.skipped = slices.Clone(d.volumes), slices.Clone(d.skipped)
	for _, g := range guestsOf(st, d.schedule) {
		i := slices.IndexFunc(freezes, func(f freeze) bool { return f.record == g.record && f.stage == confirmed })
		if i < 0 {
			continue
		}
		var found []catalog.FrozenSnapshot
		for _, v := range g.volumes {
			for _, x := range st.SnapshotsOf(v) {
				if x.Group == freezes[i].group() && len(x.CompleteIn) > 0 {
					found = append(found, catalog.FrozenSnapshot{Volume: v, Snapshot: x.ID})
				}
			}
		}
		if len(found) < len(g.volumes) {
			continue
		}
		d.frozen = append(d.frozen, found...)
		d.volumes = slices.DeleteFunc(d.volumes, func(v ids.Volume) bool { return slices.Contains(g.volumes, v) })
		d.skipped = slices.DeleteFunc(d.skipped, func(l skippedVolume) bool {
			return slices.Contains(g.disks,
				l.volume)
		})
	}
	return d
}

// withoutFrozen returns d with new snapshots in place of those of frozen guests.
func (d dueSnapshot) withoutFrozen() dueSnapshot {
	d.volumes = slices.Clone(d.volumes)
	for _, f := range d.frozen {
		d.volumes = append(d.volumes, f.Volume)
	}
	d.frozen = nil
	return d
}

// FailingFreezes returns the warnings about guests that active schedules have failed to freeze several times in a row.
func FailingFreezes(st *catalog.State) (out []warning.Warning) {
	warned := map[ids.Volume]bool{}
	for _, x := range st.SchedulesByName() {
		if !x.Freeze || x.Paused {
			continue
		}
		for _, g := range guestsOf(st, x) {
			v := st.Volumes[g.record]
			if failures := v.Guest.FreezeFailures; failures.Count >= failuresToWarn && !warned[v.ID] {
				warned[v.ID] = true
				out = append(out, warning.GuestNotFreezing.About(warning.Volume(v.Name),
					warning.Guest{ID: g.id, Name: v.Guest.Name, Why: failures.Why}))
			}
		}
	}
	return out
}

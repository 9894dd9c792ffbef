package backupstatus

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file decides when backups are overdue. The removable repositories of a schedule are disks that are plugged in by
// rotation, so they are evaluated as one destination (docs/adr/backups.md).

const (
	// removableGrace is how late a backup to a removable disk may be before it counts as overdue. It assumes that an
	// admin plugs a disk in once a week.
	removableGrace = 8 * day
	// maxRotationTurn is how long one of several removable disks that are used in rotation is expected to stay plugged
	// in. It assumes that an admin swaps the disks at least once a month.
	maxRotationTurn = 5 * week
)

// Destination is one target of a schedule's backups: either a single fixed repository, or all removable repositories of
// the schedule together.
type Destination struct {
	Repositories []string
	Removable    bool
	LastRun      time.Time // the newest Age.Time of the schedule's volumes there
	Fails        bool      // jobs fail, or backups are corrupt
	IsOverdue    bool
}

// Destinations returns the destinations of a schedule.
func Destinations(st *catalog.State, x catalog.Schedule, now time.Time) (out []Destination) {
	volumes := slices.DeleteFunc(st.VolumesByName(), func(v catalog.Volume) bool { return !x.Covers(v) })
	for _, id := range x.Repositories() {
		r := st.Repositories[id]
		i := slices.IndexFunc(out, func(d Destination) bool { return d.Removable && r.Removable })
		if i < 0 {
			i, out = len(out), append(out, Destination{Removable: r.Removable})
		}
		d := &out[i]
		d.Repositories = append(d.Repositories, r.Name)
		// A run from before the schedule began is no success of the schedule.
		hasRun := r.LastRun.Schedule == x.ID || !r.LastRun.Time.Before(x.Done) ||
			slices.ContainsFunc(volumes, func(v catalog.Volume) bool { return r.Last[v.ID].Schedule == x.ID })
		if age := ageOf(r, volumes); hasRun && age.Time.After(d.LastRun) {
			d.LastRun = age.Time
		}
		_, fails := JobFailure(st, r)
		d.Fails = d.Fails || fails || r.MayWrite() != nil && !x.Paused || OlderCorrupt(r) > 0 ||
			slices.ContainsFunc(volumes, func(v catalog.Volume) bool {
				return r.Last[v.ID].Bad || r.Last[v.ID].Failure.Count > 0
			})
		d.IsOverdue = d.IsOverdue || Overdue(st, r, volumes, now).Count > 0
	}
	return out
}

// IsDetached tells whether a repository is on a removable disk, and its latest recorded job failure says that the disk
// was not plugged in.
func IsDetached(r catalog.Repository) bool {
	return r.Removable && len(r.Failures) > 0 && r.Failures[len(r.Failures)-1].Cause == catalog.CauseNotThere
}

// activeSchedules returns the schedules that send backups to repository r and are not paused.
func activeSchedules(st *catalog.State, r catalog.Repository) []catalog.Schedule {
	return slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool {
		return x.Paused || !x.SendsTo(r.ID)
	})
}

// rotationPartners returns the other removable repositories of schedule x, which are plugged in by rotation with r. It
// returns nil if r is not removable.
func rotationPartners(st *catalog.State, x catalog.Schedule, r catalog.Repository) (out []catalog.Repository) {
	for _, id := range x.Repositories() {
		if o := st.Repositories[id]; r.Removable && o.Removable && id != r.ID {
			out = append(out, o)
		}
	}
	return out
}

// longestAbsence returns how long the disk of a removable repository is expected to stay unplugged at most. It returns
// 0 for a fixed repository, and for one that no active schedule uses.
func longestAbsence(st *catalog.State, r catalog.Repository) (longest time.Duration) {
	for _, x := range activeSchedules(st, r) {
		if r.Removable {
			longest = max(longest, removableGrace, time.Duration(len(rotationPartners(st, x, r)))*maxRotationTurn)
		}
	}
	return longest
}

// gracePeriod returns how late a schedule's backup of a volume may be in a repository before it is overdue. In a
// rotation of removable disks, the disk with the newest backup gets the grace period of a single removable disk. Each
// other disk gets at least maxRotationTurn for each of its partners, because it is not plugged in until its turn.
func gracePeriod(st *catalog.State, x catalog.Schedule, r catalog.Repository, v catalog.Volume) time.Duration {
	every, others := time.Duration(x.Times.Every)*time.Second, rotationPartners(st, x, r)
	isNewer := func(o catalog.Repository) bool {
		theirs, ours := o.Last[v.ID].Index, r.Last[v.ID].Index
		return theirs > ours || theirs == ours && o.Name < r.Name
	}
	switch {
	case slices.ContainsFunc(others, isNewer):
		return time.Duration(len(others)) * max(every, maxRotationTurn)
	case r.Removable:
		return max(every, removableGrace)
	}
	return every
}

// Overdue reports which of the given volumes have overdue backups in a repository.
func Overdue(st *catalog.State, r catalog.Repository, volumes []catalog.Volume, now time.Time) (
	out warning.LateBackups) {
	var names []string
	running := activeSchedules(st, r)
	for _, v := range volumes {
		owed, late := r.Last[v.ID].DueSince, time.Duration(0)
		for _, x := range running {
			if !owed.IsZero() && x.Covers(v) {
				late = max(late, now.Sub(owed)-gracePeriod(st, x, r, v))
			}
		}
		if late == 0 {
			continue
		}
		if names = append(names, v.Name); out.Due.IsZero() || owed.Before(out.Due) {
			out.Due = owed
		}
		out.ForAWeek = out.ForAWeek || late > week
	}
	out.Volumes = warning.VolumesOf(names)
	return out
}

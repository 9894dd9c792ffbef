package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the locks that schedules put on their snapshots (appliance/schedules/DESIGN.md, "Locks").

// MaxScheduleLockDays is the largest value of Schedule.LockDays.
const MaxScheduleLockDays = 365

// checkLocks returns an error if a schedule cannot lock its snapshots as it says.
func (x *Schedule) checkLocks() error {
	switch {
	case x.LockDays < 0 || x.LockDays > MaxScheduleLockDays:
		return invalidIn("lock_days", "a schedule locks its snapshots for at most %d days", MaxScheduleLockDays)
	case x.LockDays > 0 && !x.BackupTo.IsZero():
		return invalidIn("lock_days", "a schedule that makes backups keeps no snapshots to lock: "+
			"create a second schedule for the locks")
	}

	return nil
}

// VolumesWithoutNewLocks returns the volumes whose new snapshots no schedule locks, because a lock could block the
// rollback to an earlier one.
func (s *State) VolumesWithoutNewLocks() map[ids.Volume]bool {
	all := map[ids.Volume]bool{}
	for _, x := range slices.Concat(s.OpenIncidents(UnusualRewrite), s.OpenIncidents(LocksStopped)) {
		all[x.Volume] = true
	}

	return all
}

// lockNewestSnapshots locks the newest snapshot that a schedule has of each of its volumes. That is an old snapshot
// if the volume has not changed, and it needs the lock as much as a new one would. Until the upgrade to CountdownsSince
// is finished, the lock lasts until a date, counted from x.Done.
func (s *State) lockNewestSnapshots(x Schedule) {
	if x.LockDays == 0 {
		return
	}

	until := x.Done.UTC().Add(time.Duration(x.LockDays) * 24 * time.Hour)
	suspect := s.VolumesWithoutNewLocks()
	s.copySnapshots()
	for id, v := range s.Volumes {
		if suspect[id] || v.Hidden != nil || !x.Covers(v) {
			continue
		}

		list := s.Snapshots[id]
		i := len(list) - 1
		for i >= 0 && !list[i].IsOfSchedule(x.ID) {
			i--
		}
		hasCountdowns := s.Upgraded >= CountdownsSince
		if i < 0 || !hasCountdowns && !until.After(list[i].LockedUntil) {
			continue
		}

		list = slices.Clone(list)
		if hasCountdowns {
			list[i].TimedLock = s.prolonged(list[i].TimedLock, x.Done, until)
		} else {
			list[i].LockedUntil, list[i].Unlocked = until, false
		}
		s.putSnapshots(id, list)
	}
}

// IsOfSchedule tells whether a schedule has made the snapshot to keep it in the pools, and not for a backup.
func (x *Snapshot) IsOfSchedule(schedule ids.ID) bool {
	return x.Due != nil && x.Due.Schedule == schedule && x.BackupTo.IsZero()
}

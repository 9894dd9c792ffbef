package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file recognizes the commands that can lead to fewer backups, and so need the right to purge (invariant 35).
// Whether a change of a setting really does is for package whatif to say. Changes of a repository's settings are not
// covered here: only admins can make them, and they have their own event.

// BackupReduction says in which way a command leads to fewer backups in a repository.
type BackupReduction struct {
	Case       event.Case // Deleted, KeepsLess, OtherTimes, Paused, Ended, Attached, NotTaken or GivenUp
	Repository ids.ID
	Schedule   string     // empty if backups are deleted
	Volume     ids.Volume // zero unless it is about one volume
	Count      int        // of the backups that are deleted
	// Incidental says that the reduction is a side effect of renaming a volume or deleting a snapshot, which plugins
	// and operators do for other purposes. Such a command deletes no backup, and needs no additional right.
	Incidental bool
}

// IsDeletion tells whether backups that exist or are pending are lost, and not only a setting is changed.
func (l BackupReduction) IsDeletion() bool {
	return slices.Contains([]event.Case{event.Deleted, event.GivenUp, event.Displaced, event.Attached}, l.Case)
}

// NeedsNoBackup tells whether a volume is a scratch volume, or has the label backup=none.
func (v *Volume) NeedsNoBackup() bool {
	return v.Scratch || v.Labels["backup"] == "none" || v.Standby != nil
}

// Covers tells whether a schedule applies to a volume. A backup schedule covers a volume that needs no backup only if
// it lists the volume's exact name.
func (x *Schedule) Covers(v Volume) bool {
	if v.IsSuspended() {
		return false
	}
	if !x.BackupTo.IsZero() && v.NeedsNoBackup() {
		return slices.ContainsFunc(x.Volumes, func(p string) bool { return strings.EqualFold(p, v.Name) })
	}
	return schedule.Matches(x.Volumes, v.Name)
}

// BackupReductions returns the ways in which a command would lead to fewer backups.
func (s *State) BackupReductions(b Body) (out []BackupReduction) {
	if len(s.Repositories) == 0 {
		return nil
	}
	switch b := b.(type) {
	case Batch:
		for _, part := range b {
			out = append(out, s.BackupReductions(part)...)
		}
	case DeleteBackups:
		out = append(out, BackupReduction{Case: event.Deleted, Repository: b.Repository, Volume: onlyVolume(b.Backups),
			Count: len(b.Backups)})
	case PutSchedule:
		out = s.scheduleReductions(s.Schedules[b.Schedule.ID], b.Schedule)
	case DropSchedule:
		out = s.scheduleReductions(s.Schedules[b.Schedule], Schedule{})
	case SetLabels:
		if v := s.Volumes[b.Volume]; b.Labels != nil {
			v.Labels = b.Labels
			out = s.reductionsByExclusion(v, false)
		}
	case RenameVolume:
		v := s.Volumes[b.Volume]
		v.Name = b.Name
		out = s.reductionsByExclusion(v, true)
	case CancelBackups:
		out = s.reductionsByCancellation(func(w WantedBackup) bool { return w.Run == b.Run }, false)
	case DropSnapshot:
		out = s.reductionsByCancellation(func(w WantedBackup) bool { return w.Snapshot == b.Snapshot }, true)
	}
	return out
}

// scheduleReductions returns the reductions in each repository if the settings of a schedule change. The parameter was
// has the old settings, and x the new ones.
func (s *State) scheduleReductions(was, x Schedule) (out []BackupReduction) {
	for _, r := range was.Repositories() {
		cases := []event.Case{event.Ended}
		if x.SendsTo(r) {
			cases = s.reductionCases(was, x)
		}
		for _, c := range cases {
			out = append(out, BackupReduction{Case: c, Repository: r, Schedule: was.Name})
		}
	}
	if was.Detached { // The schedule's retention may have been lowered while it lacked the repository.
		for _, r := range without(x.Repositories(), was.SendsTo) {
			out = append(out, BackupReduction{Case: event.Attached, Repository: r, Schedule: x.Name})
		}
	}
	return out
}

// onlyVolume returns the volume to which all the backups belong, or zero if there is no single such volume.
func onlyVolume(all []BackupID) ids.Volume {
	if len(all) == 0 || slices.ContainsFunc(all, func(b BackupID) bool { return b.Volume != all[0].Volume }) {
		return ids.Volume{}
	}
	return all[0].Volume
}

// reductionCases returns the ways in which a backup schedule's new settings (x) lead to fewer backups than its old ones
// (was). Any change of the schedule's times counts as a reduction. A longer interval gives fewer backups. A shorter one
// makes the retention rules delete older backups sooner. And a time that is postponed again and again is never reached.
func (s *State) reductionCases(was, x Schedule) (out []event.Case) {
	a, b := was.Keep, x.Keep
	if b.Last < a.Last || b.Hourly < a.Hourly || b.Daily < a.Daily || b.Weekly < a.Weekly || b.Monthly < a.Monthly ||
		b.Yearly < a.Yearly {
		out = append(out, event.KeepsLess)
	}
	if x.Times != was.Times {
		out = append(out, event.OtherTimes)
	}
	if x.Paused && !was.Paused {
		out = append(out, event.Paused)
	}
	isLeftOut := func(v Volume) bool { return was.Covers(v) && !x.Covers(v) }
	isForLater := func(p string) bool { return strings.ContainsAny(p, "*?[") && !slices.Contains(x.Volumes, p) }
	if slices.ContainsFunc(s.VolumesByName(), isLeftOut) ||
		!slices.Contains(x.Volumes, "*") && slices.ContainsFunc(was.Volumes, isForLater) {
		out = append(out, event.NotTaken)
	}
	return out
}

// reductionsByExclusion returns a reduction for each backup schedule that would no longer cover a volume after the
// volume is changed.
func (s *State) reductionsByExclusion(changed Volume, incidental bool) (out []BackupReduction) {
	was, isThere := s.Volumes[changed.ID]
	for _, x := range s.SchedulesByName() {
		for _, r := range x.Repositories() {
			if isThere && x.Covers(was) && !x.Covers(changed) {
				out = append(out, BackupReduction{Case: event.NotTaken, Repository: r, Schedule: x.Name, Volume: was.ID,
					Incidental: incidental})
			}
		}
	}
	return out
}

// reductionsByCancellation returns a reduction for each schedule with a pending backup that would be cancelled.
func (s *State) reductionsByCancellation(isCancelled func(WantedBackup) bool, incidental bool) (out []BackupReduction) {
	for _, x := range s.SchedulesByName() {
		for _, r := range x.Repositories() {
			if slices.ContainsFunc(s.Repositories[r].Wanted, func(w WantedBackup) bool {
				return w.Schedule == x.ID && w.Stage != StageSaved && w.Redo != RedoCompare && isCancelled(w)
			}) {
				out = append(out, BackupReduction{Case: event.GivenUp, Repository: r, Schedule: x.Name,
					Incidental: incidental})
			}
		}
	}
	return out
}

// emitBackupReductions adds a warning event for each reduction that the command b has caused. before is the state
// before the command. Since ReductionsSince, a changed setting counts only if the command records a reduction.
func (s *State) emitBackupReductions(before *State, b Body, now time.Time) {
	if before.Upgraded < CorruptMarksSince {
		return
	}

	hasEffect := before.Upgraded < ReductionsSince || s.Reductions.Count > before.Reductions.Count

	for _, l := range before.BackupReductions(b) {
		if !hasEffect && !l.IsDeletion() {
			continue
		}

		args := map[string]any{"case": l.Case, "from": l.Schedule, "count": l.Count}
		s.emitRepositoryEvent(event.BackupsReduced, new(before.Repositories[l.Repository]), l.Volume, now, args)
	}
}

// ForUnsealedBackup returns the copy of the state for a backup in the format before SealedSecretsSince, which anybody
// can read who gets the file. It lacks the secrets of the repositories, which an admin gives again after a restore.
func (s *State) ForUnsealedBackup() *State {
	s = s.WithoutUnrestoredSecrets()

	for _, r := range s.Repositories {
		r.Secrets = Secrets{}
		s.setRepository(r)
	}

	return s
}

// ForBackupRun returns the copy of the state that is saved with a backup run. The copy contains no repositories:
// whoever can read one repository must learn neither the secrets of the others, nor the key that can write to this one.
// All backup schedules are paused in the copy.
func (s *State) ForBackupRun() *State {
	s = s.clone()
	s.Repositories, s.CatalogKey = nil, CatalogKey{} // That key leads to their secrets, too.
	for _, x := range s.SchedulesByName() {
		if !x.BackupTo.IsZero() {
			x.SetRepositories()
			x.Paused, x.Detached = true, s.Upgraded >= CorruptMarksSince
			s.setSchedule(x)
		}
	}
	return s
}

package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file has the repositories to which a schedule sends its backups (docs/adr/backups.md).

// Repositories returns the repositories of a schedule, in the order in which an admin has named them.
func (x *Schedule) Repositories() []ids.ID {
	if x.BackupTo.IsZero() {
		return nil
	}
	return append([]ids.ID{x.BackupTo}, x.AlsoTo...)
}

// SetRepositories replaces the repositories of a schedule. A schedule without repositories makes snapshots, but no
// backups.
func (x *Schedule) SetRepositories(all ...ids.ID) {
	if x.BackupTo, x.AlsoTo = (ids.ID{}), nil; len(all) > 0 {
		x.BackupTo, x.AlsoTo = all[0], append(x.AlsoTo, all[1:]...)
	}
}

// SendsTo tells whether a schedule makes backups in a repository.
func (x *Schedule) SendsTo(repository ids.ID) bool {
	return slices.Contains(x.Repositories(), repository)
}

// checkRepositories returns an error unless the cluster has all repositories of a schedule, and none is named twice.
func (s *State) checkRepositories(x Schedule) error {
	all := x.Repositories()
	if len(all) < len(x.AlsoTo) {
		return invalid("schedule %s has no first repository", x.Name)
	}
	for i, id := range all {
		r, isThere := s.Repositories[id]
		if !isThere {
			return fault.In("backup_to", ErrNoRepository)
		}
		if slices.Contains(all[:i], id) {
			return invalidIn("destinations", "repository %s is named twice", r.Name)
		}
	}
	return nil
}

// isDetached tells whether a schedule has lost one of its repositories, earlier or by the change of its settings from
// old to x. The result is the new value of Schedule.Detached.
func (s *State) isDetached(old, x Schedule) bool {
	hasLost := old.Detached || len(without(old.Repositories(), x.SendsTo)) > 0
	return hasLost && (s.Upgraded >= DestinationsSince || s.Upgraded >= CorruptMarksSince && x.BackupTo.IsZero())
}

// destinationsMinVersion returns DestinationsSince if the command uses a field that was added in that catalog version,
// and otherwise 0.
func destinationsMinVersion(b Body) int {
	var hasOne bool
	switch b := b.(type) {
	case PutSchedule:
		hasOne = len(b.Schedule.AlsoTo) > 0
	case RepositoryCleaned:
		hasOne = b.Unexpired != 0
	case AddRepository:
		hasOne = b.Settings.DownloadLimit != 0
	case SetRepository:
		hasOne = b.Settings.DownloadLimit != 0
	}
	if hasOne {
		return DestinationsSince
	}
	return firstVersion
}

// IsBackupInProgress tells whether all of a schedule's repositories are still working on its previous scheduled backup
// of a volume. Only then does the schedule skip the volume, so one slow repository does not hold up the others.
func (s *State) IsBackupInProgress(x Schedule, v ids.Volume) bool {
	for _, id := range x.Repositories() {
		if !slices.ContainsFunc(s.Repositories[id].Wanted, func(w WantedBackup) bool {
			return w.Volume == v && w.Schedule == x.ID && w.Stage == StageBegun && w.Redo == "" &&
				!schedule.IsManualRun(w.Time)
		}) {
			return false
		}
	}
	return !x.BackupTo.IsZero()
}

// wantBackups queues backups of the snapshots that a command has just added. Each repository gets a run with an id of
// its own, because people follow and cancel a run by its id.
func (s *State) wantBackups(c Command, b TakeSnapshot) error {
	first := s.backupTarget(b)
	if first.IsZero() {
		return nil
	}
	if err := s.wantRun(c, b, first, b.Group); err != nil || b.Due == nil {
		return err
	}
	for _, to := range s.Schedules[b.Due.Schedule].AlsoTo {
		run := b.Group
		for i := range run {
			run[i] ^= to[i]
		}
		if err := s.wantRun(c, b, to, run); err != nil {
			return err
		}
	}
	return nil
}

// isNeededForBackup tells whether any repository still needs a snapshot: as the base of its next backup, or because the
// snapshot's own backup is pending.
func (s *State) isNeededForBackup(id BackupID) bool {
	for _, r := range s.Repositories {
		if _, isWanted := r.WantedOf(id.Snapshot); isWanted || r.Last[id.Volume].BackupID == id {
			return true
		}
	}
	return false
}

package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the catalog commands for the checks, deletions, garbage collection and object locks of a backup
// repository (invariants 35, 37 and 38).

// MaxDeletions is how many backups may wait for their deletion in one repository.
const MaxDeletions = 10_000

// RepositoryUpkeep says when each kind of maintenance was last done in a repository. A zero time means never.
type RepositoryUpkeep struct {
	Checked  time.Time `json:"Checked,omitzero"`   // the last check of any kind
	Bad      int       `json:"Bad,omitempty"`      // how many backups have failed that check
	CheckDue bool      `json:"CheckDue,omitempty"` // a full check is due, as after a garbage collection
	// PruneDue is set if a run was completed, or backups were deleted, since the retention rules were last applied.
	PruneDue bool `json:"PruneDue,omitempty"`
	// Verified is when a check last downloaded and verified one day's share of the backup data. The size of that share
	// follows from RepositorySettings.VerifyData. Verifications counts these checks.
	Verified      time.Time `json:"Verified,omitzero"`
	Verifications uint64    `json:"Verifications,omitempty"`
	Cleaned       time.Time `json:"Cleaned,omitzero"` // the last garbage collection, quick or full
	CleanedFully  time.Time `json:"CleanedFully,omitzero"`
	Locked        time.Time `json:"Locked,omitzero"`      // when all locks were last extended
	LockedUntil   time.Time `json:"LockedUntil,omitzero"` // the expiry of one lock, as read back at that time
	// Unexpired is how many bytes a versioned bucket still kept as noncurrent versions of objects that were deleted
	// long ago. It is measured at each full garbage collection.
	Unexpired int64 `json:"Unexpired,omitempty"`
	// Expires is when a lifecycle rule of the bucket begins to delete the backups, as the last check has found.
	Expires time.Time `json:"Expires,omitzero"`
	// Answered is the WantedCheck.Index of the last manually requested check that has finished. AnsweredBad is how many
	// backups failed that check.
	Answered    uint64 `json:"Answered,omitempty"`
	AnsweredBad int    `json:"AnsweredBad,omitempty"`
}

// WantedCheck is a person's pending request to check the backups in a repository.
type WantedCheck struct {
	Index   uint64 `json:"Index"`             // the log index of the last RequestCheck
	AllData bool   `json:"AllData,omitempty"` // the check downloads all backup data
	// Percent is where a check of all data resumes: the chunks below it were downloaded, and were intact.
	Percent int `json:"Percent,omitempty"`
}

type (
	// RequestCheck requests a check of the backups in a repository. When the check is done, RepositoryUpkeep.Answered
	// is the Result.Index of this command.
	RequestCheck struct {
		Repository ids.ID `json:"Repository"`
		AllData    bool   `json:"AllData,omitempty"`
	}
	// BackupsChecked records the outcome of a check. If a new backup (StageSaved) has passed, it becomes the last
	// backup of its volume, and the snapshot of the previous backup is deleted. If it has failed, it is queued again as
	// a full backup.
	BackupsChecked struct {
		RepositoryJob
		Passed   []BackupID `json:"Passed,omitempty"`
		Failed   []BackupID `json:"Failed,omitempty"`
		All      bool       `json:"All,omitempty"`      // all backups and runs were checked
		Verified bool       `json:"Verified,omitempty"` // the daily portion of the data was downloaded
		Answers  uint64     `json:"Answers,omitempty"`  // the Index of the WantedCheck that was carried out
		Expires  time.Time  `json:"Expires,omitzero"`   // see RepositoryUpkeep.Expires
	}
	// DeleteBackups queues backups for deletion at a person's request. It is refused if one is being restored.
	DeleteBackups struct {
		Repository ids.ID     `json:"Repository"`
		Backups    []BackupID `json:"Backups"`
	}
	// PruneBackups queues for deletion the backups that the retention rules of schedules do not keep. It skips backups
	// that are being restored or made, and each volume's newest checked backup (Repository.Last). If Backups is empty,
	// it records that the retention rules were applied.
	PruneBackups struct {
		RepositoryJob
		Backups []BackupID `json:"Backups,omitempty"`
	}
	// BackupsDeleted records that the repository does not have these backups any more.
	BackupsDeleted struct {
		RepositoryJob
		Backups []BackupID `json:"Backups"`
		// Remaining has the newest backup that is left of each volume whose last backup was deleted.
		Remaining []BackupOrigin `json:"Remaining,omitempty"`
	}
	// RepositoryCleaned records that kopia has collected the garbage in the repository. A check is due afterwards.
	RepositoryCleaned struct {
		RepositoryJob
		Full      bool  `json:"Full,omitempty"`
		Unexpired int64 `json:"Unexpired,omitempty"` // see RepositoryUpkeep.Unexpired
	}
	// LocksExtended records that the object locks of all objects in the repository were extended. Until is the expiry
	// of one lock, as read back from the repository.
	LocksExtended struct {
		RepositoryJob
		Until time.Time `json:"Until"`
	}
)

func (b RequestCheck) apply(s *State, _ Command) (Result, error) {
	return s.changeRepository(b.Repository, func(r *Repository) error {
		r.Check = &WantedCheck{Index: s.Index, AllData: b.AllData || r.Check != nil && r.Check.AllData}
		r.endBackoffs()
		return nil
	})
}

func (b BackupsChecked) apply(s *State, c Command) (Result, error) {
	_, err := s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		s.emitFailedChecks(r, b.Failed, c.Time)
		if r.Upkeep.CheckDue = r.Upkeep.CheckDue && !b.All; s.Upgraded >= CorruptMarksSince {
			r.updateCorruptMarks(b)
		}
		for _, id := range b.Passed {
			r.recordCheckPassed(id, c.Time)
		}
		for _, id := range b.Failed {
			r.recordCheckFailed(id, s.HasSnapshot(id), c.Time)
		}
		u := &r.Upkeep
		u.Checked, u.Bad, u.Expires = c.Time, len(b.Failed), b.Expires
		if b.Verified {
			u.Verified, u.Verifications = c.Time, u.Verifications+1
		}
		if b.Answers != 0 {
			u.Answered, u.AnsweredBad = b.Answers, len(b.Failed)
		}
		if r.Check != nil && r.Check.Index == b.Answers {
			r.Check = nil
		}
		if len(b.Failed) > 0 { // The damage may lie in what the requested check has passed.
			r.setCheckedPercent(0)
		}
		r.clearFailures(JobCheck)
		return nil
	})
	for _, id := range slices.Concat(b.Passed, b.Failed) {
		s.dropUnneededSnapshots(b.Repository, id.Volume, c.Time)
	}
	return Result{}, err
}

// recordCheckPassed records that a backup has passed a check. Passing a later check does not clear LastBackup.Bad,
// because a check reads only samples. The backup has to be made again.
func (r *Repository) recordCheckPassed(id BackupID, now time.Time) {
	w, isWanted := r.WantedOf(id.Snapshot)
	if !isWanted || w.Stage != StageSaved {
		if r.Last[id.Volume].BackupID == id {
			r.changeLast(id.Volume, func(last *LastBackup) { last.Checked = now })
		}
		return
	}
	r.removeWanted(w.Snapshot)
	r.changeLast(w.Volume, func(last *LastBackup) {
		if w.Figures.Full || w.Redo != "" || last.Compared.IsZero() {
			last.Compared = now
		}
		switch {
		case w.Index < last.Index:
		case w.Snapshot == last.Snapshot: // the first backup's statistics are more useful than a repetition's
			last.Checked, last.Bad, last.Figures.Damaged = now, last.Bad && w.Redo != RedoRepair, w.Figures.Damaged
		default:
			*last = LastBackup{BackupOrigin: w.BackupOrigin, Figures: w.Figures, Checked: now, Compared: last.Compared,
				Bad: last.Bad && !w.Figures.Full}
			if i := slices.IndexFunc(r.Wanted, func(o WantedBackup) bool {
				return o.Volume == w.Volume && o.Index > w.Index && !o.Schedule.IsZero()
			}); i >= 0 {
				last.DueSince = r.Wanted[i].Time
			}
		}
	})
	r.changeRun(w.Run, func(run *BackupRun) { run.Good++ })
}

// recordCheckFailed records that a backup has failed a check. The parameter hasSnapshot tells whether the backup's
// snapshot still exists, so that the backup can be made again.
func (r *Repository) recordCheckFailed(id BackupID, hasSnapshot bool, now time.Time) {
	if r.Last[id.Volume].BackupID == id {
		r.changeLast(id.Volume, func(last *LastBackup) { last.Checked, last.Bad = now, true })
		// The volume's newest checked backup is corrupt. Its older backups may be intact, so their deletion is
		// cancelled.
		r.Deletions = without(r.Deletions, func(o BackupID) bool { return o.Volume == id.Volume })
	}
	if w, isWanted := r.WantedOf(id.Snapshot); !isWanted || w.Stage != StageSaved {
		return
	}
	var failed WantedBackup
	_ = r.changeWanted(id.Snapshot, func(w *WantedBackup) { // cannot fail: the backup is wanted
		w.Stage, w.Redo, w.Failure = StageWaiting, RedoRepair, w.Failure.withAttempt(JobCheck, CauseDamaged, "", now)
		failed = *w
	})
	if !hasSnapshot || failed.Failure.Count >= MaxAttempts {
		r.abandonBackup(failed, failed.Failure, now)
	}
}

// volumeRestoringFrom returns a volume that is being restored from a backup, if there is one.
func (s *State) volumeRestoringFrom(repository ids.ID, id BackupID) (found Volume, ok bool) {
	for _, v := range s.Volumes {
		if g := v.Restoring; g != nil && g.Repository == repository && g.Backup == id && (!ok || v.Name < found.Name) {
			found, ok = v, true
		}
	}
	return found, ok
}

func (b DeleteBackups) apply(s *State, c Command) (Result, error) {
	_, err := s.changeRepository(b.Repository, func(r *Repository) error {
		if len(r.Deletions)+len(b.Backups) > MaxDeletions {
			return fmt.Errorf("%w backups wait for their deletion: at most %d are allowed", ErrLimit, MaxDeletions)
		}
		for _, id := range b.Backups {
			if v, ok := s.volumeRestoringFrom(r.ID, id); ok {
				return fault.Because(ErrInUse, "%s is being restored from the backup: wait, or delete that volume",
					v.Name)
			}
			r.removeWanted(id.Snapshot)
			if last := r.Last[id.Volume]; last.Newest().BackupID == id {
				r.changeLast(id.Volume, func(last *LastBackup) { *last = LastBackup{DueSince: last.DueSince} })
			}
			r.queueDeletion(id)
		}
		r.endBackoffs()
		return r.MayWrite()
	})
	for _, id := range b.Backups {
		s.dropUnneededSnapshots(b.Repository, id.Volume, c.Time)
	}
	s.forgetRestoredBackups(b.Repository, b.Backups)
	return Result{}, err
}

func (r *Repository) queueDeletion(id BackupID) {
	if !slices.Contains(r.Deletions, id) && len(r.Deletions) < MaxDeletions {
		r.Deletions = append(slices.Clip(r.Deletions), id)
	}
}

func (b PruneBackups) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		for _, id := range b.Backups {
			_, isRestored := s.volumeRestoringFrom(r.ID, id)
			_, isWanted := r.WantedOf(id.Snapshot)
			if last := r.Last[id.Volume]; !isRestored && !isWanted && !last.Snapshot.IsZero() && !last.Bad &&
				last.BackupID != id {
				r.queueDeletion(id)
			}
		}
		r.Upkeep.PruneDue = false
		r.clearFailures(JobPrune)
		return r.MayWrite()
	})
}

func (b BackupsDeleted) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		r.Deletions = without(r.Deletions, func(id BackupID) bool { return slices.Contains(b.Backups, id) })
		r.CorruptMarks = without(r.CorruptMarks, func(m CorruptMark) bool {
			return slices.Contains(b.Backups,
				m.BackupID)
		})
		for _, left := range b.Remaining {
			if _, exists := s.Volumes[left.Volume]; exists && !slices.Contains(r.Deletions, left.BackupID) {
				r.changeLast(left.Volume, func(last *LastBackup) { last.Remaining = left })
			}
		}
		r.Upkeep.PruneDue = true // pruning removes runs that have no backup left
		r.clearFailures(JobDelete)
		return nil
	})
}

func (b RepositoryCleaned) apply(s *State, c Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		if r.Upkeep.Cleaned, r.Upkeep.CheckDue = c.Time, true; b.Full {
			r.Upkeep.CleanedFully, r.Upkeep.Unexpired = c.Time, b.Unexpired
		}
		r.clearFailures(JobClean)
		return nil
	})
}

func (b LocksExtended) apply(s *State, c Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		r.Upkeep.Locked, r.Upkeep.LockedUntil = c.Time, b.Until
		r.clearFailures(JobLocks)
		return nil
	})
}

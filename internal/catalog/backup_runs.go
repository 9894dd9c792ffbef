package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file follows a backup from its snapshot until it is saved. backup_checks.go covers the steps after that.

// MaxRuns is how many manually requested backup runs may be pending in one repository.
const MaxRuns = 256

// maxEnded is how many finished backup runs are kept in Repository.Ended.
const maxEnded = 32

// ErrNotWanted is returned for a report about a backup or a restore that was cancelled or replaced. The reporting job
// then stops.
var ErrNotWanted = fault.New(fault.Conflict, "the job was cancelled", "")

// BackupID identifies a backup in a repository by the snapshot from which it was made. That snapshot need not exist any
// more.
type BackupID struct {
	Volume   ids.Volume `json:"Volume"`
	Snapshot ids.ID     `json:"Snapshot"`
}

// BackupOrigin names the snapshot of a backup, and the run and the schedule that have requested it.
type BackupOrigin struct {
	BackupID
	Name     string    `json:"Name"`              // the snapshot's name at its creation
	Run      ids.ID    `json:"Run"`               // the run for which it is made
	Schedule ids.ID    `json:"Schedule,omitzero"` // zero: a person has asked for it
	Time     time.Time `json:"Time"`              // the scheduled time; without a schedule, the snapshot's time
	Index    uint64    `json:"Index"`             // the index of the command that made the snapshot
}

// BackupRun describes a run in progress: the backups of snapshots that were made at the same point in time.
type BackupRun struct {
	// ID is the Snapshot.Group of the run's first snapshots. In a schedule's additional repositories (Schedule.AlsoTo),
	// it is that Group XORed with the repository's id.
	ID       ids.ID     `json:"ID"`
	Name     string     `json:"Name"`              // the name of the run's first snapshots
	Schedule ids.ID     `json:"Schedule,omitzero"` // zero: a person has asked for it
	Time     time.Time  `json:"Time"`
	Good     int        `json:"Good,omitempty"`   // how many of its backups have passed their check
	Lost     int        `json:"Lost,omitempty"`   // how many were cancelled or given up
	Failure  JobFailure `json:"Failure,omitzero"` // why the last abandoned backup has failed
	// Closed is set when the schedule's next run has begun, so this run no longer waits for backups that are not saved
	// yet.
	Closed bool `json:"Closed,omitempty"`
}

// CompleteRun describes a run that is saved in its repository.
type CompleteRun struct {
	BackupRun
	Ended   time.Time `json:"Ended"`
	Volumes int       `json:"Volumes"` // the number of volumes with a backup in the run
}

// BackupStats has the statistics of a backup. All sizes are in bytes.
type BackupStats struct {
	Size    int64 `json:"Size,omitempty"`    // of the volume, or of the share's files
	Changed int64 `json:"Changed,omitempty"` // since the base
	Read    int64 `json:"Read,omitempty"`
	Sent    int64 `json:"Sent,omitempty"`
	Damaged int64 `json:"Damaged,omitempty"` // what no replica could read; the backup has zeros there
	Seconds int64 `json:"Seconds,omitempty"`
	Full    bool  `json:"Full,omitempty"` // it was made without a base
}

// BackupStage is the progress of a queued backup (WantedBackup).
type BackupStage string

// Values of BackupStage.
const (
	StageWaiting BackupStage = "waiting" // not begun, so the schedule's next snapshot may replace it
	StageBegun   BackupStage = "begun"   // a job works on it, or it has a checkpoint
	StageSaved   BackupStage = "saved"   // it is in the repository, and waits for its check
)

// RedoReason tells why a snapshot is backed up again although the repository already has a backup of it. The repetition
// is always a full backup.
type RedoReason string

// Values of RedoReason.
const (
	RedoCompare RedoReason = "compare" // the monthly full backup, which must yield the same content id
	RedoRepair  RedoReason = "mend"    // the backup has failed a check, and is replaced
)

// WantedBackup is a backup that is to be made, or that has not passed its check yet.
type WantedBackup struct {
	BackupOrigin
	Stage BackupStage `json:"Stage"`
	Redo  RedoReason  `json:"Redo,omitempty"`
	// Turn orders the queue: the backup with the lowest value goes first. A checkpoint moves a backup to the end.
	Turn    uint64      `json:"Turn"`
	Offset  int64       `json:"Offset,omitempty"` // how far its last checkpoint has come, in bytes
	Figures BackupStats `json:"Figures,omitzero"` // once it is saved
	Failure JobFailure  `json:"Failure,omitzero"` // failures of this backup, and not of the whole repository
}

// LastBackup is what the catalog remembers of the backups of a volume in a repository.
type LastBackup struct {
	// BackupOrigin names the newest backup that has passed its check. It is zero if there is none.
	BackupOrigin
	Figures BackupStats `json:"Figures,omitzero"`
	Checked time.Time   `json:"Checked,omitzero"` // when it was last checked
	Bad     bool        `json:"Bad,omitempty"`    // it has failed a check since, and is not repaired yet
	// Compared is the time of the volume's last full backup, or of the last abandoned attempt at one.
	Compared time.Time  `json:"Compared,omitzero"`
	Failure  JobFailure `json:"Failure,omitzero"` // why a later backup was given up
	// DueSince is when the next scheduled backup after this one became due; zero: none has. It stays set if that next
	// backup is abandoned.
	DueSince time.Time `json:"Owed,omitzero"`
	// Remaining is the newest backup that was left after the last one had been deleted. It only gives the age.
	Remaining BackupOrigin `json:"Remaining,omitzero"`
}

// Newest returns the newest backup that is known to exist, or zero.
func (l LastBackup) Newest() BackupOrigin {
	if l.Snapshot.IsZero() {
		return l.Remaining
	}

	return l.BackupOrigin
}

type (
	// BackupProgress records that a job has begun a backup, or with an Offset that it has saved a checkpoint. A
	// checkpoint moves the backup to the end of the queue. The command returns ErrNotWanted if the backup was cancelled
	// or replaced.
	BackupProgress struct {
		RepositoryJob
		Snapshot ids.ID `json:"Snapshot"`
		Offset   int64  `json:"Offset,omitempty"`
	}
	// BackupSaved records that a backup is completely stored in the repository (invariant 33). It returns ErrNotWanted
	// if the backup was cancelled or replaced. Differs says that a repeated backup has yielded another content id than
	// the first one, and has replaced it.
	BackupSaved struct {
		RepositoryJob
		Snapshot ids.ID      `json:"Snapshot"`
		Figures  BackupStats `json:"Figures"`
		Differs  bool        `json:"Differs,omitempty"`
	}
	// RepeatBackup requests that the last backup of a volume is made again as a full backup. It changes nothing if a
	// backup of the same snapshot is already queued.
	RepeatBackup struct {
		RepositoryJob
		Volume ids.Volume `json:"Volume"`
	}
	// CancelBackups cancels the backups of a run that are not saved yet. If the field Check is set, it cancels the
	// manually requested check of the repository.
	CancelBackups struct {
		Repository ids.ID `json:"Repository"`
		Run        ids.ID `json:"Run,omitzero"`
		Check      bool   `json:"Check,omitempty"`
	}
	// RunSaved records that a run is complete in the repository. It also succeeds if the run is no longer in
	// Repository.Runs.
	RunSaved struct {
		RepositoryJob
		Run ids.ID `json:"Run"`
		// Volumes is the number of volumes with a backup in the run. If it is 0, no run was saved.
		Volumes int `json:"Volumes"`
	}
)

// WantedOf returns the queued backup of a snapshot, or false if the queue has no such backup. A job stops when its
// backup has left the queue.
func (r *Repository) WantedOf(snapshot ids.ID) (WantedBackup, bool) {
	if i := slices.IndexFunc(r.Wanted, func(w WantedBackup) bool { return w.Snapshot == snapshot }); i >= 0 {
		return r.Wanted[i], true
	}
	return WantedBackup{}, false
}

// backupTarget returns the first repository to which the snapshots of a TakeSnapshot are backed up, or zero if they get
// no backup.
func (s *State) backupTarget(b TakeSnapshot) ids.ID {
	if b.Due != nil {
		return s.Schedules[b.Due.Schedule].BackupTo
	}
	return b.BackupTo
}

// wantRun queues a backup run for the snapshots that a command has just added. If the schedule already has a run for
// the same time, the snapshots are added to that run.
func (s *State) wantRun(c Command, b TakeSnapshot, to, id ids.ID) error {
	run := BackupRun{ID: id, Name: b.Name, Time: b.Time}
	_, err := s.changeRepository(to, func(r *Repository) error {
		if b.Due != nil {
			run.Schedule, run.Time = b.Due.Schedule, b.Due.At
		} else if err := r.checkManualRun(); err != nil {
			return err
		}
		series := s.seriesOf(run)
		run = r.beginRun(run, series)
		r.endBackoffs() // a person may be waiting, or may have just plugged the disk in
		r.Wanted, r.Last = slices.Clone(r.Wanted), maps.Collect(maps.All(r.Last))
		for _, cut := range b.Points {
			if last := r.Last[cut.Volume]; b.Due != nil && (last.DueSince.IsZero() || last.DueSince.After(run.Time)) {
				last.DueSince = run.Time
				r.Last[cut.Volume] = last
			}
			r.addWanted(WantedBackup{Stage: StageWaiting, Turn: s.Index, Name: b.Name,
				BackupID: BackupID{cut.Volume, cut.ID}, Run: run.ID, Schedule: run.Schedule, Time: run.Time,
				Index: s.Index}, series)
		}
		return nil
	})
	for _, cut := range b.Points {
		s.dropUnneededSnapshots(to, cut.Volume, c.Time)
	}
	return err
}

// checkManualRun returns an error if the repository cannot accept a backup that a person requests.
func (r *Repository) checkManualRun() error {
	if len(r.Runs) >= MaxRuns {
		return fmt.Errorf("%w backups wait for %s: wait, or use pmsapp backup cancel", ErrLimit, r.Name)
	}
	return r.MayWrite()
}

// runSeries tells whether the run of a schedule at a time belongs to a series, in which each run ends the previous one.
type runSeries func(schedule ids.ID, at time.Time) bool

// seriesOf returns the series of a run. The manual runs of a schedule are a series of their own, so that they never
// take the place of a scheduled backup that still waits.
func (s *State) seriesOf(run BackupRun) runSeries {
	return func(id ids.ID, at time.Time) bool {
		if id.IsZero() || id != run.Schedule {
			return false
		}

		return s.Upgraded < manualRunsSince || schedule.IsManualRun(at) == schedule.IsManualRun(run.Time)
	}
}

// beginRun adds a backup run, and sets Closed in the previous run of its series. If that is an open run for the same
// time, beginRun adds nothing and returns that run.
func (r *Repository) beginRun(run BackupRun, isInSeries runSeries) BackupRun {
	isSibling := func(o BackupRun) bool { return isInSeries(o.Schedule, o.Time) }
	if i := slices.IndexFunc(r.Runs, func(o BackupRun) bool { return isSibling(o) && !o.Closed }); i >= 0 {
		open := r.Runs[i]
		if open.Time.Equal(run.Time) {
			return open
		}
		r.endRuns(func(o BackupRun) bool { return isSibling(o) && o.Closed })
		r.changeRun(open.ID, func(o *BackupRun) { o.Closed = true })
	}
	r.Runs = append(slices.Clip(r.Runs), run)
	return run
}

// addWanted adds a backup to r.Wanted, which the caller has cloned. If an earlier backup of the same volume and
// series has not begun yet, the new backup replaces it, at the same position in the queue. So a repository that was
// offline gets the newest data when it is back.
func (r *Repository) addWanted(w WantedBackup, isInSeries runSeries) {
	if i := slices.IndexFunc(r.Wanted, func(o WantedBackup) bool {
		return o.Volume == w.Volume && isInSeries(o.Schedule, o.Time) && o.Stage == StageWaiting && o.Redo == ""
	}); i >= 0 {
		w.Turn = r.Wanted[i].Turn
		r.Wanted = slices.Delete(r.Wanted, i, i+1)
	}
	r.Wanted = append(r.Wanted, w)
}

// Awaits tells whether a run waits for one of its backups, or for the check of one.
func (r *Repository) Awaits(run BackupRun) bool {
	return slices.ContainsFunc(r.Wanted, func(w WantedBackup) bool {
		return w.Run == run.ID && (!run.Closed || w.Stage == StageSaved)
	})
}

// dropEmptyRuns ends the runs in which no backup has passed its check, and which wait for no further backup.
func (r *Repository) dropEmptyRuns() {
	r.endRuns(func(run BackupRun) bool { return run.Good == 0 && !r.Awaits(run) })
}

// endRuns moves the runs for which the function ends returns true from r.Runs to r.Ended.
func (r *Repository) endRuns(ends func(BackupRun) bool) {
	for _, run := range r.Runs {
		if ends(run) {
			r.Ended = appendBounded(r.Ended, maxEnded, run)
		}
	}
	r.Runs = without(r.Runs, ends)
}

// changeRun changes a run, if it has not ended.
func (r *Repository) changeRun(id ids.ID, change func(*BackupRun)) {
	if i := slices.IndexFunc(r.Runs, func(run BackupRun) bool { return run.ID == id }); i >= 0 {
		r.Runs = slices.Clone(r.Runs)
		change(&r.Runs[i])
	}
}

// changeWanted changes the queued backup of a snapshot. It returns ErrNotWanted if the queue has no such backup.
func (r *Repository) changeWanted(snapshot ids.ID, change func(*WantedBackup)) error {
	i := slices.IndexFunc(r.Wanted, func(w WantedBackup) bool { return w.Snapshot == snapshot })
	if i < 0 {
		return ErrNotWanted
	}
	r.Wanted = slices.Clone(r.Wanted)
	change(&r.Wanted[i])
	return nil
}

func (r *Repository) removeWanted(snapshot ids.ID) {
	r.Wanted = without(r.Wanted, func(w WantedBackup) bool { return w.Snapshot == snapshot })
}

// changeLast changes a volume's entry in r.Last. An entry that becomes empty is removed.
func (r *Repository) changeLast(v ids.Volume, change func(*LastBackup)) {
	all := map[ids.Volume]LastBackup{}
	maps.Copy(all, r.Last)
	last := all[v]
	change(&last)
	if all[v] = last; last == (LastBackup{}) {
		delete(all, v)
	}
	if r.Last = all; len(all) == 0 {
		r.Last = nil
	}
}

// dropUnneededSnapshots is called after a change in a repository. It deletes those snapshots of a volume that were made
// for backups, and that no repository needs any more. Locked snapshots and those in use stay until a later call. Before
// the upgrade to DestinationsSince, only the snapshots that were made for this repository are considered.
func (s *State) dropUnneededSnapshots(repository ids.ID, v ids.Volume, now time.Time) {
	isUnneeded := func(x *Snapshot) bool {
		counts := x.BackupTo == repository || !x.BackupTo.IsZero() && s.Upgraded >= DestinationsSince
		return counts && !s.isNeededForBackup(BackupID{v, x.ID})
	}

	s.eraseSnapshots(snapshotErasure{erasure.Released, now, isUnneeded}, v)
}

// dropLostBackups cancels the backups of a volume that cannot be made any more, because their snapshot or the volume
// was deleted (invariant 39). A backup that is already saved is still checked, as long as the volume is not in the
// trash.
func (s *State) dropLostBackups(id ids.Volume) {
	v, isThere := s.Volumes[id]
	isLost := func(w WantedBackup) bool {
		return w.Volume == id && (!isThere || v.Hidden != nil || w.Stage != StageSaved && !s.HasSnapshot(w.BackupID))
	}
	for _, r := range s.Repositories {
		if slices.ContainsFunc(r.Wanted, isLost) {
			for _, w := range r.Wanted {
				if isLost(w) {
					r.abandonBackup(w, JobFailure{}, r.Last[id].Compared)
				}
			}
			r.dropEmptyRuns()
			s.setRepository(r)
		}
	}
}

// forgetBackups removes a purged volume's entry from Repository.Last in all repositories. The backups themselves are
// not deleted.
func (s *State) forgetBackups(v ids.Volume) {
	for _, r := range s.Repositories {
		r.changeLast(v, func(last *LastBackup) { *last = LastBackup{} })
		s.setRepository(r)
	}
}

// HasSnapshot tells whether the snapshot of a backup exists, and people have not deleted it.
func (s *State) HasSnapshot(b BackupID) bool {
	return slices.ContainsFunc(s.Snapshots[b.Volume], func(x Snapshot) bool { return x.ID == b.Snapshot && !x.Hidden })
}

func (b BackupProgress) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		return r.changeWanted(b.Snapshot, func(w *WantedBackup) {
			if w.Stage == StageSaved {
				return
			}
			if w.Stage = StageBegun; b.Offset > 0 {
				w.Offset, w.Turn, w.Failure = b.Offset, s.Index, JobFailure{}
				r.clearFailures(JobBackup)
			}
		})
	})
}

func (b BackupSaved) apply(s *State, c Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		r.clearFailures(JobBackup)
		return r.changeWanted(b.Snapshot, func(w *WantedBackup) {
			w.Stage, w.Offset, w.Figures = StageSaved, 0, b.Figures
			if b.Differs {
				s.emitRepositoryEvent(event.BackupDiffered, r, w.Volume, c.Time, map[string]any{"snapshot": w.Name})
			}
			if last := r.Last[w.Volume]; b.Differs && last.Index > w.Index {
				r.changeLast(w.Volume, func(last *LastBackup) { last.Bad = true }) // it may have the bad backup as base
			}
		})
	})
}

func (b RepeatBackup) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		last := r.Last[b.Volume]
		if v, ok := s.Volumes[b.Volume]; !ok || v.Hidden != nil || !s.HasSnapshot(last.BackupID) {
			return ErrNoSnapshot
		}
		w := WantedBackup{BackupOrigin: last.BackupOrigin, Stage: StageWaiting, Redo: RedoCompare, Turn: s.Index}
		if last.Bad {
			w.Redo = RedoRepair
		}
		if _, isWanted := r.WantedOf(w.Snapshot); !isWanted {
			r.Wanted = append(slices.Clip(r.Wanted), w)
		}
		return nil
	})
}

func (b CancelBackups) apply(s *State, c Command) (Result, error) {
	var volumes []ids.Volume
	_, err := s.changeRepository(b.Repository, func(r *Repository) error {
		for _, w := range r.Wanted {
			if w.Stage != StageSaved && w.Run == b.Run {
				r.abandonBackup(w, JobFailure{}, c.Time)
				volumes = append(volumes, w.Volume)
			}
		}
		if b.Check {
			r.Check = nil
		}
		return nil
	})
	for _, v := range volumes {
		s.dropUnneededSnapshots(b.Repository, v, c.Time)
	}
	return Result{}, err
}

// abandonBackup removes a backup from the queue without completing it. The parameter why is the failure, or zero if the
// backup was cancelled. If the backup was a repetition (WantedBackup.Redo), LastBackup.Compared is set, so that the
// next repetition is not due at once.
func (r *Repository) abandonBackup(w WantedBackup, why JobFailure, now time.Time) {
	r.removeWanted(w.Snapshot)
	r.changeRun(w.Run, func(run *BackupRun) { run.Lost, run.Failure = run.Lost+1, cmp.Or(why, run.Failure) })
	r.changeLast(w.Volume, func(last *LastBackup) {
		if why.Count > 0 {
			last.Failure = why
		}
		if w.Redo != "" && !last.Snapshot.IsZero() {
			last.Compared = now
		}
	})
}

func (b RunSaved) apply(s *State, c Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		if i := slices.IndexFunc(r.Runs, func(run BackupRun) bool { return run.ID == b.Run }); i >= 0 && b.Volumes > 0 {
			r.LastRun, r.Upkeep.PruneDue = CompleteRun{BackupRun: r.Runs[i], Ended: c.Time, Volumes: b.Volumes}, true
			s.emitRunComplete(r, r.Runs[i], c.Time)
		}
		r.endRuns(func(run BackupRun) bool { return run.ID == b.Run })
		r.clearFailures(JobRun)
		return nil
	})
}

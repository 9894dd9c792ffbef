package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrRestoring is returned for an attempt to use a volume whose restore from a backup is not complete (invariant 40).
var ErrRestoring = fault.New(fault.Conflict, "the volume is being restored from a backup, and cannot be used yet",
	"pmsapp status shows how far that has come")

// RestoreState is set while a new volume is filled from a backup or a disk image. CreateVolume sets it, and only
// RestoreDone or FinishImport ends it.
type RestoreState struct {
	Repository ids.ID    `json:"Repository"`
	Backup     BackupID  `json:"Backup"`
	Name       string    `json:"Name"`           // of the backup
	Began      time.Time `json:"Began,omitzero"` // CreateVolume sets it
	// Offset is how far the restore has come: all bytes before it are durable. For a share it only shows progress.
	Offset     int64 `json:"Offset,omitempty"`
	Incomplete bool  `json:"Incomplete,omitempty"` // unreadable parts of the backup are restored as zeros
	Zeros      int64 `json:"Zeros,omitempty"`      // how many bytes have become zeros for that reason so far
	// Switched says that SwitchRestore has replaced the backup. While Offset is 0, the data that was restored from the
	// first backup still has to be erased.
	Switched bool       `json:"Switched,omitempty"`
	Failure  JobFailure `json:"Failure,omitzero"`
	// When the restore is complete, RestoreDone exports or maps the volume as the following fields say. Their Volume
	// fields are ignored.
	Export *Export      `json:"Export,omitempty"`
	Maps   []Mapping    `json:"Maps,omitempty"`
	Share  *ShareExport `json:"Share,omitempty"`
	// HasForeignID says that the volume has kept the id that it has in another cluster (RestoreMode).
	HasForeignID bool `json:"HasForeignID,omitempty"`
	// Time is the instant of the backup, if it is known. Predecessors becomes that of Volume.RestoredBackup.
	Time         time.Time    `json:"Time,omitzero"`
	Predecessors []ids.Volume `json:"Predecessors,omitempty"`
	// Import is set if the data comes from a disk image. Of the other fields, only Began and Offset are used then. It
	// is never changed in place.
	Import *ImportState `json:"Import,omitempty"`
}

// MaxPredecessors bounds RestoredBackup.Predecessors.
const MaxPredecessors = 16

// RestoredBackup describes the backup from which a volume was restored. It is never changed in place.
type RestoredBackup struct {
	Repository ids.ID    `json:"Repository"`
	Name       string    `json:"Name"`
	Time       time.Time `json:"Time,omitzero"` // zero if it is not known, or the backup was deleted
	HasZeros   bool      `json:"HasZeros,omitempty"`
	// Predecessors has the volumes from which Volume.Predecessor descends by restores, the newest first.
	Predecessors []ids.Volume `json:"Predecessors,omitempty"`
}

// Predecessors returns the other volumes from whose backups a volume descends, the newest first.
func (v *Volume) Predecessors() []ids.Volume {
	all := []ids.Volume{v.Predecessor}
	if v.Restoring.IsFromBackup() {
		all = slices.Concat([]ids.Volume{v.Restoring.Backup.Volume}, v.Restoring.Predecessors)
	} else if v.RestoredBackup != nil {
		all = append(all, v.RestoredBackup.Predecessors...)
	}

	return without(all, func(id ids.Volume) bool { return id.IsZero() || id == v.ID })
}

// minVersion returns the first catalog version that knows the origin of a restore, if g has one.
func (g *RestoreState) minVersion() int {
	if g != nil && (g.HasForeignID || !g.Time.IsZero() || len(g.Predecessors) > 0) {
		return RestoreModesSince
	}

	return firstVersion
}

// forgetRestoredBackups notes that backups from which volumes were restored are being deleted.
func (s *State) forgetRestoredBackups(repository ids.ID, deleted []BackupID) {
	for _, v := range s.VolumesByName() {
		b := v.RestoredBackup
		if b == nil || b.Repository != repository {
			continue
		}

		if slices.ContainsFunc(deleted, func(id BackupID) bool { return id.Snapshot == v.RestoredFrom }) {
			v.RestoredBackup = &RestoredBackup{Repository: b.Repository, Name: b.Name, Predecessors: b.Predecessors}
			s.setVolume(v)
		}
	}
}

// RestoreJob is embedded in the commands with which a leader reports on a restore. A report returns ErrNotWanted if the
// volume is gone or is not being restored. It also does if the volume's lineage has changed, because `volume force` may
// have discarded data that the job had written.
type RestoreJob struct {
	Epoch   uint64      `json:"Epoch"`
	Volume  ids.Volume  `json:"Volume"`
	Lineage ids.Lineage `json:"Lineage"` // of the volume, when the job began
}

type (
	// RestoreProgress records that all bytes before Offset were written and flushed.
	RestoreProgress struct {
		RestoreJob
		Offset int64 `json:"Offset"`
		Zeros  int64 `json:"Zeros,omitempty"` // unreadable bytes that were restored as zeros so far
	}
	// RestoreFailed records that an attempt has failed. Secrets of the repository are taken out of Text.
	RestoreFailed struct {
		RestoreJob
		Cause FailureCause `json:"Cause"`
		Text  string       `json:"Text,omitempty"`
	}
	// ResumeRestore retries a failed restore at once, at a person's request.
	ResumeRestore struct {
		Volume     ids.Volume `json:"Volume"`
		Incomplete bool       `json:"Incomplete,omitempty"`
	}
	// SwitchRestore restarts a stuck restore with another backup of the same volume, at a person's request. Unlike
	// deleting the volume and restoring it again, this keeps the volume's id: the id of a deleted volume cannot be
	// reused. The proposer must check that the two backups have the same size.
	SwitchRestore struct {
		Volume     ids.Volume `json:"Volume"`
		Repository ids.ID     `json:"Repository"`
		Backup     BackupID   `json:"Backup"`
		Name       string     `json:"Name"`
		Incomplete bool       `json:"Incomplete,omitempty"`
	}
	// RestoreDone records that all bytes were written and flushed, and exports the volume as its RestoreState says. If
	// one of these exports is not possible any more, it is skipped, and the volume is listed in Result.Left. If the
	// former cluster may still run, they go to Volume.Withheld instead. The command succeeds if the volume is not
	// being restored.
	RestoreDone struct {
		RestoreJob
		Zeros int64 `json:"Zeros,omitempty"` // how many bytes could not be read, in a restore that may be incomplete
	}
)

// IsFreeID tells whether a restored volume may have this id: the catalog has no such volume, and has not deleted one.
func (s *State) IsFreeID(id ids.Volume) bool {
	_, isThere := s.Volumes[id]
	_, isTrashed := s.Trash[id]
	return !id.IsZero() && !isThere && !isTrashed && !slices.Contains(s.Deleted, id)
}

// Usable returns an error while the volume is being restored or imported, is a standby volume, or is demoted.
func (v *Volume) Usable() error { return cmp.Or(v.checkRestored(), v.CheckActive()) }

// checkRestored returns ErrRestoring or ErrImporting while the volume is being filled.
func (v *Volume) checkRestored() error {
	if v.Restoring.IsImport() {
		return fmt.Errorf("%s: %w", v.Name, ErrImporting)
	}
	if v.Restoring != nil {
		return fmt.Errorf("%s: %w", v.Name, ErrRestoring)
	}
	return nil
}

// IsStuck tells whether a restore waits for a person, because the backup cannot be read. Nothing writes to its volume.
func (g *RestoreState) IsStuck() bool { return g != nil && g.Failure.Cause == CauseDamaged }

// beginRestore checks and completes the RestoreState of a new volume.
func (s *State) beginRestore(v *Volume, now time.Time) error {
	if v.Restoring == nil {
		return nil
	}
	if v.Restoring.IsImport() {
		return v.beginImport(now)
	}
	g := *v.Restoring
	r, ok := s.Repositories[g.Repository]
	switch {
	case !ok:
		return ErrNoRepository
	case g.Backup.Snapshot.IsZero() || v.Source != nil || len(g.Name) > MaxName || len(g.Maps) > MaxHosts ||
		len(g.Predecessors) > MaxPredecessors:
		return invalid("%s cannot be restored from this backup", v.Name)
	case slices.Contains(r.Deletions, g.Backup):
		return fault.Because(ErrInUse, "backup %s is being deleted: choose another one", g.Name)
	}
	g.Began, g.Offset, g.Zeros, g.Failure = now, 0, 0, JobFailure{}
	v.Restoring = &g
	return nil
}

// changeRestoring calls the function change on a copy of v.Restoring, and stores that copy.
func (v *Volume) changeRestoring(change func(*RestoreState)) {
	if v.Restoring != nil {
		g := *v.Restoring
		change(&g)
		v.Restoring = &g
	}
}

// reportRestore applies a leader's report about a restore.
func (s *State) reportRestore(b RestoreJob, change func(*RestoreState)) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	v := s.Volumes[b.Volume]
	if !v.Restoring.IsFromBackup() || v.Lineage != b.Lineage {
		return Result{}, ErrNotWanted
	}
	v.changeRestoring(change)
	s.setVolume(v)
	return Result{}, nil
}

func (b RestoreProgress) apply(s *State, _ Command) (Result, error) {
	return s.reportRestore(b.RestoreJob, func(g *RestoreState) {
		if g.Zeros = max(g.Zeros, b.Zeros); b.Offset > g.Offset {
			g.Offset, g.Failure = b.Offset, JobFailure{}
		}
	})
}

func (b RestoreFailed) apply(s *State, c Command) (Result, error) {
	if b.Cause == "" || len(b.Cause) > 32 {
		return Result{}, invalid("a restore that has failed because of %.32q", b.Cause)
	}
	return s.reportRestore(b.RestoreJob, func(g *RestoreState) {
		g.Failure = g.Failure.withAttempt(JobRestore, b.Cause, s.Repositories[g.Repository].Secrets.Redact(b.Text),
			c.Time)
	})
}

func (b ResumeRestore) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return Result{}, ErrNoVolume
	}
	v.changeRestoring(func(g *RestoreState) { g.Failure, g.Incomplete = JobFailure{}, g.Incomplete || b.Incomplete })
	s.setVolume(v)
	return Result{}, nil
}

func (b SwitchRestore) apply(s *State, c Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return Result{}, ErrNoVolume
	case !v.Restoring.IsStuck() || v.Restoring.Backup.Volume != b.Backup.Volume:
		return Result{}, fault.Because(ErrInUse, "%s does not wait for another backup of that volume", v.Name)
	}
	v.changeRestoring(func(g *RestoreState) {
		g.Repository, g.Backup, g.Name, g.Incomplete, g.Switched = b.Repository, b.Backup, b.Name, b.Incomplete, true
		g.Time = time.Time{}
	})
	if err := s.beginRestore(&v, c.Time); err != nil {
		return Result{}, err
	}
	s.setVolume(v)
	return Result{}, nil
}

func (b RestoreDone) apply(s *State, c Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	if !ok || v.Lineage != b.Lineage || v.Restoring.IsImport() {
		return Result{}, ErrNotWanted
	}
	if err := s.checkServed(b.Epoch, b.Volume); err != nil || v.Restoring == nil {
		return Result{}, err
	}

	g := v.Restoring
	r := s.Repositories[g.Repository]
	access := WithheldAccess{Repository: r.Unique, Export: g.Export, Maps: g.Maps, Share: g.Share}
	if s.IsWithheld(v) {
		v.Withheld, access = new(access), WithheldAccess{}
	}

	v.Restoring = nil
	if s.Upgraded >= GuestsSince {
		v.RestoredFrom = g.Backup.Snapshot
	}
	if s.Upgraded >= HeirsSince {
		v.Predecessor = g.Backup.Volume
	}
	if s.Upgraded >= RestoreModesSince {
		v.RestoredBackup = &RestoredBackup{Repository: r.ID, Name: g.Name, Time: g.Time, HasZeros: b.Zeros > 0,
			Predecessors: g.Predecessors}
	}
	s.setVolume(v)

	isExported := s.giveRestoredAccess(v.ID, WithheldAccess{Export: access.Export})
	s.reuseTarget(v) // A host from before the restore may reconnect, with newer data in its cache.
	s.fenceHosts(v.ID)
	isMapped := s.giveRestoredAccess(v.ID, WithheldAccess{Maps: access.Maps, Share: access.Share})

	var result Result
	args := map[string]any{"snapshot": g.Name, "unreadable": b.Zeros}
	if !isExported || !isMapped {
		result.Left, args["case"] = []ids.Volume{v.ID}, event.Failed
	}
	s.emitRepositoryEvent(event.BackupRestored, &r, v.ID, c.Time, args)

	return result, nil
}

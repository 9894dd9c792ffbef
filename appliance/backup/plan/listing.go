package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Listing is what the leader has just found in a repository, in any order.
type Listing struct {
	Backups     []Backup // the complete ones
	Checkpoints []Backup
	Runs        []Run
}

// Backup is what the manifest of a backup or a checkpoint says.
type Backup struct {
	ID string // of the manifest
	catalog.BackupID
	Lineage  ids.Lineage // of the volume
	Run      ids.ID
	Schedule ids.ID    // zero: a person has made it
	Time     time.Time // the time in the schedule, or else that of the snapshot
	// Order is the number of the writer token under which the backup was first saved. Token numbers rise, so Order says
	// which of two backups is newer even if a clock was wrong.
	Order   uint64
	Damaged bool // it has ranges that no replica could read
}

// Run is what the manifest of a complete run says.
type Run struct {
	ID      string // of the manifest
	Run     ids.ID
	Order   uint64 // the number of the token under which it was saved
	Backups []catalog.BackupID
}

// Subject returns the BackupID that stands for the run in the results of checks.
func (r Run) Subject() catalog.BackupID { return catalog.BackupID{Snapshot: r.Run} }

// Of returns the backup of a snapshot. If the repository has two, as it does for a moment while one is replaced, it
// returns the later one in the listing.
func (l Listing) Of(id catalog.BackupID) (Backup, bool) {
	for _, b := range slices.Backward(l.Backups) {
		if b.BackupID == id {
			return b, true
		}
	}
	return Backup{}, false
}

// NewestRun returns the run that was saved last.
func (l Listing) NewestRun() (Run, bool) {
	if len(l.Runs) == 0 {
		return Run{}, false
	}
	return slices.MaxFunc(l.Runs, func(a, b Run) int { return cmp.Compare(a.Order, b.Order) }), true
}

// Describe returns the description for the manifest of a wanted backup, without ID and Damaged. The job's writer token
// must have been saved. A backup that is made again keeps its position in the order of the volume's backups.
func Describe(st *catalog.State, r catalog.Repository, w catalog.WantedBackup, l Listing) Backup {
	b := Backup{BackupID: w.BackupID, Lineage: st.Volumes[w.Volume].Lineage, Run: w.Run, Schedule: w.Schedule,
		Time: w.Time, Order: r.Writer.Saved.Number}
	if first, ok := l.Of(w.BackupID); ok {
		b.Order = first.Order
	}
	return b
}

// AlreadySaved returns the wanted backup, if the repository has it already: a former leader has saved it, but did not
// get to record it in the catalog. The new leader then only proposes BackupSaved.
func AlreadySaved(w catalog.WantedBackup, l Listing) (Backup, bool) {
	b, ok := l.Of(w.BackupID)
	return b, ok && w.Redo == ""
}

// BaseOf returns the base (the parent, in restic's terms) from which a wanted backup may be made incrementally
// (invariant 34). If there is none, all data are read.
func BaseOf(st *catalog.State, r catalog.Repository, w catalog.WantedBackup, l Listing) (Backup, bool) {
	last := r.Last[w.Volume]
	base, isListed := l.Of(last.BackupID)
	v := st.Volumes[w.Volume]
	isWhole := slices.ContainsFunc(st.SnapshotsOf(v.ID), func(x catalog.Snapshot) bool {
		return x.ID == base.Snapshot && len(x.CompleteIn) > 0
	})
	if w.Redo != "" || last.Bad || !isListed || base.Volume != v.ID || base.Lineage != v.Lineage || !isWhole {
		return Backup{}, false
	}
	return base, true
}

// BackupsOfRun returns the backups that the record of a run will list, sorted by volume name. These are the run's own
// backups that have passed their check, and for each other volume its last backup that has passed. So the newest run
// has the whole site, whichever schedules and people have made the backups. Volumes in the trash are left out.
func BackupsOfRun(st *catalog.State, r catalog.Repository, l Listing, run ids.ID) (out []Backup) {
	of, own, isDamaged := map[ids.Volume][]Backup{}, map[ids.Volume]Backup{}, r.CorruptionTest()
	for _, b := range l.Backups {
		of[b.Volume] = append(of[b.Volume], b)
		if b.Run == run && !isDamaged(b.BackupID) {
			own[b.Volume] = b
		}
	}
	for v := range st.VisibleVolumes() {
		if b, ok := own[v.ID]; ok && hasPassed(r, b, of[v.ID]) {
			out = append(out, b)
			continue
		}
		last := r.Last[v.ID]
		b, ok := Listing{Backups: of[v.ID]}.Of(last.BackupID)
		if (!ok || last.Bad) && len(of[v.ID]) > 0 {
			b, ok = fallbackBackup(r, last, of[v.ID])
		}
		if ok {
			out = append(out, b)
		}
	}
	return out
}

// Remaining returns the newest good backup of each volume whose last backup is among the deleted ones.
func Remaining(r catalog.Repository, l Listing, deleted []catalog.BackupID) (out []catalog.BackupOrigin) {
	of := map[ids.Volume][]Backup{}
	for _, b := range l.Backups {
		of[b.Volume] = append(of[b.Volume], b)
	}

	for _, id := range deleted {
		last := r.Last[id.Volume]
		if !last.Newest().Snapshot.IsZero() {
			continue
		}

		if b, exists := fallbackBackup(r, last, of[id.Volume]); exists {
			out = append(out, catalog.BackupOrigin{BackupID: b.BackupID, Schedule: b.Schedule, Time: b.Time})
		}

		delete(of, id.Volume)
	}

	return out
}

// hasPassed reports whether a backup has passed its first check, and is not about to be replaced or deleted. The
// parameter all contains the backups of its volume. Backups are checked in the order in which they were made, so one
// that is newer than the volume's last backup in the catalog (r.Last) has not passed yet.
func hasPassed(r catalog.Repository, b Backup, all []Backup) bool {
	w, isWanted := r.WantedOf(b.Snapshot)
	last, isListed := Listing{Backups: all}.Of(r.Last[b.Volume].BackupID)
	return (!isWanted || w.Redo == catalog.RedoCompare) && !slices.Contains(r.Deletions, b.BackupID) && isListed &&
		b.Order <= last.Order
}

// fallbackBackup returns the newest of a volume's backups that is not known to be bad, and does not wait for its check.
// It is for a volume whose last backup is bad, or that was restored and has no new backup yet. If there is no such
// backup, it returns the volume's last backup, because a bad backup is better than no backup.
func fallbackBackup(r catalog.Repository, last catalog.LastBackup, all []Backup) (Backup, bool) {
	isDamaged := r.CorruptionTest()
	others := slices.DeleteFunc(slices.Clone(all), func(b Backup) bool {
		_, isWanted := r.WantedOf(b.Snapshot)
		return isWanted || isDamaged(b.BackupID) || b.BackupID == last.BackupID ||
			slices.Contains(r.Deletions, b.BackupID)
	})
	if len(others) == 0 {
		return Listing{Backups: all}.Of(last.BackupID)
	}
	return slices.MaxFunc(others, byOrder), true
}

func byOrder(a, b Backup) int { return cmp.Compare(a.Order, b.Order) }

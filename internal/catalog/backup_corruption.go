package catalog

import "slices"

// This file remembers which backups have failed a check (invariant 37).

// MaxCorruptMarks is the largest number of corrupt backups and runs that the catalog records for one repository.
const MaxCorruptMarks = 10_000

// ClearCondition says what clears a CorruptMark.
type ClearCondition string

// Values of ClearCondition.
const (
	// ClearByCheck means that any check of all backups can clear the CorruptMark. The cluster has dropped the corrupt
	// chunks from the repository's index, so every check notices a backup that still needs them.
	ClearByCheck ClearCondition = ""
	// ClearByDataCheck means that only a check that downloads all data can clear the CorruptMark. The cluster could not
	// write to the repository when it found the corruption, so the corrupt chunks are still listed there.
	ClearByDataCheck ClearCondition = "data"
	// ClearByNewBackup means that the CorruptMark is cleared only when a new backup of the same snapshot passes its
	// check. The backup that failed may differ from its snapshot.
	ClearByNewBackup ClearCondition = "again"
)

// CorruptMark says that a backup has failed a check. For a run, Volume is zero, and Snapshot is the id of the run.
type CorruptMark struct {
	BackupID
	Until ClearCondition `json:"Until,omitempty"`
}

// CorruptionTest returns a function that tells whether a backup is known or suspected to be corrupt. If r.CorruptMarks
// is full, it may lack some corrupt backups. Then all backups are suspected, except each volume's backup in r.Last, for
// which LastBackup.Bad has the answer.
func (r *Repository) CorruptionTest() func(BackupID) bool {
	isMarked, isFull, all := map[BackupID]bool{}, len(r.CorruptMarks) >= MaxCorruptMarks, r.Last
	for _, m := range r.CorruptMarks {
		isMarked[m.BackupID] = true
	}
	return func(id BackupID) bool {
		if last := all[id.Volume]; last.BackupID == id {
			return last.Bad
		}
		return isMarked[id] || isFull
	}
}

// isUnchecked tells whether a backup is saved, and waits for its check.
func (r *Repository) isUnchecked(id BackupID) bool {
	w, isWanted := r.WantedOf(id.Snapshot)
	return isWanted && w.Stage == StageSaved
}

// isCurrent tells whether id is the last backup of its volume, one that is being made, or the newest run. The cluster
// that writes to the repository makes these again if they are corrupt.
func (r *Repository) isCurrent(id BackupID) bool {
	_, isWanted := r.WantedOf(id.Snapshot)
	return isWanted || r.Last[id.Volume].BackupID == id || id == BackupID{Snapshot: r.LastRun.ID}
}

// updateCorruptMarks updates CorruptMarks with the result of a check. It is called before the rest of the check is
// recorded. A check of all backups reports every backup that is still corrupt. So after such a check, the entries of
// the other backups are removed, because those backups were repaired or deleted. Entries stay for backups that wait for
// their first check or for their deletion.
func (r *Repository) updateCorruptMarks(b BackupsChecked) {
	until := map[BackupID]ClearCondition{}
	for _, m := range r.CorruptMarks {
		until[m.BackupID] = m.Until
	}
	isJudged := map[BackupID]bool{}
	for _, id := range b.Failed {
		isJudged[id] = true
	}
	for _, id := range b.Passed {
		if w, _ := r.WantedOf(id.Snapshot); w.Stage == StageSaved {
			isJudged[id] = true
			// A full backup has stored the lost chunks again. That may have repaired other backups, so a new check is
			// due.
			r.Upkeep.CheckDue = r.Upkeep.CheckDue || len(r.CorruptMarks) > 0 && w.Figures.Full
		}
	}
	isLeaving := map[BackupID]bool{} // queued for deletion: not checked, but their deletion may not happen
	for _, id := range r.Deletions {
		isLeaving[id] = true
	}
	marks := without(r.CorruptMarks, func(m CorruptMark) bool {
		return isJudged[m.BackupID] || b.All && !r.isUnchecked(m.BackupID) && !isLeaving[m.BackupID]
	})
	for _, id := range b.Failed {
		m := CorruptMark{id, until[id]}
		switch {
		case r.isUnchecked(id):
			m.Until = ClearByNewBackup
		case r.MayWrite() != nil && m.Until != ClearByNewBackup:
			m.Until = ClearByDataCheck
		case id.Volume.IsZero() && r.isCurrent(id):
			continue // id is the newest run, whose record the check has rewritten
		}
		if len(marks) < MaxCorruptMarks {
			marks = append(marks, m)
		}
	}
	r.CorruptMarks = slices.Clip(marks)
}

package catalog

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// forgetPendingWork drops from a restored catalog the deletions and overwrites that were planned or under way. The
// backup may be old, so they may have been finished or cancelled since. The survivor of a forced quorum keeps them.
func (s *State) forgetPendingWork() {
	s.Deleted, s.PendingPurges, s.Ancestors = nil, nil, nil

	for id, v := range s.Volumes { // restoredState has made both maps
		s.Volumes[id] = v.withoutOverwrite()
	}

	for id, t := range s.Trash {
		t.Volume = t.Volume.withoutOverwrite()
		s.Trash[id] = t
	}

	for id, list := range s.Snapshots {
		list = slices.Clone(list)
		for i := range list {
			list[i].Until, list[i].Due, list[i].BackupTo = 0, nil, ids.ID{}
		}

		s.setSnapshots(id, list)
	}
}

// withoutOverwrite returns the volume with a note in place of its unfinished rollback or restore. That work may have
// ended since the backup, and hosts may have written, so it must not resume.
func (v Volume) withoutOverwrite() Volume {
	if v.Rollback != nil {
		v.Rollback = nil
		v.Note = cmp.Or(v.Note, "it was being rolled back when the catalog was saved, and may be incomplete")
	}

	if v.Restoring != nil { // it has no export, so it stays unused until an admin decides
		v.Note = "it was being restored from a backup when the catalog was saved, and may be incomplete"
		if v.Restoring.IsImport() {
			v.Note = "it was being imported when the catalog was saved, and may be incomplete"
		}
		v.Restoring = nil
	}

	return v
}

// IsBeingOverwritten tells whether a rollback, a restore from a backup or an import is replacing the volume's content.
func (v *Volume) IsBeingOverwritten() bool { return v.Rollback != nil || v.Restoring != nil }

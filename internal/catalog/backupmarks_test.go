package catalog

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestMarkAwaitsDeletion: a check leaves out the backups that wait for their deletion, so it does not end their marks.
func TestMarkAwaitsDeletion(t *testing.T) {
	m, _, v, j := withRepository(t)
	m.do(FinishUpgrade{To: KeptSince})
	old := []BackupID{{Volume: v.ID, Snapshot: ids.New()}}
	m.do(BackupsChecked{Job: j, Failed: old, All: true})
	m.do(DeleteBackups{Repository: j.Repository, Backups: old})
	m.do(BackupsChecked{Job: j, All: true})
	if r := m.offsite(); !r.Damaged()(old[0]) {
		t.Error("a damaged backup counts as good while it is still there")
	}
	m.do(BackupsDeleted{Job: j, Backups: old})
	if marks := m.offsite().Marks; len(marks) > 0 {
		t.Errorf("a deleted backup is marked: %+v", marks)
	}
}

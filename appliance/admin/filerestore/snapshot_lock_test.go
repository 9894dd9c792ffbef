package filerestore

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// A snapshot is locked while its files are restored, if something else than a person could delete it.
func TestSnapshotsThatCanGoByThemselvesNeedALock(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 20, 0, 0, time.UTC)
	if !needsLock(catalog.Snapshot{By: catalog.BySchedule}, now) {
		t.Error("a snapshot of a schedule needs no lock")
	}
	if !needsLock(catalog.Snapshot{Until: 5}, now) {
		t.Error("a snapshot that expires needs no lock")
	}
	if !needsLock(catalog.Snapshot{By: catalog.ByItself}, now) {
		t.Error("a full pool could delete what files were before a restore, while they are restored from it")
	}
	if needsLock(catalog.Snapshot{}, now) {
		t.Error("a snapshot that only people delete is locked")
	}
	if needsLock(catalog.Snapshot{Until: 5, LockedUntil: now.AddDate(0, 0, 1)}, now) {
		t.Error("a lock would be shortened")
	}
}

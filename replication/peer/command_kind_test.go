package peer

import "testing"

// TestKinds checks that the traits of each kind fit together, and that a kind which only a later release knows has
// none.
func TestKinds(t *testing.T) {
	for k := range Kind(255) {
		if k.IsKnown() != (k >= Read && k <= Poison && k != retiredKind) {
			t.Errorf("kind %d: known is %v", k, k.IsKnown())
		}
		for _, c := range []struct {
			has, needs bool
			what       string
		}{
			{k.HasData(), k.HasRange(), "has data of no range"},
			{k.ChangesData(), k.HasRange(), "changes no range"},
			{k.ChangesData(), !k.Reads(), "changes and only reads"},
			{k.CreatesReplica(), k.HasNoTimeout(), "makes a replica and is impatient"},
			{k.HasNoTimeout(), !k.HasRange(), "is for a range, which a guest may wait for, and patient"},
			{k.HasRange() || k.Reads() || k.HasNoTimeout(), k.IsKnown(), "is unknown and may do something"},
		} {
			if c.has && !c.needs {
				t.Errorf("kind %d %s", k, c.what)
			}
		}
	}
}

// TestPrepareSnapshotHasNoTimeout: PrepareSnapshot may make a file for each volume of a snapshot, all at the same time.
// A disk that is busy with that must not be taken for one that hangs.
func TestPrepareSnapshotHasNoTimeout(t *testing.T) {
	if !PrepareSnapshot.HasNoTimeout() {
		t.Error("a disk that is busy with it passes for one that hangs")
	}
}

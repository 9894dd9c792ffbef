package peer

import "testing"

// TestKinds checks that the traits of each kind fit together, and that a kind which only a later release knows has
// none.
func TestKinds(t *testing.T) {
	for k := range Kind(255) {
		if k.Known() != (k >= Read && k <= Supersede) {
			t.Errorf("kind %d: known is %v", k, k.Known())
		}
		for _, c := range []struct {
			has, needs bool
			what       string
		}{
			{k.HasData(), k.Ranged(), "has data of no range"},
			{k.Changes(), k.Ranged(), "changes no range"},
			{k.Changes(), !k.Reads(), "changes and only reads"},
			{k.Makes(), k.Patient(), "makes a replica and is impatient"},
			{k.Patient(), !k.Ranged(), "is for a range, which a guest may wait for, and patient"},
			{k.Ranged() || k.Reads() || k.Patient(), k.Known(), "is unknown and may do something"},
		} {
			if c.has && !c.needs {
				t.Errorf("kind %d %s", k, c.what)
			}
		}
	}
}

// TestPrepareCutIsPatient: PrepareCut writes a file of up to 16 MiB for each volume of a snapshot, all at the same
// time. A disk that is busy with that must not be taken for one that hangs.
func TestPrepareCutIsPatient(t *testing.T) {
	if !PrepareCut.Patient() {
		t.Error("a disk that is busy with it passes for one that hangs")
	}
}

package catalog

import (
	"bytes"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestWanted: when the upgrade is finished, each volume is to have as many replicas as it has then. After that, the
// number changes only when an admin adds or removes replicas. It stays the same if a replica is lost with its node,
// is moved, or is dropped because the volume was forced.
func TestWanted(t *testing.T) {
	m, n, v := moving(t)
	m.do(AddReplica{1, v().ID, v().Version, at(n[2]), n[1].ID, WhyDrain, nil})
	if b := snapshot(t, m.s); v().Wanted != 0 || bytes.Contains(b, []byte("Wanted")) {
		t.Fatalf("before the upgrade is finished %d are wanted, and a snapshot says so", v().Wanted)
	}
	m.fails(ErrUnfinished, SetWanted{v().ID, 3})
	m.do(DeleteVolume{1, v().ID, v().Version, 60})
	m.do(FinishUpgrade{To: Version})
	m.do(RestoreVolume{Volume: v0(m), Since: m.s.Trash[v0(m)].Since})
	wants := func(what string, wanted, missing int) {
		t.Helper()
		if v := v(); v.Wanted != wanted || v.MissingReplicas() != missing {
			t.Fatalf("%s: %d are wanted and %d missing, not %d and %d", what, v.Wanted, v.MissingReplicas(), wanted,
				missing)
		}
	}
	wants("a move is under way", 2, 0)
	m.do(RecordServed{1, []VolumeVersion{{Volume: v().ID, Version: v().Version}}})
	m.do(RetireReplica{1, v().ID, v().Version, n[2].ID, WhyAsked})
	wants("the move is called off", 2, 0)
	m.do(DropReplica{1, v().ID, v().Version, n[2].ID})
	m.do(ForgetReplica{1, v().ID, at(n[2])})
	m.add(v(), at(n[2]), ids.Node{})
	wants("one was added", 3, 0)
	m.do(RemoveNode{n[2].ID})
	wants("its node was removed", 3, 1)
	m.fails(ErrInUse, SetWanted{v().ID, 1})
	m.fails(ErrInvalid, SetWanted{v().ID, MaxReplicas + 1})
	m.do(SetWanted{v().ID, 2})
	wants("an admin does without it", 2, 0)
	m.do(RemoveMember{1, v().ID, v().Version, n[1].ID, ""})
	m.do(RetireReplica{1, v().ID, v().Version, n[1].ID, WhyLost})
	wants("one is lost", 2, 1)
	m.do(DropReplica{1, v().ID, v().Version, n[1].ID})
	m.do(ForgetReplica{1, v().ID, at(n[1])})
	m.add(v(), at(n[1]), ids.Node{})
	wants("it was made anew", 2, 0)
	m.do(ForceVolume{Epoch: 1, Volume: v().ID, Version: v().Version, Place: at(n[0]), From: v().Lineage,
		Lineage: ids.NewLineage()})
	wants("the volume was forced", 2, 0)
	m.do(RecordServed{1, []VolumeVersion{{Volume: v().ID, Version: v().Version}}})
	m.do(RetireReplica{1, v().ID, v().Version, n[1].ID, WhyAsked})
	wants("an admin has removed one", 1, 0)

	w := v()
	w.ID, w.Name, w.Wanted, w.Replicas = ids.NewVolume(), "w", 3, []Place{at(n[0]), at(n[1])}
	m.do(CreateVolume{Epoch: 1, Volume: w})
	if got := m.s.Volumes[w.ID].Wanted; got != 3 {
		t.Errorf("expected a volume that begins with 2 of 3 replicas to want 3, got %d", got)
	}
	r := RestoredState(m.s, ids.NewLineage(), make([]byte, 32), time.Unix(2e9, 0))
	if got := r.Volumes[w.ID].Wanted; got != 3 {
		t.Errorf("expected it to want 3 in a restored catalog, too, got %d", got)
	}
}

// v0 returns the volume that is in the trash.
func v0(m *machine) (id ids.Volume) {
	for id = range m.s.Trash {
	}
	return id
}

package controller

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const leadAndServe = "core a; lead; commit; open a b; commit; opened v"

// runAll carries out commands of golden scripts that are separated by semicolons.
func (s *script) runAll(commands string) {
	for command := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(command)
		s.do(words[0], words[1:])
	}
}

// mirroredVolume returns a script with a volume on the nodes a and b.
func mirroredVolume(t *testing.T) (*script, *catalog.Volume) {
	s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}, cuts: map[ids.Volume]StepSnapshotPoint{}}
	s.runAll("node a a.1; node b b.1; volume v a.1 b.1; outsync v b; points; replica v b.1 5 5")

	return s, &s.w.view.Volumes[0]
}

// forcedVolume returns a script whose volume was forced to a. The replica on b reports the given record.
func forcedVolume(t *testing.T, record peer.InSyncRecord) (*script, *catalog.Volume) {
	s, tv := mirroredVolume(t)
	s.w.pool(place("a.1")).replica(tv.ID).Seq = 33
	s.w.pool(place("b.1")).replica(tv.ID).InSync = record
	tv.Adopted = catalog.Adoption{Pool: poolID("a.1"), Lineage: tv.Lineage, Previous: tv.Lineage, NextIntentSeq: 34}
	tv.Lineage, tv.StaleReplicas[0].Synced = lineageID("L2"), false

	return s, tv
}

func TestRejoinKeepsReplicaWheneverLeaderChanges(t *testing.T) {
	records := map[bool]peer.InSyncRecord{true: peer.InSyncWith(), false: peer.InSyncWith(poolID("a.1"))}
	for hasDiverged, record := range records {
		for steps, isOver := 0, false; !isOver; steps++ {
			s, tv := forcedVolume(t, record)
			s.kept.erased = func(catalog.Place) { t.Fatalf("expected the replica to stay, got:\n%s", &s.out) }

			s.runAll(leadAndServe)
			for range steps {
				isOver = !s.workOnce()
			}

			s.props, s.cmds, s.kept.brings = nil, nil, nil
			clear(s.cuts)
			s.runAll(leadAndServe + "; work; wait 2s; work")

			isLastState := func(x peer.SnapshotPoint) bool { return x.ID == lastStateID(tv, place("b.1")) }
			if !slices.ContainsFunc(s.kept.of[poolID("b.1")], isLastState) ||
				!strings.Contains(s.out.String(), "start resync v to b.1 empty=false") {
				t.Fatalf("a new leader after %d steps: expected a last state and a resync, got:\n%s", steps, &s.out)
			}

			isRescued := len(s.w.view.Snapshots[tv.ID]) == 1
			if isRescued != hasDiverged || strings.Contains(s.out.String(), "new birth true") != hasDiverged {
				t.Fatalf("expected a rescue and a full comparison: %v; got:\n%s", hasDiverged, &s.out)
			}
		}
	}
}

func TestEndOfResyncIsLoggedBeforeNewIdentityEndsEpoch(t *testing.T) {
	for _, isViewFirst := range []bool{false, true} {
		s, _ := mirroredVolume(t)
		s.runAll("core a; lead; commit; open a; refuse b; work; opened v; reborn b d; view; open d; work")

		tv := find(s.w.view, volumeID("v"))
		_, err := s.w.apply(catalog.AddMember{Epoch: s.w.view.Epoch, Volume: tv.ID, Version: tv.Version,
			Node: nodeID("d")})
		if err != nil {
			t.Fatal(err)
		}

		steps := []Event{ResyncEnded{Volume: tv.ID, Node: nodeID("d"), Epoch: s.w.view.Epoch},
			ViewChanged{View: s.w.view}}
		if isViewFirst {
			slices.Reverse(steps)
		}
		for _, ev := range steps {
			s.step(ev)
		}

		for _, want := range []string{"tell resync-done", "close mirror v: " + newIdentity} {
			if !strings.Contains(s.out.String(), want) {
				t.Errorf("the view comes first: %v; expected %q, got:\n%s", isViewFirst, want, &s.out)
			}
		}
	}
}

func TestForceKeepsContentBeforeRollbackResumes(t *testing.T) {
	s, tv := mirroredVolume(t)
	tv.Foreign, tv.Rollback = true, &catalog.Rollback{To: ids.ID{1}, Before: ids.ID{2}}
	tv.Replicas, tv.StaleReplicas = tv.InSync, nil
	target := catalog.Snapshot{ID: tv.Rollback.To, Volume: tv.ID, Size: mib, CompleteIn: []ids.Pool{poolID("a.1")}}
	s.w.view.Snapshots = map[ids.Volume][]catalog.Snapshot{tv.ID: {target}}

	s.runAll("missing v b.1; core a; lead; commit; open a b; work; force v a L2; work a.1")
	if !s.w.view.Volumes[0].Foreign {
		t.Fatalf("expected a refusal while the content cannot be kept, got:\n%s", &s.out)
	}

	s.runAll("force v a L2; work; open a b; commit; opened v; work")
	if !strings.Contains(s.out.String(), "FindSnapshot epoch 2 v in a.1") {
		t.Errorf("expected a snapshot of the content at the force, got:\n%s", &s.out)
	}
}

func TestOnlyAdminErasesWhatMayBeLastCopy(t *testing.T) {
	retire := func(tv *catalog.Volume) { tv.Replicas, tv.Retired = tv.InSync, []catalog.Place{place("b.1")} }
	inSync := peer.InSyncWith(poolID("a.1"))

	for name, c := range map[string]struct {
		record      peer.InSyncRecord
		change      func(*catalog.Volume)
		online, at  string
		isDeletable bool
	}{
		"a member":                  {inSync, retire, "a", "a.1", false},
		"one that can rejoin":       {inSync, func(*catalog.Volume) {}, "a b", "b.1", false},
		"a candidate for a force":   {inSync, func(tv *catalog.Volume) { tv.Foreign = true }, "a b", "b.1", false},
		"removed, and offline":      {inSync, retire, "a", "b.1", false},
		"removed, and diverged":     {peer.InSyncWith(), retire, "a b", "b.1", true},
		"removed, and a is offline": {inSync, retire, "b", "b.1", true},
	} {
		s, tv := forcedVolume(t, c.record)
		c.change(tv)
		s.runAll("core b; lead; commit; open " + c.online)

		for _, reason := range []erasure.Reason{erasure.Unused, erasure.Surplus, erasure.Unusable} {
			err := s.c.mayErase(replicaErasure{volume: tv.ID, place: place(c.at), reason: reason})
			if !errors.Is(err, ErrReplicaNeeded) {
				t.Errorf("%s, reason %d: expected a refusal, got %v", name, reason, err)
			}
		}

		s.step(DeleteLeftover{Request: 1, Volume: tv.ID, Place: place(c.at)})
		if strings.Contains(s.out.String(), "command delete") != c.isDeletable {
			t.Errorf("%s: expected that an admin can delete it: %v; got:\n%s", name, c.isDeletable, &s.out)
		}
	}
}

func TestLostReplicaHandsOverItsSnapshotsBeforeItIsDeleted(t *testing.T) {
	s, tv := mirroredVolume(t)
	tv.Replicas, tv.Retired, tv.StaleReplicas = tv.InSync, []catalog.Place{place("b.1")}, nil
	only := catalog.Snapshot{ID: ids.ID{9}, Volume: tv.ID, Name: "only", Size: mib,
		CompleteIn: []ids.Pool{poolID("b.1")}}
	s.w.view.Snapshots = map[ids.Volume][]catalog.Snapshot{tv.ID: {only}}
	s.kept.of = map[ids.Pool][]peer.SnapshotPoint{}
	s.kept.add(poolID("b.1"), only.ID)

	s.runAll(leadAndServe + "; work; wait 2s; work")

	isSaved := slices.ContainsFunc(s.kept.of[poolID("a.1")], func(x peer.SnapshotPoint) bool { return x.ID == only.ID })
	if !isSaved || s.w.pool(place("b.1")).replica(tv.ID) != nil {
		t.Errorf("expected the snapshot on a, and no replica on b, got:\n%s", &s.out)
	}
}

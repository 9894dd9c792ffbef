package controller

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// resyncUnderWay returns a script in which b leads, and has begun the resync of its replica of v.
func resyncUnderWay(t *testing.T) *script {
	s, _ := mirroredVolume(t)
	s.runAll("replica v a.1 5 5; volume w a.1 b.1; outsync w b")
	s.runAll("core b; lead; commit; open a b; commit; opened v; work; wait 2s; work")
	if !keepsLastState(s) {
		t.Fatalf("expected a last state of v on b, got:\n%s", &s.out)
	}

	return s
}

func keepsLastState(s *script) bool {
	id := lastStateID(s.c.byID[volumeID("v")], place("b.1"))

	return slices.ContainsFunc(s.kept.of[poolID("b.1")], func(x peer.SnapshotPoint) bool { return x.ID == id })
}

// The mirror and the catalog tell Core of the join independently, and the replica may answer between the two.
func TestLastStateIsDroppedInEitherOrderOfTheEndOfTheResyncAndTheNewView(t *testing.T) {
	for _, isViewFirst := range []bool{true, false} {
		s := resyncUnderWay(t)
		v, b, epoch := s.c.byID[volumeID("v")], nodeID("b"), s.w.view.Epoch

		if _, err := s.w.apply(catalog.AddMember{Epoch: epoch, Volume: v.ID, Version: v.Version, Node: b}); err != nil {
			t.Fatal(err)
		}

		if isViewFirst {
			s.runAll("view; work")
		}

		s.step(MemberChanged{Volume: v.ID, Node: b, Epoch: epoch, Member: true})
		s.step(ResyncEnded{Volume: v.ID, Node: b, Epoch: epoch})
		s.runAll("work; view; work")

		if points := s.kept.of[poolID("b.1")]; len(points) > 0 {
			t.Errorf("the view comes first: %t; expected no points on b, got %v:\n%s", isViewFirst, points, &s.out)
		}
	}
}

func TestPointsOfARemovedReplicaAreForgotten(t *testing.T) {
	s := resyncUnderWay(t)
	s.runAll("synced v b; work; retire v b; work; shrunk v b; work; wait 2s; work")

	if slices.Contains(s.c.byID[volumeID("v")].Replicas, place("b.1")) {
		t.Fatalf("expected the replica on b to be removed, got:\n%s", &s.out)
	}

	if i := s.c.snapshots.inventories[replicaKey{volumeID("v"), place("b.1")}]; i != nil {
		t.Errorf("expected no inventory that a new replica in that pool could inherit, got %+v", i)
	}
}

func TestLastStateYieldsToHostsOnlyWhileMemberIsReadable(t *testing.T) {
	for _, isReadable := range []bool{true, false} {
		s := resyncUnderWay(t)
		if !isReadable {
			s.runAll("lose a")
		}

		s.runAll("full v b; work")
		if keepsLastState(s) == isReadable {
			t.Errorf("expected the last state to yield its space: %v; got:\n%s", isReadable, &s.out)
		}
	}
}

func TestLastStateYieldsToResyncOfAnotherVolume(t *testing.T) {
	s := resyncUnderWay(t)
	s.runAll("opened w; work; unsynced v b; work")

	s.step(ResyncEnded{Volume: volumeID("w"), Node: nodeID("b"), Epoch: s.w.view.Epoch, Err: peer.ErrNoSpace})
	s.runAll("work")
	if keepsLastState(s) {
		t.Errorf("expected the last state of v to yield its space to the resync of w, got:\n%s", &s.out)
	}
}

func TestMoveBetweenPoolsWaitsForResyncUnlessThatFails(t *testing.T) {
	s := resyncUnderWay(t)
	s.runAll("opened w; work")

	isWaiting := func(name string) bool {
		id := volumeID(name)
		return s.c.awaitsPartialResync(s.c.current.vols[id], s.c.byID[id], place("b.1"))
	}
	if !isWaiting("w") {
		t.Errorf("expected a wait for the queued resync of w, got:\n%s", &s.out)
	}

	s.runAll("unsynced v b")
	if isWaiting("v") {
		t.Errorf("expected no wait for the failed resync of v, got:\n%s", &s.out)
	}
}

func TestForceListsAnUnnamedPointUnlessItIsTheBaseOfATransfer(t *testing.T) {
	for _, base := range []*transferQueue{nil, {}} {
		s, tv := forcedVolume(t, peer.InSyncWith(poolID("a.1")))
		tv.LastServed = 0
		s.runAll("core a; lead; commit")

		point := peer.SnapshotPoint{ID: s.c.snapshots.pointID(&snapshotJob{base: base}, tv.ID), Size: tv.Size,
			Complete: true}
		s.kept.of = map[ids.Pool][]peer.SnapshotPoint{poolID("a.1"): {point}}
		s.runAll("open a b; commit; opened v; work")

		_, isListed := snapshotIn(s.w.view, tv.ID, point.ID)
		if want := base == nil; isListed != want {
			t.Errorf("expected the point to be listed: %t; got %t:\n%s", want, isListed, &s.out)
		}
	}
}

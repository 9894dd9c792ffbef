package controller

import (
	"slices"
	"testing"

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

package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func lostBlock() *catalog.Corruption {
	return &catalog.Corruption{Unreadable: []block.Extent{{Len: 4096}}}
}

func newLastCopyScript(t *testing.T, commands string) *script {
	s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}, cuts: map[ids.Volume]StepSnapshotPoint{}}
	s.runAll(commands)
	s.kept.of = map[ids.Pool][]peer.SnapshotPoint{}

	return s
}

func TestLostReplicaIsKeptUntilTheLossOfBlocksIsAccepted(t *testing.T) {
	for _, isAccepted := range []bool{false, true} {
		s := newLastCopyScript(t, "node a a.1; node b b.1; volume v a.1; points; copy v b.1 Lv 1048576")

		tv := &s.w.view.Volumes[0]
		tv.Retired, tv.Corruption = []catalog.Place{place("b.1")}, lostBlock()
		if isAccepted {
			tv.Corruption.Accepted = tv.Corruption.Unreadable
		}

		s.runAll(leadAndServe + "; work; wait 2s; work")

		kept, _ := s.c.KeptReplicas()
		isKept := s.w.pool(place("b.1")).replica(tv.ID) != nil
		isListed := slices.Equal(kept, []KeptReplica{{tv.ID, place("b.1"), true}}) &&
			slices.Equal(s.c.Status().Volumes[0].Kept, []catalog.Place{place("b.1")})
		if isKept == isAccepted || isListed == isAccepted {
			t.Errorf("accepted: %t; expected the replica to be kept and listed only otherwise, got %t, %t:\n%s",
				isAccepted, isKept, isListed, &s.out)
		}
	}
}

func TestKeptReplicaDoesNotStopTheOnlyMemberOnItsNode(t *testing.T) {
	for _, base := range []uint64{0, 1} {
		s := newLastCopyScript(t, "node a a.1 a.2; node b b.1; volume v a.1; points; copy v a.2 Lv 1048576")

		tv := &s.w.view.Volumes[0]
		tv.Retired, tv.Corruption = []catalog.Place{place("a.2")}, lostBlock()
		s.w.view.Base = base // After a restore of the catalog, duplicates have rules of their own.

		s.runAll("core a; lead; commit; open a b; work; opened v; wait 2s; work")

		isKept := s.w.pool(place("a.2")).replica(tv.ID) != nil
		if !isKept || !s.c.isSuperseded(tv.ID, place("a.2")) || s.c.current.vols[tv.ID].stage != open {
			t.Errorf("expected the old replica to be kept and superseded, and the volume to open, got:\n%s", &s.out)
		}
	}
}

func TestRemovedMemberIsKeptUntilTheLossOfBlocksIsAccepted(t *testing.T) {
	for _, isAccepted := range []bool{false, true} {
		s := newLastCopyScript(t, "node a a.1; node b b.1; volume v a.1 b.1; points")

		tv := &s.w.view.Volumes[0]
		tv.Corruption = lostBlock()
		if isAccepted {
			tv.Corruption.Accepted = tv.Corruption.Unreadable
		}

		s.runAll(leadAndServe + "; work; retire v b; work; shrunk v b; work; wait 2s; work")

		isKept := s.w.pool(place("b.1")).replica(volumeID("v")) != nil
		if isKept == isAccepted {
			t.Errorf("accepted: %t; expected the replica to be kept only otherwise, got:\n%s", isAccepted, &s.out)
		}
	}
}

func TestAcceptedLossEndsTheWaitForAnAbsentReplica(t *testing.T) {
	s := newLastCopyScript(t, "node a a.1; node b b.1; volume v a.1 b.1; points; has monday v person b.1")
	s.runAll(leadAndServe + "; lose b; shrunk v b; retire v b")

	if strings.Contains(s.out.String(), "RetireReplica") {
		t.Fatalf("expected the replica to stay without consent, got:\n%s", &s.out)
	}

	LossAccepted{volumeID("v"), place("b.1")}.apply(s.c)
	s.runAll("retire v b; commit")

	if !strings.Contains(s.out.String(), "propose DropReplica") {
		t.Errorf("expected the replica to be dropped at once, got:\n%s", &s.out)
	}
}

// keptOnB has a volume that lacks a replica, while the only other node keeps one for a lost block.
func keptOnB(t *testing.T) *script {
	s := newLastCopyScript(t, "node a a.1; node b b.1 b.2; volume v a.1; points; copy v b.1 Lv 1048576")

	tv := &s.w.view.Volumes[0]
	tv.Retired, tv.Corruption = []catalog.Place{place("b.1")}, lostBlock()
	s.runAll(leadAndServe + "; work")

	return s
}

func addReplicaOnB(s *script) {
	space := []Space{{Node: nodeID("b"), Pool: poolID("b.1")}, {Node: nodeID("b"), Pool: poolID("b.2"), Free: 1 << 40}}
	s.step(AddReplica{Request: 1, Volume: volumeID("v"), Node: nodeID("b"), Space: space})
}

func TestKeptReplicaIsReinstatedAndComparedInFull(t *testing.T) {
	s := keptOnB(t)
	kept := s.w.pool(place("b.1")).replica(volumeID("v"))

	addReplicaOnB(s)
	s.runAll("work; wait 2s; work")

	tv := &s.w.view.Volumes[0]
	stale, _ := tv.StaleReplicaIn(poolID("b.1"))
	if !slices.Contains(tv.Replicas, place("b.1")) || !stale.Ahead || !stale.Rejoins || stale.Complete() {
		t.Fatalf("expected the kept replica to be listed for a full comparison, got %+v:\n%s", stale, &s.out)
	}

	rs := s.c.current.vols[tv.ID].resyncOf(nodeID("b"))
	isErased := strings.Contains(s.out.String(), "reset") || s.w.pool(place("b.1")).replica(tv.ID) != kept
	if rs == nil || !rs.running || isErased {
		t.Fatalf("expected it to be resynced in place, got:\n%s", &s.out)
	}

	s.step(ResyncEnded{Volume: tv.ID, Node: nodeID("b"), Epoch: s.c.current.epoch, Err: mirror.ErrUnreadable,
		Status: mirror.ResyncStatus{Done: tv.Size, Total: tv.Size}})

	effects := s.c.Step(s.now+resyncMax, Tick{})
	isPartial := func(e Effect) bool {
		start, isStart := e.(StartResync)

		return isStart && !start.Ahead
	}
	if !slices.ContainsFunc(effects, isPartial) {
		t.Errorf("expected the next attempt to look only at what was left out, got %+v", effects)
	}
}

func TestReinstatedReplicaIsNotResyncedWhileItIsBeingDeleted(t *testing.T) {
	s := keptOnB(t)
	s.c.current.commands[s.c.nextID()] = pendingCommand{kind: peer.Delete, place: place("b.1"), volume: volumeID("v")}

	addReplicaOnB(s)
	s.runAll("work; wait 2s; work")

	tv := &s.w.view.Volumes[0]
	if !slices.Contains(tv.Replicas, place("b.1")) || s.c.current.vols[tv.ID].isResyncing() {
		t.Errorf("expected the replica to be listed, and its resync to wait for the deletion, got:\n%s", &s.out)
	}
}

func TestReinstatedReplicaKeepsItsLastStateIfItHasSpace(t *testing.T) {
	for _, isFull := range []bool{false, true} {
		s, p, work := keptOnB(t), place("b.1"), "work"
		if isFull {
			work = "work b.1"
		}

		addReplicaOnB(s)
		s.runAll(work + "; wait 2s; " + work)

		tv := &s.w.view.Volumes[0]
		isLastState := func(x peer.SnapshotPoint) bool { return x.ID == lastState(tv, p) }
		if !slices.Contains(tv.Replicas, p) || slices.ContainsFunc(s.kept.of[p.Pool], isLastState) == isFull {
			t.Errorf("full: %t; expected the replica to be listed, with its last state only otherwise, got:\n%s",
				isFull, &s.out)
		}
	}
}

func TestRemovedMemberIsKeptIfNoScrubHasFollowedARejoin(t *testing.T) {
	s := newLastCopyScript(t, "node a a.1; node b b.1; volume v a.1 b.1; points")
	s.w.view.Volumes[0].Corruption, s.w.view.Volumes[0].ScrubDue = lostBlock(), true

	s.runAll(leadAndServe + "; work; retire v b; work; shrunk v b; work; wait 2s; work")

	if !slices.Equal(s.c.Status().Volumes[0].Kept, []catalog.Place{place("b.1")}) {
		t.Errorf("expected the replica to be kept, because no read may have tried it, got:\n%s", &s.out)
	}
}

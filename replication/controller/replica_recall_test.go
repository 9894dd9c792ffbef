package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// rebuiltOnSameNode returns a script in which the replica in b.1 was lost and rebuilt in b.2, and b.1 is back.
func rebuiltOnSameNode(t *testing.T) (*script, *catalog.Volume) {
	s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}, cuts: map[ids.Volume]StepSnapshotPoint{}}
	s.runAll("node a a.1; node b b.1 b.2; volume v a.1 b.2; points")
	s.runAll("copy v b.1 Lv 1048576; replica v a.1 7 7; replica v b.2 7 7; replica v b.1 5 5")
	s.kept.of = map[ids.Pool][]peer.SnapshotPoint{}

	tv := &s.w.view.Volumes[0]
	tv.Retired = []catalog.Place{place("b.1")}

	return s, tv
}

// uniqueData has the kinds of data that only the lost replica of rebuiltOnSameNode may have.
var uniqueData = map[string]func(*script, *catalog.Volume){
	"a snapshot": func(s *script, tv *catalog.Volume) {
		only := catalog.Snapshot{ID: ids.ID{9}, Volume: tv.ID, Name: "only", Size: mib,
			CompleteIn: []ids.Pool{poolID("b.1")}}
		s.w.view.Snapshots = map[ids.Volume][]catalog.Snapshot{tv.ID: {only}}
		s.kept.add(poolID("b.1"), only.ID)
	},
	"lost writes": func(_ *script, tv *catalog.Volume) {
		tv.StaleReplicas = append(tv.StaleReplicas,
			catalog.StaleReplica{Pool: poolID("b.1"), Synced: true, NextIntentSeq: 4})
	},
}

func TestLostReplicaWithUniqueDataTakesThePlaceOfItsReplacement(t *testing.T) {
	for name, add := range uniqueData {
		s, _ := rebuiltOnSameNode(t)
		s.runAll("outsync v b")
		add(s, &s.w.view.Volumes[0])

		s.runAll(leadAndServe + "; work; wait 2s; work")

		tv := &s.w.view.Volumes[0]
		snapshots := s.w.view.Snapshots[tv.ID]
		isKept := len(snapshots) == 1 && slices.Contains(snapshots[0].CompleteIn, poolID("b.1"))
		if !isKept || s.w.pool(place("b.1")).replica(tv.ID) == nil ||
			!strings.Contains(s.out.String(), "start resync v to b.1 empty=false") {
			t.Errorf("%s: expected a snapshot in b.1, and a resync of that replica, got:\n%s", name, &s.out)
		}
	}
}

func TestLostReplicaWithUniqueDataStaysBesideMember(t *testing.T) {
	for name, add := range uniqueData {
		s, tv := rebuiltOnSameNode(t)
		add(s, tv)

		s.runAll(leadAndServe + "; work; wait 2s; work")

		kept, err := s.c.KeptReplicas()
		if err != nil || !slices.Equal(kept, []KeptReplica{{tv.ID, place("b.1"), true}}) {
			t.Errorf("%s: expected b.1 to be listed as a last copy, got %v, %v:\n%s", name, kept, err, &s.out)
		}

		isReported := strings.Count(s.out.String(), "tell volume-stale") == 1
		if isReported != (name == "lost writes") {
			t.Errorf("%s: expected one event, and only about lost writes, got:\n%s", name, &s.out)
		}
	}
}

func TestLostReplicaBesideTheOnlyMemberIsReportedUntilItIsGivenUp(t *testing.T) {
	for name, add := range uniqueData {
		s, _ := rebuiltOnSameNode(t)
		s.runAll("outsync v a")
		add(s, &s.w.view.Volumes[0])

		s.runAll("core a; lead; commit; open a b; work; wait 2s; work")

		got := s.c.Status().Volumes[0]
		if got.State != Waits || !strings.Contains(got.Reason, "has two replicas") ||
			strings.Count(s.out.String(), "tell volume-waits") != 1 {
			t.Errorf("%s: expected a status and one event about two replicas, got %q after:\n%s", name, got.Reason,
				&s.out)
		}

		s.step(DeleteLeftover{Request: 1, Volume: volumeID("v"), Place: place("b.1")})
		s.runAll("work; wait 2s; work")

		if s.c.current.vols[volumeID("v")].stage == idle {
			t.Errorf("%s: expected the volume to be opened without b.1, got:\n%s", name, &s.out)
		}
	}
}

func TestLostReplicaWithoutUniqueDataIsDeleted(t *testing.T) {
	s, tv := rebuiltOnSameNode(t)
	s.runAll(leadAndServe + "; work; wait 2s; work")

	if s.w.pool(place("b.1")).replica(tv.ID) != nil || s.w.pool(place("b.2")).replica(tv.ID) == nil {
		t.Errorf("expected only the replica in b.2 on that node, got:\n%s", &s.out)
	}
}

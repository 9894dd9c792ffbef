package controller

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestMovedReplicaStaysUntilItsReplacementHasTheSnapshots(t *testing.T) {
	s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}, cuts: map[ids.Volume]StepSnapshotPoint{}}
	s.runAll("node a a.1; node b b.1; node c c.1; volume v a.1 b.1; points")

	snapshot := catalog.Snapshot{ID: ids.ID{9}, Volume: volumeID("v"), Name: "monday", Size: mib,
		CompleteIn: []ids.Pool{poolID("a.1"), poolID("b.1")}}
	s.w.view.Snapshots = map[ids.Volume][]catalog.Snapshot{snapshot.Volume: {snapshot}}
	s.kept.of = map[ids.Pool][]peer.SnapshotPoint{}
	for _, pool := range snapshot.CompleteIn {
		s.kept.add(pool, snapshot.ID)
	}

	s.runAll("core a; lead; commit; open a b c; commit; opened v; work")
	s.runAll("add v c b; work; synced v c; work; wait 2s; work")

	before, _, hasRetired := strings.Cut(s.out.String(), "retire member b")
	if !hasRetired || !strings.Contains(before, "propose SetWhole epoch 1 v c.1") {
		t.Errorf("expected b to retire after c has got the snapshot, got:\n%s", &s.out)
	}
}

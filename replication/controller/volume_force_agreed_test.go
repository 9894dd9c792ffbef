package controller

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestReplicasAgreeOnlyIfNoNewerOneCanExist(t *testing.T) {
	place := func(n byte) catalog.Place { return catalog.Place{Node: ids.Node{n}, Pool: ids.Pool{n}} }
	onDeadNode := []catalog.Place{place(9)}

	type trial struct {
		v        catalog.Volume
		all      []ForceCandidate
		restored bool
	}

	single := func(x *trial) { x.all, x.all[0].InSyncWith = x.all[:1], nil }

	for name, c := range map[string]struct {
		change func(*trial)
		want   ForceObjection
	}{
		"they agree":                       {func(*trial) {}, ""},
		"a share":                          {func(x *trial) { x.v.Share = true }, ""},
		"a single replica":                 {single, ""},
		"a LUN was served in later epochs": {func(x *trial) { x.all[0].Epoch, x.all[1].Epoch = 9, 9 }, ""},
		"so was a share": {func(x *trial) { x.v.Share, x.all[0].Epoch, x.all[1].Epoch = true, 9, 9 },
			FileTreeOutdated},
		"a restored catalog":       {func(x *trial) { x.restored = true }, NoForcedQuorum},
		"it was forced already":    {func(x *trial) { x.v.Foreign = false }, NoForcedQuorum},
		"a rollback":               {func(x *trial) { x.v.Rollback = &catalog.Rollback{} }, WorkUnfinished},
		"a restore":                {func(x *trial) { x.v.Restoring = &catalog.RestoreState{} }, WorkUnfinished},
		"no replica":               {func(x *trial) { x.all = nil }, ReplicaSilent},
		"a dead node":              {func(x *trial) { x.all[1].Why = "it cannot be reached" }, ReplicaSilent},
		"no record":                {func(x *trial) { x.all[1].Silent = true }, ReplicaSilent},
		"one is behind":            {func(x *trial) { x.all[1].Lacks = true }, ReplicasDisagree},
		"they do not know others":  {func(x *trial) { x.all[0].InSyncWith = nil }, ReplicasDisagree},
		"an unknown member":        {func(x *trial) { x.all[0].Missing = onDeadNode }, ReplicasDisagree},
		"an unknown stale replica": {func(x *trial) { x.all[1].Absent = onDeadNode }, ReplicasDisagree},
		"a single empty replica":   {func(x *trial) { single(x); x.all[0].Seq = 0 }, ReplicaEmpty},
		"an unlisted replica":      {func(x *trial) { x.all[1].InSync = false }, CatalogDisagrees},
		"another lineage":          {func(x *trial) { x.all[1].OtherLineage = true }, CatalogDisagrees},
		"it was enlarged":          {func(x *trial) { x.v.Size /= 2 }, CatalogDisagrees},
		"both were reverted":       {func(x *trial) { x.all[0].Epoch, x.all[1].Epoch = 4, 4 }, CatalogDisagrees},
	} {
		x := trial{v: catalog.Volume{Foreign: true, Size: 8192, LastServed: 5}}
		for n := range byte(2) {
			x.all = append(x.all, ForceCandidate{Place: place(n + 1), InSync: true, Fenced: true, Restored: true,
				Epoch: 5, Size: 8192, InSyncWith: []catalog.Place{place(2 - n)}})
		}
		x.all[0].Seq, x.all[1].Seq = 7, 8
		c.change(&x)

		chosen, got := AgreedReplica(&x.v, x.all, !x.restored)
		if got != c.want {
			t.Errorf("%s: expected the objection %q, got %q", name, c.want, got)
		}
		if got == "" && chosen.Seq != x.all[len(x.all)-1].Seq {
			t.Errorf("%s: expected the replica with the highest sequence number, got %+v", name, chosen)
		}
	}
}

func TestAgreedForceLeavesAReplicaThatIsBehindItsMark(t *testing.T) {
	for mark, want := range map[uint64]ForceObjection{5: "", 6: CatalogDisagrees} {
		s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}}
		s.runAll("node a a.1; volume v a.1; replica v a.1 5 5")

		tv := &s.w.view.Volumes[0]
		tv.Foreign, tv.ProgressMark, s.w.view.Ancestors = true, mark, []catalog.Ancestor{{}}
		s.runAll("core a; lead; commit; open a")
		s.step(CommandDone{ID: next(s, &s.cmds).(Command).ID, Answer: peer.Response{Birth: ids.ID{1}}})
		s.runAll("wait 1m")

		all, err := s.c.ForceCandidates(tv.ID)
		if _, got := AgreedReplica(tv, all, true); err != nil || got != want {
			t.Errorf("with the mark %d: expected the objection %q, got %q and the error %v for %+v", mark, want, got,
				err, all)
		}
	}
}

// The replica on a is lost between the preview and the force. An admin's own choice of b would be accepted.
func TestAgreedForceIsJudgedAgainWhenItIsProposed(t *testing.T) {
	s, tv := mirroredVolume(t)
	tv.Foreign, tv.InSync, tv.StaleReplicas, s.w.view.Ancestors = true, tv.Replicas, nil, []catalog.Ancestor{{}}
	s.runAll("core b; lead; commit; open b; refuse a; said b 2 1; wait 1m")

	s.step(ForceVolume{Request: 99, Volume: tv.ID, Node: nodeID("b"), Lineage: lineageID("L2"), OnlyIfAgreed: true})
	if !strings.Contains(s.out.String(), "do not all answer and agree") {
		t.Fatalf("expected a refusal, got:\n%s", &s.out)
	}

	s.expectForce("b", true)
}

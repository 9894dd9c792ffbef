package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestNextSeqAtForce has each row of the table in "A replica that has diverged" of DESIGN.md.
func TestNextSeqAtForce(t *testing.T) {
	left := ForceCandidate{Behind: catalog.StaleReplica{Synced: true}}
	survivor := ForceCandidate{Restored: true, InSync: true, Missing: []catalog.Place{place("b.1")}}
	idle, busy := peer.FencedReplica{Seq: 7, Durable: 7}, peer.FencedReplica{Seq: 9, Durable: 7, Active: 1}
	for name, x := range map[string]struct {
		k    ForceCandidate
		rep  peer.FencedReplica
		want uint64
	}{
		"idle":                      {left, idle, 8},
		"idle since its resync":     {left, peer.FencedReplica{Seq: 9, Durable: 7}, 8},
		"writes under way":          {left, busy, 8},
		"an old number may be used": {left, peer.FencedReplica{Seq: 7, Durable: 7, Active: 1}, 7},
		"never written":             {left, peer.FencedReplica{}, 1},
		"an unfinished copy":        {ForceCandidate{}, idle, 1},
		"an idle survivor":          {survivor, idle, 8},
		"a busy survivor":           {survivor, busy, 10},
		"doubted":                   {ForceCandidate{Restored: true, Lacks: true}, idle, 1},
		"its source is not found":   {ForceCandidate{Restored: true, Missing: survivor.Missing}, idle, 1},
	} {
		if got := nextSeqAtForce(x.k, x.rep); got != x.want {
			t.Errorf("%s: %d, not %d", name, got, x.want)
		}
	}
}

// TestRescueInterrupted: the leader changes after each step of a rescue, wherever the diverged replica is. It is erased
// only when the member has its snapshot, and there is only one such snapshot.
func TestRescueInterrupted(t *testing.T) {
	for _, at := range []string{"b.1", "b.2", "c.1"} {
		for steps, isOver := 0, false; !isOver; steps++ {
			s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}, cuts: map[ids.Volume]StepSnapshotPoint{}}
			run := func(commands string) {
				for command := range strings.SplitSeq(commands, ";") {
					f := strings.Fields(command)
					s.do(f[0], f[1:])
				}
			}
			const lead = "core a; lead; commit; open a b c; commit; opened v"
			run("node a a.1; node b b.1 b.2; node c c.1; volume v a.1 b.1; outsync v b; missing v b.1; points;" +
				"copy v " + at + " Lv 1048576; replica v " + at + " 8 8; reshaped v " + at)
			tv := &s.w.view.Volumes[0]
			tv.Adopted = catalog.Adoption{Pool: poolID("a.1"), Lineage: tv.Lineage, Previous: tv.Lineage,
				NextIntentSeq: 8}
			tv.Lineage, tv.StaleReplicas[0].Synced = lineageID("L2"), false
			if at == "c.1" { // no snapshot is sent during a resync
				tv.Replicas, tv.StaleReplicas = tv.InSync, nil
			}
			isErased := false
			s.kept.erased = func(p catalog.Place) {
				if p != place(at) || isErased {
					return
				}
				isErased = true
				list := s.w.view.Snapshots[tv.ID]
				if len(list) != 1 || !slices.ContainsFunc(s.kept.of[poolID("a.1")], func(x peer.SnapshotPoint) bool {
					return x.ID == list[0].ID
				}) {
					t.Fatalf("%s, a new leader after %d steps: it is erased too early:\n%s", at, steps, &s.out)
				}
			}
			run(lead)
			for range steps {
				isOver = !s.workOnce()
			}
			s.props, s.cmds, s.kept.brings = nil, nil, nil
			clear(s.cuts)
			if run(lead + "; work; wait 2s; work"); !isErased {
				t.Fatalf("%s, a new leader after %d steps: it stays:\n%s", at, steps, &s.out)
			}
		}
	}
}

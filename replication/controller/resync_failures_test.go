package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestSyncProblems: for each cause, Status reports a resync that keeps failing or cannot begin, and not before that
// lasts.
func TestSyncProblems(t *testing.T) {
	const served = "core a, lead, commit, open a b, commit, opened v"
	const foreign = "core a, lead, commit, open a b, commit, opened v, cuts, cuts gold@"
	type scene struct {
		commands string
		err      error // of each attempt; nil: none begins
	}
	scenes := map[Cause]scene{
		CauseFull:        {served, peer.ErrNoSpace},
		CauseTooLarge:    {served, peer.ErrFileTooLarge},
		CauseDisk:        {served, peer.ErrMedium},
		CauseUnreadable:  {served, fmt.Errorf("%w: %w", mirror.ErrUnreadable, peer.ErrMedium)},
		CauseConnection:  {served, peer.ErrLost},
		CauseSlow:        {served, mirror.ErrSlow},
		CauseOther:       {served, errors.New("the pool is full, says only the text")},
		CauseTwoReplicas: {"based 3, copy v b.1 former 1048576, " + served, peer.ErrNoReplica},
		CauseSource:      {"cloned v parent, found v b.2, " + served, peer.ErrNoReplica},
		CauseMisplaced:   {"unpooled b.1, points, gold v b.2, missing v b.2, found v b.1, " + served, nil},
		CauseRescue:      {"points, replica v b.2 9 8, " + served, nil},
		CauseSnapshots:   {"points, gold v b.2, copy v b.2 former 1048576, reshaped v b.2, " + foreign, nil},
	}
	for _, cause := range Causes() {
		t.Run(string(cause), func(t *testing.T) {
			x := scenes[cause]
			s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}, cuts: map[ids.Volume]StepSnapshotPoint{}}
			do := func(commands string) {
				for c := range strings.SplitSeq(commands, ", ") {
					f := strings.Fields(c)
					s.do(f[0], f[1:])
				}
			}
			expect := func(when string, want ...Cause) {
				t.Helper()
				var got []Cause
				for _, x := range s.c.Status().Volumes[0].SyncProblems {
					got = append(got, x.Cause)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("%s: %v, not %v, after\n%s", when, got, want, s.out.String())
				}
			}
			do("node a a.1, node b b.1 b.2, volume v a.1 b.2, served v 5, outsync v b, " + x.commands)
			if x.err == nil {
				expect("at first")
				do("wait 61s")
				expect("after a minute", cause)
				return
			}
			for range lastingFailures {
				expect("at first")
				s.step(ResyncEnded{Volume: volumeID("v"), Node: nodeID("b"), Epoch: s.w.view.Epoch, Err: x.err})
				do("wait 5s")
			}
			expect("during the next attempt", cause)
			do("wait 2m, view")
			s.step(Tick{})
			expect("when that goes on")
		})
	}
}

// TestSyncProblemOfNewReplica: a volume lacks a replica, and a former one cannot be deleted on the only node that has
// space.
func TestSyncProblemOfNewReplica(t *testing.T) {
	out := runScript(t, strings.ReplaceAll("node a a.1, node b b.1, volume v a.1, found v b.1, core a, lead, commit, "+
		"open a b, commit, opened v, wanted v 2, wait 1m, "+
		strings.Repeat("wait 20s, spaced 1073741824, fails medium, ", lastingFailures)+"status", ", ", "\n"))
	if !strings.Contains(out, "trouble on b: disk") {
		t.Error(out)
	}
}

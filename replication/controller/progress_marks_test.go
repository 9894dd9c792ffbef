package controller

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// markingSite has a catalog that takes progress marks, and mirrors that all report the same number.
type markingSite struct {
	*fakes
	isUpgraded bool
	durable    atomic.Uint64
	marks      map[ids.Volume]uint64
	commits    []int // how many marks each command had
}

type writtenMirror struct {
	*fakeMirror
	site *markingSite
}

func (m writtenMirror) Status() mirror.Status {
	return mirror.Status{Durable: peer.Seq(m.site.durable.Load())}
}

func startMarkingSite(t *testing.T, isUpgraded bool) *markingSite {
	s := &markingSite{fakes: three(), isUpgraded: isUpgraded, marks: map[ids.Volume]uint64{}}
	open := func(_ context.Context, c mirror.Config) (Mirror, error) {
		return writtenMirror{newFakeMirror(c), s}, nil
	}

	r, err := New(Default(), Deps{Self: nodeID("a"), Catalog: s, Dialer: s, Cluster: s, Observer: s,
		Log: slog.New(slog.DiscardHandler), OpenMirror: open})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(nil) })

	s.r = r
	r.Lead()
	time.Sleep(time.Second)

	return s
}

func (s *markingSite) View() *catalog.View {
	view := *s.fakes.View()

	s.mu.Lock()
	defer s.mu.Unlock()

	view.MayMarkProgress, view.Volumes = s.isUpgraded, slices.Clone(view.Volumes)
	for i := range view.Volumes {
		view.Volumes[i].ProgressMark = s.marks[view.Volumes[i].ID]
	}

	return &view
}

func (s *markingSite) Propose(ctx context.Context, b catalog.Body) (catalog.Result, error) {
	progress, isProgress := b.(catalog.RecordProgress)
	if !isProgress {
		return s.fakes.Propose(ctx, b)
	}

	s.mu.Lock()
	s.commits = append(s.commits, len(progress.Volumes))
	for _, w := range progress.Volumes {
		s.marks[w.Volume] = w.Seq
	}
	s.mu.Unlock()

	s.r.ViewChanged()

	return catalog.Result{}, nil
}

func (s *markingSite) expect(t *testing.T, after string, mark uint64, commits ...int) {
	t.Helper()

	s.mu.Lock()
	defer s.mu.Unlock()

	if got := s.marks[volumeID("v1")]; got != mark || !slices.Equal(s.commits, commits) {
		t.Errorf("after %s: expected the mark %d by commands with %v volumes, got %d by %v", after, mark, commits, got,
			s.commits)
	}
}

func TestMarksShareOneCommitAndCostAnIdleClusterNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startMarkingSite(t, true)

		time.Sleep(time.Hour)
		s.expect(t, "an hour without writes", 0)

		s.durable.Store(7)
		time.Sleep(progressInterval)
		s.expect(t, "writes to two volumes", 7, 2)

		time.Sleep(time.Hour)
		s.expect(t, "another hour without writes", 7, 2)

		s.durable.Store(8)
		s.r.SaveProgress(time.Second)
		s.expect(t, "a shutdown", 8, 2, 2)
	})
}

func TestNoMarkIsProposedBeforeTheUpgradeIsFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startMarkingSite(t, false)

		s.durable.Store(7)
		time.Sleep(time.Minute)
		s.r.SaveProgress(time.Second)
		s.expect(t, "writes", 0)
	})
}

// A node describes its replicas when it is fenced. They have higher numbers once the volume was served.
func TestForceComparesOnlyCurrentReportsWithTheMark(t *testing.T) {
	const served = "copies; core c; lead; commit; open a b c; commit; opened v; shrunk v b"

	for name, c := range map[string]struct {
		before, after string
		isReverted    bool
	}{
		"a report from before the writes": {before: served, after: "view; lose a; fail a; wait 10s"},
		"a report from after them": {before: "outsync v b", after: "core c; lead; commit; open b c; fail a; wait 10s",
			isReverted: true},
	} {
		s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}}
		s.runAll("node a a.1; node b b.1; node c c.1; volume v a.1 b.1; replica v a.1 5 5; replica v b.1 5 5")
		s.runAll(c.before)

		s.w.view.Volumes[0].StaleReplicas[0].ProgressMark = 9
		s.runAll(c.after)

		all, err := s.c.ForceCandidates(volumeID("v"))
		if err != nil || !all[1].Fenced || all[1].Reverted != c.isReverted {
			t.Errorf("%s: expected the replica on b to count as reverted: %v, got %+v and the error %v after:\n%s",
				name, c.isReverted, all, err, &s.out)
		}
	}
}

func TestLoneMemberIsServedOnlyIfItReachesTheMark(t *testing.T) {
	for mark, want := range map[uint64]State{0: Opening, 1: NeedsForce} {
		s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}}
		s.runAll("node a a.1; volume v a.1; served v 5")
		s.w.view.Volumes[0].ProgressMark = mark // The replica has recorded no number.

		s.runAll("core a; lead; commit; open a")
		if want == Opening {
			s.runAll("commit")
		}

		got := s.c.Status().Volumes[0]
		isBlamed := strings.Contains(got.Reason, "put back to an earlier state")
		if isServed := strings.Contains(s.out.String(), "open mirror v"); isServed != (want == Opening) ||
			isBlamed != (want == NeedsForce) {
			t.Errorf("with the mark %d: expected the state %v, got %+v after:\n%s", mark, want, got, s.out.String())
		}
	}
}

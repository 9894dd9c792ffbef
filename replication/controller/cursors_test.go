package controller

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// cursorSite is pasts whose catalog keeps the cursors of v1. The nodes a and b have all snapshots, and need a minute to
// check a chunk of one. No node can read the first block of a snapshot.
type cursorSite struct {
	*pasts
	cursors catalog.Cursors
	checked map[ids.Node][]int64 // the offsets of the chunks of snapshots that each node has checked
}

type cursorSession struct {
	peer.Session
	s    *cursorSite
	node ids.Node
}

func (s *cursorSite) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	inner, err := s.pasts.Open(ctx, n, e)
	if err != nil {
		return nil, err
	}
	return cursorSession{inner, s, n}, nil
}

func (x cursorSession) Submit(c *peer.Call) {
	if c.Kind != peer.SnapshotDigests {
		x.Session.Submit(c)
		return
	}
	x.s.mu.Lock()
	if c.Response = (peer.Response{}); c.Off == 0 {
		c.Err = peer.ErrMedium
	}
	if c.Len == 256<<10 {
		x.s.checked[x.node] = append(x.s.checked[x.node], c.Off>>10)
	}
	x.s.mu.Unlock()
	c.Done(c)
}

func (s *cursorSite) Wait(ctx context.Context, _ int64) error {
	select {
	case <-time.After(time.Minute):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (s *cursorSite) View() *catalog.View {
	view := s.pasts.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range view.Volumes {
		if view.Volumes[i].ID == volumeID("v1") {
			view.Volumes[i].Cursors = s.cursors
		}
	}
	return view
}

func (s *cursorSite) Propose(ctx context.Context, b catalog.Body) (catalog.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch b := b.(type) {
	case catalog.BeginScrub:
		s.cursors.SnapshotScrub = &b.Cursor
	case catalog.EndScrub:
		s.cursors.SnapshotScrub = nil
	case catalog.AdvanceCursors:
		s.cursors = catalog.Cursors{Scrub: b.Scrub, SnapshotScrub: b.SnapshotScrub}
	default:
		s.mu.Unlock()
		defer s.mu.Lock()
		return s.pasts.Propose(ctx, b)
	}
	return catalog.Result{}, nil
}

// stored returns the cursors in the catalog.
func (s *cursorSite) stored() catalog.Cursors {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cursors
}

// lead starts a leader. If open is nil, its mirrors are real.
func (s *cursorSite) lead(t *testing.T, open func(context.Context, mirror.Config) (Mirror, error)) *Controller {
	d := Deps{Self: nodeID("a"), Catalog: s, Dialer: s, Cluster: s, Observer: s, Log: slog.New(slog.DiscardHandler),
		OpenMirror: open}
	if open != nil {
		d.Budget = slowBudget{site: s}
	}
	r, err := New(Default(), d)
	if err != nil {
		t.Fatal(err)
	}
	s.r, s.checked = r, map[ids.Node][]int64{}
	r.Lead()
	time.Sleep(time.Second)
	return r
}

type slowBudget struct {
	mirror.Budget
	site *cursorSite
}

func (b slowBudget) Wait(ctx context.Context, n int64) error { return b.site.Wait(ctx, n) }

// scrubbingMirror scrubs one byte in a second until it is drained.
type scrubbingMirror struct {
	*fakeMirror
	began time.Time
}

func (m scrubbingMirror) Status() mirror.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.drained {
		return mirror.Status{}
	}
	return mirror.Status{Scrub: &mirror.ScrubStatus{Report: mirror.ScrubReport{Began: m.began},
		Marks: []catalog.ScrubMark{{Offset: int64(time.Since(m.began).Seconds())}}}}
}

// TestCursorsAreSaved: the cursor of a scrub is recorded regularly, for a shutdown, and before the leadership moves.
func TestCursorsAreSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := &cursorSite{pasts: &pasts{fakes: three()}}, time.Now()
		s.cursors.Scrub = &catalog.ScrubCursor{Report: catalog.ScrubReport{Began: began}}
		s.reports[nodeID("b")] = Report{Electable: true, Reaches: []ids.Node{nodeID("b")}}
		var got []int64
		note := func() { got = append(got, s.stored().Scrub.Done()) }
		s.transfer = func(ids.Node) error { note(); go s.r.Follow(); return nil }
		r := s.lead(t, func(_ context.Context, c mirror.Config) (Mirror, error) {
			return scrubbingMirror{newFakeMirror(c), began}, nil
		})
		defer r.Close(nil)
		time.Sleep(149 * time.Second)
		note()
		r.SaveCursors()
		note()
		time.Sleep(10 * time.Second)
		if err := r.HandOver(t.Context(), nodeID("b")); err != nil || !slices.Equal(got, []int64{120, 150, 160}) {
			t.Error(got, err)
		}
	})
}

// TestSnapshotScrubResumes: the leader crashes during a scrub of snapshots. The next one goes on by itself from the
// cursor, and keeps the findings. It goes back for a replica that the cursor does not vouch for.
func TestSnapshotScrubResumes(t *testing.T) {
	for name, x := range map[string]struct {
		change func(*catalog.ScrubMark)
		want   []int64
	}{
		"the same replicas":    {func(*catalog.ScrubMark) {}, []int64{768}},
		"one was away":         {func(m *catalog.ScrubMark) { m.Offset = 256 << 10 }, []int64{256, 512, 768}},
		"one has joined":       {func(m *catalog.ScrubMark) { m.Pool = poolID("c.1") }, []int64{0, 256, 512, 768}},
		"its snapshot is gone": {func(m *catalog.ScrubMark) { m.Snapshot = ids.New() }, []int64{0, 256, 512, 768}},
	} {
		synctest.Test(t, func(t *testing.T) {
			id, v := ids.New(), volumeID("v1")
			s := &cursorSite{pasts: &pasts{fakes: three(), cuts: map[ids.ID][]byte{id: nil}}}
			r := s.lead(t, new(opener).open)
			r.mu.Lock()
			r.startSnapshotScrub(v, r.mirrors[v], nil)
			r.mu.Unlock()
			time.Sleep(4*time.Minute - time.Second/2)
			r.Close(nil)
			x.change(&s.cursors.SnapshotScrub.Marks[1])
			r = s.lead(t, new(opener).open)
			time.Sleep(10 * time.Minute)
			r.Close(nil)
			if !slices.Equal(s.checked[nodeID("a")], x.want) || !slices.Equal(s.checked[nodeID("b")], x.want) ||
				r.LostBytes(v)[id] != 4096 || s.cursors.SnapshotScrub != nil {
				t.Errorf("%s: checked %v, lost %v, cursor %+v", name, s.checked, r.LostBytes(v),
					s.cursors.SnapshotScrub)
			}
		})
	}
}

// TestRollbackFromCursor: a leader leaves alone what the catalog knows to be rolled back.
func TestRollbackFromCursor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, v, old := ids.New(), volumeID("v1"), bytes.Repeat([]byte("old."), mib/4)
		s := &cursorSite{cursors: catalog.Cursors{Rollback: mib / 2}, pasts: &pasts{fakes: three(),
			back: &catalog.Rollback{To: to, Before: to}, cuts: map[ids.ID][]byte{to: old}}}
		r := s.lead(t, nil)
		r.StartRollback(v)
		time.Sleep(time.Minute)
		r.Close(nil)
		got := s.bytes[catalog.Place{Node: nodeID("a"), Pool: poolID("a.1")}][v]
		if s.back != nil || !bytes.Equal(got, append(make([]byte, mib/2), old[mib/2:]...)) {
			t.Errorf("the rollback %+v has not written just the second half", s.back)
		}
	})
}

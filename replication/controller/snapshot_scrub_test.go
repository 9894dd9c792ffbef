package controller

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// worn is fakes in which the nodes a and b have a snapshot of the volume v1. Node a cannot read one of its blocks.
type worn struct {
	*pasts
	repaired bool
	logged   []event.Kind
}

type wornSession struct {
	peer.Session
	w    *worn
	node ids.Node
}

func (w *worn) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	s, err := w.fakes.Open(ctx, n, e)
	if err != nil {
		return nil, err
	}
	return wornSession{s, w, n}, nil
}

func (s wornSession) Submit(c *peer.Call) {
	if !slices.Contains([]peer.Kind{peer.SnapshotDiff, peer.SnapshotDigests, peer.ReadSnapshot, peer.RepairSnapshot},
		c.Kind) {
		s.Session.Submit(c)
		return
	}
	c.Response = peer.Response{}
	s.w.mu.Lock()
	switch own := s.node == nodeID("a"); {
	case c.Kind == peer.SnapshotDiff && c.Off == 0:
		c.Extents = []peer.Extent{{Len: 4096}}
	case c.Kind == peer.RepairSnapshot:
		s.w.repaired = true
	case own && !s.w.repaired && c.Kind != peer.SnapshotDiff:
		c.Err = peer.ErrMedium
	case c.Kind == peer.SnapshotDigests:
		c.Digests = []peer.Digest{{1}}
	}
	s.w.mu.Unlock()
	c.Done(c)
}

func (w *worn) View() *catalog.View {
	view := w.pasts.View()
	for _, x := range view.Snapshots[volumeID("v1")] {
		x.CompleteIn = []ids.Pool{poolID("a.1"), poolID("b.1")}
		view.Snapshots[x.Volume] = []catalog.Snapshot{x}
	}
	return view
}

// Propose fails for the pools that have the snapshot. View invents these, so a success would be repeated without end.
func (w *worn) Propose(ctx context.Context, b catalog.Body) (catalog.Result, error) {
	if _, isOfPools := b.(catalog.SetCompleteSnapshots); isOfPools {
		return catalog.Result{}, catalog.ErrUnknown
	}

	return w.pasts.Propose(ctx, b)
}

func (w *worn) Event(e LogEvent) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Contains([]event.Kind{event.Scrubbed, event.Unreadable, event.ReplicaRepaired}, e.Kind) {
		w.logged = append(w.logged, e.Kind)
	}
}

// TestSnapshotScrubRetries: if a node cannot read some bytes, these are not reported as lost while another node is
// offline that may have them. They are repaired when that node is back, without another scrub.
func TestSnapshotScrubRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id, o := ids.New(), &opener{}
		w := &worn{pasts: &pasts{fakes: three(), cuts: map[ids.ID][]byte{id: make([]byte, mib)}}}
		r, err := New(Default(), Deps{Self: nodeID("a"), Catalog: w, Dialer: w, Cluster: w, Observer: w,
			Log: slog.New(slog.DiscardHandler), OpenMirror: o.open})
		if err != nil {
			t.Fatal(err)
		}
		w.r = r
		defer r.Close(nil)
		r.Lead()
		time.Sleep(time.Second)
		w.kill("b", true)
		time.Sleep(time.Second)
		r.mu.Lock()
		r.startSnapshotScrub(volumeID("v1"), r.mirrors[volumeID("v1")], nil)
		r.mu.Unlock()
		logged := func() []event.Kind {
			w.mu.Lock()
			defer w.mu.Unlock()
			return slices.Clone(w.logged)
		}
		time.Sleep(10 * time.Minute)
		if got := logged(); !slices.Equal(got, []event.Kind{event.Scrubbed}) || len(r.LostBytes(volumeID("v1"))) > 0 {
			t.Error("while the other is away:", got, r.LostBytes(volumeID("v1")))
		}
		w.kill("b", false)
		time.Sleep(2 * scrubRetryPause)
		if got := logged(); !slices.Equal(got, []event.Kind{event.Scrubbed, event.ReplicaRepaired}) {
			t.Error("when it is back:", got)
		}
	})
}

package controller

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestOpenSnapshot: a snapshot can be read while its volume is served by this node. It is read from nodes that have
// it whole, this node first.
func TestOpenSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := three()
		r := f.start(t, "a", nil)
		defer r.Close(nil)
		x := catalog.Snapshot{ID: ids.New(), Volume: volumeID("v1"), Size: mib}
		if _, err := r.OpenSnapshot(x); !errors.Is(err, ErrNotServed) {
			t.Fatal(err)
		}
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		d, err := r.OpenSnapshot(x)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		read := func() error {
			done := make(chan error, 1)
			d.Submit(&block.Request{Op: block.Read, Len: 4096, Data: make([]byte, 4096),
				Done: func(r *block.Request) { done <- r.Err }})
			return <-done
		}
		if err := read(); err != nil || d.Geometry().Size != mib {
			t.Fatal(err, d.Geometry())
		}
		a, b := nodeID("a"), nodeID("b")
		if got := r.snapshotReadNodes(x.Volume, x.ID, false); !slices.Equal(got, []ids.Node{a, b}) {
			t.Error(got)
		}
		f.mu.Lock()
		view := *f.w.view
		x.CompleteIn = []ids.Pool{view.Volumes[0].Replicas[1].Pool}
		view.Snapshots = map[ids.Volume][]catalog.Snapshot{x.Volume: {x}}
		f.w.view = &view
		f.mu.Unlock()
		if got := r.snapshotReadNodes(x.Volume, x.ID, false); !slices.Equal(got, []ids.Node{b, a}) {
			t.Error("whole on b alone:", got)
		}
		f.mu.Lock()
		view.Volumes = slices.Clone(view.Volumes)
		view.Volumes[0].InSync = view.Volumes[0].Replicas[:1]
		f.mu.Unlock()
		if got := r.snapshotReadNodes(x.Volume, x.ID, true); !slices.Equal(got, []ids.Node{a}) {
			t.Error("only a has the volume's bytes of now:", got)
		}
		r.Follow()
		synctest.Wait()
		if err := read(); !errors.Is(err, block.ErrEnded) {
			t.Error("after the reign:", err)
		}
	})
}

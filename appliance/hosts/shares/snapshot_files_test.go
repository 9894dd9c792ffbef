package shares

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// disk is a volume in memory, or the bytes of a snapshot.
type disk struct {
	mu  sync.Mutex // guards the fields below
	b   []byte
	err error // every request ends with it
}

func (d *disk) Geometry() block.Geometry {
	return block.Geometry{Size: int64(len(d.b)), Logical: 512, Physical: 4096, MaxLen: 4 << 20}
}

func (d *disk) Submit(r *block.Request) {
	d.mu.Lock()
	switch r.Err = d.err; {
	case r.Err != nil:
	case r.Op == block.Read:
		copy(r.Data, d.b[r.Off:])
	case r.Op == block.Zero:
		clear(d.b[r.Off : r.Off+r.Len])
	default:
		copy(d.b[r.Off:], r.Data)
	}
	d.mu.Unlock()
	r.Done(r)
}

func (d *disk) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

func (d *disk) Close() { d.fail(block.ErrEnded) }

// WriteAt writes the image of a file tree.
func (d *disk) WriteAt(b []byte, off int64) (int, error) { return copy(d.b[off:], b), nil }

// forest is the part of the catalog that a share needs: its tree, and its snapshots.
type forest struct {
	mu        sync.Mutex // guards the fields below
	tree      *filetree.Tree
	snapshots []catalog.Snapshot
	bytes     map[ids.ID]*disk
}

func (f *forest) Tree() *filetree.Tree {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.tree
}

func (f *forest) Propose(_ context.Context, b filetree.Batch) (r []filetree.Result, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tree, r = f.tree.Apply(b, filetree.MaxMeta)
	return r, nil
}

// snapshot adds a snapshot of the present tree.
func (f *forest) snapshot(t *testing.T, name string) ids.ID {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	d := &disk{b: make([]byte, 1<<20)}
	image := filetree.NewImage(d)
	if err := image.Finish(f.tree); err != nil {
		t.Fatal(err)
	}
	x := catalog.Snapshot{ID: ids.New(), Name: name, Files: &catalog.TreeImageLocation{Size: image.Size(),
		Clock: time.Now().UnixNano(), Parts: []filetree.Span{{Len: image.Size()}}}}
	f.snapshots, f.bytes[x.ID] = append(f.snapshots, x), d
	return x.ID
}

func (f *forest) config(c *exported) Config {
	cfg := c.config()
	cfg.Catalog = func(ids.Volume, uint64) share.Catalog { return f }
	cfg.Now, cfg.Log = time.Now, slog.New(slog.DiscardHandler)
	cfg.Snapshots = func(ids.Volume) []catalog.Snapshot {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.snapshots
	}
	cfg.OpenSnapshot = func(x catalog.Snapshot) (SnapshotBytes, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.bytes[x.ID], nil
	}
	return cfg
}

// TestSnapshotCache: the trees of snapshots are open while they are used. A deleted snapshot is stale, and one of a
// share that is not served here gives no answer.
func TestSnapshotCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, ctx := ids.Volume{1}, t.Context()
		f := &forest{tree: filetree.New(16<<20, 7, 1000), bytes: map[ids.ID]*disk{}}
		s := New(f.config(&exported{exports: map[ids.Volume]*nfs.Export{v: export(v, 24)}}))
		s.Lead(true)
		first := f.snapshot(t, "first")
		if _, err := s.SnapshotFiles(ctx, v, first); !errors.Is(err, ErrNotServed) {
			t.Fatal(err)
		}
		s.Serve(v, 1, &disk{b: make([]byte, 16<<20)})
		e, err := s.ByShare(ctx, v)
		if err != nil {
			t.Fatal(err)
		}
		all := e.Snapshots.List()
		if len(all) != 1 || all[0].Name != "first" || all[0].Root != share.SnapshotRoot(first) {
			t.Fatalf("got %v, want only the snapshot first", all)
		}
		open := func(id ids.ID) *share.SnapshotFiles {
			t.Helper()
			p, err := s.SnapshotFiles(ctx, v, id)
			if err == nil {
				_, err = p.Getattr(ctx, p.Root())
			}
			if err != nil {
				t.Fatal(err)
			}
			return p
		}
		p := open(first)
		time.Sleep(snapshotIdleTimeout * 3 / 4)
		if open(first) != p {
			t.Error("the tree was closed while it was in use")
		}
		time.Sleep(2 * snapshotIdleTimeout)
		again := open(first)
		if again == p {
			t.Error("the tree was not closed when nobody used it")
		}
		if _, err := p.Getattr(ctx, p.Root()); err != nil {
			t.Error("whoever still has the former result:", err)
		}
		for range maxOpenSnapshots {
			time.Sleep(time.Second)
			open(f.snapshot(t, "another"))
		}
		if p = open(first); p == again {
			t.Error("too many trees are open")
		}

		// If a tree could not be read, it is opened again.
		f.bytes[first].fail(block.ErrHeld)
		time.Sleep(3 * snapshotIdleTimeout)
		if _, err := e.Snapshots.Open(ctx, first); err != nfs3.ErrJukebox {
			t.Error(err)
		}
		f.bytes[first].fail(nil)
		p = open(first)

		f.mu.Lock()
		f.snapshots = f.snapshots[1:]
		f.mu.Unlock()
		if _, err := p.Getattr(ctx, p.Root()); err != nfs3.ErrStale {
			t.Error("a deleted snapshot:", err)
		}
		if _, err := e.Snapshots.Open(ctx, first); !errors.Is(err, nfs3.ErrStale) {
			t.Error("a deleted snapshot:", err)
		}
		p = open(f.snapshots[0].ID)
		s.StopServing(v)
		synctest.Wait()
		if _, err := p.Getattr(ctx, p.Root()); !errors.Is(err, block.ErrEnded) {
			t.Error("a share that is not served:", err)
		}
		if f.bytes[f.snapshots[0].ID].err == nil {
			t.Error("the bytes of the snapshot are still open")
		}
		s.Close()
	})
}

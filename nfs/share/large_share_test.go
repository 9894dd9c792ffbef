package share

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// vast is a volume that is too large for memory, and its catalog. It zeroes 1 GiB per second, like a disk that cannot
// make holes.
type vast struct {
	size int64

	mu       sync.Mutex // guards what follows
	tree     *filetree.Tree
	commands int
}

const vastSize = 1 << 40

func newVast(size int64) *vast {
	return &vast{size: size, tree: filetree.New(size, 1, time.Now().UnixNano())}
}

func (v *vast) open(t *testing.T) *Share {
	t.Helper()
	return v.openWith(t, func(*Config) {})
}

func (v *vast) openWith(t *testing.T, adjust func(*Config)) *Share {
	t.Helper()
	cfg := Config{ID: ids.Volume{5}, Device: v, Catalog: v, Now: time.Now, Log: slog.New(slog.DiscardHandler)}
	adjust(&cfg)

	s, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (v *vast) Geometry() block.Geometry {
	return block.Geometry{Size: v.size, Logical: 512, Physical: 4096, MaxLen: 4 << 20}
}

func (v *vast) Submit(r *block.Request) {
	if r.Op != block.Zero {
		r.Done(r)
		return
	}
	time.AfterFunc(time.Duration(r.Len>>10)*time.Second>>20, func() { r.Done(r) })
}

func (v *vast) Tree() *filetree.Tree {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.tree
}

// proposed returns how many commands there were.
func (v *vast) proposed() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.commands
}

func (v *vast) Propose(_ context.Context, b filetree.Batch) (results []filetree.Result, _ error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.tree, results = v.tree.Apply(b, filetree.MaxMeta)
	v.commands++
	return results, nil
}

// TestVastFileGone: the space of a large file becomes free in steps. A share that was full has space again soon, and
// neither writes nor Close wait until everything is zeroed.
func TestVastFileGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVast(vastSize)
		// All space was reserved by a former leader. That has the same effect as the removal of a file.
		if _,
			err := v.Propose(t.Context(),
			filetree.Batch{Ops: []filetree.Op{{Kind: filetree.Ahead, Spans: []filetree.Span{{Len: vastSize}}}}}); err !=
			nil {
			t.Fatal(err)
		}
		s := v.open(t)
		m, err := s.Create(t.Context(), newClient(1).next(), nfs.Name{Dir: s.Root(), Name: "f"},
			nfs.Create{Mode: nfs3.Guarded, Attr: mode()})
		if err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		if _, err := s.Write(t.Context(), m.Node.Ref, 0, nonZero(4096), nfs3.FileSync); err != nil ||
			time.Since(begun) > 2*time.Second {
			t.Errorf("a write into a share that is being zeroed: %v after %v", err, time.Since(begun))
		}
		begun = time.Now()
		if s.Close(nil); time.Since(begun) > 2*time.Second {
			t.Errorf("closed after %v", time.Since(begun))
		}
	})
}

// TestAdoptedReplica: the volume is an older replica that was adopted. In space that is free according to the tree,
// it still has data of other files. No file shows that data.
func TestAdoptedReplica(t *testing.T) {
	w := newWorld(t, 4<<20, 1)
	for i := range w.disk {
		w.disk[i] = 0xaa
	}
	w.tree = w.tree.WithUntrustedFreeSpace(0)
	s, err := w.lead()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(nil)
	m, err := s.Create(t.Context(), newClient(1).next(), nfs.Name{Dir: s.Root(), Name: "f"},
		nfs.Create{Mode: nfs3.Guarded, Attr: mode()})
	if err != nil {
		t.Fatal(err)
	}
	write(t, s, m.Node.Ref, 1<<20, []byte("end"))
	write(t, s, m.Node.Ref, 4096, []byte("x"))
	if got := read(t, s, m.Node.Ref, 0, 1<<20); !bytes.Equal(got, append(append(make([]byte, 4096), 'x'),
		make([]byte, 1<<20-4097)...)) {
		t.Error("a new file shows bytes that were never written to it")
	}
}

// TestManyQuietFiles: more files are written than the table keeps without need. When they are no longer written, the
// space that was kept behind their ends can be used by others. A file that is in use stays in the table.
func TestManyQuietFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 128<<20, 1)
		s, err := w.lead()
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close(nil)
		c := newClient(1)
		const files = maxIdle + 500
		for i := range files {
			m, err := s.Create(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: fmt.Sprint(i)},
				nfs.Create{Mode: nfs3.Guarded, Attr: mode()})
			if err != nil {
				t.Fatal(err)
			}
			write(t, s, m.Node.Ref, 0, nonZero(8192))
			write(t, s, m.Node.Ref, 8192, nonZero(4096)) // 4 KiB are kept for later writes.
		}
		time.Sleep(time.Minute)
		used := int64(0)
		for _, u := range w.now().Usages() {
			used += u.Used
		}
		if used != files*12<<10 {
			t.Errorf("%d files that are quiet have %d bytes too many", files, used-files*12<<10)
		}
		if s.preallocated.total() != 0 {
			t.Errorf("%d bytes are kept for quiet files", s.preallocated.total())
		}
		s.files.mu.Lock()
		defer s.files.mu.Unlock()
		if n := len(s.files.files); n > maxIdle+1 || s.files.idle != n {
			t.Errorf("%d quiet files are remembered, %d by count", n, s.files.idle)
		}
	})
}

package share

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// cutKept is the content of a volume at one instant, with the file tree that is in it.
type cutKept struct {
	disk  []byte
	saved SavedTree
}

func (k cutKept) tree(t *testing.T) *filetree.Tree {
	t.Helper()
	tree, err := OpenTree(handle{w: &world{t: t, disk: k.disk}}, k.saved.Parts)
	if err != nil {
		t.Fatal(err)
	}
	tree = tree.AsOf(k.saved.Clock)
	if err := errors.Join(tree.Check(), tree.Err()); err != nil {
		t.Fatal(err)
	}
	return tree
}

// file returns the content of a file in the root.
func (k cutKept) file(t *testing.T, name string) (string, bool) {
	t.Helper()
	tree := k.tree(t)
	e, ok := tree.Lookup(filetree.Root, name)
	if !ok {
		return "", false
	}
	n, _ := tree.Inode(e.Ino)
	b := make([]byte, n.Size)
	for _, x := range tree.Extents(e.Ino, 0, n.Size, 1000) {
		copy(b[x.File:], k.disk[x.Vol:x.Vol+x.Len])
	}
	return string(b), true
}

// keep does what a mirror does at a snapshot point.
func (w *world) keep() cutKept {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cutKept{disk: bytes.Clone(w.disk)}
}

func touch(t *testing.T, s *Share, c *client, name string) nfs.Ref {
	t.Helper()
	m, err := s.Create(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: name}, nfs.Create{Mode: nfs3.Guarded,
		Attr: mode()})
	if err != nil {
		t.Fatal(err)
	}
	return m.Node.Ref
}

// TestFreeze: the tree in the volume is that of the moment at which the share was frozen. Meanwhile nothing that
// changes the tree is answered, but writes to existing blocks are. Afterwards all space is free again.
func TestFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, f, c := fixture(t, 8<<20)
		w.delay.Store(int64(time.Millisecond))
		write(t, s, f, 0, []byte("before"))
		write(t, s, f, 0, []byte("before")) // The first write within the file's size marks the file.
		cut, err := s.SaveTree(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		touch(t, s, c, "early")
		if err := cut.Freeze(time.Second); err != nil {
			t.Fatal(err)
		}
		var late sync.WaitGroup
		done := make(chan struct{})
		late.Go(func() {
			touch(t, s, c, "late")
			close(done)
		})
		synctest.Wait()
		write(t, s, f, 0, []byte("during"))
		select {
		case <-done:
			t.Error("a file was created while the share stood still")
		default:
		}
		k := w.keep()
		if k.saved, err = cut.Thaw(); err != nil {
			t.Fatal(err)
		}
		late.Wait()
		e, _ := w.now().Lookup(filetree.Root, "late")
		if n, _ := w.now().Inode(e.Ino); n.Ctime <= k.saved.Clock {
			t.Error("a file that the snapshot lacks has a time before that of the snapshot")
		}
		write(t, s, f, 0, []byte("after"))
		cut.End()
		if got, _ := k.file(t, "f"); got != "during" {
			t.Errorf("the file has %q", got)
		}
		if _, ok := k.file(t, "early"); !ok {
			t.Error("a file is missing")
		}
		if _, ok := k.file(t, "late"); ok {
			t.Error("a file is there that was created later")
		}
		time.Sleep(time.Minute) // within a bubble: all space is zeroed by then
		w.check()
	})
}

// TestFreezeTimeout: a frozen share resumes by itself after the time that was allowed, and the attempt is void. The
// same holds if the share ends, or if somebody else changes the tree.
func TestFreezeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, _, c := fixture(t, 8<<20)
		begin := func() *PendingSnapshot {
			t.Helper()
			cut, err := s.SaveTree(t.Context())
			if err == nil {
				err = cut.Freeze(time.Second)
			}
			if err != nil {
				t.Fatal(err)
			}
			return cut
		}
		cut, at := begin(), time.Now()
		touch(t, s, c, "waits")
		if took := time.Since(at); took < time.Second/2 || took > time.Second+10*time.Millisecond {
			t.Errorf("the share stood still for %v", took)
		}
		if _, err := cut.Thaw(); !errors.Is(err, ErrFreezeTimeout) {
			t.Error(err)
		}
		cut.End()

		cut = begin()
		w.mu.Lock()
		w.tree, _ = w.tree.Apply(filetree.Batch{Ops: []filetree.Op{{Kind: filetree.Resize, Size: w.tree.Size()}}}, 0)
		w.mu.Unlock()
		if _, err := cut.Thaw(); !errors.Is(err, ErrTreeChanged) {
			t.Error(err)
		}
		touch(t, s, c, "goes on")
		cut.End()

		w.delay.Store(int64(3 * time.Second)) // a command is under way, and its outcome is not known in time
		slow, err := s.SaveTree(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var late sync.WaitGroup
		late.Go(func() { touch(t, s, c, "slow") })
		synctest.Wait()
		if err := slow.Freeze(time.Second); !errors.Is(err, ErrFreezeTimeout) {
			t.Error(err)
		}
		late.Wait()
		slow.End()
		w.delay.Store(0)

		cut = begin()
		s.Close(nil)
		if _, err := cut.Thaw(); !ended(err) {
			t.Error(err)
		}
		cut.End()
	})
}

// TestSnapshotTreeSpace: a share without space for its tree gets an error that says how much is missing. While a
// pending snapshot uses the last free space, writes wait for it instead of failing.
func TestSnapshotTreeSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, f, c := fixture(t, 1<<20)
		w.delay.Store(int64(time.Millisecond))
		write(t, s, f, 0, bytes.Repeat([]byte{1}, 1<<20-filetree.Block))
		if _, err := s.SaveTree(t.Context()); !errors.Is(err, ErrNoSpace) || !strings.Contains(err.Error(),
			"4 KiB are free") {
			t.Fatal(err)
		}
		setSize(t, s, c, f, 1<<20-200<<10)
		cut, err := s.SaveTree(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		free, _, _ := w.now().Space()
		var late sync.WaitGroup
		late.Go(func() { write(t, s, touch(t, s, c, "g"), 0, bytes.Repeat([]byte{2}, 196<<10)) })
		time.Sleep(3 * spaceWait)
		cut.End()
		late.Wait()
		if free >= 196<<10 {
			t.Errorf("%d bytes were free, so the write did not have to wait", free)
		}
	})
}

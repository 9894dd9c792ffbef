package filetree

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

// shelf is a disk that has a file with the nodes of trees.
type shelf struct {
	mu   sync.RWMutex // guards b, which is read and written at the same time
	b    []byte
	file *File
	free int // free bytes on the disk
}

func newShelf() *shelf {
	s := &shelf{}
	s.file = &File{ReaderAt: s, Loaded: new(atomic.Int64)}
	return s
}

func (s *shelf) ReadAt(b []byte, off int64) (int, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return bytes.NewReader(s.b).ReadAt(b, off)
}

func (s *shelf) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free < len(b) {
		return 0, errors.New("the disk is full")
	}
	s.free -= len(b)
	s.b = append(s.b, b...)
	return len(b), nil
}

func saved(t *testing.T, tree *Tree) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := tree.Save(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// put saves a tree incrementally on a disk that may be full, drops leaves from memory, and returns the same tree.
// Sometimes it returns the tree as a restarted program would read it. TestAgainstModel does this with every tree.
func (s *shelf) put(t *testing.T, r *rand.Rand, tree *Tree) *Tree {
	t.Helper()
	// begin a new file with the whole tree; the former file stays readable, because trees may still have leaves in it
	if r.IntN(10) == 0 {
		former := &shelf{b: s.b}
		s.file.ReaderAt = former
		s.b, s.file = nil, &File{ReaderAt: s, Loaded: new(atomic.Int64)}
	}
	end := len(s.b)
	s.free = 1 << 30
	if r.IntN(4) == 0 {
		s.free = r.IntN(8000)
	}
	w := NewWriter(s, s.file, int64(end))
	head, live, err := tree.SaveTo(w)
	if err != nil {
		s.b = s.b[:end]
		return tree
	}
	w.Done()
	if live > int64(len(s.b)) || live < int64(len(head))/100 {
		t.Fatalf("%d bytes are in use, of %d", live, len(s.b))
	}
	if excess := r.Int64N(50_000); r.IntN(2) == 0 {
		tree.Evict(&excess)
	} else {
		tree.Evict(nil)
	}
	if r.IntN(4) > 0 {
		return tree
	}
	check := r.IntN(2) == 0
	got, err := OpenTree(s.file, head, check)
	if err != nil {
		t.Fatal(err)
	}
	if !check { // Only a check counts the space of the users.
		got.usedBy = tree.usedBy
	}
	return got
}

// TestIncrementalSave: if one file in ten thousand changes, only a few leaves and their branches are written, not the
// whole tree. The tree that is read back is equal to the one that was saved. All leaves can be dropped from memory.
func TestIncrementalSave(t *testing.T) {
	tree := million(10_000)
	s := newShelf()
	s.free = 1 << 30
	save := func() ([]byte, int64) {
		t.Helper()
		w := NewWriter(s, s.file, int64(len(s.b)))
		head, live, err := tree.SaveTo(w)
		if err != nil {
			t.Fatal(err)
		}
		w.Done()
		return head, live
	}
	save()
	whole := len(s.b)
	if _, live := save(); len(s.b) != whole || live != int64(whole) {
		t.Fatalf("nothing has changed, and %d bytes were added; %d of %d are in use", len(s.b)-whole, live, whole)
	}
	want := saved(t, tree)
	all := tree.Evict(nil) // all leaves count as used, because they were just created
	excess := all / 2
	if kept := tree.Evict(&excess); kept > all/2 || kept < all/3 {
		t.Fatalf("%d of %d bytes of leaves stay, and half were too many", kept, all)
	}
	if kept := tree.Evict(nil); kept != 0 {
		t.Fatalf("%d bytes of leaves stay that nobody has used", kept)
	}
	if !bytes.Equal(saved(t, tree), want) {
		t.Fatal("the leaves on disk are others")
	}
	s.file.Loaded.Store(0)
	next, results := tree.Apply(Batch{Ops: []Op{{Kind: SetAttr, Ino: 5000, Set: Set{Fields: SetMode, Mode: 0o600}}}}, 0)
	if results[0].Status != OK {
		t.Fatal(results[0].Status)
	}
	if n := s.file.Loaded.Load(); n == 0 || n > 10_000 {
		t.Fatalf("%d bytes of leaves were read for one inode", n)
	}
	tree = next
	head, live := save()
	if more := len(s.b) - whole; more == 0 || more > 8000 || live > int64(len(s.b)) || live < int64(whole)-8000 {
		t.Fatalf("%d bytes for one inode, of %d; %d in use", more, whole, live)
	}
	got, err := OpenTree(s.file, head, true)
	if err != nil || !bytes.Equal(saved(t, got), saved(t, tree)) || got.Check() != nil {
		t.Fatal("another tree came back", err)
	}
}

// TestIncrementalSaveCorruption: corruption of any byte of the nodes is found when the tree is opened with a check.
func TestIncrementalSaveCorruption(t *testing.T) {
	s := newShelf()
	s.free = 1 << 30
	w := NewWriter(s, s.file, 0)
	head, live, err := sample(t).SaveTo(w)
	if err != nil || live != int64(len(s.b)) {
		t.Fatal(live, len(s.b), err)
	}
	for i := range s.b {
		s.b[i] ^= 0x10
		if _, err := OpenTree(s.file, head, true); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("byte %d was changed: %v", i, err)
		}
		s.b[i] ^= 0x10
	}
	s.b = s.b[:len(s.b)-1]
	if _, err := OpenTree(s.file, head, true); !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatal("the file was cut:", err)
	}
}

// TestGoldenNodes: nodes and a head that were saved by an earlier version can still be read. The bytes of new ones
// may differ, because another version of the compression library may compress them differently.
func TestGoldenNodes(t *testing.T) {
	s := newShelf()
	s.free = 1 << 30
	tree := sample(t)
	head, _, err := tree.SaveTo(NewWriter(s, s.file, 0))
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		golden(t, "head-1", head)
		golden(t, "nodes-1", s.b)
	}
	for name, b := range map[string]*[]byte{"head-1": &head, "nodes-1": &s.b} {
		if *b, err = os.ReadFile(filepath.Join("testdata", name)); err != nil {
			t.Fatal(err)
		}
	}
	got, err := OpenTree(s.file, head, true)
	if err != nil || !bytes.Equal(saved(t, got), saved(t, tree)) {
		t.Fatal(err)
	}
}

// FuzzNodes: arbitrary bytes in a file and in a head are either refused or read as a tree. No number in them makes
// the reader use more memory or time than their length justifies.
func FuzzNodes(f *testing.F) {
	s := newShelf()
	s.free = 1 << 30
	tree := New(1<<30, 7, 1000)
	head, _, err := tree.SaveTo(NewWriter(s, s.file, 0))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(head, s.b)
	f.Add(head[:8], s.b[:20])
	f.Fuzz(func(t *testing.T, head, b []byte) {
		s := newShelf()
		s.b = b
		if tree, err := OpenTree(s.file, head, true); err == nil {
			tree.Evict(nil)
		}
		for at := range min(len(b), 64) { // nodes whose checksum is correct
			p := nodeLocation[entryKey, dirent]{in: s.file, form: entryForm(), size: uint32(len(b) - at)}
			if n, err := p.leaf(b[at:]); err == nil && n.size() > fanout {
				t.Fatal("a node of", n.size())
			}
		}
	})
}

// TestEvictedWhileRead: clients can read a tree while it is changed, saved, moved to another file, and while its
// leaves are dropped from memory.
func TestEvictedWhileRead(t *testing.T) {
	s := newShelf()
	s.free = 1 << 30
	var now atomic.Pointer[Tree]
	now.Store(million(3000))
	done := make(chan struct{})
	var work sync.WaitGroup
	for seed := range uint64(3) {
		work.Go(func() {
			r := rand.New(rand.NewPCG(seed, 5))
			for {
				select {
				case <-done:
					return
				default:
				}
				tree := now.Load()
				for range 20 {
					ino := 2 + r.Uint64N(3000)
					n, ok := tree.Inode(ino)
					if !ok || n.Type == Regular && len(tree.Extents(ino, 0, MaxFile, 2)) != 1 {
						t.Errorf("inode %d: %+v", ino, n)
						return
					}
				}
			}
		})
	}
	for i := range 200 {
		tree := now.Load()
		if i%50 == 49 { // begin a new file; the former one is still read while trees have leaves in it
			s = newShelf()
			s.free = 1 << 30
		}
		w := NewWriter(s, s.file, int64(len(s.b)))
		if _, _, err := tree.SaveTo(w); err != nil {
			t.Fatal(err)
		}
		w.Done()
		tree.Evict(nil)
		op := Op{Kind: SetAttr, Ino: uint64(2 + i), Set: Set{Fields: SetUID, UID: 7}}
		next, _ := tree.Apply(Batch{Ops: []Op{op}}, 0)
		now.Store(next)
	}
	close(done)
	work.Wait()
	if err := now.Load().Check(); err != nil {
		t.Fatal(err)
	}
}

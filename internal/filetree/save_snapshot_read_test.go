package filetree

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"
)

// readToDisk reads the snapshot of a tree so that its leaves are only on a disk.
func readToDisk(t *testing.T, b []byte) *Tree {
	t.Helper()
	disk := newShelf()
	disk.free = 1 << 30
	w := NewWriter(disk, disk.file, 0)
	tree, err := Read(iotest.HalfReader(bytes.NewReader(b)), int64(len(b)), w)
	if err != nil {
		t.Fatal(err)
	}
	head, live, err := tree.SaveTo(w)
	if err != nil || live != int64(len(disk.b)) {
		t.Fatalf("%d of %d bytes are in use: %v", live, len(disk.b), err)
	}
	w.Done()
	if _, err := OpenTree(disk.file, head, true); err != nil {
		t.Fatal(err)
	}
	return tree
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second run empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestWholeTreeMemory: no function that goes through a whole tree leaves it in memory.
func TestWholeTreeMemory(t *testing.T) {
	const files = 40_000 // three levels of branches
	b := saved(t, million(files))
	before := liveHeap()
	tree := readToDisk(t, b)
	file := rootOf(&tree.inodes).at.Load().in
	if each := (liveHeap() - before - int64(cap(file.ReaderAt.(*shelf).b))) / files; each > 30 {
		t.Errorf("a tree that was read takes %d bytes for each file", each)
	}
	for name, walk := range map[string]func() bool{
		"Save":         func() bool { return bytes.Equal(saved(t, tree), b) },
		"SaveTo":       func() bool { _, _, err := tree.SaveTo(NewWriter(io.Discard, &File{}, 0)); return err == nil },
		"Image":        func() bool { return NewImage(nowhere{}).Add(tree) == nil },
		"Usages":       func() bool { return tree.Usages()[0].Files == 1001 },
		"ChangedSince": func() bool { return tree.ChangedSince(tree.Latest() - 1) },
	} {
		if !walk() || file.Loaded.Load() != 0 {
			t.Errorf("%s has a wrong result, or has left %d bytes of leaves in memory", name, file.Loaded.Swap(0))
		}
	}
	if err := tree.Check(); err != nil {
		t.Fatal(err)
	}
}

// TestReadFaults: a snapshot that is cut or changed anywhere is corrupt. An error of the stream or of the disk is not
// taken for corruption.
func TestReadFaults(t *testing.T) {
	b := saved(t, sample(t))
	size, broken := int64(len(b)), errors.New("the connection is lost")
	for i := 0; i < len(b); i += min(7, max(1, len(b)-i-8)) {
		changed := slices.Clone(b)
		changed[i] ^= 0x21
		for what, p := range map[string][]byte{"changed": changed, "cut": b[:i]} {
			if err := Verify(bytes.NewReader(p), size); !errors.Is(err, ErrSnapshot) {
				t.Fatalf("%s at byte %d: %v", what, i, err)
			}
		}
		if err := Verify(io.MultiReader(bytes.NewReader(b[:i]), iotest.ErrReader(broken)), size); err != broken {
			t.Fatalf("an error at byte %d: %v", i, err)
		}
	}
	if _, err := Load(resum(append(slices.Clone(b[:size-4]), 0))); !errors.Is(err, ErrSnapshot) {
		t.Error("a byte too many:", err)
	}
	full := newShelf()
	if _, err := Read(bytes.NewReader(b), size, NewWriter(full, full.file, 0)); err == nil ||
		errors.Is(err, ErrSnapshot) {
		t.Error("a full disk:", err)
	}
}

// TestReadKeysInOrder: a list whose keys do not ascend is refused, even if the checksum is correct.
func TestReadKeysInOrder(t *testing.T) {
	for second, want := range map[uint64]error{4: errOrder, 5: errOrder, 6: nil} {
		b := putUints(append([]byte(snapshotMagic), snapshotVersion), 0, 7, 9, 0, 0, 0)
		b = putUints(b, 0, 0, 0, 0, 2, 5, second, 0, 0, 0, 0, 0, 0) // only the list of orphans has items
		if _, err := Load(resum(b)); err != want {
			t.Errorf("%d after 5: %v", second, err)
		}
	}
}

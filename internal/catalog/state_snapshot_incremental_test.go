package catalog

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

// TestSaveTo: a state that was saved by SaveTo is the same as the one in a snapshot, also after leaves were dropped
// from memory. If it needs a newer program, it is refused with an error that says so. Corruption of any byte that
// matters is found.
func TestSaveTo(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	v := m.share(n)
	var names filetree.Batch
	for i := range 300 {
		names.Ops = append(names.Ops, filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Type: filetree.Regular,
			Name: string(rune('a'+i%26)) + string(rune('a'+i/26))})
	}
	for _, r := range m.do(ChangeTree{1, v.ID, 1, names.Encode()}).Tree {
		if r.Status != filetree.OK {
			t.Fatal(r.Status)
		}
	}
	var file bytes.Buffer
	w := filetree.NewWriter(&file, nil, 0)
	off, size, live, err := m.s.SaveTo(w)
	if err != nil || live != int64(file.Len()) || off+int64(size) != live {
		t.Fatal(off, size, live, file.Len(), err)
	}
	open := func(b []byte) (*State, error) {
		return OpenState(&filetree.File{ReaderAt: bytes.NewReader(b), Loaded: new(atomic.Int64)}, b[off:], true)
	}
	s, err := open(file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(snapshot(t, s), snapshot(t, m.s)) || cmp.Diff(m.s.Trees, s.Trees, sameTrees()) != "" {
		t.Fatal("another state came back")
	}
	for i := 0; i < file.Len(); i += 7 {
		b := bytes.Clone(file.Bytes())
		b[i] ^= 2
		if _, err := open(b); !errors.Is(err, ErrSnapshot) && !errors.Is(err, ErrNewer) {
			t.Fatalf("byte %d was changed: %v", i, err)
		}
	}
	newer := m.s.clone()
	newer.Upgraded = Version + 1
	file.Reset()
	if off, _, _, err = newer.SaveTo(filetree.NewWriter(&file, nil, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := open(file.Bytes()); !errors.Is(err, ErrNewer) {
		t.Fatal("a newer program's state:", err)
	}
	if _, _, _, err := m.s.SaveTo(filetree.NewWriter(failing{}, nil, 0)); !errors.Is(err, io.ErrShortWrite) {
		t.Fatal("the disk is full:", err)
	}
}

type failing struct{}

func (failing) Write([]byte) (int, error) { return 0, io.ErrShortWrite }

// TestTreeSpaceUsed: the method returns how full the space for file trees is.
func TestTreeSpaceUsed(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	if used := m.s.TreeSpaceUsed(); used != 0 {
		t.Fatal(used)
	}
	v := m.share(n)
	if used, want := m.s.TreeSpaceUsed(), float64(m.s.Trees[v.ID].Meta())/filetree.MetaForNames; used != want ||
		used <= 0 {
		t.Fatal(used, want)
	}
}

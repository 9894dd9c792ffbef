package share

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/nfs"
)

// still is the bytes of a snapshot. Requests end with err, if that is set.
type still struct {
	b     []byte
	err   atomic.Pointer[error]
	reads atomic.Int64
}

func (s *still) Geometry() block.Geometry {
	return block.Geometry{Size: int64(len(s.b)), Logical: 512, Physical: 4096, MaxLen: 4 << 20}
}

func (s *still) Submit(r *block.Request) {
	s.reads.Add(1)
	switch err := s.err.Load(); {
	case err != nil:
		r.Err = *err
	case r.Op != block.Read || (r.Off|r.Len)%512 != 0 || r.Off+r.Len > int64(len(s.b)):
		r.Err = block.ErrRange
	default:
		copy(r.Data, s.b[r.Off:])
	}
	r.Done(r)
}

// WriteAt implements io.WriterAt for the image of the tree, which is behind the bytes of the share, in two parts.
func (s *still) WriteAt(b []byte, off int64) (int, error) {
	for i := range b {
		at := off + int64(i)
		x := s.parts()[0]
		if at >= x.Len {
			x = s.parts()[1]
		}
		s.b[x.Vol+at-x.File] = b[i]
	}
	return len(b), nil
}

const imageSpace = 8 << 20

// parts returns where the image is. Its second part is in front of the first one.
func (s *still) parts() []filetree.Span {
	begin, first := int64(len(s.b)-imageSpace), int64(3*filetree.Block)
	return []filetree.Span{{File: 0, Vol: begin + imageSpace - first, Len: first},
		{File: first, Vol: begin, Len: imageSpace - first}}
}

// snapshot makes a snapshot of the share as it is, and opens it.
func (w *world) snapshot(confirm func(context.Context) error) (*SnapshotFiles, *still) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &still{b: append(bytes.Clone(w.disk), make([]byte, imageSpace)...)}
	image := filetree.NewImage(s)
	if err := image.Finish(w.tree); err != nil {
		w.t.Fatal(err)
	}
	return s.open(w.t, image.Size(), confirm), s
}

func (s *still) open(t *testing.T, size int64, confirm func(context.Context) error) *SnapshotFiles {
	t.Helper()
	tree, err := OpenTree(s, filetree.ImageParts(s.parts()).Slice(0, size))
	if err != nil {
		t.Fatal(err)
	}
	return OpenSnapshot(SnapshotConfig{Snapshot: ids.New(), Tree: tree, Device: s, Time: time.Unix(5e9, 0),
		Confirm: confirm})
}

func present(context.Context) error { return nil }

// walk returns a description of everything below a directory: names, attributes and contents. Of the numbers of the
// files, it shows only which names belong to the same file.
func walk(t *testing.T, s nfs.Share, dir nfs.Ref, path string, files map[uint64]string) (out []string) {
	t.Helper()
	for cookie, eof := uint64(0), false; !eof; {
		r, err := s.Readdir(t.Context(), dir, cookie, nfs3.Verifier{}, 7)
		if err != nil {
			t.Fatal(err)
		}
		eof = r.EOF
		for _, e := range r.Entries {
			cookie = e.Cookie
			a, name := e.Node.Attr, path+"/"+e.Name
			found, _, err := s.Lookup(t.Context(), dir, e.Name)
			if err != nil || found != e.Node || a.Fileid != e.Node.Ref.Ino {
				t.Fatalf("%s: %v, %+v, not %+v", name, err, found, e.Node)
			}
			if files[a.Fileid] == "" {
				files[a.Fileid] = name
			}
			content := ""
			switch a.Type {
			case nfs3.Regular:
				b := make([]byte, 100_000)
				n := 0
				for eof := false; !eof; {
					r, err := s.Read(t.Context(), e.Node.Ref, uint64(n), b[n:min(n+3000, len(b))])
					if err != nil {
						t.Fatal(name, err)
					}
					n, eof = n+r.N, r.EOF
				}
				content = string(b[:n])
			case nfs3.Symlink:
				if content, _, err = s.Readlink(t.Context(), e.Node.Ref); err != nil {
					t.Fatal(name, err)
				}
			case nfs3.Directory:
				out = append(out, walk(t, s, e.Node.Ref, name, files)...)
			}
			a.Fileid = 0
			out = append(out, fmt.Sprintf("%s is %s: %+v %x", name, files[e.Node.Ref.Ino], a, content))
		}
	}
	return out
}

// TestSnapshotFiles: a snapshot has all files as they were, whatever happens to the share afterwards: with holes,
// truncated files, links, and large directories. No file has the number of a present one.
func TestSnapshotFiles(t *testing.T) {
	w, s, f, c := fixture(t, 64<<20)
	ctx, root := t.Context(), s.Root()
	write(t, s, f, 0, bytes.Repeat([]byte("abc"), 5000))
	write(t, s, f, 60_001, []byte("behind a hole"))
	setSize(t, s, c, f, 61_234)
	dir, err := s.Mkdir(ctx, c.next(), nfs.Name{Dir: root, Name: "dir"}, mode())
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		m, err := s.Create(ctx, c.next(), nfs.Name{Dir: dir.Node.Ref, Name: fmt.Sprint("n", i)},
			nfs.Create{Attr: mode()})
		if err != nil {
			t.Fatal(err)
		}
		write(t, s, m.Node.Ref, 0, fmt.Append(nil, i))
	}
	if _, err := s.Symlink(ctx, c.next(), nfs.Name{Dir: root, Name: "link"}, "dir/n1", mode()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Link(ctx, c.next(), f, nfs.Name{Dir: root, Name: "g"}); err != nil {
		t.Fatal(err)
	}
	s.Close(nil) // commits nothing, so some files are still marked: the snapshot gives them a time of its own
	if s, err = w.lead(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(nil) })
	numbers, old := map[uint64]string{}, map[uint64]string{}
	before := walk(t, s, root, "", numbers)
	p, _ := w.snapshot(present)
	write(t, s, f, 0, []byte("xyz"))
	if _, err := s.Remove(ctx, c.next(), nfs.Name{Dir: dir.Node.Ref, Name: "n7"}); err != nil {
		t.Fatal(err)
	}
	setSize(t, s, c, f, 0)
	got := walk(t, p, p.Root(), "", old)
	if len(got) != len(before) {
		t.Fatalf("%d names, not %d", len(got), len(before))
	}
	for i := range got {
		if got[i] != before[i] {
			t.Fatalf("%.300s\nwas\n%.300s", got[i], before[i])
		}
	}
	for ino, name := range old {
		if ino <= nfs.SnapshotInodes || ino >= 1<<63 || numbers[p.LiveRef(nfs.Ref{Ino: ino}).Ino] != name {
			t.Errorf("%s has the number %x", name, ino)
		}
	}
	if other := ids.New(); SnapshotRoot(other) == SnapshotRoot(p.cfg.Snapshot) ||
		SnapshotRoot(p.cfg.Snapshot) != p.Root().Ino {
		t.Error("wrong numbers")
	}
	up, err := p.PeekName(p.Root(), "..")
	if err != nil || up.Ref != p.Root() {
		t.Error(up, err)
	}
	st, err := p.Statfs(ctx)
	if err != nil || st.Free != 0 || st.Avail != 0 || st.Total == 0 || st.Files != uint64(len(numbers))+1 {
		t.Errorf("%+v, %v", st, err)
	}
	if _, err := p.Remove(ctx, c.next(), nfs.Name{Dir: p.Root(), Name: "f"}); err != nfs3.ErrROFS {
		t.Error(err)
	}
}

// TestPastTimes: a file that was being written at the time of the snapshot has that time.
func TestPastTimes(t *testing.T) {
	w, s, f, _ := fixture(t, 16<<20)
	write(t, s, f, 0, nonZero(8192))
	write(t, s, f, 0, nonZero(4096)) // within the file: it is marked
	p, _ := w.snapshot(present)
	old, err := p.PeekName(p.Root(), "f")
	if err != nil || old.Attr.Mtime != nfs3.TimeOf(time.Unix(5e9, 0)) || old.Attr.Ctime != old.Attr.Mtime {
		t.Fatalf("%+v, %v", old.Attr, err)
	}
}

// TestPastErrors: what clients are told if a snapshot cannot be read.
func TestPastErrors(t *testing.T) {
	w, s, f, _ := fixture(t, 16<<20)
	write(t, s, f, 0, []byte("abc"))
	var deleted atomic.Bool
	p, disk := w.snapshot(func(context.Context) error {
		if deleted.Load() {
			return nfs3.ErrStale
		}
		return nil
	})
	old, err := p.PeekName(p.Root(), "f")
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 3)
	read := func() error { _, err := p.Read(t.Context(), old.Ref, 0, b); return err }
	ended := fmt.Errorf("the mirror: %w", block.ErrEnded)
	for _, c := range []struct{ err, want error }{{nil, nil}, {block.ErrHeld, nfs3.ErrJukebox},
		{block.ErrMedium, nfs3.ErrIO}, {ended, ended}} {
		disk.err.Store(nil)
		if c.err != nil {
			disk.err.Store(&c.err)
		}
		if err := read(); !errors.Is(err, c.want) || err != nil && c.want == nil {
			t.Errorf("%v: %v, not %v", c.err, err, c.want)
		}
	}
	deleted.Store(true)
	disk.err.Store(&block.ErrMedium)
	if err := read(); err != nfs3.ErrStale {
		t.Error("a deleted snapshot:", err)
	}
	if _, err := p.Getattr(t.Context(), old.Ref); err != nfs3.ErrStale {
		t.Error("a deleted snapshot:", err)
	}
}

// TestSnapshotFilesBrokenTree: a tree that cannot be read never looks like an empty one. The next time, it can be
// opened again.
func TestSnapshotFilesBrokenTree(t *testing.T) {
	w, s, _, c := fixture(t, 16<<20)
	names := make([]string, 2000)
	for i := range names {
		names[i] = fmt.Sprint(ids.New(), ids.New(), ids.New()) // cannot be compressed well
		if _, err := s.Create(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: names[i]},
			nfs.Create{Attr: mode()}); err != nil {
			t.Fatal(err)
		}
	}
	p, disk := w.snapshot(present)
	disk.err.Store(&block.ErrHeld)
	missing := 0
	for i, name := range names {
		switch _, err := p.PeekName(p.Root(), name); err {
		case nil:
		case nfs3.ErrJukebox:
			missing++
		default:
			t.Fatal(i, err)
		}
	}
	if missing == 0 || !errors.Is(p.Err(), block.ErrHeld) {
		t.Fatal("nothing had to be read:", p.Err())
	}
	if _, err := p.Readdir(t.Context(), p.Root(), 0, nfs3.Verifier{}, 100); err != nfs3.ErrJukebox {
		t.Error(err)
	}
}

// TestSnapshotFilesMemory: the parts of a tree that were not used lately do not stay in memory.
func TestSnapshotFilesMemory(t *testing.T) {
	w, s, _, c := fixture(t, 16<<20)
	for i := range 4000 {
		if _, err := s.Create(t.Context(), c.next(), nfs.Name{Dir: s.Root(), Name: fmt.Sprint(i)},
			nfs.Create{Attr: mode()}); err != nil {
			t.Fatal(err)
		}
	}
	p, disk := w.snapshot(present)
	if n := disk.reads.Load(); n > 10 {
		t.Errorf("it takes %d reads to open a snapshot", n)
	}
	if n := len(walk(t, p, p.Root(), "", map[uint64]string{})); n != 4001 {
		t.Fatal(n, " files")
	}
	for range 2 * forgetAfter {
		if _, err := p.Peek(p.Root()); err != nil {
			t.Fatal(err)
		}
	}
	if kept := p.tree.Evict(nil); kept > 32<<10 {
		t.Errorf("%d bytes of the tree are in memory", kept)
	}
}

// TestPastLocks: programs may take shared locks.
func TestPastLocks(t *testing.T) {
	w, _, _, c := fixture(t, 16<<20)
	p, _ := w.snapshot(present)
	f, err := p.PeekName(p.Root(), "f")
	if err != nil {
		t.Fatal(err)
	}
	l := rangelock.Lock{Len: 1}
	if held, err := p.Lock(t.Context(), c.next(), f.Ref, l); held != nil || err != nil {
		t.Error(held, err)
	}
	if err := p.Unlock(t.Context(), c.next(), f.Ref, l); err != nil {
		t.Error(err)
	}
	l.Exclusive = true
	if _, err := p.Lock(t.Context(), c.next(), f.Ref, l); err != nfs3.ErrROFS {
		t.Error(err)
	}
	if _, err := p.Lock(t.Context(), c.next(), nfs.Ref{Ino: 5}, rangelock.Lock{Len: 1}); err != nfs3.ErrStale {
		t.Error(err)
	}
}

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// share is a catalog with one share, whose files are made and removed.
type share struct {
	r      *rand.Rand
	volume ids.Volume
	state  *catalog.State
	made   int // the number of files
}

func newShare(seed uint64) *share {
	s := &share{r: rand.New(rand.NewPCG(seed, 9)), volume: ids.Volume{7}, state: catalog.Empty()}
	s.state.Upgraded, s.state.Index = catalog.JournalSince, 10
	s.state.Volumes[s.volume] = catalog.Volume{ID: s.volume, Name: "share", Share: true, Size: 1 << 30,
		InSync: []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}}}}
	s.state.Trees = map[ids.Volume]*filetree.Tree{s.volume: filetree.New(1<<30, 7, 1000)}
	return s
}

// change makes or removes n files.
func (s *share) change(t *testing.T, n int, remove bool) {
	t.Helper()
	next := *s.state
	next.Index++
	next.Trees = maps.Clone(next.Trees)
	for ; n > 0; n -= 100 {
		var b filetree.Batch
		for range min(n, 100) {
			if remove {
				s.made--
				b.Ops = append(b.Ops, filetree.Op{Kind: filetree.Remove, Dir: filetree.Root,
					Name: fmt.Sprint("file", s.made)})
			} else {
				b.Ops = append(b.Ops, filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Type: filetree.Regular,
					Name:  fmt.Sprint("file", s.made),
					Reply: filetree.Key{byte(s.r.Int()), byte(s.made), byte(s.made >> 8)}})
				s.made++
			}
		}
		tree, results := next.Trees[s.volume].Apply(b, 1<<40)
		for _, r := range results {
			if r.Status != filetree.OK {
				t.Fatal(r.Status)
			}
		}
		next.Trees[s.volume] = tree
	}
	s.state = &next
}

func whole(t *testing.T, s *catalog.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := catalog.WriteSnapshot(&b, s); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func snap(t *testing.T, s *store, st *catalog.State, loaded *atomic.Int64) error {
	t.Helper()
	k, err := snapshotStore{s}.Create(1, st.Index, 1, raft.Configuration{}, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	return k.(*snapshotSink).saveIncremental(st, loaded)
}

func treeFiles(t *testing.T, dir string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, treesPrefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestSnapshotCrashes simulates a crash at each step of an incremental snapshot. The next start finds either the
// former snapshot or the new one, complete, and removes what interrupted attempts have left.
func TestSnapshotCrashes(t *testing.T) {
	t.Parallel()
	fresh, appended := 0, 0
	seeds := 3
	if testing.Short() {
		seeds = 1
	}
	for seed := range uint64(seeds) {
		w, dir, loaded := newShare(seed), t.TempDir(), new(atomic.Int64)
		s, err := openStore(catalogPath(dir))
		if err != nil {
			t.Fatal(err)
		}
		w.change(t, 5000, false)
		if err := snap(t, s, w.state, loaded); err != nil {
			t.Fatal(err)
		}
		for step := range 8 {
			before, was := readDisk(t, dir), whole(t, w.state)
			w.change(t, 100+w.r.IntN(w.made/2), step > 4)
			if step == 4 { // as if most of the file were unused
				s.trees.at.Live = 1
				s.trees.at.End += treesWaste
				if err := os.Truncate(treesPath(dir, s.trees.at.File), s.trees.at.End); err != nil {
					t.Fatal(err)
				}
			}
			if err := snap(t, s, w.state, loaded); err != nil {
				t.Fatal(err)
			}
			after, now := readDisk(t, dir), whole(t, w.state)
			// The transaction decides which snapshot counts. What was written before it may be on the disk completely
			// or in part.
			torn := disk{"catalog.db": before["catalog.db"]}
			for name, b := range after {
				if old, had := before[name]; name != "catalog.db" {
					cut := len(old) + w.r.IntN(len(b)-min(len(old), len(b))+1)
					torn[name] = slices.Clone(b[:min(cut, len(b))])
					if !had {
						fresh++
					} else {
						appended++
					}
				}
			}
			for name, b := range before {
				if _, there := after[name]; !there {
					torn[name] = b
				}
			}
			left := maps.Clone(before) // as if the former file had not been removed
			maps.Copy(left, after)
			for name, c := range map[string]struct {
				disk disk
				want []byte
			}{"before the transaction": {torn, was}, "after it": {left, now}} {
				o, err := c.disk.open(t)
				if err != nil {
					t.Fatal(err)
				}
				f := newFSM(func() {}, nil)
				if _, err := o.verifyAndRestore(f); err != nil {
					t.Fatalf("seed %d, step %d, %s: %v", seed, step, name, err)
				}
				if !bytes.Equal(whole(t, f.state.Load()), c.want) {
					t.Fatalf("seed %d, step %d, %s: another state", seed, step, name)
				}
				if err := o.sweepTrees(); err != nil {
					t.Fatal(err)
				}
				if files := treeFiles(t, o.dir()); len(files) != 1 {
					t.Fatalf("%d files for one snapshot: %v", len(files), files)
				}
				o.close()
			}
		}
		s.close()
	}
	if fresh < seeds || appended < 4*seeds {
		t.Fatalf("%d new files, %d longer ones: the test is blind", fresh, appended)
	}
}

// TestIncrementalSnapshots: an incremental snapshot writes an amount that depends on the size of the change, and its
// file has a size that depends on the state. A failed transaction does no harm. A newer snapshot from the leader
// replaces this node's.
func TestIncrementalSnapshots(t *testing.T) {
	t.Parallel()
	w, dir, loaded := newShare(1), t.TempDir(), new(atomic.Int64)
	s, err := openStore(catalogPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { s.close() }()
	w.change(t, 30_000, false)
	if err := snap(t, s, w.state, loaded); err != nil {
		t.Fatal(err)
	}
	size := s.trees.at.End
	w.change(t, 100, false)
	if err := snap(t, s, w.state, loaded); err != nil {
		t.Fatal(err)
	}
	if more := s.trees.at.End - size; more > size/3 || size < 500_000 {
		t.Fatalf("100 files more: %d bytes, after %d for 30000", more, size)
	}
	// Another node is sent exactly what the previous release would make of the same state.
	list, err := snapshotStore{s}.List()
	if err != nil {
		t.Fatal(err)
	}
	m, r, err := snapshotStore{s}.Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	former := whole(t, w.state)
	w.change(t, 30_000, true)
	for range 3 { // the file is replaced and removed while it is being sent
		w.change(t, 10, false)
		s.trees.at.Live = min(s.trees.at.Live, 1)
		s.trees.at.End += treesWaste + 1
		if err := snap(t, s, w.state, loaded); err != nil {
			t.Fatal(err)
		}
	}
	if b, err := io.ReadAll(r); err != nil || !bytes.Equal(b, former) || m.Size != int64(len(b)) {
		t.Fatal("what is sent is another state", len(b), len(former), m.Size, err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	// The file still has the answers to 30000 calls.
	if s.trees.at.End > 2_000_000 || len(treeFiles(t, dir)) != 1 {
		t.Fatalf("%d bytes for %d files; %v", s.trees.at.End, w.made, treeFiles(t, dir))
	}
	// A transaction that failed may be on the disk all the same. So the file that it names is not written to again,
	// and is not sent to other nodes.
	unsure, err := s.saveTrees(w.state, loaded)
	if err != nil {
		t.Fatal(err)
	}
	was, broken := s.trees.at, errors.New("the disk refuses")
	if err := s.commit(unsure, func(*bbolt.Tx) error { return broken }); !errors.Is(err, broken) || s.trees.at != was {
		t.Fatal(err, s.trees.at, was)
	}
	next, err := s.saveTrees(w.state, loaded)
	if err != nil || next.next.at.File == unsure.next.at.File || next.next.at.File == was.File {
		t.Fatal("what a snapshot may name is written to", err)
	}
	s.trees.at.End++
	if list, err = (snapshotStore{s}).List(); err != nil {
		t.Fatal(err)
	}
	if _, _, err := (snapshotStore{s}).Open(list[0].ID); err == nil {
		t.Fatal("another state than the snapshot's is sent")
	}
	s.trees.at.End--
	for _, f := range treeFiles(t, dir) {
		if f != treesPath(dir, was.File) {
			os.Remove(f)
		}
	}
	late, err := s.saveTrees(w.state, loaded)
	if err != nil {
		t.Fatal(err)
	}
	b := whole(t, w.state)
	if err := begin(t, s, w.state.Index+5, b).Close(); err != nil {
		t.Fatal(err)
	}
	if err := s.commit(late, nil); !errors.Is(err, errSuperseded) {
		t.Fatal("an older snapshot takes the place of the leader's:", err)
	}
	current(t, s, w.state.Index+5, b)
	if files := treeFiles(t, dir); len(files) != 0 {
		t.Fatal("files that nobody needs:", files)
	}
}

// TestTreeCompaction: after everything was deleted, the file of the trees is too large, until the next snapshot
// replaces it.
func TestTreeCompaction(t *testing.T) {
	t.Parallel()
	w, dir, loaded := newShare(1), t.TempDir(), new(atomic.Int64)
	s, err := openStore(catalogPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	w.change(t, 30_000, false)
	if err := snap(t, s, w.state, loaded); err != nil {
		t.Fatal(err)
	}
	s.trees.at.End += treesWaste // as if there had been more changes
	if s.needsTreeCompaction(w.state) {
		t.Fatalf("%d bytes are too large for %d files", s.trees.at.End, w.made)
	}
	next := *w.state
	next.Index++
	next.Volumes, next.Trees = nil, nil
	if !s.needsTreeCompaction(&next) {
		t.Fatal("a file of trees, and none is left")
	}
	if err := snap(t, s, &next, loaded); err != nil {
		t.Fatal(err)
	}
	if size := s.trees.at.End; s.needsTreeCompaction(&next) || size > 1<<20 || len(treeFiles(t, dir)) != 1 {
		t.Fatalf("%d bytes for nothing: %v", size, treeFiles(t, dir))
	}
}

// TestSnapshotCorruption: if a file of trees is corrupt, truncated or missing, the catalog counts as corrupt.
func TestSnapshotCorruption(t *testing.T) {
	w, dir := newShare(1), t.TempDir()
	s, err := openStore(catalogPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	w.change(t, 300, false)
	if err := snap(t, s, w.state, new(atomic.Int64)); err != nil {
		t.Fatal(err)
	}
	s.close()
	d := readDisk(t, dir)
	name := filepath.Base(treeFiles(t, dir)[0])
	good := d[name]
	bad := slices.Clone(good)
	bad[s.trees.at.Root-10] ^= 1 // a byte of a node
	for what, b := range map[string][]byte{"damaged": bad, "cut": good[:len(good)-1], "missing": nil} {
		if d[name] = b; b == nil {
			delete(d, name)
		}
		o, err := d.open(t)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := o.verifyAndRestore(newFSM(func() {}, nil)); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("a file that is %s: %v", what, err)
		}
	}
}

// TestEvictLeaves: leaves are evicted when they take too much memory, and commands still work after that.
func TestEvictLeaves(t *testing.T) {
	t.Parallel()
	w, dir := newShare(1), t.TempDir()
	s, err := openStore(catalogPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	f := newFSM(func() {}, nil)
	f.leafCacheLimit = 1 << 20
	w.change(t, 30_000, false)
	if err := snap(t, s, w.state, &f.loaded); err != nil {
		t.Fatal(err)
	}
	f.state.Store(w.state)
	if f.loaded.Load() < 3<<20 {
		t.Fatalf("%d bytes for 30000 files: the test is blind", f.loaded.Load())
	}
	f.evictLeaves()
	kept := int64(0)
	for _, tree := range w.state.Trees {
		kept += tree.Evict(nil)
	}
	if kept > f.leafCacheLimit/2 {
		t.Fatalf("%d bytes stay, and there is room for %d", kept, f.leafCacheLimit)
	}
	w.change(t, 1000, true)
	if err := w.state.Trees[w.volume].Check(); err != nil {
		t.Fatal(err)
	}
}

// TestTrailingBytes: an incremental snapshot costs this disk little, but another node would be sent the whole state.
// So the log keeps as much for nodes that are behind as with a whole snapshot, and at least what may be in flight to a
// node.
func TestTrailingBytes(t *testing.T) {
	w, f := newShare(1), newFSM(func() {}, nil)
	under := int64((raft.DefaultMaxRPCsInFlight+1)*raft.DefaultConfig().MaxAppendEntries) * 64 << 10
	if f.trailingBytes() < under {
		t.Fatalf("%d bytes of the log are kept, and %d may be under way", f.trailingBytes(), under)
	}
	tree := w.state.Trees[w.volume]
	for i := range 20 {
		var b filetree.Batch
		for j := range 100 {
			b.Ops = append(b.Ops, filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Type: filetree.Symlink,
				Name: fmt.Sprint(i, "-", j), Name2: strings.Repeat("x", filetree.MaxTarget)})
		}
		tree, _ = tree.Apply(b, 1<<40)
	}
	for i := range byte(40) {
		v := w.state.Volumes[w.volume]
		v.ID = ids.Volume{i}
		w.state.Volumes[v.ID], w.state.Trees[v.ID] = v, tree
	}
	f.state.Store(w.state)
	size := countingWriter{w: io.Discard}
	if err := catalog.WriteSnapshot(&size, w.state); err != nil {
		t.Fatal(err)
	}
	if f.trailingBytes() < size.bytes/snapshotSizeDivisor || size.bytes/snapshotSizeDivisor < minTrailingBytes {
		t.Fatalf("%d bytes of the log are kept beside a snapshot of %d", f.trailingBytes(), size.bytes)
	}
}

// TestTreesOfAnother: reading a catalog that was reverted removes no files of the newer catalog that it has replaced.
// The older one may be refused, and the newer one may be put there again.
func TestTreesOfAnother(t *testing.T) {
	w, dir := newShare(1), t.TempDir()
	path := catalogPath(dir)
	look := func(then func(s *store)) *catalog.State {
		t.Helper()
		s, err := openStore(path)
		if err != nil {
			t.Fatal(err)
		}
		f := newFSM(func() {}, nil)
		if _, err := s.verifyAndRestore(f); err != nil {
			t.Fatal(err)
		}
		then(s)
		if err := s.close(); err != nil {
			t.Fatal(err)
		}
		return f.state.Load()
	}
	look(func(s *store) {
		if err := begin(t, s, w.state.Index, whole(t, w.state)).Close(); err != nil {
			t.Fatal(err)
		}
	})
	old := readDisk(t, dir)["catalog.db"]
	w.change(t, 300, false)
	look(func(s *store) {
		if err := snap(t, s, w.state, new(atomic.Int64)); err != nil {
			t.Fatal(err)
		}
	})
	right := readDisk(t, dir)["catalog.db"]
	for _, b := range [][]byte{old, right} {
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := look(func(*store) {}); bytes.Equal(b, right) && !bytes.Equal(whole(t, got), whole(t, w.state)) {
			t.Fatal("another state")
		}
	}
}

// TestFullTrees: if the disk is full, a snapshot frees the space that it has taken, and the former snapshot stays
// complete.
func TestFullTrees(t *testing.T) {
	// The limit holds for the whole process, so it would also hit the log that `go test` keeps for its cache.
	if os.Getenv("FULL_TREES_CHILD") == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFullTrees$")
		child.Env = append(os.Environ(), "FULL_TREES_CHILD=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("expected the test to pass in a process of its own, got %v:\n%s", err, out)
		}

		return
	}

	w, dir, loaded := newShare(1), t.TempDir(), new(atomic.Int64)
	s, err := openStore(catalogPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	w.change(t, 20_000, false)
	if err := snap(t, s, w.state, loaded); err != nil {
		t.Fatal(err)
	}
	want, end := whole(t, w.state), s.trees.at.End
	w.change(t, 30_000, false)
	signal.Ignore(syscall.SIGXFSZ)
	defer signal.Reset(syscall.SIGXFSZ)
	var was syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &was); err != nil {
		t.Fatal(err)
	}
	full := was
	full.Cur = uint64(end) + 100_000
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &full); err != nil {
		t.Fatal(err)
	}
	_, err = s.saveTrees(w.state, loaded)
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &was); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(err, syscall.EFBIG) {
		t.Fatal("it was written:", err)
	}
	if info, err := os.Stat(treesPath(dir, s.trees.at.File)); err != nil || info.Size() != end {
		t.Fatalf("the file has %d bytes, and %d count; %v", info.Size(), end, err)
	}
	current := newFSM(func() {}, nil)
	if _, err := s.verifyAndRestore(current); err != nil || !bytes.Equal(whole(t, current.state.Load()), want) {
		t.Fatal("the former snapshot is another", err)
	}
}

// TestRootOfAnAttempt: a failed attempt may have left a root in the place of the snapshot's root. That root is valid
// but belongs to another state, and must be noticed.
func TestRootOfAnAttempt(t *testing.T) {
	w, dir, loaded := newShare(1), t.TempDir(), new(atomic.Int64)
	s, err := openStore(catalogPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	w.change(t, 300, false)
	if err := snap(t, s, w.state, loaded); err != nil {
		t.Fatal(err)
	}
	next := *w.state
	next.Index++
	if _, err := s.saveTrees(&next, loaded); err != nil {
		t.Fatal(err)
	}
	attempt := readDisk(t, dir)
	next.Index++
	if err := snap(t, s, &next, loaded); err != nil {
		t.Fatal(err)
	}
	s.close()
	d := readDisk(t, dir)
	for _, c := range []struct {
		trees disk
		want  error
	}{{d, nil}, {attempt, ErrCorrupt}} {
		name := filepath.Base(treeFiles(t, dir)[0])
		o, err := disk{"catalog.db": d["catalog.db"], name: c.trees[name]}.open(t)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := o.verifyAndRestore(newFSM(func() {}, nil)); !errors.Is(err, c.want) {
			t.Fatalf("%v, not %v", err, c.want)
		}
	}
}

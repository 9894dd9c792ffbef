package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// This file stores incremental snapshots. Their file contains the B+ tree nodes of the shares' file trees. Each Raft
// snapshot appends its new tree nodes, and then its root, which holds the rest of the catalog's state (DESIGN.md,
// docs/dev/FORMATS.md).

// treesLocation describes the part of such a file that belongs to a snapshot. It is stored with the snapshot's
// description.
type treesLocation struct {
	File uint64 `json:"File"` // the file's name is "trees." and this number in 16 hexadecimal digits
	End  int64  `json:"End"`  // offset in bytes; what follows it does not belong to the snapshot
	Root int64  `json:"Root"` // offset of the root
	Size int    `json:"Size"` // length of the root in bytes
	// Sum is the CRC at the end of the root. It distinguishes this root from one that another attempt has written at
	// the same offset.
	Sum  uint32 `json:"Sum"`
	Live int64  `json:"Live"` // how many bytes of the file the snapshot uses
}

const (
	treesPrefix = "trees."
	treesAlign  = 4096      // each snapshot begins at a multiple of this, so that no two share a page of the file
	treesFlush  = 4 << 20   // bytes between two flushes, so that Raft log writes wait little
	treesWaste  = 4 << 20   // the file is compacted if its dead bytes exceed the live ones by this
	maxRoot     = 256 << 20 // largest root in bytes
)

func treesPath(dir string, file uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%s%016x", treesPrefix, file))
}

// treeStore is the open file of the newest incremental snapshot. It is never closed explicitly, because older states
// may still have leaves in it. The Go runtime closes it when nothing refers to it.
type treeStore struct {
	at    treesLocation  // the part of the file that the snapshot uses
	nodes *filetree.File // the file as package filetree reads it
	disk  *treesFile     // the file itself
}

// treesFile is the open file of an incremental snapshot. Its reads are registered as pending I/O in the store, because
// a client waits for each leaf, and the disk watchdog must notice a disk that does not answer.
type treesFile struct {
	*os.File
	watched func() func()         // store.trackPendingIO
	failed  atomic.Pointer[error] // the first error of a read
}

func (f *treesFile) ReadAt(b []byte, off int64) (int, error) {
	defer f.watched()()
	n, err := f.File.ReadAt(b, off)
	if err != nil && !errors.Is(err, io.EOF) {
		f.failed.CompareAndSwap(nil, &err)
	}
	return n, err
}

func (s *store) newTrees(f *os.File, at treesLocation, loaded *atomic.Int64) *treeStore {
	disk := &treesFile{File: f, watched: s.trackPendingIO}
	return &treeStore{at: at, disk: disk, nodes: &filetree.File{ReaderAt: disk, Loaded: loaded}}
}

// openTrees opens the file that a snapshot names and reads the snapshot from it. It returns ErrCorrupt,
// catalog.ErrNewer, or the disk's error.
func (s *store) openTrees(at treesLocation, loaded *atomic.Int64) (*treeStore, *catalog.State, error) {
	path := treesPath(s.dir(), at.File)
	f, err := ownfile.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil, fmt.Errorf("the snapshot: %w: %w", ErrCorrupt, err)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("opening the snapshot: %w", err)
	}
	// Walking the trees reads the file in random order. So the whole file is first read sequentially into the page
	// cache, which is faster on a disk.
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_SEQUENTIAL)
	if _, err := io.CopyN(io.Discard, struct{ io.Reader }{f}, at.End); err != nil && !errors.Is(err, io.EOF) {
		f.Close()
		return nil, nil, fmt.Errorf("reading the snapshot: %w", err)
	}
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM)
	t := s.newTrees(f, at, loaded)
	state, err := t.open(true)
	if err != nil {
		f.Close()
		if broken := t.disk.failed.Load(); broken != nil { // a read error is no evidence that the data is corrupt
			return nil, nil, fmt.Errorf("reading the snapshot: %w", *broken)
		}
		if errors.Is(err, catalog.ErrNewer) {
			return nil, nil, err
		}
		return nil, nil, fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	return t, state, nil
}

// open reads the catalog's state from the snapshot's file. If the parameter check is true, it also verifies every B+
// tree node that the state uses.
func (t *treeStore) open(check bool) (*catalog.State, error) {
	if t.at.Size < 0 || t.at.Size > maxRoot {
		return nil, fmt.Errorf("the snapshot: %w: a root of %d bytes", ErrCorrupt, t.at.Size)
	}
	root := make([]byte, t.at.Size)
	if _, err := t.nodes.ReadAt(root, t.at.Root); err != nil {
		return nil, fmt.Errorf("reading the snapshot: %w", err)
	}
	if n := len(root) - 4; n < 0 || binary.BigEndian.Uint32(root[n:]) != t.at.Sum {
		return nil, fmt.Errorf("the snapshot: %w: another root is in its place", ErrCorrupt)
	}
	return catalog.OpenState(t.nodes, root, check)
}

// appender writes to a file from an offset on, and flushes it at intervals.
type appender struct {
	f       *os.File
	off     int64
	buf     []byte
	flushed int64
	sum     uint32        // the last 4 bytes that were written
	watched func() func() // store.trackPendingIO, if Raft waits for the writes; otherwise nil
}

func (a *appender) Write(b []byte) (int, error) {
	a.buf = append(a.buf, b...)
	a.sum = binary.BigEndian.Uint32(a.buf[len(a.buf)-4:]) // each write is longer than 4 bytes
	if len(a.buf) < partSize {
		return len(b), nil
	}
	return len(b), a.write()
}

func (a *appender) write() error {
	if a.watched != nil {
		defer a.watched()()
	}
	n, err := a.f.WriteAt(a.buf, a.off)
	a.off += int64(n)
	a.buf = a.buf[:0]
	if err == nil && a.off-a.flushed >= treesFlush {
		err = a.flush()
	}
	return err
}

func (a *appender) flush() error {
	if a.watched != nil {
		defer a.watched()()
	}
	a.flushed = a.off
	return unix.Fdatasync(int(a.f.Fd()))
}

// isMostlyUnused tells whether more than half of the file would be dead space after a snapshot of st. It looks at st,
// because that state may be much smaller than the last snapshot.
func (t *treeStore) isMostlyUnused(st *catalog.State) bool {
	// TreeMeta is an upper bound for the size of the tree nodes.
	need := min(t.at.Live, st.TreeMeta()+int64(t.at.Size))
	return t.at.End-need > need+treesWaste
}

// needsTreeCompaction tells whether the file of the newest snapshot is so much larger than the state that a new
// snapshot should be taken to replace the file.
func (s *store) needsTreeCompaction(st *catalog.State) bool {
	s.log.Lock()
	defer s.log.Unlock()
	return s.trees != nil && s.trees.isMostlyUnused(st)
}

// pendingSnapshot is a snapshot that is written, but takes effect only when commit is called.
type pendingSnapshot struct {
	was, next *treeStore // the file of the former snapshot (nil if none), and that of the new one
	w         *filetree.Writer
	// isReceived says that the snapshot comes from the leader. It builds on no former one, and so replaces whichever is
	// the newest when it is committed.
	isReceived bool
}

// saveTrees appends the state's new B+ tree nodes to the file of the former snapshot. If more than half of that file
// would be unused, it writes all nodes to a new file. Afterwards the nodes are durable, but no snapshot refers to them
// yet.
func (s *store) saveTrees(st *catalog.State, loaded *atomic.Int64) (*pendingSnapshot, error) {
	s.log.Lock()
	d := &pendingSnapshot{was: s.trees}
	fresh := d.was == nil || s.unsure || d.was.isMostlyUnused(st)
	s.log.Unlock()
	var err error
	if fresh {
		err = d.writeNewFile(s, loaded, nil, func(*filetree.Writer) (*catalog.State, error) { return st, nil })
	} else {
		next := *d.was
		d.next = &next
		var f *os.File
		if f, err = ownfile.OpenFile(treesPath(s.dir(), next.at.File), os.O_WRONLY, 0); err == nil {
			// After a failed write the file is truncated to its former end, to free the space: the disk may be full.
			if err = d.write(d.beginWriting(f), st); err != nil {
				err = errors.Join(err, f.Truncate(d.was.at.End))
			}
			err = errors.Join(err, f.Close())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("writing a snapshot: %w", err)
	}
	return d, nil
}

// writeNewFile writes the snapshot to a new file, which it removes again after an error. The function state returns
// what is to be saved, and may write leaves of it beforehand. The parameter watched is for appender.watched.
func (d *pendingSnapshot) writeNewFile(s *store, loaded *atomic.Int64, watched func() func(),
	state func(*filetree.Writer) (*catalog.State, error)) error {
	at := treesLocation{File: newRun(0).run}
	f, err := ownfile.OpenFile(treesPath(s.dir(), at.File), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	d.next = s.newTrees(f, at, loaded)
	a := d.beginWriting(f)
	a.watched = watched
	st, err := state(d.w)
	if err == nil {
		err = errors.Join(d.write(a, st), ownfile.SyncDir(s.dir()))
	}
	if err != nil {
		return errors.Join(err, d.cancel(s), f.Close())
	}
	return nil
}

// beginWriting makes d.w, which appends to f.
func (d *pendingSnapshot) beginWriting(f *os.File) *appender {
	a := &appender{f: f, off: (d.next.at.End + treesAlign - 1) / treesAlign * treesAlign}
	d.w = filetree.NewWriter(a, d.next.nodes, a.off)
	return a
}

func (d *pendingSnapshot) write(a *appender, st *catalog.State) error {
	at := &d.next.at
	var err error
	if at.Root, at.Size, at.Live, err = st.SaveTo(d.w); err != nil {
		return err
	}
	at.End, at.Sum = d.w.Off(), a.sum
	return errors.Join(a.write(), a.flush())
}

// cancel removes the new file, if there is one. Nothing refers to it.
func (d *pendingSnapshot) cancel(s *store) error {
	if d.next == nil || d.was != nil && d.was.at.File == d.next.at.File {
		return nil
	}
	return ownfile.Remove(treesPath(s.dir(), d.next.at.File))
}

// commit runs the transaction f, which makes the pending snapshot the newest one.
func (s *store) commit(d *pendingSnapshot, f func(tx *bbolt.Tx) error) error {
	s.log.Lock()
	defer s.log.Unlock()
	if d.isReceived {
		d.was = s.trees
	}
	// A snapshot from the leader has meanwhile replaced the snapshot on which d builds, so d is discarded.
	if s.trees != d.was {
		return errors.Join(errSuperseded, d.cancel(s))
	}
	if err := s.transact(f); errors.Is(err, errSuperseded) {
		return errors.Join(err, d.cancel(s))
	} else if err != nil { // the transaction may be on disk all the same, so both files stay
		s.unsure = true
		return err
	}
	s.trees, s.unsure = d.next, false
	d.w.Done()
	if d.was != nil && d.was.at.File != d.next.at.File {
		_ = ownfile.Remove(treesPath(s.dir(), d.was.at.File)) // if this fails, the next start removes the file
	}
	return nil
}

// dropTrees removes the file of the former snapshot after a full snapshot has replaced that incremental one. The caller
// holds the mutex s.log.
func (s *store) dropTrees() {
	if s.trees != nil {
		_ = ownfile.Remove(treesPath(s.dir(), s.trees.at.File)) // if this fails, the next start removes the file
		s.trees = nil
	}
}

// sweepTrees removes the files of incremental snapshots, except that of the current snapshot. Failed attempts and
// crashes have left them behind.
func (s *store) sweepTrees() error {
	names, err := filepath.Glob(filepath.Join(s.dir(), treesPrefix+strings.Repeat("[0-9a-f]", 16)))
	for _, n := range names {
		if s.trees == nil || n != treesPath(s.dir(), s.trees.at.File) {
			err = errors.Join(err, ownfile.Remove(n))
		}
	}
	return err
}

// stream returns the incremental snapshot as a full one, in the format that all releases know. It is encoded while the
// reader reads it.
func (t *treeStore) stream() (size int64, _ io.ReadCloser, err error) {
	st, err := t.open(false)
	if err != nil {
		return 0, nil, err
	}
	n := countingWriter{w: io.Discard}
	if err := catalog.WriteSnapshot(&n, st); err != nil {
		return 0, nil, err
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(catalog.WriteSnapshot(w, st)) }() // ends when r is read to the end or closed
	return n.bytes, r, nil
}

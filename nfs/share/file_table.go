package share

import (
	"sync"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

// These constants limit the entries in fileTable that no call is using. Above maxIdle such entries, an entry is dropped
// when its last user leaves, if it has no pending work. Above maxQuiet, it is dropped even if the file's space past EOF
// still has to be trimmed. Space that an older release has allocated past EOF then stays allocated until the file is
// changed again. The entry of a file with uncommitted times (fileState.marked) is not dropped; the tree limits the
// number of those files.
const (
	maxIdle  = 4096
	maxQuiet = 1 << 16
)

// fileTable holds this leader's in-memory state of files: everything that is not in the catalog's file tree.
type fileTable struct {
	mu    sync.Mutex // guards what follows
	files map[uint64]*fileState
	idle  int // number of files without users
}

func (t *fileTable) init() { t.files = map[uint64]*fileState{} }

// fileState is this leader's in-memory state of one file: everything that is not in the catalog's file tree.
type fileState struct {
	ino       uint64
	rangeLock fileRangeLock

	users int // calls that use it; guarded by fileTable.mu

	mu sync.Mutex // guards what follows
	// marked means that the tree flags the file as having times that are not committed yet. Its mtime and ctime are
	// then the later of the tree's values and the field time.
	marked bool
	time   int64 // time of the last write, in ns since 1970, which may not be in the tree
	last   int64 // when a call last changed the file, in ns since 1970; 0 if nothing has to be done for it
	// isRecorded means that the replicas have recorded a change of the file since it was marked (recordFileChange).
	isRecorded bool
	// isTailZeroed means that the file's extents contain only zeros past EOF, except for writes in progress.
	isTailZeroed bool
	// pending has extents to which data is being written and which are not in the tree yet.
	pending []*pendingExtent

	marking contextMutex // held by the call that marks the file
}

// pendingExtent is an extent that will be added to the tree.
type pendingExtent struct {
	filetree.Span
	done chan struct{} // closed when the extent is in the tree, or when that has failed with err
	err  error
}

// get returns the entry of a file, and makes one if there is none. The caller must release the entry with the method
// put.
func (t *fileTable) get(ino uint64) *fileState {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.files[ino]
	if f == nil {
		f = &fileState{ino: ino, marking: make(contextMutex, 1)}
		t.files[ino] = f
		t.idle++
	}
	if f.users == 0 {
		t.idle--
	}
	f.users++
	return f
}

func (t *fileTable) put(f *fileState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.users--; f.users > 0 {
		return
	}
	t.idle++
	if t.idle > maxIdle && f.forgettable(t.idle > maxQuiet) {
		delete(t.files, f.ino)
		t.idle--
	}
}

// peek returns the entry of a file, or nil.
func (t *fileTable) peek(ino uint64) *fileState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.files[ino]
}

// idleSince returns the unused files that have pending work, and were last changed before the given time. The result
// active tells whether any other file has uncommitted times (fileState.marked).
func (t *fileTable) idleSince(before int64) (inos []uint64, active bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ino, f := range t.files {
		f.mu.Lock()
		switch {
		case f.last == 0:
		case f.users == 0 && (f.last < before || f.last > before+2*int64(idleBeforeCommit)): // or the clock was ahead
			inos = append(inos, ino)
		case f.marked:
			active = true
		}
		f.mu.Unlock()
	}
	return inos, active
}

// markedFiles returns the files that have uncommitted times.
func (t *fileTable) markedFiles() (inos []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for ino, f := range t.files {
		if f.isMarked() {
			inos = append(inos, ino)
		}
	}

	return inos
}

// forgettable tells whether the entry can be removed from the table. The file must have no uncommitted times
// (fileState.marked). Unless the parameter forced is true, it must also have no pending trim of its space past EOF. The
// flag isTailZeroed may be lost, because it can be determined again.
func (f *fileState) forgettable(forced bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.marked && (f.last == 0 || forced)
}

func (f *fileState) isMarked() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.marked
}

func (f *fileState) isRecordedAsMarked() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.marked && f.isRecorded
}

// shownTime returns the time of the file's last write, which clients may have seen as mtime before it is committed to
// the tree; 0 if there is none.
func (f *fileState) shownTime() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.time
}

// recordChange records the time of a change of the file, so that commitTimesLoop handles the file once it is idle.
func (f *fileState) recordChange(now int64) {
	f.mu.Lock()
	f.last = max(f.last, now)
	f.mu.Unlock()
}

// markIdle records that commitTimesLoop has no work for the file until it is changed again.
func (f *fileState) markIdle() {
	f.mu.Lock()
	f.last = 0
	f.mu.Unlock()
}

// commitTimesOp returns the operation that commits the file's times. The second result is false if that is not needed.
func (f *fileState) commitTimesOp() (filetree.Op, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return filetree.Op{Kind: filetree.Settle, Ino: f.ino, Set: filetree.Set{Mtime: f.time, Ctime: f.time}}, f.marked
}

// timesCommitted records that the times are in the tree, or that the file is gone.
func (f *fileState) timesCommitted() {
	f.mu.Lock()
	f.marked = false
	f.mu.Unlock()
}

// recordWriteTime records the time of a write in memory. Clients see it as the file's mtime and ctime before it is
// committed to the tree.
func (f *fileState) recordWriteTime(t int64) {
	f.mu.Lock()
	f.time = max(f.time, t)
	f.mu.Unlock()
}

// setTailZeroed records whether the file's extents contain only zeros past EOF.
func (f *fileState) setTailZeroed(is bool) {
	f.mu.Lock()
	f.isTailZeroed = is
	f.mu.Unlock()
}

// finishPending removes extents from f.pending, and passes the outcome to the writes that wait for them.
func (f *fileState) finishPending(mine []*pendingExtent, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range mine {
		for i, q := range f.pending {
			if p == q {
				f.pending = append(f.pending[:i], f.pending[i+1:]...)
				break
			}
		}
		p.err = err
		close(p.done)
	}
}

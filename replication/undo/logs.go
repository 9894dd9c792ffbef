package undo

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Options contains the dependencies and settings of Logs, other than its Disk.
type Options struct {
	Live Live
	// LiveToSave is what copy-on-write reads, for a replica that has to tell these reads from others. nil means Live.
	LiveToSave Live
	// Wake is called when Maintain has something to do. It must not block, and must not call Logs.
	Wake func()
	// Last is the Logs that this process has used for the same replica before, and has closed. It may be nil. Files
	// that could not be read then are not read again by Open, and the time for which they have failed continues to
	// count.
	Last *Logs
	// NewID makes the ids for logs that continue another one in a new file, and the keys of scrambled logs. If it is
	// nil, ids.New is used.
	NewID func() ids.ID
	// HasAmpleSpace reports whether the pool has so much free space that the files of removed logs may be reused, and
	// the file for the next log may grow. It may be nil.
	HasAmpleSpace func() bool
	// HasActiveHosts reports whether hosts use the disk right now. It may be nil.
	HasActiveHosts func() bool
	// TableCache returns the cache that readers of snapshots use. It may be nil, and may return nil.
	TableCache func() *TableCache
	// MayCheckpoint reports whether headers may record how far a copy or a merge has come. If it is nil, they may not.
	MayCheckpoint func() bool
	// MayScramble reports whether new logs may be scrambled. If it is nil, they may not.
	MayScramble func() bool
	// MayHash reports whether the checksums in new logs may include a hash. If it is nil, they may not.
	MayHash func() bool
	// HasSpaceFor reports whether background work may take so many more bytes of the pool. If it is nil, it may.
	HasSpaceFor func(bytes int64) bool
	// BorrowSpace returns how many of the wanted bytes a merge may take until it calls giveBack. If it is nil, a merge
	// gets all.
	BorrowSpace func(want int64) (granted int64, giveBack func())

	testSeams
}

// testSeams has the parts of Options that only tests set. The program uses their zero values.
type testSeams struct {
	geo     geometry // the geometry of new logs
	records uint32   // how many entries a log may have before it is continued in another file
	// maxScanned: how many entries are looked at in one call of Extents or Diff: see maxScannedEntries.
	maxScanned    int
	long          uint32                         // overrides longRuns
	quickRun      time.Duration                  // overrides quickRun
	firstCapacity uint32                         // overrides firstCapacity
	mergeWaits    func(first, second table) bool // overrides mergeWaits
	copyStride    int64                          // overrides copyStride
	mergeStride   func(tableBytes int64) int64   // overrides mergeStride
	watch         lockWatch                      // checks the order of locks
}

// Logs has all undo logs of one replica. Its methods may be called concurrently.
//
// DESIGN.md lists the states of a log in "States", and describes the locks in "Locks".
type Logs struct {
	disk  Disk
	opt   Options
	stage atomic.Uint32 // stageOpening, stageServing or stageClosing

	cacheKey *byte // tells the files of these logs from others in a TableCache, without keeping the logs in memory

	// repairCount rises when a repair of live bytes begins and when it ends, so it is odd during one. A pruning adds 2.
	repairCount atomic.Uint64

	// isRollingBack is set between the prunings of a rollback in place: see PruneRequest.HasMoreRounds.
	isRollingBack atomic.Bool

	hasAheadFailed atomic.Bool // SaveAhead has failed since the last snapshot point

	// The locks, in the order in which they must be taken. All except mu are held during I/O.
	maintenanceMu preemptibleLock // held to change complete logs or the names of files; guards freed
	writing       mutex           // held to write old bytes, or to stop doing so
	reads         rwMutex         // shared by readers of snapshots, whose files and tables must not change
	repairMu      rwMutex         // shared by readers of live bytes for a log or a snapshot; held to repair live bytes
	preallocMu    mutex           // held to preallocate space in files; guards spare
	headerMu      mutex           // held to write the header of a log, and by Unwritten
	mu            mutex           // guards all fields from logs on; never held during I/O

	// saved is the set of chunks that need no copy-on-write, because the newest log already has their old bytes. If it
	// is nil, copy-on-write is off, and all chunks may be overwritten.
	saved  atomic.Pointer[chunkSet]
	opened sync.Map // the open *Snapshots, as keys
	freed  int64    // how many bytes were freed since Free was called
	// discarded has the numbers of files that were preallocated, and are to be removed. maintenanceMu guards it.
	discarded []uint64
	spare     *tail // an empty file that was preallocated for the next log, or nil: see setSpare

	logs        map[ids.ID]*log // by the snapshot point at which each begins
	newest      *log            // the log that takes old bytes; nil: no old bytes are saved
	spareNumber uint64          // the number of the file of spare; 0: there is none
	spareReused bool            // the spare file has a reserve from a removed log
	lastNumber  uint64          // the highest number of the replica's own files
	lastCopied  uint64          // the highest number of the files that were copied from other replicas

	// holds is the set of snapshot points that clones read. index lets their readers skip logs: it is the union of the
	// chunks in the tables of the indexed logs (log.indexed) in the chains of these points. index is nil if no point is
	// held.
	holds map[ids.ID]bool
	index *chunkSet

	pruneBoundary *log // the logs before this one are being pruned; nil: none are

	incoming        map[ids.ID]*incomingCopy // snapshot points that are being copied from another replica
	abandonedCopies []*incomingCopy          // copies that were given up; Maintain removes their files

	// unread has the files that could not be read, by number. It is not known which logs these files are.
	unread map[uint64]unreadFile
	// unwanted is the set of snapshot points that were dropped while they had no known log and some file was
	// unreadable. If that file turns out to be the log of such a point, the drop is applied then.
	unwanted map[ids.ID]bool
	failures map[uint64]readFailure // by file number: the block that cannot be read
	// unwritable has the files of which a block of the header could not be written, with the time of the last attempt.
	unwritable map[uint64]time.Time
	retry      *time.Timer // wakes Maintain when it is time to read failed blocks again; nil: it is not set
	undecided  time.Time   // since when CheckPending has returned errors; zero: it does not

	begun      time.Time   // when this process has last begun a snapshot point
	hasReserve bool        // spare or tail may hold unused space from a removed log (the reserve)
	review     *time.Timer // checks periodically whether the reserve must be freed; nil: not running
	// expectsUnit says that a removed log is likely to provide the next spare file, because one did or could after the
	// former snapshot point. unitTimer wakes Maintain when it is too late for that; nil: it was never set.
	expectsUnit bool
	unitTimer   *time.Timer

	spaceRetry *time.Timer // wakes Maintain when merges that lacked space are to be tried again; nil: none has

	// newSums has the entries whose checksums a repair has changed, until Maintain has written them into their tables.
	newSums map[chunkInLog]entry

	tail           *tail             // the file of the newest log; nil: this process has written nothing to that log
	capacityWanted uint32            // for how many chunks Maintain has to preallocate space in that file
	isDiskQuick    bool              // some run has taken less than quickRun
	runLength      uint32            // how many chunks a run has on average, with more weight on recent runs
	toClose        []File            // files of logs that take no more old bytes; Maintain closes them
	claims         map[uint32]*claim // for each chunk whose old bytes are being saved: the claim that does it
	waiting        []*claim          // the claims that wait for the next run
	running        bool              // a run is under way
	// err says why the logs have to be opened again: it is not known what is on the disk. It is nil otherwise.
	err error
}

// The stages of Logs. The stage decides how a failed read of a log file is handled.
const (
	stageOpening uint32 = iota // Open is running, and hosts wait for it: the read is left to Maintain
	stageServing               // the block is read again later, and counts as corrupt after a while: see corruptAfter
	stageClosing               // Close follows soon: nothing more is read
)

// Begin begins a snapshot point: until the point is dropped, the replica can be read as it is now. Begin does no I/O.
// The point survives a crash only after Persist, or after its first copy-on-write. The caller must have waited for all
// writes. If one of them is still in its copy-on-write, the error is ErrBusy. If nothing of the previous point is on
// the disk yet, this point replaces it.
func (l *Logs) Begin(id ids.ID) error { return l.begin(id, false) }

// BeginVerified is Begin for a replica whose checksums are all current, so that it holds no write that a crash has left
// unfinished. Only such a point counts for Unwritten.
func (l *Logs) BeginVerified(id ids.ID) error { return l.begin(id, true) }

func (l *Logs) begin(id ids.ID, isVerified bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.err != nil:
		return l.err
	case l.running || len(l.claims) > 0:
		return ErrBusy
	case l.logs[id] != nil || id.IsZero():
		return fmt.Errorf("undo: a snapshot point %s is there already", id)
	}
	l.addNewest(startPoint{from: id, isVerified: isVerified, size: l.opt.Live.Size()})
	l.saved.Store(newChunkSet(l.newest.point.size))
	l.isRollingBack.Store(false)
	l.hasAheadFailed.Store(false)
	l.begun = time.Now()
	return nil
}

// addNewest adds a new log and makes it the newest one. The log before it now leads to the new one. The caller holds
// l.mu.
func (l *Logs) addNewest(c startPoint) {
	if p := l.newest; p != nil {
		c.before, p.to = p.point.from, c.from
		if p.number == 0 { // the log has no file, since nothing has changed: the new log replaces it
			c.before = p.point.before
			delete(l.logs, p.point.from)
			for _, x := range l.predecessors(p.point.from) {
				x.to = c.from
			}
		}
	}
	l.newest = &log{point: c, index: map[uint32]entryPosition{}}
	l.logs[c.from] = l.newest
	l.closeTail()
}

// setSpare sets the file that was preallocated for the next log; nil: there is none. The caller holds l.preallocMu.
func (l *Logs) setSpare(t *tail) {
	l.spare = t
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spareNumber, l.spareReused = 0, false
	if t != nil {
		l.spareNumber, l.spareReused = t.number, t.isReused
	}
}

// closeTail stops appending to the file of the newest log, and queues the file for Maintain to close. The caller holds
// l.mu.
func (l *Logs) closeTail() {
	if l.tail != nil {
		l.toClose = append(l.toClose, l.tail.f)
		l.tail = nil
	}
}

// Err returns why the logs cannot be used until they are opened again, or nil.
func (l *Logs) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// PrepareClose makes Maintain end after the read that is under way, which may take seconds on a failing disk. It is
// called before Close.
func (l *Logs) PrepareClose() { l.stage.Store(stageClosing) }

// Close closes all files. The caller must have waited for all other calls.
func (l *Logs) Close() error {
	l.mu.Lock()
	l.err = errors.Join(l.err, ErrClosed)
	if l.retry != nil {
		l.retry.Stop()
	}
	if l.spaceRetry != nil {
		l.spaceRetry.Stop()
	}
	if l.review != nil {
		l.review.Stop()
	}
	if l.unitTimer != nil {
		l.unitTimer.Stop()
	}
	l.closeTail()
	if l.spare != nil {
		l.toClose = append(l.toClose, l.spare.f)
		l.spare, l.spareNumber, l.spareReused = nil, 0, false
	}
	for id := range l.incoming {
		l.abandonCopy(id)
	}
	l.mu.Unlock()
	err := l.closeFiles()
	for _, a := range l.abandonedCopies {
		err = errors.Join(err, a.close())
	}
	return err
}

// closeFiles closes the files of logs that take no more old bytes.
func (l *Logs) closeFiles() error {
	l.mu.Lock()
	list := l.toClose
	l.toClose = nil
	l.mu.Unlock()
	var err error
	for _, f := range list {
		err = errors.Join(err, f.Close())
	}
	return err
}

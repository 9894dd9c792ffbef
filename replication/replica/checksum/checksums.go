package checksum

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// Table stores the checksums of a replica's blocks (invariant 16). They are in a file that is accessed through the
// page cache, so they take no memory of this process. The checksums in the file are trustworthy for regions without a
// write-intent bit, and for blocks that this process has written or verified since it opened the replica. DESIGN.md
// argues why.
type Table struct {
	File   vfs.File   // the file; nil: there is none
	volume ids.Volume // the volume whose checksums they are
	size   int64      // the size of the replica, in bytes

	// FlushData makes the replica's bytes durable, and the log with them.
	FlushData func() error
	// MayHash reports whether new checksums are hashes. Otherwise they are CRCs: reads in the background store
	// checksums below the catalog's floor, too, where the node must be able to go back to its former program.
	MayHash func() bool
	// ReportUnverified is told of suspect blocks whose bytes somebody gets.
	ReportUnverified func([]peer.Extent)
	// Unwritten returns those of some blocks to which certainly no write has begun since a time when AreAllCurrent was
	// true. It is called without a lock of the table.
	Unwritten func([]peer.Extent) []peer.Extent

	log             checksumLog
	areHintsDurable bool         // the log was intact when the hints arose; it is set before the table is used
	isInherited     bool         // the file is newer than the log, which is not replayed; it is set likewise
	isRecreated     bool         // the file has lost what the log continues; it is set likewise
	accepting       atomic.Int32 // how many acceptances of suspect blocks are not durable yet
	lostHints       lostHints

	locks  [leafLocks]sync.Mutex // each guards the leaves of every 64th page of the file, and their states
	states [leafLocks]leafStates

	// disabled says that the checksum file is not used: it does not exist, or a flush has failed. All checksums are
	// unknown then, and no write-intent bit is cleared.
	disabled atomic.Bool
	dirty    atomic.Bool       // something was written since the last flush
	group    groupcommit.Group // lets callers share a flush of the file

	owner  uint64                    // tells this file's leaves from others in leafCache; it is never 0
	recent atomic.Pointer[LeafCache] // where copies of its leaves may be; nil: there are none

	holds [64]sync.RWMutex // locks for reads and writes of parts of blocks: see LockEdges

	Offline        *OfflineChecks // set only while a pool is read without a node
	offlineRecords leafRecords    // the log, which such a reader cannot replay into the file
}

const leafLocks = 64

// New returns the checksums in an open file. If f is nil, all are unknown, and none are stored.
func New(f vfs.File, spec peer.Spec) *Table {
	s := &Table{File: f, volume: spec.Volume, size: spec.Size, owner: rand.Uint64() | 1<<63}
	s.group.Flush = s.flush
	s.log.writing = make(ioMutex, 1)
	s.FlushData = func() error { return nil }
	s.MayHash = func() bool { return false }
	s.ReportUnverified = func([]peer.Extent) {}
	s.Unwritten = func([]peer.Extent) []peer.Extent { return nil }
	s.disabled.Store(f == nil)
	return s
}

// LeafLock returns the lock of leaf number i.
func (s *Table) LeafLock(i int64) *sync.Mutex { return &s.locks[lockOf(i)] }

func lockOf(i int64) int64 { return i / pageLeaves % leafLocks }

// load reads leaf number i (a sector of 112 checksums) from the file into l. If the leaf cannot be read, its checksums
// are unknown. The result blank says that the leaf was never written. The caller holds the leaf's lock.
func (s *Table) load(i int64, l *leaf) (blank bool, err error) {
	if s.disabled.Load() {
		return decodeLeaf(nil, s.volume, i, l)
	}
	b := sectors.Get().(*[leafSize]byte)
	defer sectors.Put(b)
	if err = s.File.ReadAt(b[:], leafAt(i)); err != nil {
		s.disableIfLost(err)
		clear(b[:]) // decodeLeaf takes a leaf of zeros for one that was never written
		decodeLeaf(b[:], s.volume, i, l)
	} else {
		blank, err = decodeLeaf(b[:], s.volume, i, l)
	}
	return blank, err
}

// setUnknown makes the checksums of some blocks unknown, except those with a corruption mark.
func (l *leaf) setUnknown(blocks blockSet) {
	if blocks.isEmpty() {
		return
	}

	for k := range l.sums {
		if blocks.has(k) && !l.corrupt.has(k) {
			l.sums[k] = Unknown
		}
	}
}

var sectors = sync.Pool{New: func() any { return new([leafSize]byte) }}

// store writes leaf number i to the file, and gives it a new state. If the write fails, all checksums of the leaf are
// unknown. The caller holds the leaf's lock.
func (s *Table) store(i int64, l *leaf, state leafState) (isStored bool) {
	if s.disabled.Load() {
		return false
	}
	b := sectors.Get().(*[leafSize]byte)
	defer sectors.Put(b)
	l.mayHaveHashes = l.mayHaveHashes || s.MayHash()
	encodeLeaf(b[:], s.volume, i, l)
	defer s.dirty.Store(true) // A flush that begins before the write has ended must not clear it.
	err := s.File.WriteAt(b[:], leafAt(i))
	if err != nil && !errors.Is(err, poolfs.ErrNotReady) {
		// The kernel has to read the rest of a page before it can write a part of it, and that read may fail. So try
		// to write the whole page. The checksums of the other leaves in it are unknown then.
		page := block.Get(vfs.BlockSize)
		clear(page)
		copy(page[i%pageLeaves*leafSize:], b[:])
		err = s.File.WriteAt(page, leafAt(i/pageLeaves*pageLeaves))
		block.Put(page)
	}

	state.isOutdated = false
	if err != nil {
		s.disableIfLost(err)
		s.loseLeaf(i)
		state = leafState{isOutdated: true}
	}
	s.setState(i, state)

	return err == nil
}

// Put computes and stores the checksum of each block in data. The parameter first is the block index at which data
// begins.
func (s *Table) Put(first int64, data []byte) {
	var has summedBlocks
	for len(data) > 0 {
		first, data = s.sumNextLeaf(&has, first, data)

		if s.updateLeaf(has.leafPart, &leaf{sums: has.sums}, written) {
			s.record(has.leafPart, &has.sums)
		}
	}
}

// PutZeros stores the checksums of n consecutive blocks of zeros, beginning at block index first.
func (s *Table) PutZeros(first, n int64) { s.fill(first, n, 0, written) }

// Forget makes the checksums of n consecutive blocks unknown after a failed write. A block with a corruption mark may
// still have its corrupt bytes, so it keeps its checksum.
func (s *Table) Forget(first, n int64) { s.fill(first, n, Unknown, failed) }

func (s *Table) fill(first, n int64, sum uint32, why updateCause) {
	var l leaf
	for i := range l.sums {
		l.sums[i] = sum
	}
	for n > 0 {
		from := first % leafSums
		k := min(n, leafSums-from)
		if part := (leafPart{first / leafSums, int(from), int(from + k)}); s.updateLeaf(part, &l, why) {
			s.record(part, &l.sums)
		}
		first, n = first+k, n-k
	}
}

// updateCause says why blocks get new checksums.
type updateCause uint8

const (
	written updateCause = iota // The blocks lose their corruption marks, unless the new leaf has them, too.
	flushed                    // the same, and their bytes are durable
	failed                     // A write to them has failed, so those with a corruption mark stay as they are.
)

// replaces tells whether block k of a leaf gets a new checksum.
func (why updateCause) replaces(l *leaf, k int) bool { return why != failed || !l.corrupt.has(k) }

// updateLeaf copies the checksums of a part from next into its leaf, and writes the leaf if it has changed. A leaf that
// was never written stays unwritten if it would only get the checksums of all-zero blocks, and the result is false
// then, unless the write has failed. It is also false if the leaf cannot be written. A corruption mark is removed only
// after the new bytes are durable, and its removal is durable when updateLeaf returns.
func (s *Table) updateLeaf(part leafPart, next *leaf, why updateCause) (needsRecord bool) {
	needsRecord, needsFlush := s.changeLeaf(part, next, why)
	if !needsFlush {
		return needsRecord
	}

	// A failed flush makes the replica fail the write.
	if s.FlushData() != nil {
		s.changeLeaf(part, next, failed)
		return false
	}

	s.changeLeaf(part, next, flushed)
	_ = s.Sync() // A failure disables the file.

	return true
}

// changeLeaf is updateLeaf without its flushes. It changes nothing if it reports that the data has to be flushed first.
func (s *Table) changeLeaf(part leafPart, next *leaf, why updateCause) (needsRecord, needsFlush bool) {
	m := s.LeafLock(part.leaf)
	m.Lock()
	defer m.Unlock()

	var l loadedLeaf
	l.state, l.isBlank = s.loadWithState(part.leaf, &l.leaf)

	return s.changeLoadedLeaf(part, &l, next, why)
}

// loadedLeaf is a leaf as it was read under its lock.
type loadedLeaf struct {
	leaf

	state   leafState
	isBlank bool // it was never written
}

// changeLoadedLeaf is changeLeaf for a caller that has locked and read the leaf.
func (s *Table) changeLoadedLeaf(part leafPart, old *loadedLeaf, next *leaf, why updateCause) (needsRecord,
	needsFlush bool) {
	i, from, to := part.leaf, part.from, part.to
	l, state := &old.leaf, old.state

	s.recent.Load().drop(s, i)

	changed := state.dropHints(from, to) || state.isOutdated

	for k := from; k < to; k++ {
		if l.sums[k] != next.sums[k] && why.replaces(l, k) {
			l.sums[k] = next.sums[k]
			changed = true
		}
	}

	hasUnmarked := (why == written || why == flushed) && l.corrupt.removeAllBut(next.corrupt, from, to)

	switch {
	case hasUnmarked && why == written:
		return false, true
	case old.isBlank && l.isEmpty():
		s.setState(i, state.ofBlankLeaf())

		return why == failed, false // The write may have been recorded ahead.
	case hasUnmarked:
		s.storeWithoutMarks(i, l, state)
	case changed:
		return s.store(i, l, state), false
	}

	return true, false
}

// isEmpty reports whether a leaf has only checksums of zeros, and unknown ones.
func (l *leaf) isEmpty() bool {
	for _, x := range l.sums {
		if x != 0 && x != Unknown {
			return false
		}
	}
	return true
}

// PersistUnknown prepares the region from off to end for the clearing of its write-intent bit. The next process trusts
// the stored checksums of a region without that bit. So each leaf that could not be written is written now, with
// unknown checksums. PersistUnknown returns false if that has failed, or if the region still has hints. After a
// success, the caller must call Sync before it clears the bit.
func (s *Table) PersistUnknown(off, end int64) bool {
	if s.disabled.Load() {
		return false
	}

	for part := range leafParts(off, end) {
		if !s.storeIfOutdated(part.leaf) {
			return false
		}
	}

	return !s.HasHints(off, end)
}

// storeIfOutdated repeats the failed write of leaf number i, if there was one. It reports whether the file is up to
// date.
func (s *Table) storeIfOutdated(i int64) bool {
	m := s.LeafLock(i)
	m.Lock()
	defer m.Unlock()

	if !s.stateOf(i).isOutdated {
		return true
	}

	var l leaf
	state, blank := s.loadWithState(i, &l)
	if blank {
		s.setState(i, state.ofBlankLeaf())
		return true
	}

	return s.store(i, &l, state)
}

// Sync makes all earlier writes to the checksum file durable. Concurrent callers share one flush.
func (s *Table) Sync() error { return s.group.Do() }

// flush is also the checkpoint of the log, unless the file lacks a leaf.
func (s *Table) flush() error {
	base := s.beginCheckpoint()
	isComplete := s.HasLog() && s.storeOutdatedLeaves()

	if s.dirty.Swap(false) {
		// After a failed flush the content of the file is unknown. So it is not used until it is reopened (invariant
		// 10). The data does not depend on it.
		if err := s.File.Flush(); err != nil {
			s.disabled.Store(true)

			return err
		}
	}

	if isComplete && !s.disabled.Load() {
		s.checkpointLog(base)
	}

	return nil
}

// disableIfLost stops all use of the checksum file if err is poolfs.ErrLost. That error means that a flush on the
// pool's device has failed, so unflushed checksums may have been lost.
func (s *Table) disableIfLost(err error) {
	if errors.Is(err, poolfs.ErrLost) {
		s.disabled.Store(true)
	}
}

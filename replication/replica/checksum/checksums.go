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
// page cache, so this process needs only 1 byte of memory for each 448 KiB of the replica. The checksums in the file
// are trustworthy for regions without a write-intent bit, and for regions that this process has written since it opened
// the replica. DESIGN.md argues why.
type Table struct {
	File   vfs.File   // the file; nil: there is none
	volume ids.Volume // the volume whose checksums they are
	size   int64      // the size of the replica, in bytes
	zeros  uint32     // the CRC of a block of zeros
	tail   uint32     // the CRC of zeros for the last block, which may be shorter

	// FlushData makes the replica's bytes durable. It is called before a written block loses its corruption mark.
	FlushData func() error

	locks [64]sync.Mutex // each guards the leaves of every 64th page of the file, and their entries in unknown
	// unknown says which checksums are unknown. Those that the file stores for these blocks may be out of date, and are
	// only a hint.
	unknown unknownChunks

	// disabled says that the checksum file is not used: it does not exist, or a flush has failed. All checksums are
	// unknown then, and no write-intent bit is cleared.
	disabled atomic.Bool
	dirty    atomic.Bool       // something was written since the last flush
	group    groupcommit.Group // lets callers share a flush of the file

	owner  uint64                    // tells this file's leaves from others in leafCache; it is never 0
	recent atomic.Pointer[LeafCache] // where copies of its leaves may be; nil: there are none

	holds [64]sync.RWMutex // locks for reads and writes of parts of blocks: see LockEdges

	Offline *OfflineChecks // set only while a pool is read without a node
}

// New returns the checksums in an open file. If f is nil, all are unknown, and none are stored.
func New(f vfs.File, spec peer.Spec) *Table {
	s := &Table{File: f, volume: spec.Volume, size: spec.Size, zeros: zeroSum(BlockSize),
		unknown: newUnknownChunks(leavesOf(spec.Size)), owner: rand.Uint64() | 1<<63}
	s.tail = zeroSum((spec.Size-1)%BlockSize + 1)
	s.group.Flush = s.flush
	s.FlushData = func() error { return nil }
	s.disabled.Store(f == nil)
	return s
}

// SetUnknown makes the checksums of the range from off to end unknown. It is called before the first read.
func (s *Table) SetUnknown(off, end int64) {
	for c := off / sumChunk; c*sumChunk < end; c++ {
		s.unknown.set(c/leafChunks, s.unknown.of(c/leafChunks)|1<<(c%leafChunks))
	}
}

// LeafLock returns the lock of leaf number i.
func (s *Table) LeafLock(i int64) *sync.Mutex { return &s.locks[i/pageLeaves%int64(len(s.locks))] }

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

// setUnknown makes checksums of a leaf unknown, except those of blocks with a corruption mark. chunks is a bit mask
// that selects parts of 64 KiB.
func (l *leaf) setUnknown(chunks uint8) {
	for k := range l.sums {
		if chunks&(1<<(k/chunkSums)) != 0 && !l.corrupt.has(k) {
			l.sums[k] = Unknown
		}
	}
}

// chunksOf returns the bit mask of a leaf's 64 KiB parts that overlap the blocks [from, to).
func chunksOf(from, to int) uint8 { return 1<<((to-1)/chunkSums+1) - 1<<(from/chunkSums) }

var sectors = sync.Pool{New: func() any { return new([leafSize]byte) }}

// store writes leaf number i to the file. The parameter void is the bit mask of the 64 KiB parts whose checksums are
// unknown after the write. If the write fails, all checksums of the leaf are unknown. The caller holds the leaf's lock.
func (s *Table) store(i int64, l *leaf, void uint8) (isStored bool) {
	if s.disabled.Load() {
		return false
	}
	b := sectors.Get().(*[leafSize]byte)
	defer sectors.Put(b)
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
	if s.unknown.set(i, void); err != nil {
		s.disableIfLost(err)
		s.unknown.set(i, 1<<leafChunks-1)
	}
	return err == nil
}

// blockSum returns the checksum of the block with this index, whose bytes are b.
func (s *Table) blockSum(index int64, b []byte) uint32 {
	if index == (s.size-1)/BlockSize {
		return sumOf(b, s.tail)
	}
	return sumOf(b, s.zeros)
}

// nextLeafSums computes the checksums of the first blocks of data, up to the end of their leaf, and stores them in
// l.sums[from:to]. The parameter first is the block index at which data begins. The results are the leaf's number i,
// the bounds from and to, and the bytes of data that belong to later leaves.
func (s *Table) nextLeafSums(l *leaf, first int64, data []byte) (i int64, from, to int, rest []byte) {
	i, from = first/leafSums, int(first%leafSums)
	for to = from; to < leafSums && len(data) > 0; to++ {
		n := min(BlockSize, len(data))
		l.sums[to] = s.blockSum(first, data[:n])
		data = data[n:]
		first++
	}
	return i, from, to, data
}

// Put computes and stores the checksum of each block in data. The parameter first is the block index at which data
// begins.
func (s *Table) Put(first int64, data []byte) {
	var l leaf
	for len(data) > 0 {
		i, from, to, rest := s.nextLeafSums(&l, first, data)
		s.updateLeaf(i, from, to, &l, written)
		first, data = first+int64(to-from), rest
	}
}

// PutWritten stores the checksums of a write of whole blocks. It computes them only if the command has not brought
// them.
func (s *Table) PutWritten(c *peer.Call) {
	first, sums := c.Off/BlockSize, c.DataSums.Range(0, c.Len)
	if sums == nil {
		s.Put(first, c.Data)
		return
	}
	var l leaf
	for len(sums) > 0 {
		from := int(first % leafSums)
		n := min(len(sums), leafSums-from)
		for k, crc := range sums[:n] {
			l.sums[from+k] = crc ^ s.zeros
		}
		s.updateLeaf(first/leafSums, from, from+n, &l, written)
		first, sums = first+int64(n), sums[n:]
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
		s.updateLeaf(first/leafSums, int(from), int(from+k), &l, why)
		first, n = first+k, n-k
	}
}

// updateCause says why blocks get new checksums.
type updateCause uint8

const (
	written updateCause = iota // The blocks lose their corruption marks, unless the new leaf has them, too.
	flushed                    // the same, and their bytes are durable
	learnt                     // They were read, so only unknown checksums are replaced.
	failed                     // A write to them has failed, so those with a corruption mark stay as they are.
)

// replaces tells whether block k of a leaf gets a new checksum.
func (why updateCause) replaces(l *leaf, k int) bool {
	switch why {
	case learnt:
		return l.sums[k] == Unknown
	case failed:
		return !l.corrupt.has(k)
	}

	return true
}

// updateLeaf copies the checksums next.sums[from:to] into leaf number i, and writes the leaf if it has changed. A leaf
// that was never written stays unwritten if it would only get the checksums of all-zero blocks. A corruption mark is
// removed only after the new bytes are durable, and its removal is durable when updateLeaf returns.
func (s *Table) updateLeaf(i int64, from, to int, next *leaf, why updateCause) {
	if !s.changeLeaf(i, from, to, next, why) {
		return
	}

	// A failed flush makes the replica fail the write.
	if s.FlushData() != nil {
		s.changeLeaf(i, from, to, next, failed)
		return
	}

	s.changeLeaf(i, from, to, next, flushed)
	_ = s.Sync() // A failure disables the file.
}

// changeLeaf is updateLeaf without its flushes. It changes nothing if it reports that the data has to be flushed first.
func (s *Table) changeLeaf(i int64, from, to int, next *leaf, why updateCause) (needsFlush bool) {
	m := s.LeafLock(i)
	m.Lock()
	defer m.Unlock()

	s.recent.Load().drop(s, i)

	var l leaf
	blank, _ := s.load(i, &l)
	known := s.unknown.of(i) & chunksOf(from, to)
	l.setUnknown(known)
	void := s.unknown.of(i) &^ known

	changed := known != 0
	for k := from; k < to; k++ {
		if l.sums[k] != next.sums[k] && why.replaces(&l, k) {
			l.sums[k] = next.sums[k]
			changed = true
		}
	}

	hasUnmarked := (why == written || why == flushed) && l.corrupt.removeAllBut(next.corrupt, from, to)

	switch {
	case hasUnmarked && why == written:
		return true
	case blank && l.isEmpty():
		s.unknown.set(i, 0) // a leaf that was never written has only unknown checksums anyway
	case hasUnmarked:
		s.storeWithoutMarks(i, &l, void)
	case changed:
		s.store(i, &l, void)
	}

	return false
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

// Check verifies the blocks in data, which begin at block index first, against their stored checksums. It returns the
// index of the first block that does not match, and the number of such blocks. Where a checksum is unknown, Check
// computes it from the block and stores it.
//
// Normally a stored checksum that may be out of date (the field unknown) counts as unknown. If the parameter strict is
// set, such a checksum is compared, too.
func (s *Table) Check(first int64, data []byte, strict bool) (at int64, bad int) {
	var has, stored leaf
	for len(data) > 0 {
		i, from, to, rest := s.nextLeafSums(&has, first, data)
		m := s.LeafLock(i)
		m.Lock()
		s.load(i, &stored)
		void := s.unknown.of(i) & chunksOf(from, to)
		m.Unlock()
		learn := void != 0
		if !strict {
			stored.setUnknown(void)
		}
		for k := from; k < to; k++ {
			switch stored.sums[k] {
			case has.sums[k]:
			case Unknown:
				learn = true
			default:
				if bad == 0 {
					at = first + int64(k-from)
				}
				bad++
			}
		}
		if learn && (bad == 0 || !strict) { // otherwise the file would lose a checksum that is useful as a hint
			s.updateLeaf(i, from, to, &has, learnt)
		}
		first, data = first+int64(to-from), rest
	}
	return at, bad
}

// PersistUnknown prepares the region from off to end for the clearing of its write-intent bit. The next process trusts
// the stored checksums of a region without that bit. So each checksum that may be out of date is overwritten with
// Unknown in the file. PersistUnknown returns false if it has failed. After a success, the caller must call Sync
// before it clears the bit.
func (s *Table) PersistUnknown(off, end int64) bool {
	if s.disabled.Load() {
		return false
	}
	for i := off / LeafSpan; i*LeafSpan < end; i++ {
		m := s.LeafLock(i)
		m.Lock()
		chunks := chunksOf(int(max(off-i*LeafSpan, 0)/BlockSize), int((min(end, (i+1)*LeafSpan)-i*LeafSpan+BlockSize-1)/
			BlockSize))
		chunks &= s.unknown.of(i)
		if chunks != 0 {
			var l leaf
			if blank, _ := s.load(i, &l); blank {
				s.unknown.set(i, 0) // a blank leaf says that nothing is known
			} else {
				l.setUnknown(chunks)
				s.store(i, &l, s.unknown.of(i)&^chunks)
			}
		}
		still := s.unknown.of(i)&chunks != 0
		m.Unlock()
		if still {
			return false
		}
	}
	return true
}

// Sync makes all earlier writes to the checksum file durable. Concurrent callers share one flush.
func (s *Table) Sync() error { return s.group.Do() }

func (s *Table) flush() error {
	if !s.dirty.Swap(false) {
		return nil
	}
	err := s.File.Flush()
	if err != nil {
		// After a failed flush the content of the file is unknown. So it is not used until it is reopened (invariant
		// 10). The data does not depend on it.
		s.disabled.Store(true)
	}
	return err
}

// disableIfLost stops all use of the checksum file if err is poolfs.ErrLost. That error means that a flush on the
// pool's device has failed, so unflushed checksums may have been lost.
func (s *Table) disableIfLost(err error) {
	if errors.Is(err, poolfs.ErrLost) {
		s.disabled.Store(true)
	}
}

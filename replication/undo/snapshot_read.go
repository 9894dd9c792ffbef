package undo

import (
	"errors"
	"fmt"
	"iter"
	"math/bits"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxRead is how many chunks are read at once, at most. It is the number of bits in a chunkMask.
const maxRead = 64

// Snapshot reads the replica as it was at a snapshot point. It is not safe for concurrent use. It keeps a file
// descriptor for each log that it has read.
type Snapshot struct {
	l    *Logs
	id   ids.ID
	size int64 // the size of the replica at the snapshot point, in bytes

	// files has the open files of logs, by their numbers. Readers of the snapshot hold Logs.reads, shared. Whoever
	// removes a log holds it exclusively, and closes the log's file here.
	files map[uint64]*openLog
}

// Snapshot opens a snapshot point for reading. The error is ErrNoPoint if the replica does not have the complete point.
// While the disk fails to read some logs, that error also wraps ErrUnreadable, because the point may reappear.
func (l *Logs) Snapshot(id ids.ID) (*Snapshot, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, l.err
	}
	chain := l.chain(id)
	if chain == nil || !chain[0].isWanted() {
		return nil, l.missingPointError(id)
	}
	return l.openSnapshot(id, chain[0].point.size), nil
}

// openSnapshot opens a snapshot point of the given size without any check, so it may be a dropped one that is pinned.
func (l *Logs) openSnapshot(id ids.ID, size int64) *Snapshot {
	s := l.reader(id)
	s.size = size
	l.opened.Store(s, nil)
	return s
}

// reader returns a Snapshot that only looks up entries of logs. The snapshot point itself need not be readable.
func (l *Logs) reader(id ids.ID) *Snapshot {
	return &Snapshot{l: l, id: id, files: map[uint64]*openLog{}}
}

// chainOrError returns the logs through which a snapshot point is read, or ErrNoPoint if one of them is missing. It
// locks l.mu.
func (l *Logs) chainOrError(id ids.ID) ([]log, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if chain := l.pointChain(id); chain != nil {
		return chain, nil
	}
	return nil, l.missingPointError(id)
}

// pointChain is like chain, but also returns nil for a snapshot point that has ended. Its entries may be pruned, and a
// reader that still has it open would get newer bytes. The caller holds l.mu.
func (l *Logs) pointChain(id ids.ID) []log {
	if x := l.logs[id]; x != nil && x.point.continuation {
		return nil
	}

	return l.chain(id)
}

// missingPointError returns the error for a snapshot point that the replica does not have, or has only in part. The
// caller holds l.mu.
func (l *Logs) missingPointError(id ids.ID) error {
	if l.hasTemporarilyUnreadable() {
		return fmt.Errorf("snapshot point %s: %w: %w", id, ErrNoPoint, ErrUnreadable)
	}
	return fmt.Errorf("snapshot point %s: %w", id, ErrNoPoint)
}

// Size returns the size of the replica at the snapshot point, in bytes.
func (s *Snapshot) Size() int64 { return s.size }

// Close closes the snapshot's files.
func (s *Snapshot) Close() error {
	s.l.reads.RLock()
	defer s.l.reads.RUnlock()
	s.l.opened.Delete(s)
	return s.closeFiles()
}

// closeFiles closes the log files that s has opened. A Snapshot that Logs.reader has returned needs no other cleanup.
func (s *Snapshot) closeFiles() error {
	var err error
	for n, x := range s.files {
		err = errors.Join(err, x.f.Close())
		delete(s.files, n)
	}
	return err
}

// ReadAt fills b with the bytes at off, which must all lie within the replica. Beyond the size of the snapshot point
// they are zeros. The error is ErrMedium if some of them cannot be read here, although another replica may have them.
// It is ErrNoPoint if the point was dropped.
func (s *Snapshot) ReadAt(b []byte, off int64) error {
	if err := s.checkRange(off, off+int64(len(b))); err != nil {
		return err
	}
	inside := min(int64(len(b)), max(0, s.size-off))
	clear(b[inside:])
	b = b[:inside]
	for len(b) > 0 {
		from := off / Chunk * Chunk
		n := min(int64(len(b)), from+maxRead*Chunk-off)
		if err := s.read(b[:n], off, from); err != nil {
			return err
		}
		b, off = b[n:], off+n
	}
	return nil
}

// read fills b with the snapshot's bytes at off, which span at most maxRead chunks. The parameter from is off rounded
// down to a chunk boundary.
func (s *Snapshot) read(b []byte, off, from int64) error {
	end := off + int64(len(b))
	buf := block.Get(int((end-from+Chunk-1)/Chunk) * Chunk)
	defer block.Put(buf)
	s.l.reads.RLock()
	defer s.l.reads.RUnlock()
	// Only the blocks that were asked for are read.
	first, last := int(off-from)/blockSize*blockSize, int(end-from+blockSize-1)/blockSize*blockSize
	left := s.readSaved(buf, uint32(from/Chunk), first, last)
	// For the remaining chunks, the live bytes are read first, and the logs are searched afterwards. Copy-on-write
	// precedes every overwrite. So if a write has raced with this read, the search finds the old bytes in a log.
	bad := make([]bool, len(buf)/blockSize)
	s.l.repairMu.RLock()
	for lo, hi := range left.runs() {
		at, to := max(lo*Chunk, first), min(hi*Chunk, last)
		copy(bad[at/blockSize:], readLive(s.l.opt.Live, buf[at:to], from+int64(at)))
	}
	s.l.repairMu.RUnlock()
	chain, err := s.l.chainOrError(s.id)
	if err != nil {
		return err
	}
	s.closeOthers(chain)
	for i := range len(buf) / Chunk {
		if !left.has(i) {
			continue
		}
		at := from + int64(i)*Chunk
		lo, hi := max(at, off)-at, min(at+Chunk, end)-at // the part of the chunk that was asked for
		first, next := int(lo/blockSize), int((hi+blockSize-1)/blockSize)
		if err := s.readChunk(chain, uint32(at/Chunk), buf[i*Chunk:][:Chunk], bad[i*blocksPerChunk:][:blocksPerChunk],
			first,
			next); err != nil {
			return fmt.Errorf("snapshot point %s, %d bytes at %d: %w", s.id, hi-lo, at+lo, err)
		}
	}
	copy(b, buf[off-from:])
	return nil
}

// chunkMask is a set of chunks that are read together, with a bit for each.
type chunkMask uint64

func (f chunkMask) has(i int) bool { return f&(1<<i) != 0 }

// runs returns the groups of adjacent chunks in the set. lo is the first chunk of a group, and hi is the one after
// its last.
func (f chunkMask) runs() iter.Seq2[int, int] {
	return func(yield func(lo, hi int) bool) {
		for lo := 0; f>>lo != 0; {
			lo += bits.TrailingZeros64(uint64(f >> lo))
			hi := lo + bits.TrailingZeros64(^uint64(f>>lo))
			if !yield(lo, hi) {
				return
			}
			lo = hi
		}
	}
}

// readSaved reads the chunks that are in logs into b, and returns the chunks that are not. p is the first chunk. The
// first log that has a chunk has the right bytes, even if the chunk changes now. So the live bytes need not be read
// first. If the first chunk has not changed since the snapshot point, the others have probably not changed either: then
// readSaved returns all chunks as unread, without searching for the others. It fills only the blocks in b[first:last].
func (s *Snapshot) readSaved(b []byte, p uint32, first, last int) (left chunkMask) {
	n := len(b) / Chunk
	left = 1<<n - 1
	s.l.mu.Lock()
	chain := s.l.chain(s.id)
	s.l.mu.Unlock()
	s.closeOthers(chain)
	// list has entries for adjacent chunks that are also adjacent in the file of the log chain[from]. at is the index
	// of the first one in b.
	var list []entry
	from, at := 0, 0
	take := func() {
		if len(list) == 0 {
			return
		}
		lo, hi := max(at*Chunk, first), min((at+len(list))*Chunk, last)
		if slot := list[0].slot; slot != slotZeros &&
			s.readLog(&chain[from], b[lo:hi], int64(slot)*Chunk+int64(lo-at*Chunk)) != nil {
			return
		}
		for i := range list {
			begin := (at + i) * Chunk
			if own := b[max(begin, lo):min(begin+Chunk, hi)]; list[i].slot == slotZeros {
				clear(own)
			} else if !matchesSums(list[i].sums[max(lo-begin, 0)/blockSize:], own) {
				continue
			}
			left &^= 1 << (at + i)
		}
	}
	for i := range n {
		on, e, ok, err := s.firstEntry(chain, p+uint32(i))
		ok = ok && err == nil
		if !ok && i == 0 {
			return left
		}
		if k := len(list); !ok || k == 0 || on != from || at+k != i || e.slot == slotZeros ||
			e.slot != list[k-1].slot+1 {
			take()
			from, list, at = on, list[:0], i
		}
		if ok {
			list = append(list, e)
		}
	}
	take()
	return left
}

// readChunk replaces the live bytes of a chunk by those that it had at the snapshot point, in the blocks lo to hi-1.
// The parameter unread says which live blocks could not be read.
func (s *Snapshot) readChunk(chain []log, p uint32, b []byte, unread []bool, lo, hi int) error {
	on, e, ok, err := s.firstEntry(chain, p)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrMedium, err)
	case ok:
		return s.fillFromEntry(chain[on:], e, b, unread, lo, hi)
	case slices.Contains(unread[lo:hi], true):
		return ErrMedium
	}
	return nil
}

// fillFromEntry fills the blocks lo to hi-1 of a chunk with the old bytes of the entry e, which is in the first log of
// chain. If the bytes in that log do not match their checksums, a later log or the live bytes may still have the right
// ones. The live bytes come last: once a later log has the chunk, a guest may have overwritten it with other bytes that
// have the same checksums.
func (s *Snapshot) fillFromEntry(chain []log, e entry, b []byte, unread []bool, lo, hi int) error {
	if e.slot == slotZeros {
		clear(b)
		return nil
	}
	own := block.Get(Chunk)
	defer block.Put(own)
	take := func(i int, from []byte) bool { // copies a block if it matches its checksum
		x := from[i*blockSize:][:blockSize]
		if !matchesSum(e.sums[i], x) {
			return false
		}
		copy(b[i*blockSize:], x)
		return true
	}
	var missing []int
	readable := s.readOldBytes(&chain[0], e, own) == nil
	for i := lo; i < hi; i++ {
		if !readable || !take(i, own) {
			missing = append(missing, i)
		}
	}
	for k := 1; k < len(chain) && len(missing) > 0; k++ {
		o, ok, err := s.find(&chain[k], e.chunk)
		if errors.Is(err, ErrUnreadable) { // this log may have the bytes
			return fmt.Errorf("%w: %w", ErrMedium, err)
		}
		if err != nil || !ok || o.slot != slotZeros && s.readOldBytes(&chain[k], o, own) != nil {
			continue
		}
		if o.slot == slotZeros {
			clear(own)
		}
		missing = slices.DeleteFunc(missing, func(i int) bool { return take(i, own) })
	}
	missing = slices.DeleteFunc(missing, func(i int) bool { return !unread[i] && take(i, b) })
	if len(missing) > 0 {
		return ErrMedium
	}
	return nil
}

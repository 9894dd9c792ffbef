package replica

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
	"github.com/pmsapp/pmsapp/replication/replica/readcache"
	"github.com/pmsapp/pmsapp/replication/replica/record"
)

// openSums opens the checksums of the replica. Those of active regions are only hints: a crash may have left wrong
// ones.
func (r *replica) openSums(spec peer.Spec, m *intent.Bitmap) error {
	s, err := checksum.Open(r.disk, r.dir, spec)
	if err != nil {
		return err
	}
	r.addHints(s, spec, m)
	s.FlushData = r.flush.Do
	s.Unwritten = r.unwrittenBlocks
	s.MayHash = func() bool { return r.formats().mayHashBlocks() }
	s.ReportUnverified = func(blocks []peer.Extent) {
		if p := r.snapshots.maintainer.pool; p != nil {
			p.unverified.add(spec.Volume, blocks)
		}
	}
	r.sums = s
	return nil
}

// checksumLogHost returns what the checksum log needs of the replica.
func (r *replica) checksumLogHost() checksum.LogHost {
	return checksum.LogHost{
		Data:   r.data,
		Extend: func(size int64) error { return r.disk.Extend(filepath.Join(r.dir, fileData), size) },
		Wants: func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()

			return r.isWriteThrough && !r.volatile && r.formats().mayHashBlocks()
		},
		Forbids: func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()

			return r.volatile
		},
		MayGrow: func() bool { return r.formats().mayGrowChecksumLogs() },
	}
}

// readData reads a range of the replica's own bytes, and checks it against its checksums (invariant 16).
func (r *replica) readData(b []byte, off int64, why checksum.Purpose) error {
	s, n := r.sums, int64(len(b))
	if s.IsWholeBlocks(off, n) {
		if err := r.data.ReadAt(b, off); err != nil {
			return err
		}
		return s.Verify(off/sumBlock, b, why)
	}
	lo, hi := s.Edges(off, n)
	defer s.LockEdges(lo, hi, false)()
	from, to := off/sumBlock*sumBlock, min((off+n+sumBlock-1)/sumBlock*sumBlock, r.spec.Size)
	p := block.Get(int(to - from))
	defer block.Put(p)
	if err := r.data.ReadAt(p, from); err != nil {
		return err
	}
	if err := s.Verify(from/sumBlock, p, why); err != nil {
		return err
	}
	copy(b, p[off-from:])
	return nil
}

// readForRepair reads a range that the mirror has locked, and brings the corruption marks of its blocks up to date.
func (r *replica) readForRepair(b []byte, off int64) error {
	err := r.read(b, off, checksum.Inspect)

	isConclusive := err == nil || errors.Is(err, checksum.ErrMismatch)
	if !isConclusive || !r.sums.IsWholeBlocks(off, int64(len(b))) {
		return err
	}

	own := block.Get(len(b)) // A clone may have read its source.
	defer block.Put(own)

	if r.data.ReadAt(own, off) == nil {
		r.sums.UpdateMarks(off/sumBlock, own)
	}

	return err
}

// readChecksums answers peer.Checksums: it reads a range, checks it against its checksums, and returns only the
// checksums of its blocks.
func (r *replica) readChecksums(c *peer.Call) error {
	if !r.sums.IsWholeBlocks(c.Off, c.Len) || c.Len > maxChecksumsRange {
		return fmt.Errorf("sums of %d bytes at %d: %w", c.Len, c.Off, peer.ErrInvalid)
	}
	b := block.Get(int(c.Len))
	defer block.Put(b)
	if err := r.read(b, c.Off, checksum.Inspect); err != nil {
		return diskError("reading", err)
	}
	for at := 0; at < len(b); at += sumBlock {
		c.Checksums = append(c.Checksums, crc32.Checksum(b[at:min(at+sumBlock, len(b))], record.Castagnoli()))
	}
	r.freeIfEmpty(b, c.Off)
	return nil
}

// maxChecksumsRange is the longest range of one Checksums command, in bytes.
const maxChecksumsRange = 8 << 20

// partialBlock is a block of which only a part is written.
type partialBlock struct {
	index int64
	bytes []byte // the current bytes of the block, and then those that it will have
	bad   bool   // the block could not be read, or differs from its checksum
}

// write writes data to a range, or zeros if data is nil, and updates the checksums. The regions already have
// write-intent bits. So if this process dies between the data and the checksums, the next process treats the checksums
// of these regions as hints.
func (r *replica) write(off, n int64, data []byte, isRepair bool) error {
	s := r.sums
	if s.IsWholeBlocks(off, n) {
		if err := r.store(off, n, data); err != nil {
			r.forgetChecksums(off/sumBlock, (n+sumBlock-1)/sumBlock, isRepair)
			return err
		}
		r.noteChecksums(off, n, data)
		return nil
	}
	lo, hi := s.Edges(off, n)
	defer s.LockEdges(lo, hi, true)()
	var edges []*partialBlock
	for _, index := range [2]int64{lo, hi} {
		if index < 0 {
			continue
		}
		e := &partialBlock{index: index, bytes: block.Get(int(s.BytesOf(index)))}
		defer block.Put(e.bytes)
		if err := r.data.ReadAt(e.bytes, index*sumBlock); err != nil {
			e.bad = true
		} else if s.Verify(index, e.bytes, checksum.Accept) != nil {
			e.bad = true
		}
		edges = append(edges, e)
	}
	err := r.store(off, n, data)
	first, end := (off+sumBlock-1)/sumBlock, (off+n)/sumBlock // the blocks that are written as a whole
	if off+n == r.spec.Size {
		end = (off + n + sumBlock - 1) / sumBlock
	}
	switch {
	case first >= end:
	case err != nil:
		r.forgetChecksums(first, end-first, isRepair)
	case data == nil:
		s.PutZeros(first, end-first)
	default:
		s.Put(first, data[first*sumBlock-off:min(end*sumBlock-off, n)])
	}
	for _, e := range edges {
		switch {
		case err == nil:
			r.sumEdge(e, off, n, data)
		case !e.bad:
			s.Forget(e.index, 1)
		}
	}
	return err
}

// forgetChecksums is called after a write to n blocks has failed, which leaves their bytes unknown. The blocks of a
// repair were bad, so they keep the checksums that show it.
func (r *replica) forgetChecksums(first, n int64, isRepair bool) {
	if !isRepair {
		r.sums.Forget(first, n)
	}
}

// noteChecksums updates the checksums of whole blocks to which data was written, or zeros if data is nil.
func (r *replica) noteChecksums(off, n int64, data []byte) {
	if data == nil {
		r.sums.PutZeros(off/sumBlock, (n+sumBlock-1)/sumBlock)
	} else {
		r.sums.Put(off/sumBlock, data)
	}
}

// store writes data, or zeros if data is nil.
func (r *replica) store(off, n int64, data []byte) (err error) {
	r.cache.BeginWrite(r.number, off, n)
	if data == nil {
		err = r.data.Zero(off, n)
	} else {
		err = r.data.WriteAt(data, off)
	}
	r.cache.EndWrite(r.number, off, n)
	return err
}

// readDataCached reads a range of the replica's own bytes for a host, verifies their checksums, and puts the blocks
// into the read cache.
func (r *replica) readDataCached(b []byte, off int64) error {
	var t readcache.Ticket
	r.cache.BeginRead(r.number, off, int64(len(b)), &t)
	err := r.readData(b, off, checksum.Accept)
	if err == nil {
		r.cache.Fill(r.number, b, off, &t)
	}
	return err
}

// readFromCache answers a read from the cache, without waiting for anything. It returns false if that is not possible.
func (r *replica) readFromCache(c *peer.Call, s *Session) bool {
	if r.cache == nil || !r.use.TryRLock() { // the replica is being reopened
		return false
	}
	defer r.use.RUnlock()
	if r.gone || r.foreign != nil || r.brokenErr() != nil || c.Off < 0 || c.Len <= 0 || (c.Off|c.Len)%512 != 0 ||
		c.Off > r.spec.Size ||
		// These cases are errors, which execute reports.
		c.Len > r.spec.Size-c.Off || int64(len(c.Data)) != c.Len || !s.matchesIncarnation(c, r.incarnation) {
		return false
	}
	return r.cache.Get(r.number, c.Data, c.Off)
}

// sumEdge updates the checksum of a block of which a part was written. If the block was corrupt or unreadable before,
// it must not get a matching checksum: its other part is still wrong, and reads would no longer detect that.
func (r *replica) sumEdge(e *partialBlock, off, n int64, data []byte) {
	s, at := r.sums, e.index*sumBlock
	if e.bad {
		if r.data.ReadAt(e.bytes, at) != nil {
			return // the block cannot be read; if it can be later, it will not match its old checksum
		}
		s.Poison(e.index, e.bytes)
		return
	}
	from, to := max(at, off), min(at+int64(len(e.bytes)), off+n)
	if data == nil {
		clear(e.bytes[from-at : to-at])
	} else {
		copy(e.bytes[from-at:to-at], data[from-off:])
	}
	s.Put(e.index, e.bytes)
	if data == nil {
		r.freeEmptyBlock(e)
	}
}

func (r *replica) closeSums() {
	if r.sums != nil {
		r.sums.Close()
	}
	r.sums = nil
}

// persistChecksums makes the checksums of regions durable before a ClearIntents command clears their write-intent bits.
// It returns the regions for which it has succeeded, also with errUnverified. The result id numbers this command;
// withoutRewritten needs it to find the regions that were written meanwhile.
func (r *replica) persistChecksums(list []peer.RegionSeq) (settled []peer.RegionSeq, id uint64, err error) {
	r.mu.Lock()
	r.clears++
	id = r.clears
	for _, x := range list {
		if r.intents.IsClearable(x) {
			r.clearing[x.Region] = id
			settled = append(settled, x)
		}
	}
	r.mu.Unlock()

	clearable := len(settled)
	if settled = r.verifyBeforeClear(settled); len(settled) < clearable {
		err = errUnverified
	}

	settled = slices.DeleteFunc(settled, func(x peer.RegionSeq) bool {
		whole := regionExtent(x.Region, r.spec)
		return !r.sums.PersistUnknown(whole.Off, whole.End())
	})
	if len(settled) == 0 {
		return nil, id, err
	}

	if failure := r.sums.Sync(); failure != nil {
		return nil, id, brokenError(fmt.Errorf("flushing the checksums of %s: %w", r.spec.Volume, failure))
	}

	return settled, id, err
}

// withoutRewritten removes from a list those regions that were written since persistChecksums was called. Their intent
// bits have to stay. The caller holds mu.
func (r *replica) withoutRewritten(list []peer.RegionSeq, id uint64) []peer.RegionSeq {
	list = slices.DeleteFunc(list, func(x peer.RegionSeq) bool { return r.clearing[x.Region] != id })
	maps.DeleteFunc(r.clearing, func(_ uint32, of uint64) bool { return of == id })
	return list
}

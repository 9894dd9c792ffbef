package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const (
	fileAllocation    = "own"
	allocationVersion = 1
	// blockWords is how many words a block of the file has, and sectorWords how many of them are in each sector.
	blockWords  = record.SlotSectors * sectorWords
	sectorWords = (record.SlotSector - record.SlotStart - 4) / 8 // 59
	// badListWords is the capacity of the bad-block list, in 64-bit words. The list takes three blocks of the file,
	// with one word for each bad block. At most maxBadBlocks words are used.
	badListWords = 3 * blockWords
	maxBadBlocks = 1000
)

// allocationBlocks returns how many blocks the file has for a replica of size bytes.
func allocationBlocks(size int64) int64 {
	words := badListWords + (chunksTouched(0, size).last+64)/64
	return (words + blockWords - 1) / blockWords
}

// allocationFileSize returns the size of the file, in bytes: 4.4 MiB for each TiB of the replica.
func allocationFileSize(size int64) int64 { return 2 * blockSize * allocationBlocks(size) }

// encodeAllocationBlock encodes a block of the file into b.
func encodeAllocationBlock(b []byte, index uint32, count, prev uint64, words *[blockWords]uint64) {
	clear(b)
	for n := range record.SlotSectors {
		s := b[n*record.SlotSector : (n+1)*record.SlotSector]
		record.SectorKind{Magic: magicAllocation, Version: allocationVersion}.Begin(s, index, uint32(n), count, prev)
		for i, w := range words[n*sectorWords : (n+1)*sectorWords] {
			binary.BigEndian.PutUint64(s[record.SlotStart+8*i:], w)
		}
		record.EndSector(s)
	}
}

// decodeAllocationBlock decodes a block from its two slots.
func decodeAllocationBlock(index uint32, slots [2][]byte) (words [blockWords]uint64, w slotCounters, err error) {
	var heads [2]record.SlotHead
	var has [2][blockWords]uint64
	for i, b := range slots {
		heads[i], err = record.SectorKind{Magic: magicAllocation, Version: allocationVersion}.Read(index, b,
			func(n int, _ bool, s []byte) {
				for k := range sectorWords {
					has[i][n*sectorWords+k] = binary.BigEndian.Uint64(s[record.SlotStart+8*k:])
				}
			})
		if err != nil {
			return words, w, err
		}
	}
	at, next, err := record.LastDurable(heads)
	if err != nil || at < 0 {
		return words, slotCounters{next: next}, err
	}
	return has[at], slotCounters{last: heads[at].Count, next: next}, nil
}

// openAllocation opens the allocation bitmap, if the replica is that of a clone.
func (r *replica) openAllocation(spec peer.Spec) error {
	if spec.Source.IsZero() {
		return nil
	}
	f, err := r.disk.Open(filepath.Join(r.dir, fileAllocation), blockSize)
	if err != nil {
		return err
	}
	blocks := allocationBlocks(spec.Size)
	o := &allocationBitmap{f: f, size: spec.Size, words: make([]atomic.Uint64, blocks*blockWords),
		writes: make([]slotCounters, blocks)}
	o.commit.Flush = func() error { return r.commitAllocation(nil) }
	o.abandoned.Store(1)
	r.allocation = o
	if n, err := f.Size(); err != nil || n < allocationFileSize(spec.Size) { // a longer file was left by a growth
		return fmt.Errorf("%w: it has %d bytes, and should have %d (%w)", ErrCorrupt, n, allocationFileSize(spec.Size),
			errors.Join(err))
	}
	// A former process may have died between a write of the file and its flush. So the file is flushed before writes
	// rely on its bits.
	if err := f.Flush(); err != nil {
		return err
	}
	return o.load()
}

func (o *allocationBitmap) load() error {
	const pair = 2 * blockSize
	end := int64(len(o.writes)) * pair
	buf := block.Get(int(min(end, 128*pair)))
	defer block.Put(buf)
	for at := int64(0); at < end; at += int64(len(buf)) {
		part := buf[:min(int64(len(buf)), end-at)]
		if err := vfs.ReadSparse(o.f, part, at); err != nil {
			return err
		}
		for i := 0; i < len(part); i += pair {
			n := (int(at) + i) / pair
			words, w, err := decodeAllocationBlock(uint32(n), [2][]byte{part[i : i+blockSize], part[i+blockSize : i+
				pair]})
			if err != nil {
				return err
			}
			o.writes[n] = w
			for k, x := range words {
				o.words[n*blockWords+k].Store(x)
			}
		}
	}
	o.countBadBlocks()
	if all := int64(len(o.words)-badListWords) * 64; o.nextChunk(true, chunksTouched(0, o.size).last+1, all) < all {
		return fmt.Errorf("%w: a chunk beyond the end is allocated", ErrCorrupt)
	}
	return nil
}

// commitAllocation writes to the disk what has changed in the allocation bitmap, runs step, and flushes the bitmap.
func (r *replica) commitAllocation(step commitStep) error {
	if err := r.brokenErr(); err != nil {
		return err
	}
	if err := r.writeAllocation(step); err != nil {
		r.setBroken(fmt.Errorf("recording what is the replica's own of %s: %w", r.spec.Volume, err))
		return err
	}
	return nil
}

// writeAllocation makes all pending changes durable. Only then does it apply them in memory, so that nobody relies on a
// bit that is not durable.
func (r *replica) writeAllocation(step commitStep) error {
	o := r.allocation
	o.mu.Lock()
	c := o.pending
	o.pending = allocationChange{}
	o.mu.Unlock()
	blocks := c.blocks()
	if len(blocks) == 0 {
		return step.run() // an earlier call has written it already
	}

	ios := make([]vfs.IO, len(blocks))
	for i, n := range blocks {
		b := block.Get(blockSize)
		defer block.Put(b)

		words, w := o.wordsAfter(n, &c), &o.writes[n]
		encodeAllocationBlock(b, uint32(n), w.next, w.last, &words)
		ios[i] = vfs.IO{Off: record.SlotAt(uint32(n), w.next), Data: b}
		*w = slotCounters{last: w.next, next: w.next + 1}
	}
	if err := r.writeBlocks(o.f, ios); err != nil {
		return err
	}
	if err := r.flushAfter(step, o.f, o.f.Flush); err != nil {
		return err
	}

	for _, n := range blocks {
		for i, x := range o.wordsAfter(n, &c) {
			o.words[n*blockWords+i].Store(x)
		}
	}
	if len(c.badBlocks) > 0 {
		o.countBadBlocks()
	}
	return nil
}

// blocks returns the blocks of the file that a change affects, in ascending order.
func (c *allocationChange) blocks() (out []int) {
	for i := range c.badBlocks {
		out = append(out, i/blockWords)
	}
	for _, x := range c.chunks {
		for n := (badListWords + x.first/64) / blockWords; n <= (badListWords+x.last/64)/blockWords; n++ {
			out = append(out, int(n))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// wordsAfter returns the words of a block as they are after a change.
func (o *allocationBitmap) wordsAfter(n int, c *allocationChange) (words [blockWords]uint64) {
	for i := range words {
		words[i] = o.words[n*blockWords+i].Load()
		if x, ok := c.badBlocks[n*blockWords+i]; ok {
			words[i] = x
		}
	}
	from := int64(n*blockWords-badListWords) * 64 // the chunk of the block's first bit
	for _, x := range c.chunks {
		first, last := max(x.first-from, 0), min(x.last-from, blockWords*64-1)
		for p := first; p <= last; p = (p/64 + 1) * 64 {
			w := ^uint64(0) << (p % 64)
			if left := last - p/64*64; left < 63 {
				w &= 1<<(left+1) - 1
			}
			words[p/64] |= w
		}
	}
	return words
}

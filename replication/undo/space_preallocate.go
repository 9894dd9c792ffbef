package undo

import (
	"errors"
	"math/bits"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

// This file allocates the space of a log's file before copy-on-write needs it (DESIGN.md, "Preallocating space"). That
// space is the file's capacity. It is counted in slots for old bytes, over all steps, and includes a sector of entries
// for each slot.

const (
	firstCapacity = 16 // the capacity of a new file: 256 KiB

	// From an average length of longRuns chunks on, runs are written to space that was not filled with zeros. Each
	// flush then also commits metadata of the file system. That costs less on a quick disk, which has made a run
	// durable within quickRun, so there the limit is longQuickRuns.
	longRuns      = 24
	longQuickRuns = 6
	quickRun      = time.Millisecond
)

// steps returns for how many whole steps the file has space.
func (t *tail) steps() uint32 { return t.capacity.Load() / t.header.geo.chunks() }

// capacityNeeded returns the capacity that the file must have before n more entries are written. Each entry takes one
// sector at most. The result includes the space for the table that the log gets later, so that a full pool cannot
// prevent the table. After the first step it is a number of whole steps.
func (t *tail) capacityNeeded(n uint32) uint32 { return t.capacityForRun(n, n) }

// capacityOf returns how much capacity a run takes at most. Saving ahead has long lists of holes, which take no slots
// and share their sectors.
func capacityOf(run []*claim) (n uint32) {
	for _, k := range run {
		most := (len(k.list) + perSector - 1) / perSector
		for i := range k.list {
			if k.list[i].slot != slotZeros || !k.ahead {
				most++
			}
		}

		n += uint32(min(most, len(k.list)))
	}

	return n
}

// capacityForRun is capacityNeeded for a run of some entries that takes at most n of the capacity.
func (t *tail) capacityForRun(entries, n uint32) uint32 {
	g := t.header.geo
	n = max(1, n+uint32(chunksFor(leavesOf(int64(t.records+entries))*blockSize)))
	if used := max(t.chunk, t.sector); t.step == 0 && used+n <= g.chunks() {
		return used + n
	}
	free := min(g.chunks()-t.chunk, g.sectors()-t.sector)
	return (t.step + 1 + (n-min(n, free)+g.chunks()-1)/g.chunks()) * g.chunks()
}

// capacityWanted returns the capacity that Maintain should give the file, so that runs do not have to wait for space.
// That is twice what the log has used, but never much more than a step ahead.
func (t *tail) capacityWanted() uint32 {
	g := t.header.geo
	switch {
	case t.chunk > g.chunks()/2:
		return (t.step + 2) * g.chunks()
	case t.step > 0:
		return (t.step + 1) * g.chunks()
	}
	return min(powerOfTwo(2*max(t.chunk, t.sector)), g.chunks())
}

// powerOfTwo returns the smallest power of two that is at least n.
func powerOfTwo(n uint32) uint32 { return 1 << bits.Len32(max(n, 1)-1) }

// ensureCapacity preallocates space until a file has at least the given capacity.
func (l *Logs) ensureCapacity(t *tail, capacity uint32) error {
	if t.capacity.Load() >= capacity {
		return nil
	}
	l.preallocMu.Lock()
	defer l.preallocMu.Unlock()
	for t.capacity.Load() < capacity {
		if err := l.addCapacity(t, capacity); err != nil {
			return err
		}
	}
	return nil
}

// growSpare gives the file for the next log as much capacity as the newest log wants, up to one step. So a busy replica
// begins its next log with a whole step, and a quiet one with little.
func (l *Logs) growSpare(capacity uint32) error {
	l.preallocMu.Lock()
	defer l.preallocMu.Unlock()
	t := l.spare
	if t == nil || t.capacity.Load() >= min(capacity, t.header.geo.chunks()) {
		return nil
	}
	err := l.addCapacity(t, capacity)
	if g := t.header.geo; err != nil { // In a full pool, hosts need the space that the attempt has taken.
		err = errors.Join(err, freeFrom(t.f, g.stepOffset(0)+int64(g.entries+t.capacity.Load())*Chunk))
	}
	return err
}

// addCapacity preallocates the next step of a file, durably. Of the first step it preallocates only as much as the
// wanted capacity needs. A run may be writing to the file meanwhile, within the present capacity. The caller holds
// l.preallocMu.
func (l *Logs) addCapacity(t *tail, wanted uint32) error {
	g, step := t.header.geo, t.steps()
	from, to := t.capacity.Load()%g.chunks(), g.chunks()
	if step == 0 {
		to = min(to, powerOfTwo(max(wanted, l.opt.firstCapacity)))
	}
	if from == 0 { // The length of a file is always a number of whole steps, because scanLog reads only these.
		if err := l.disk.Extend(nameOf(t.number), g.stepOffset(step+1)); err != nil {
			return err
		}
	}
	sectors, slots := g.stepOffset(step), g.stepOffset(step)+int64(g.entries)*Chunk
	if err := allocate(t.f, sectors+g.sectorBytes(from), sectors+g.sectorBytes(to), false); err != nil {
		return err
	}
	off, end := slots+int64(from)*Chunk, slots+int64(to)*Chunk
	if err := t.allocateUnzeroed(step, off, end); err != nil {
		return err
	}
	if err := allocate(t.f, off, end, l.hasLongRuns()); err != nil {
		return err
	}
	if err := t.f.Flush(); err != nil {
		return err
	}
	t.capacity.Store(step*g.chunks() + to)
	return nil
}

// sectorBytes returns how many bytes at the beginning of a step are needed for the entries of so many of its slots.
// Runs write whole blocks of sectors.
func (g geometry) sectorBytes(slots uint32) int64 {
	if slots == g.chunks() {
		return int64(g.entries) * Chunk
	}
	return roundUp(int64(slots)*sectorSize, blockSize)
}

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

// hasLongRuns reports whether runs are so long that filling their space with zeros costs more than it saves.
func (l *Logs) hasLongRuns() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.runLength >= l.opt.long || l.isDiskQuick && l.runLength >= longQuickRuns
}

// allocate gives a file the space of a range that no run has used. It writes zeros there, so that the flush of a later
// write changes no metadata of the file system. If the parameter unwritten is set, the space may be only reserved.
func allocate(f File, off, end int64, unwritten bool) error {
	if unit := unitOf(f); unit > 0 {
		for ; off < end; off = roundUp(off+1, unit) {
			if err := writeZeros(f, off, off+blockSize); err != nil {
				return err
			}
		}
		return nil
	}
	if r, ok := f.(Reserver); ok && unwritten {
		if took, err := r.Reserve(off, end-off); took || err != nil {
			return err
		}
	}
	return writeZeros(f, off, end)
}

// zeros returns 1 MiB of zeros, which nobody may change. All replicas share this buffer, because many of them
// preallocate log space at the same time after a snapshot of many volumes.
var zeros = sync.OnceValue(func() []byte {
	b := block.Get(1 << 20)
	clear(b)
	return b
})

func writeZeros(f File, off, end int64) error {
	for b := zeros(); off < end; off += int64(len(b)) {
		if err := f.WriteAt(b[:min(int64(len(b)), end-off)], off); err != nil {
			return err
		}
	}
	return nil
}

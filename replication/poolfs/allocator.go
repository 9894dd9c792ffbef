package poolfs

import (
	"cmp"
	"slices"
)

const (
	lowZeroed = 16 // with fewer zeroed units, more are prepared in the background
	refill    = 32 // how many units are then prepared at a time
	urgent    = 4  // how many are prepared at a time while a writer waits
	// discardStep is how many spans are discarded before the next units are zeroed. A writer may wait for that.
	discardStep = 16
)

// allocator manages the allocation units that belong to no file. DESIGN.md, "Units", shows the states that they go
// through. It does no I/O.
//
// The device has no record of them: such a unit may hold anything. Before a file gets a unit, the unit is durably
// zeroed or overwritten (NewUnit), unless the file asks for it as it is (AllocateUnzeroed). A freed unit is used again
// only after two things: the journal has durably recorded that it is free, and all reads and writes have ended that may
// have looked it up in its former file.
type allocator struct {
	freed       []*page      // released by a file; the journal has not recorded that yet
	running     []*page      // released by a file; the journal write in progress records that
	quarantined []quarantine // recorded as free; I/O that began earlier may still use them
	released    []*page      // nobody uses them; they are to be discarded
	discards    []span       // the same, but they are next, and in order
	free        bitmap       // nobody uses them; they may hold anything
	busy        bool         // a goroutine is moving units from quarantined to free, and on to zeroed
	zeroed      []uint32     // they were zeroed, durably: any file may get them
	cursor      uint32       // where the next search of the bitmap free begins
	units       uint32       // how many units the device has
	newUnits    int64        // how many units TakeNewUnit has given out that are neither mapped nor released

	reservations []*reservation // set aside for files that are written in order; the one used last is at the end
	wanted       int            // how many of their slots are to be zeroed
	wordCursor   int            // the word of the bitmap free at which the search for a reservation begins

	io     uint64              // the number of the last read or write that has begun
	active map[uint64]struct{} // the numbers of the reads and writes in flight
}

// quarantine is a batch of freed allocation units that must not be reused until all I/O that began before their release
// has ended.
type quarantine struct {
	pages []*page
	io    uint64 // the last read or write that may use them
}

func newAllocator(st *metadata) allocator {
	s := allocator{active: map[uint64]struct{}{}}
	s.grow(st.l.Units)
	for w, used := range st.used.bitSet {
		s.free.bitSet[w] &^= used
	}
	s.free.count -= st.used.count
	return s
}

// grow makes the number of the device's units larger. The new ones are free.
func (s *allocator) grow(units uint32) {
	s.free.extend(units)
	s.free.add(span{s.units, units - s.units})
	s.units = units
}

// take returns a zeroed unit for a unit of a file. It returns false if the caller has to wait for one.
func (s *allocator) take(file uint32, unit int64) (at uint32, ok bool) {
	if i, slot := s.slotOf(file, unit); slot != nil {
		return slot.at, s.takeSlot(i, slot)
	}
	if len(s.zeroed) == 0 {
		return 0, false
	}
	at, s.zeroed = s.zeroed[0], s.zeroed[1:]
	return at, true
}

// takeFree takes up to n free units. It takes the last unit of the device only if no other is left, because that is
// where partitioning tools write the backup GPT.
func (s *allocator) takeFree(n int) (out []uint32) {
	end := s.units - 1
	if s.free.count == 1 && len(s.reservations) == 0 {
		end = s.units
	}
	for hasWrapped := false; len(out) < n && s.free.count > 0; {
		if u := s.free.next(s.cursor, end, true); u < end {
			s.free.remove(span{u, 1})
			out, s.cursor = append(out, u), u+1
		} else if hasWrapped {
			break
		} else {
			s.cursor, hasWrapped = 0, true
		}
	}
	return out
}

// beginIO notes that a read or write begins, and returns its number for FS.endIO.
func (s *allocator) beginIO() uint64 {
	s.io++
	s.active[s.io] = struct{}{}
	return s.io
}

// quarantine receives units whose release the journal has durably recorded.
func (s *allocator) quarantine(pages []*page) {
	if len(pages) > 0 {
		s.quarantined = append(s.quarantined, quarantine{pages, s.io})
	}
}

// oldestIO returns the number of the oldest read or write in flight, or of the next one if there is none.
func (s *allocator) oldestIO() uint64 {
	oldest := s.io + 1
	for io := range s.active {
		oldest = min(oldest, io)
	}
	return oldest
}

// endQuarantine releases the units that no read or write can use any more.
func (s *allocator) endQuarantine() {
	oldest, n := s.oldestIO(), 0
	for ; n < len(s.quarantined) && s.quarantined[n].io < oldest; n++ {
		s.released = append(s.released, s.quarantined[n].pages...)
	}
	s.quarantined = slices.Delete(s.quarantined, 0, n)
}

// takeDiscards takes the next few spans of released units. They have less than two pages' worth of units.
func (s *allocator) takeDiscards() (step []span) {
	if len(s.discards) == 0 {
		var runs []span
		for units := uint32(0); units < unitsPerPage && len(s.released) > 0; s.released = s.released[1:] {
			units += s.released[0].units()
			s.released[0].eachRun(func(_ uint32, run span) { runs = append(runs, run) })
			s.released[0] = nil
		}
		slices.SortFunc(runs, func(a, b span) int { return cmp.Compare(a.first, b.first) })
		for _, run := range runs {
			s.discards = appendSpan(s.discards, run)
		}
	}
	n := min(len(s.discards), discardStep)
	step, s.discards = s.discards[:n:n], s.discards[n:]
	return step
}

// isFreeing reports whether there are units that files have given up, and that are not free yet.
func (s *allocator) isFreeing() bool {
	return len(s.freed)+len(s.running)+len(s.quarantined)+len(s.released)+len(s.discards) > 0
}

// needsMaintenance reports whether maintain has anything to do.
func (s *allocator) needsMaintenance() bool {
	return len(s.zeroed) < lowZeroed && s.free.count > 0 || s.wanted > 0 ||
		len(s.freed)+len(s.quarantined)+len(s.released)+len(s.discards) > 0
}

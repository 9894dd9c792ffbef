package mirror

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// scrubMarks says for each replica how far a scrub has read it. Any two replicas were read together, and so compared,
// up to the lower of their marks. A replica without a mark was not read at all.
type scrubMarks []catalog.ScrubMark

// scrubReaders has, by slot, the replicas that one step of a scrub asks. It names the replicas, because a slot may be
// given to another one before the step has ended.
type scrubReaders struct {
	slots    slotMask
	replicas [maxSlots]peer.ReplicaID
}

// scrubReaders returns the members that a scrub can ask now.
func (c *Core) scrubReaders() scrubReaders {
	r := scrubReaders{slots: c.healthySlots(c.members)}
	for i := range c.slots {
		r.replicas[i] = c.slots[i].record.id
	}
	return r
}

func (m scrubMarks) index(r peer.ReplicaID) int {
	return slices.IndexFunc(m, func(x catalog.ScrubMark) bool { return x.Pool == r.Pool && x.Birth == r.Birth })
}

// of returns the offset up to which a replica was read.
func (m scrubMarks) of(r peer.ReplicaID) int64 {
	if i := m.index(r); i >= 0 {
		return m[i].Offset
	}
	return 0
}

// pass notes that the replicas in from were read, or have no data, from off to end. The mark of a replica that was not
// read up to off stays where it is.
func (m *scrubMarks) pass(from *scrubReaders, off, end int64) {
	for slot, r := range from.replicas {
		if !from.slots.has(slot) || m.of(r) != off {
			continue
		}
		if i := m.index(r); i >= 0 {
			(*m)[i].Offset = end
		} else {
			*m = append(*m, catalog.ScrubMark{Pool: r.Pool, Birth: r.Birth, Offset: end})
		}
	}
}

// upTo returns a copy in which no mark is beyond an offset.
func (m scrubMarks) upTo(offset int64) (out scrubMarks) {
	for _, x := range m {
		if x.Offset = min(x.Offset, offset); x.Offset > 0 {
			out = append(out, x)
		}
	}
	return out
}

// wholePools returns the pools whose replicas were read up to the end of a volume of this size.
func (m scrubMarks) wholePools(size int64) (out []ids.Pool) {
	for _, x := range m {
		if x.Offset >= size {
			out = append(out, x.Pool)
		}
	}
	return out
}

// resume makes a new scrub continue the one that a cursor describes. rewindScrub then finds the offset that suits the
// present members.
func (sc *scrub) resume(from *catalog.ScrubCursor, size int64) {
	r := from.Report
	sc.rep = ScrubReport{Began: r.Began, Request: r.Request, Bytes: r.Bytes, Repaired: r.Repaired,
		Unreadable: r.Unreadable, Differing: r.Differing, Seconds: r.Seconds}
	sc.moveTo(min(from.Done(), size), from.Marks)
}

// moveTo makes the scrub continue at an offset, with a new window.
func (sc *scrub) moveTo(offset int64, marks scrubMarks) {
	sc.cursor, sc.begin, sc.end, sc.holes, sc.repeatedEnd = offset, offset, offset, 0, 0
	sc.marks = marks.upTo(offset)
}

// rewindScrub moves the scrub back to the lowest mark of the members in reach. So a member that was away is read from
// where it left, and a new one from the beginning. No step of the scrub is under way.
func (c *Core) rewindScrub(sc *scrub) {
	from, to := c.scrubReaders(), sc.cursor
	for slot, r := range from.replicas {
		if from.slots.has(slot) {
			to = min(to, sc.marks.of(r))
		}
	}
	if to == sc.cursor {
		return
	}
	if sc.moveTo(to, sc.marks); to == 0 {
		sc.rep.Unreadable, sc.countedEnd, sc.repeatedEnd = 0, 0, 0 // all of these bytes are found again
	}
}

// durableMarks returns the marks from which another mirror may resume the scrub. They do not pass a difference that is
// still to be reconciled, because only this mirror knows of it.
func (sc *scrub) durableMarks() []catalog.ScrubMark {
	if sc.isReconciling {
		return sc.marks.upTo(sc.differsAt)
	}
	return slices.Clone(sc.marks)
}

// Cursor returns the state from which the scrub can be resumed (ScrubRequest.Resume).
func (s *ScrubStatus) Cursor() *catalog.ScrubCursor {
	return &catalog.ScrubCursor{Report: s.Report.ForCatalog(), Marks: s.Marks}
}

// ForCatalog returns the report as the catalog stores it.
func (r ScrubReport) ForCatalog() catalog.ScrubReport {
	return catalog.ScrubReport{Began: r.Began.UTC(), Ended: r.Ended.UTC(), Seconds: r.Seconds, Request: r.Request,
		Bytes: r.Bytes, Repaired: r.Repaired, Unreadable: r.Unreadable, Differing: r.Differing, Pools: r.Pools}
}

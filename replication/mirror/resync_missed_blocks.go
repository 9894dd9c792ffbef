package mirror

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// regionsPerQuery is the largest number of missed regions about whose blocks a resync asks at a time. It bounds the
// memory for the answers.
const regionsPerQuery = 1024

// missedBlocks narrows the regions that a resync has to compare down to the blocks that were written. The replicas are
// asked about one part of the volume after the other, just before it is copied. DESIGN.md, "Missed blocks", has the
// argument.
type missedBlocks struct {
	end      int64         // the offset up to which the replicas have answered
	extents  []peer.Extent // the ranges before end that may differ; sorted and disjoint when no call is under way
	inFlight int           // calls under way
	mustAsk  bool          // an answer was lost, so the same part is asked about again
}

// nextMissedRange returns the first range at or after the offset at that may differ on the joiner, with at most limit
// bytes. If there is none, from and to are the end of the volume. The result known is false if the replicas have to
// answer first.
func (c *Core) nextMissedRange(rs *resync, at, limit int64) (from, to int64, known bool) {
	if rs.want == nil || rs.empty {
		from, to = c.nextWantedRange(rs, at, limit)
		return from, to, true
	}
	b := &rs.blocks
	if b.inFlight > 0 {
		return 0, 0, false
	}
	for ; len(b.extents) > 0; b.extents = b.extents[1:] {
		// The answers also have regions that were only written after the resync began. The joiner got these writes.
		x := b.extents[0]
		if from, to = c.nextWantedRange(rs, max(at, x.Off), limit); from < x.Off+x.Len {
			return from, min(to, x.Off+x.Len), true
		}
	}
	if from, to = c.nextWantedRange(rs, max(at, b.end), limit); from >= c.p.Volume.Size {
		return from, to, true
	}
	c.askMissedBlocks(rs, from)
	return 0, 0, false
}

// askMissedBlocks asks every member and the joiner about the next missed regions, the first of which begins at from.
func (c *Core) askMissedBlocks(rs *resync, from int64) {
	if c.reachableSlots(c.members) != c.members {
		return
	}
	region, end := c.p.Volume.Region, from
	for range regionsPerQuery {
		next, to := c.nextWantedRange(rs, end, region)
		if next == to || to-from > bitmapScanWindow*region {
			break
		}
		end = to
	}
	for i := range c.slots {
		if !c.membersAndJoiner().has(i) {
			continue
		}
		rs.blocks.inFlight++
		k := c.send(i, forMissedBlocks, peer.ReadMissedBlocks)
		k.rs, k.Off, k.Len, k.Others = rs, from, end-from, make([]peer.OtherReplica, 1)
		if i != rs.slot {
			k.Others[0].ID = rs.replica
		}
	}
}

// missedBlocksAnswered takes a replica's answer to askMissedBlocks.
func (c *Core) missedBlocksAnswered(k *call, o outcome) {
	rs, b := k.rs, &k.rs.blocks
	b.inFlight--
	if rs != c.rs {
		return
	}
	switch {
	case o == succeeded:
		b.extents = append(b.extents, k.Extents...)
	case int(k.slot) == rs.slot:
		c.abortResync(k.Err)
		return
	case o == sessionLost:
		b.mustAsk = true
	default: // the member does not know, so the whole regions are compared
		b.extents = append(b.extents, peer.Extent{Off: k.Off, Len: k.Len})
	}
	switch {
	case b.inFlight > 0:
	case b.mustAsk:
		b.extents, b.mustAsk = nil, false
	default:
		b.end = k.Off + k.Len
		b.extents = c.mergeExtents(append(b.extents, c.unprovenRegions(rs, k.Off, b.end)...), b.end)
	}
}

// unprovenRegions returns the regions between two offsets that are compared in full whatever the replicas have
// answered. These are the joiner's old active regions, if its disk may have been reverted to an earlier orderly stop.
// It would then not name the blocks that it has lost, and the members would have forgotten them.
func (c *Core) unprovenRegions(rs *resync, from, end int64) (out []peer.Extent) {
	if c.provesLastRun(rs) {
		return nil
	}
	for _, r := range rs.oldIntents {
		if off := int64(r.Region) * c.p.Volume.Region; off < end && off+c.p.Volume.Region > from {
			out = append(out, peer.Extent{Off: off, Len: c.p.Volume.Region})
		}
	}
	return out
}

// provesLastRun tells whether every member has a sequence number on record that the joiner got in its last run as a
// member. The joiner has shown these numbers (joinerEntry).
func (c *Core) provesLastRun(rs *resync) bool {
	isProof := func(e peer.OtherReplica) bool { return e.ID == rs.replica && e.FromLastRun }
	for i := range c.slots {
		if c.members.has(i) && !slices.ContainsFunc(c.slots[i].record.entries, isProof) {
			return false
		}
	}
	return true
}

// mergeExtents returns the union of ranges, which reuses the memory of list. Each range is widened to whole physical
// blocks, but not beyond end, because a torn write may have changed all of one. Ranges with a short gap between them
// become one: reading the gap is faster than another copy, which has its own round trips and its own flush.
func (c *Core) mergeExtents(list []peer.Extent, end int64) []peer.Extent {
	step, gap := c.compareBlockSize(), c.t.Chunk*3/16
	slices.SortFunc(list, func(a, b peer.Extent) int { return cmp.Compare(a.Off, b.Off) })
	out := list[:0]
	for _, x := range list {
		from, to := x.Off/step*step, min((x.Off+x.Len+step-1)/step*step, end)
		if e := len(out) - 1; e >= 0 && from <= out[e].Off+out[e].Len+gap {
			out[e].Len = max(out[e].Len, to-out[e].Off)
		} else {
			out = append(out, peer.Extent{Off: from, Len: to - from})
		}
	}
	return out
}

// wantedBytes returns how many bytes between two offsets lie in regions that the resync has to compare.
func (c *Core) wantedBytes(rs *resync, at, end int64) (n int64) {
	for at < end {
		from, to := c.nextWantedRange(rs, at, end-at)
		n, at = n+max(min(to, end)-from, 0), to
	}
	return n
}

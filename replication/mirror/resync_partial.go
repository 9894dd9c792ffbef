package mirror

import (
	"math/bits"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// bitmapScanWindow is how many regions are asked for at a time when an out-of-sync bitmap is read. A replica's
// out-of-sync bitmap of another replica has the regions in which the other one may lack writes.
const bitmapScanWindow = 1 << 18

// bitmapScan is how a resync begins: it reads one out-of-sync bitmap after the other, a window at a time, to find out
// which regions the joiner (the replica being resynced) may lack (invariant 15).
type bitmapScan struct {
	tasks    []bitmapScanTask // the bitmaps that are still to be read
	at       int64            // offset in the volume up to which the first of these bitmaps was read
	inFlight bool             // a call that reads or adds to a bitmap is under way
}

// bitmapScanTask is one out-of-sync bitmap that is to be read.
type bitmapScanTask struct {
	slot int // the replica that has the bitmap
	// This field names the absent replica that the bitmap is about. If its Birth is zero, the task reads the union of
	// all bitmaps that the replica in the field slot keeps.
	of peer.OtherReplica
	// The field relay says that the bitmap is about a third replica, and is merged into the joiner's own bitmap for
	// that replica. Otherwise the bitmap lists regions whose data has to be copied to the joiner.
	relay bool
}

// id returns the identity of the joiner.
func (rs *resync) id() peer.ReplicaID { return rs.replica }

// hasEvidence tells whether a member's out-of-sync bitmap for the joiner can be trusted. e is the member's entry about
// the joiner. It names an epoch that the joiner's pool must have accepted, and a sequence number that the joiner must
// have recorded. If the joiner lacks either, its disk was reverted to a state from before it left the in-sync set
// (invariant 14).
//
// The parameter own is the leader's epoch. The joiner need not prove that epoch: its node accepted it at the take-over,
// and would have reported a later revert of the disk. If the joiner is ahead, a bitmap is trusted only if its entry
// demands no evidence, because such a bitmap contains all regions.
func (rs *resync) hasEvidence(e peer.OtherReplica, own peer.Epoch) bool {
	if rs.ahead {
		return e.Epoch == 0 && e.Seq == 0
	}
	return (e.Epoch == 0 || e.Epoch == own || peer.ContainsEpoch(rs.accepted, e.Epoch)) && e.Seq <= rs.highest
}

// beginBitmapScan lists the out-of-sync bitmaps that are to be read. First come the bitmaps for other absent replicas,
// which the joiner merges into its own. Then come those that say what has to be copied to the joiner.
func (c *Core) beginBitmapScan(rs *resync) {
	rs.phase = readingBitmaps
	if rs.replica.Birth.IsZero() {
		return // no bitmap is about this replica: everything is copied
	}
	for _, e := range c.slots[rs.slot].record.entries {
		if e.Absent && !c.isMember(e.ID.Node) {
			rs.bitmapScan.tasks = append(rs.bitmapScan.tasks, bitmapScanTask{slot: rs.relay, of: e, relay: true})
		}
	}
	for i := range c.slots {
		if c.members.has(i) {
			rs.bitmapScan.tasks = append(rs.bitmapScan.tasks, bitmapScanTask{slot: i,
				of: peer.OtherReplica{ID: rs.replica}})
		}
	}
	rs.bitmapScan.tasks = append(rs.bitmapScan.tasks, bitmapScanTask{slot: rs.slot})
	n := (c.p.Volume.Size + c.p.Volume.Region - 1) / c.p.Volume.Region
	rs.want = make([]uint64, (n+63)/64)
	for _, r := range rs.oldIntents {
		if int64(r.Region) < n {
			rs.want[r.Region/64] |= 1 << (r.Region % 64)
		}
	}
}

// pumpBitmapScan asks for the next part of an out-of-sync bitmap (the regions in which an absent replica may lack
// writes). When all bitmaps are read, the copying begins.
func (c *Core) pumpBitmapScan(rs *resync) {
	w := &rs.bitmapScan
	if w.inFlight {
		return
	}
	if len(w.tasks) == 0 {
		rs.phase = scanning
		rs.total = c.bytesToResync(rs)
		c.scanVolume(rs)
		return
	}
	t := w.tasks[0]
	w.inFlight = true
	k := c.send(t.slot, forMissed, peer.ReadMissed)
	k.rs, k.Others = rs, []peer.OtherReplica{t.of}
	k.Off, k.Len = w.at, min(bitmapScanWindow*c.p.Volume.Region, c.p.Volume.Size-w.at)
}

// missedAnswered takes the answer to a ReadMissed (a window of an out-of-sync bitmap), or to an AddMissed, which merges
// such a window into the joiner's own bitmap.
func (c *Core) missedAnswered(k *call, o outcome) {
	rs := k.rs
	if rs != c.rs {
		return
	}
	w := &rs.bitmapScan
	t := w.tasks[0]
	w.inFlight = false
	if o != succeeded {
		if o != sessionLost && k.Kind == peer.ReadMissed && !t.of.ID.Birth.IsZero() {
			// The node has no such bitmap, although it said that it had. The next attempt does not ask for it.
			c.forgetRecord(t)
		}
		c.abortResync(k.Err)
		return
	}
	if k.Kind == peer.ReadMissed && t.relay && len(k.Extents) > 0 {
		w.inFlight = true
		add := c.send(rs.slot, forMissed, peer.AddMissed)
		add.rs, add.Others, add.Missed, add.Off, add.Len = rs, []peer.OtherReplica{t.of}, k.Extents, k.Off, k.Len
		return
	}
	if k.Kind == peer.ReadMissed && !t.relay {
		for _, x := range k.Extents {
			rs.addWantedRegions(x, c.p.Volume.Region)
		}
	}
	if w.at = k.Off + k.Len; w.at >= c.p.Volume.Size {
		w.at, w.tasks = 0, w.tasks[1:]
	}
}

// forgetRecord deletes an entry from what the mirror knows of a node's record, because the node does not have the
// entry.
func (c *Core) forgetRecord(t bitmapScanTask) {
	rec := &c.slots[t.slot].record.entries
	for i := range *rec {
		if (*rec)[i].ID == t.of.ID {
			*rec = append((*rec)[:i:i], (*rec)[i+1:]...)
			break
		}
	}
	c.checkRecords = true
}

// addWantedRegions adds the regions of the range x to those that are to be copied. The parameter region is the region
// size in bytes.
func (rs *resync) addWantedRegions(x peer.Extent, region int64) {
	for r := x.Off / region; r*region < x.Off+x.Len && r/64 < int64(len(rs.want)); r++ {
		rs.want[r/64] |= 1 << (r % 64)
	}
}

// bytesToResync returns how many bytes of the volume the resync has to compare or copy.
func (c *Core) bytesToResync(rs *resync) int64 {
	if rs.want == nil {
		return c.p.Volume.Size
	}
	n, region := int64(0), c.p.Volume.Region
	for _, w := range rs.want {
		n += int64(bits.OnesCount64(w)) * region
	}
	if last := (c.p.Volume.Size - 1) / region; rs.want[last/64]&(1<<(last%64)) != 0 {
		n -= (last+1)*region - c.p.Volume.Size
	}
	return n
}

// nextWantedRange returns the next range that the resync has to compare or copy: the first one at or after the offset
// at. It is at most limit bytes long. If there is none, from and to are the end of the volume.
func (c *Core) nextWantedRange(rs *resync, at, limit int64) (from, to int64) {
	size, region := c.p.Volume.Size, c.p.Volume.Region
	if rs.want == nil || at >= size {
		return at, min(at+limit, size)
	}
	r, n := at/region, (size+region-1)/region
	for r < n {
		w := rs.want[r/64] >> (r % 64)
		if w != 0 {
			r += int64(bits.TrailingZeros64(w))
			break
		}
		r = (r/64 + 1) * 64
	}
	if r >= n {
		return size, size
	}
	from = max(at, r*region)
	for r < n && rs.want[r/64]&(1<<(r%64)) != 0 && r*region < from+limit {
		r++
	}
	return from, min(r*region, from+limit, size)
}

// maxDrop is the largest number of regions in one DropMissed.
const maxDrop = 4096

// pumpDropMissed writes a checkpoint of the resync. It tells the members which regions the joiner has received, and the
// members delete these from their out-of-sync bitmaps (DropMissed). An interrupted resync then resumes from there.
//
// Active regions stay in the bitmaps. A write to a region that is already active does not add it to the bitmap again,
// so if the joiner were lost, nothing would record that it has missed this write. No write-intent bit is cleared until
// all members have answered the DropMissed.
func (c *Core) pumpDropMissed(rs *resync) {
	if rs.want == nil || rs.isRefused || c.dropping > 0 || c.now < rs.dropAt {
		return
	}
	rs.dropAt = c.now + c.t.Progress
	region := c.p.Volume.Region
	safe := rs.cursor
	for _, k := range rs.active {
		safe = min(safe, k.off)
	}
	for _, p := range rs.singleBlocks {
		safe = min(safe, p.Off)
	}
	var list []peer.Extent
	n, last := 0, uint32(safe/region)
	if safe >= c.p.Volume.Size {
		last = uint32((c.p.Volume.Size + region - 1) / region)
	}
	for r := uint32(0); r < last && n < maxDrop; r++ {
		if r%64 == 0 && rs.want[r/64] == 0 {
			r += 63
			continue
		}
		if rs.want[r/64]&(1<<(r%64)) == 0 || c.regions[r] != nil || rs.unreadable.regions[r] {
			continue
		}
		// A copy into a region that was active on the joiner need not raise its sequence number. So nothing would
		// reveal that its disk was reverted to before the copy, and then it would not name the copied blocks either.
		if rs.oldRegions[r] {
			continue
		}
		rs.want[r/64] &^= 1 << (r % 64)
		n++
		off := int64(r) * region
		if e := len(list) - 1; e >= 0 && list[e].Off+list[e].Len == off {
			list[e].Len += region
		} else {
			list = append(list, peer.Extent{Off: off, Len: region})
		}
	}
	if n == 0 {
		return
	}
	if e := &list[len(list)-1]; e.Off+e.Len > c.p.Volume.Size {
		e.Len = c.p.Volume.Size - e.Off
	}
	to := peer.OtherReplica{ID: rs.replica, Absent: true, Epoch: c.p.Epoch, Seq: rs.highest}
	for i := range c.slots {
		if c.members.has(i) && c.slots[i].up {
			c.dropping++
			k := c.send(i, forDrop, peer.DropMissed)
			k.rs, k.Others, k.Missed = rs, []peer.OtherReplica{to}, list
		}
	}
}

// dropMissedAnswered takes a member's answer to a DropMissed. With that command the member has also stored a new epoch
// and sequence number, which the resynced replica must show if it is lost and returns. The mirror updates its copy of
// the member's record accordingly.
func (c *Core) dropMissedAnswered(k *call, o outcome) {
	c.dropping--
	s := &c.slots[k.slot]
	for i := range s.record.entries {
		if e := &s.record.entries[i]; o == succeeded && e.ID == k.Others[0].ID && e.Absent {
			e.Epoch, e.Seq = max(e.Epoch, k.Others[0].Epoch), max(e.Seq, k.Others[0].Seq)
		}
	}
}

package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A resync may find no space in the pool of its replica. A second copy of live data is worth more than snapshots that
// a schedule has made. So such snapshots are deleted to free space, but only if the resync then fits. If the pool
// were too small in any case, its snapshots would be lost for nothing. To find out whether the resync would fit, the
// leader asks an in-sync replica and the stale one for their allocated extents. It compares the amount of data that the
// stale replica lacks with the space that the snapshots occupy.

// sizeCheck finds out how much data a replica lacks. It compares the replica with an in-sync one, range by range.
type sizeCheck struct {
	v      *vol
	rs     *resync
	at     int64         // everything before this offset is compared
	end    int64         // where the present range ends
	source []peer.Extent // the extents with data in the range on an in-sync replica; nil: it has not answered
	lacks  int64         // how many bytes of data the replica lacks below the offset in the field at
	// isLinked says that the replicas belong to a clone and read its source. Only the bytes that they have allocated
	// count then.
	isLinked bool
}

// Replicas are asked for their extents in units of 1 MiB, and for at most maxExtents extents at a time, so that the
// answer costs them little.
const (
	extentGrain = 1 << 20
	maxExtents  = 8192
)

// spaceDeficit says how much space a resync lacked in the pool of its replica.
type spaceDeficit struct {
	bytes int64         // 0: none is known
	free  int64         // the least free space of the pool since the resync failed, in bytes; below 0: unknown
	until time.Duration // from then on the resync is tried in any case
}

// resyncMayFit tells whether a resync that has failed for lack of space is worth another attempt. Each futile attempt
// fills the pool, which may cause scheduled snapshots to be deleted. So, until spaceDeficit.until, one of two
// conditions must hold.
//
// Either the pool's free space has grown by the deficit since the failure; the space of snapshots that may be deleted
// counts as free here. Or the pool has space for twice the deficit, which is the most that the resync may lack. The
// second condition is needed because space may have been freed before the first query, so that no growth is seen.
func (c *Core) resyncMayFit(rs *resync, p catalog.Place) bool {
	l := &rs.deficit
	if l.bytes == 0 {
		return true
	}
	if c.now < l.until {
		c.current.resync.dueBy(min(l.until, c.now+maxSpaceAge))
		if !c.knowsSpace() {
			return false // when the free space is known, resyncs are looked at again
		}
		i := slices.IndexFunc(c.autoMoves.space.pools, func(s Space) bool { return s.Pool == p.Pool })
		if i < 0 {
			return false
		}
		free := c.autoMoves.space.pools[i].Free
		if l.free < 0 || free < l.free {
			l.free = free
		}
		if free-l.free+c.snapshots.reclaimableBytes(p) < l.bytes && c.spaceForCopies([]ids.Pool{p.Pool}) < 2*l.bytes {
			return false
		}
	}
	*l = spaceDeficit{}
	return true
}

// reclaimForResync deletes scheduled snapshots to free space for a replica, if the resync then fits into the pool.
func (c *Core) reclaimForResync(v *vol, tv *catalog.Volume, rs *resync) {
	p := placeOf(tv, rs.node)
	i := slices.IndexFunc(tv.InSync, c.isFenced)
	// An old node does not say what snapshots hold. And a pruning gives back the space that a missed rollback takes.
	if i < 0 || c.snapshots.reclaimableBytes(p) == 0 || c.snapshots.awaitsPruning(tv.ID, p) {
		c.snapshots.beginReclaim(p, ids.Volume{}, scopeForResync(i >= 0))
		return
	}
	k := &sizeCheck{v: v, rs: rs, end: tv.Size}
	k.isLinked = c.readsSource(tv, p) && c.readsSource(tv, tv.InSync[i])
	c.queryExtents(tv, tv.InSync[i], k)
}

// queryExtents asks a replica which parts of the present range hold data.
func (c *Core) queryExtents(tv *catalog.Volume, p catalog.Place, k *sizeCheck) {
	kind := peer.Extents
	if k.isLinked {
		kind = peer.AllocatedExtents
	}
	c.send(p, peer.Command{Kind: kind, Volume: tv.ID, Off: k.at, Len: k.end - k.at, Grain: extentGrain,
		MaxExtents: maxExtents}, func(ev CommandDone) { c.extentsAnswered(k, ev) })
}

// extentsAnswered takes an answer to queryExtents. For each range an in-sync replica is asked first, and then the one
// that lacks space. No snapshot is deleted before the whole volume is compared.
func (c *Core) extentsAnswered(k *sizeCheck, ev CommandDone) {
	tv := c.byID[k.v.id]
	if tv == nil || !hasPlaceOn(tv.Replicas, k.rs.node) || ev.Err != nil {
		return // the next attempt asks again
	}
	p := placeOf(tv, k.rs.node)
	list, end := certainExtents(ev.Answer.Extents, k.end)
	if k.source == nil {
		k.source, k.end = append([]peer.Extent{}, list...), end
		if _, rep, _ := c.assessReplica(tv, p); k.at < rep.Spec.Size {
			k.end = min(end, rep.Spec.Size)
			c.queryExtents(tv, p, k)
			return
		}
		list = nil // the replica is smaller than the volume, and ends before this range
	}
	k.lacks += uncoveredBytes(extentsBefore(k.source, end), list)
	k.source, k.at, k.end = nil, end, tv.Size
	if k.at < k.end {
		if i := slices.IndexFunc(tv.InSync, c.isFenced); i >= 0 {
			c.queryExtents(tv, tv.InSync[i], k)
		}
		return
	}
	// The extents are coarse: the real amount of data may be only half of what they say.
	bytes := k.lacks / 2
	isTooMuch := bytes > c.snapshots.reclaimableBytes(p)
	if isTooMuch && !k.rs.running {
		k.rs.err = "its pool is too small for it, whichever snapshots are given up: " + k.rs.err
		k.rs.deficit = spaceDeficit{bytes: bytes, free: -1, until: c.now + maxCopyBackoff}
	}

	// A resync that only overwrites may need all its space for the last state. No snapshot pays for that, so the resync
	// has to fail without the last state first.
	mayFitAnyway := k.lacks == 0 && c.snapshots.hasLastState(tv.ID, p) && k.rs.fullFailures <= maxFull
	c.snapshots.beginReclaim(p, ids.Volume{}, scopeForResync(!isTooMuch && !mayFitAnyway))
}

// certainExtents returns the extents of a replica's answer that surely hold data, and the offset up to which the answer
// is exact. An answer with maxExtents entries may be truncated: its last extent then covers the whole rest of the
// range, holes included, and is therefore dropped.
func certainExtents(list []peer.Extent, end int64) ([]peer.Extent, int64) {
	if len(list) < maxExtents {
		return list, end
	}
	return list[:maxExtents-1], list[maxExtents-1].Off
}

// extentsBefore returns the parts of the extents that lie below the offset end.
func extentsBefore(list []peer.Extent, end int64) []peer.Extent {
	for i, x := range list {
		if x.Off+x.Len > end {
			list = append(list[:i:i], peer.Extent{Off: x.Off, Len: max(0, end-x.Off)})
			break
		}
	}
	return list
}

// uncoveredBytes returns how many bytes of the extents in the first list are not covered by the second list. Both lists
// are sorted by offset.
func uncoveredBytes(some, others []peer.Extent) (n int64) {
	for _, x := range some {
		n += x.Len
		for len(others) > 0 {
			y := others[0]
			n -= max(0, min(x.Off+x.Len, y.Off+y.Len)-max(x.Off, y.Off))
			if y.Off+y.Len > x.Off+x.Len {
				break // the next x may overlap y, too
			}
			others = others[1:]
		}
	}
	return n
}

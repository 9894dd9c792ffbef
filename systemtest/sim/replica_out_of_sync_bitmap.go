package sim

import (
	"bytes"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// outOfSyncCommand carries out the commands about out-of-sync bitmaps.
func (n *node) outOfSyncCommand(r *simReplica, c *peer.Command) (a peer.Response) {
	active := r.intentBits
	switch c.Kind {
	case peer.SetOthers:
		if n.c.isPlanted(BreakMissedStart) {
			active = nil
		}
		n.c.checkOutOfSyncBitmapKept(r, c.Others)
		a.Err = r.outOfSync.SetOthers(c.Others, active)
	case peer.ReadMissed:
		a.Extents, a.Err = r.outOfSync.ReadMissed(c, r.spec.Region, r.spec.Size, active)
		n.c.stats["missed maps read"]++
		if n.c.isPlanted(BreakJoinerIntentBits) && c.Others[0].ID.Birth.IsZero() {
			a.Extents = nil
		}
	case peer.ReadMissedBlocks:
		a.Extents, a.Err = r.outOfSync.ReadMissedBlocks(c, r.spec.Region, r.spec.Size, active)
		n.c.stats[statMissedBlocks] += len(a.Extents)
	case peer.AddMissed:
		n.c.stats["missed maps handed on"]++
		if !n.c.isPlanted(BreakMissedInherited) {
			a.Err = r.outOfSync.ChangeMissed(c, r.spec.Region, active)
		}
	default:
		a.Err = r.outOfSync.ChangeMissed(c, r.spec.Region, active)
	}
	return a
}

// checkJoined compares a replica that has just joined with the other members, byte by byte. It skips marked regions,
// because writes may be in progress there.
func (c *Cluster) checkJoined(m *mirrorShell, id ids.Node) {
	v := c.committedVolume(m.vol)
	if v == nil {
		return
	}
	var mine *simReplica
	for _, p := range v.InSync {
		if p.Node == id {
			mine = c.replicaAt(p, m.vol)
			if mine != nil && !v.Owns(p.Pool, mine.spec.Lineage) {
				c.fail("the replica of volume %d on %s joined, and is of another lineage: it was not reset", m.vol,
					c.nameOf(id))
				return
			}
		}
	}
	if mine == nil {
		return
	}
	for _, p := range v.InSync {
		other := c.replicaAt(p, m.vol)
		if p.Node == id || other == nil {
			continue
		}
		size := min(mine.spec.Size, other.spec.Size, v.Size)
		for g := range uint32((size + region - 1) / region) {
			if mine.intentBits[g]|other.intentBits[g] != 0 || mine.writing[g]+other.writing[g] > 0 {
				continue
			}
			off := int64(g) * region
			n := min(region, size-off)
			if mine.hasFlipIn(off, n) || other.hasFlipIn(off, n) {
				continue
			}
			if !bytes.Equal(mine.data.Read(off, n), other.data.Read(off, n)) {
				c.fail("the replica of volume %d on %s joined, and differs from that on %s in region %d, which "+
					"neither has marked",
					m.vol, c.nameOf(id), c.nameOf(p.Node), g)
				return
			}
		}
		c.stats["regions compared after a join"] += int(regionsOf(mine.spec))
	}
	mine.isMixed = false
	c.checkCaughtUp(m.vol, v, mine)
	c.checkAbsent(m.vol, v, mine, id)
}

// checkAbsent checks invariant 12 for a replica that has just joined: for each absent replica it must know all regions
// in which their bytes differ. When the absent replica comes back, the members from which the new one could have
// learned this may be gone. Replicas that are not of the volume's lineage are skipped. After a force all replicas
// except the adopted one are reset before a copy, whatever the out-of-sync bitmaps say, and the adopted one may lack
// what they have (invariant 6).
func (c *Cluster) checkAbsent(vol int, v *catalog.Volume, mine *simReplica, id ids.Node) {
	for _, e := range mine.outOfSync.Others() {
		if !e.Absent || e.Seq == 0 { // nobody relies on this record
			continue
		}
		for _, n := range c.nodes {
			for _, pool := range n.pools {
				p := catalog.Place{Node: n.id(), Pool: pool.id}
				absent := c.replicaAt(p, vol)
				if absent == nil || absent.outOfSync.Birth != e.ID.Birth || !v.Owns(p.Pool, absent.spec.Lineage) ||
					absent.seq < e.Seq || c.isRevertedMember(p.Pool, vol) ||
					c.reverts.ahead[replicaKey{p.Pool, vol}] != nil {
					continue
				}
				if pool.revertedAt != 0 && e.Epoch != 0 && !peer.ContainsEpoch(pool.accepted, e.Epoch) {
					continue // it cannot show the epoch that the record demands, and so gets a full copy
				}
				size := min(mine.spec.Size, absent.spec.Size, v.Size)
				for g := range uint32((size + region - 1) / region) {
					off := int64(g) * region
					n := min(region, size-off)
					if mine.outOfSync.Misses(e.ID.Birth, g) || mine.intentBits[g]|absent.intentBits[g] != 0 ||
						mine.writing[g]+
							absent.writing[g] > 0 || mine.hasFlipIn(off, n) || absent.hasFlipIn(off, n) {
						continue
					}
					if !bytes.Equal(mine.data.Read(off, n), absent.data.Read(off, n)) {
						c.fail("the replica of volume %d on %s joined, and does not know that the absent one on %s "+
							"lacks region %d", vol, c.nameOf(id), c.nameOf(p.Node), g)
						return
					}
				}
			}
		}
	}
}

// hasFlipIn tells whether the range has a flipped bit, which its checksum shows.
func (r *simReplica) hasFlipIn(off, n int64) bool {
	for b := range r.flips.blocks {
		if b*blockSize >= off && b*blockSize < off+n {
			return true
		}
	}
	return false
}

// breakMissedClear may remove a region from the out-of-sync bitmaps when it is cleared.
func (n *node) breakMissedClear(r *simReplica, g uint32) {
	if !n.c.isPlanted(BreakMissedClear) {
		return
	}
	for _, e := range r.outOfSync.Others() {
		if e.Absent {
			off := int64(g) * r.spec.Region
			r.outOfSync.ChangeMissed(&peer.Command{Kind: peer.DropMissed, Others: []peer.OtherReplica{{ID: e.ID}},
				Missed: []peer.Extent{
					{Off: off, Len: min(r.spec.Region, r.spec.Size-off)}}},
				r.spec.Region, nil)
		}
	}
}

// breakReadMap may change what a replica reports about itself.
func (s *storeSession) breakReadMap(r *simReplica, a peer.Response) peer.Response {
	n := s.st.n
	if n.c.isPlanted(BreakRevertedPartialCopy) || n.c.isPlanted(BreakServerReverted) && !s.server.IsZero() {
		a.HighestSeq = 1 << 20
	}
	if v := n.c.committedVolume(n.c.volIndex(r.spec.Volume)); n.c.isPlanted(BreakJoinerIntentBits) && v != nil &&
		!slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return p.Node == n.id() }) {
		a.Active = nil
	}
	return a
}

// breakAccepted may change the epochs that a replica's pool has accepted.
func (n *node) breakAccepted(rs []peer.EpochRange) []peer.EpochRange {
	if n.c.isPlanted(BreakRevertedPartialCopy) {
		return []peer.EpochRange{{Lo: 1, Hi: 1 << 40}}
	}
	return rs
}

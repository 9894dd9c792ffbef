package replica

import "github.com/pmsapp/pmsapp/replication/peer"

// This file refines the regions of the bitmaps in memory (DESIGN.md, "Which blocks were missed"). A region consists of
// up to 256 grains. The replica notes which grains of each active region it has written.

// grainSet is a set of grains of one region.
type grainSet [4]uint64

const grainsPerRegion = 256

// grainSize returns the length of a grain in regions of the given length.
func grainSize(region int64) int64 { return max(region/grainsPerRegion, blockSize) }

func allGrains() grainSet { return grainSet{^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0)} }

func (s grainSet) has(g int64) bool { return s[g/64]&(1<<(g%64)) != 0 }

func (s grainSet) union(o grainSet) grainSet {
	return grainSet{s[0] | o[0], s[1] | o[1], s[2] | o[2], s[3] | o[3]}
}

// appendExtents appends the grains as ranges of bytes. The region begins at off, and its bytes from end on are left
// out. A range that continues the last one of out is merged with it.
func (s grainSet) appendExtents(out []peer.Extent, off, end, grain int64) []peer.Extent {
	if s == (grainSet{}) {
		return out
	}
	for at := off; at < end; at += grain {
		if !s.has((at - off) / grain) {
			continue
		}
		if e := len(out) - 1; e >= 0 && out[e].Off+out[e].Len == at {
			out[e].Len += min(grain, end-at)
		} else {
			out = append(out, peer.Extent{Off: at, Len: min(grain, end-at)})
		}
	}
	return out
}

// writtenGrains is what has happened to an active region since it was last clean.
type writtenGrains struct {
	grains grainSet // the grains that a write may have changed
	// missedBefore says, for each out-of-sync bitmap, that the absent replica lacks more of the region than these
	// writes.
	missedBefore [peer.MaxAbsent]bool
	inherited    bool // the entry comes from a stop record
}

func (b *intentBlock) isActive(i uint32) bool { return b.seqs != nil && b.seqs[i] != 0 }

// noteWritten notes that n bytes at off are about to be written. It is called before begin, which makes the regions
// active.
func (m *intentBitmap) noteWritten(off, n, region int64) {
	grain := grainSize(region)
	for start := off / region * region; start < off+n; start += region {
		r := uint32(start / region)
		w, known := m.written[r]
		if b, i := &m.blocks[r/regionsPerBlock], r%regionsPerBlock; !b.isActive(i) {
			for k := range w.missedBefore {
				w.missedBefore[k] = b.misses(k, i)
			}
		} else if !known {
			continue // an earlier process has made the region active, so all of it counts as written
		}
		for g := max(off-start, 0) / grain; g*grain < min(off+n-start, region); g++ {
			w.grains[g/64] |= 1 << (g % 64)
		}
		if m.written == nil {
			m.written = map[uint32]writtenGrains{}
		}
		m.written[r] = w
	}
}

// forgetWritten is called when a region has become clean.
func (m *intentBitmap) forgetWritten(r uint32) {
	if delete(m.written, r); len(m.written) == 0 {
		m.written = nil // an empty map keeps the memory of its largest size
	}
}

// setMissedBefore changes writtenGrains.missedBefore of a region for out-of-sync bitmap k, if the region has an entry.
func (m *intentBitmap) setMissedBefore(k int, r uint32, to bool) {
	if w, known := m.written[r]; known {
		w.missedBefore[k] = to
		m.written[r] = w
	}
}

// writtenIn returns the grains of a region that may have been written since the region was last clean.
func (m *intentBitmap) writtenIn(r uint32) grainSet {
	if w, known := m.written[r]; known {
		return w.grains
	}
	if m.blocks[r/regionsPerBlock].isActive(r % regionsPerBlock) {
		return allGrains()
	}
	return grainSet{}
}

// missedIn returns the grains of a region that the absent replica of out-of-sync bitmap k may lack. The parameter
// stored is the valid record of the region's sector, or nil if there is none.
func (m *intentBitmap) missedIn(k int, r uint32, stored *grainRecord) grainSet {
	if !m.blocks[r/regionsPerBlock].misses(k, r%regionsPerBlock) {
		return grainSet{}
	}
	if w, known := m.written[r]; known && !w.missedBefore[k] {
		return w.grains
	}
	if stored == nil {
		return allGrains()
	}
	return stored.grains[r%sectorRegions].union(m.writtenIn(r))
}

// vouchedMissedIn is missedIn for the record that a resync of the absent replica relies on. It does not trust a stop
// record: this disk may have been reverted to the stop, and the absent replica may have later writes.
func (m *intentBitmap) vouchedMissedIn(k int, r uint32, stored *grainRecord) grainSet {
	if m.written[r].inherited {
		return allGrains()
	}
	return m.missedIn(k, r, stored)
}

// A sector of the bitmap has a word of 64 bits for each out-of-sync bitmap, of which its regions need 53. The other
// bits are a stamp, which names the valid grainRecord of the sector. The stamp 0 means that there is none.
const (
	regionBits = 1<<sectorRegions - 1
	maxStamp   = 1<<(64-sectorRegions) - 1
)

// stamp returns the stamp of a sector, counted from the beginning of the bitmap, for out-of-sync bitmap k.
func (m *intentBitmap) stamp(k int, sector uint32) uint16 {
	if b := &m.blocks[sector/slotSectors]; b.missed != nil {
		return uint16(b.missed[k][sector%slotSectors] >> sectorRegions)
	}
	return 0
}

// setStamp changes the stamp of a sector, and reports whether it was another. The next commit writes the change.
func (m *intentBitmap) setStamp(k int, sector uint32, stamp uint16) bool {
	if m.stamp(k, sector) == stamp {
		return false
	}
	m.blocks[sector/slotSectors].putStamp(k, int(sector%slotSectors), stamp)
	m.setChanged(sector / slotSectors)
	return true
}

func (b *intentBlock) putStamp(k, sector int, stamp uint16) {
	if b.missed == nil {
		b.missed = new(missedBits)
	}
	b.missed[k][sector] = b.missed[k][sector]&regionBits | uint64(stamp)<<sectorRegions
}

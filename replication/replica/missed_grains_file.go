package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file stores the missed grains when regions become clean, and reads them for a resync. It returns no error of the
// disk: a sector without a usable record counts whole regions as missed. Whoever uses the file holds othersMu.

// stampChange is the stamp that a sector gets for out-of-sync bitmap k when some of its regions become clean.
type stampChange struct {
	k      int
	sector uint32
	stamp  uint16
}

// storeMissedGrains makes durable which grains the absent replicas have missed in regions that are about to become
// clean. The caller sets the returned stamps in the same step in which it clears the write-intent bits.
func (r *replica) storeMissedGrains(list []peer.RegionSeq) (changes []stampChange) {
	sectors := make([]uint32, len(list))
	for i, x := range list {
		sectors[i] = x.Region / sectorRegions
	}
	slices.Sort(sectors)
	sectors = slices.Compact(sectors)
	mayStore, wrote := r.mayRecordGrains(), false
	for _, e := range r.others.others {
		if !e.Absent {
			continue
		}
		for _, sector := range sectors {
			change := stampChange{k: e.slot, sector: sector}
			if mayStore {
				var isNew bool
				change.stamp, isNew = r.updateGrainRecord(e.slot, sector)
				wrote = wrote || isNew
			}
			changes = append(changes, change)
		}
	}
	if wrote && r.missedFile.flush() != nil {
		for i := range changes {
			changes[i].stamp = 0
		}
	}
	return changes
}

// mayRecordGrains reports whether the replica may write the formats of Config.MayRecordGrains.
func (r *replica) mayRecordGrains() bool {
	p := r.snapshots.maintainer.pool
	return p != nil && p.mayRecordGrains != nil && p.mayRecordGrains()
}

// updateGrainRecord brings the record of a sector up to date, without a flush, and returns the stamp that the sector is
// to get. The result isNew says that a record was written.
func (r *replica) updateGrainRecord(k int, sector uint32) (stamp uint16, isNew bool) {
	stored := r.loadGrainRecord(k, sector)
	r.mu.Lock()
	m := r.intents
	g := grainRecord{sector: sector, tag: m.missedBitmaps[k].tag, previous: m.stamp(k, sector)}
	isFiner := false
	for i := range g.grains {
		g.grains[i] = m.vouchedMissedIn(k, sector*sectorRegions+uint32(i), stored)
		isFiner = isFiner || g.grains[i] != grainSet{} && g.grains[i] != allGrains()
	}
	// After the stamp 0 the numbers go on elsewhere, so that an old record is unlikely to fit if this write is lost.
	g.stamp = g.previous%maxStamp + 1
	if g.previous == 0 {
		g.stamp = uint16(m.blocks[sector/slotSectors].count%maxStamp) + 1
	}
	r.mu.Unlock()
	switch {
	case !isFiner:
		return 0, false
	case stored != nil && stored.stamp == g.previous && stored.grains == g.grains:
		return g.previous, false
	case r.openMissedFile(true) != nil || r.missedFile.writeAt(g.encode(), grainRecordAt(k, sector)) != nil:
		return 0, false
	}
	return g.stamp, true
}

// loadGrainRecord returns the valid record of a sector for out-of-sync bitmap k, or nil if there is none.
func (r *replica) loadGrainRecord(k int, sector uint32) *grainRecord {
	r.mu.Lock()
	tag, stamp := r.intents.missedBitmaps[k].tag, r.intents.stamp(k, sector)
	r.mu.Unlock()
	if stamp == 0 || r.openMissedFile(false) != nil {
		return nil
	}
	b := make([]byte, grainRecordSize)
	if r.missedFile.readAt(b, grainRecordAt(k, sector)) != nil {
		return nil
	}
	g, err := decodeGrainRecord(b)
	if err != nil || g.sector != sector || g.tag != tag || g.stamp != stamp && g.previous != stamp {
		return nil
	}
	return g
}

// openMissedFile opens the file of missed grains, unless it is open. The file is used through the page cache, so that
// the records of one ClearIntents cost a single wait for the disk.
func (r *replica) openMissedFile(mayCreate bool) error {
	if r.missedFile != nil {
		return nil
	}
	path, size := filepath.Join(r.dir, fileMissed), missedFileSize(r.spec)
	err := r.disk.extend(path, size) // the replica may have grown
	if mayCreate && errors.Is(err, os.ErrNotExist) {
		if err = r.disk.create(path, size, false); err == nil {
			err = r.disk.syncDir(r.dir)
		}
	}
	if err != nil {
		return err
	}
	f, err := r.disk.open(path, 1)
	if err == nil {
		r.missedFile = f
	}
	return err
}

func (r *replica) closeMissedFile() {
	if r.missedFile != nil {
		r.missedFile.close()
		r.missedFile = nil
	}
}

// removeMissedFile frees the space of the records when no replica is absent any more. A file that stays, or comes back
// after a crash, does no harm, because later out-of-sync bitmaps have other tags.
func (r *replica) removeMissedFile() {
	r.closeMissedFile()
	_ = r.disk.removeAll(filepath.Join(r.dir, fileMissed))
}

// readMissedBlocks answers peer.ReadMissedBlocks.
func (r *replica) readMissedBlocks(c *peer.Call) (err error) {
	if c.Off%r.spec.Region != 0 {
		return fmt.Errorf("no region begins at %d: %w", c.Off, peer.ErrInvalid)
	}
	first, last := r.regions(c)
	for sector := first / sectorRegions; sector <= last/sectorRegions && err == nil; sector++ {
		err = r.appendMissedBlocks(c, max(first, sector*sectorRegions), min(last, (sector+1)*sectorRegions-1))
	}
	return err
}

// appendMissedBlocks adds the missed blocks of some regions of one sector to the response.
func (r *replica) appendMissedBlocks(c *peer.Call, first, last uint32) error {
	r.othersMu.Lock() // for one sector only, because hosts may wait for a SetOthers
	defer r.othersMu.Unlock()
	from, to := 0, peer.MaxAbsent // the out-of-sync bitmaps that are meant
	isOwn := len(c.Others) == 1 && c.Others[0].ID.Birth.IsZero()
	if !isOwn {
		e, err := r.missedEntry(c)
		if err != nil {
			return err
		}
		from, to = e.slot, e.slot+1
	}
	var stored [peer.MaxAbsent]*grainRecord
	for k := from; k < to; k++ {
		stored[k] = r.loadGrainRecord(k, first/sectorRegions)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	missedIn := r.intents.vouchedMissedIn
	if isOwn { // the mirror decides whether it trusts the stop record of a joiner
		missedIn = r.intents.missedIn
	}
	for region := first; region <= last; region++ {
		set := r.intents.writtenIn(region)
		for k := from; k < to; k++ {
			set = set.union(missedIn(k, region, stored[k]))
		}
		off := int64(region) * r.spec.Region
		c.Extents = set.appendExtents(c.Extents, off, min(off+r.spec.Region, c.Off+c.Len), grainSize(r.spec.Region))
	}
	return nil
}

package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
)

// This file stores the missed grains when regions become clean, and reads them for a resync. It returns no error of the
// disk: a sector without a usable record counts whole regions as missed. Whoever uses the file holds othersMu.

const fileMissed = "missed"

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
		sectors[i] = x.Region / intent.SectorRegions
	}
	slices.Sort(sectors)
	sectors = slices.Compact(sectors)
	wrote := false
	for _, e := range r.others.Others {
		if !e.Absent {
			continue
		}
		for _, sector := range sectors {
			stamp, isNew := r.updateGrainRecord(e.Slot, sector)
			wrote = wrote || isNew
			changes = append(changes, stampChange{k: e.Slot, sector: sector, stamp: stamp})
		}
	}
	if wrote && r.missedFile.Flush() != nil {
		for i := range changes {
			changes[i].stamp = 0
		}
	}
	return changes
}

// updateGrainRecord brings the record of a sector up to date, without a flush, and returns the stamp that the sector is
// to get. The result isNew says that a record was written.
func (r *replica) updateGrainRecord(k int, sector uint32) (stamp uint16, isNew bool) {
	stored := r.loadGrainRecord(k, sector)
	r.mu.Lock()
	g, isFiner := r.intents.NextGrainRecord(k, sector, stored)
	r.mu.Unlock()
	switch {
	case !isFiner:
		return 0, false
	case stored != nil && stored.Stamp == g.Previous && stored.Grains == g.Grains:
		return g.Previous, false
	case r.openMissedFile(true) != nil || r.missedFile.WriteAt(g.Encode(), intent.GrainRecordAt(k, sector)) != nil:
		return 0, false
	}
	return g.Stamp, true
}

// loadGrainRecord returns the valid record of a sector for out-of-sync bitmap k, or nil if there is none.
func (r *replica) loadGrainRecord(k int, sector uint32) *intent.GrainRecord {
	r.mu.Lock()
	tag, stamp := r.intents.MissedTag(k), r.intents.Stamp(k, sector)
	r.mu.Unlock()
	if stamp == 0 || r.openMissedFile(false) != nil {
		return nil
	}
	b := make([]byte, intent.GrainRecordSize)
	if r.missedFile.ReadAt(b, intent.GrainRecordAt(k, sector)) != nil {
		return nil
	}
	g, err := intent.DecodeGrainRecord(b)
	if err != nil || g.Sector != sector || g.Tag != tag || g.Stamp != stamp && g.Previous != stamp {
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
	path, size := filepath.Join(r.dir, fileMissed), intent.MissedFileSize(r.spec)
	err := r.disk.Extend(path, size) // the replica may have grown
	if mayCreate && errors.Is(err, os.ErrNotExist) {
		if err = r.disk.Create(path, size, false); err == nil {
			err = r.disk.SyncDir(r.dir)
		}
	}
	if err != nil {
		return err
	}
	f, err := r.disk.Open(path, 1)
	if err == nil {
		r.missedFile = f
	}
	return err
}

func (r *replica) closeMissedFile() {
	if r.missedFile != nil {
		r.missedFile.Close()
		r.missedFile = nil
	}
}

// removeMissedFile frees the space of the records when no replica is absent any more. A file that stays, or comes back
// after a crash, does no harm, because later out-of-sync bitmaps have other tags.
func (r *replica) removeMissedFile() {
	r.closeMissedFile()
	_ = r.disk.RemoveAll(filepath.Join(r.dir, fileMissed))
}

// readMissedBlocks answers peer.ReadMissedBlocks.
func (r *replica) readMissedBlocks(c *peer.Call) (err error) {
	if c.Off%r.spec.Region != 0 {
		return fmt.Errorf("no region begins at %d: %w", c.Off, peer.ErrInvalid)
	}
	first, last := r.regions(c)
	for sector := first / intent.SectorRegions; sector <= last/intent.SectorRegions && err == nil; sector++ {
		err = r.appendMissedBlocks(c, max(first, sector*intent.SectorRegions),
			min(last, (sector+1)*intent.SectorRegions-1))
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
		from, to = e.Slot, e.Slot+1
	}
	var stored [peer.MaxAbsent]*intent.GrainRecord
	for k := from; k < to; k++ {
		stored[k] = r.loadGrainRecord(k, first/intent.SectorRegions)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	missedIn := r.intents.VouchedMissedIn
	if isOwn { // the mirror decides whether it trusts the stop record of a joiner
		missedIn = r.intents.MissedIn
	}
	for region := first; region <= last; region++ {
		set := r.intents.WrittenIn(region)
		for k := from; k < to; k++ {
			set = set.Union(missedIn(k, region, stored[k]))
		}
		off := int64(region) * r.spec.Region
		c.Extents = set.AppendExtents(c.Extents, off, min(off+r.spec.Region, c.Off+c.Len),
			intent.GrainSize(r.spec.Region))
	}
	return nil
}

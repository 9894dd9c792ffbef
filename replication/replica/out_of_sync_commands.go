package replica

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// createBitmap makes the bitmap of a new replica: no region has a write-intent bit, and no other replicas are on
// record. When it returns, the file's content is durable, but its name is not.
func createBitmap(d disk, path string, spec peer.Spec) error {
	if err := d.create(path, bitmapFileSize(spec), true); err != nil {
		return err
	}
	f, err := d.open(path, blockSize)
	if err != nil {
		return err
	}
	o := othersRecord{count: 1, birth: ids.New()}
	err = f.writeAt(o.encode(), bitmapBlocksSize(spec)+blockSize)
	if err == nil {
		err = f.flush()
	}
	if cerr := f.close(); err == nil {
		err = cerr
	}
	return err
}

// checkBitmapVersion returns ErrVersion if the bitmap file was written by a program version without out-of-sync
// bitmaps. That format assigns regions to blocks differently.
func (r *replica) checkBitmapVersion() error {
	n, err := r.bitmapFile.size()
	if err != nil {
		return err
	}
	b := make([]byte, blockSize)
	for at := int64(0); at+blockSize <= n; at += blockSize {
		if err := r.bitmapFile.readAt(b, at); err != nil {
			return err
		}
		if v := binary.BigEndian.Uint32(b[8:]); string(b[:8]) == magicIntents && v != bitmapVersion {
			return fmt.Errorf("%w: %q has version %d, and this program knows %d", ErrVersion, magicIntents[:7], v,
				bitmapVersion)
		}
	}
	return nil
}

// loadOthers reads what the replica has recorded about the volume's other replicas. If the record is corrupt, it is
// replaced by an empty one.
func (r *replica) loadOthers(spec peer.Spec) (othersRecord, error) {
	var slots [2][]byte
	for i := range slots {
		slots[i] = make([]byte, blockSize)
		if err := r.bitmapFile.readAt(slots[i], bitmapBlocksSize(spec)+int64(i)*blockSize); err != nil {
			return othersRecord{}, err
		}
	}
	o, lost, err := readOthers(slots)
	if err != nil || !lost {
		return o, err
	}
	for range slots { // write both sectors, so that nothing is left of the corrupt record
		o.count++
		if err := r.bitmapFile.writeAt(o.encode(), bitmapBlocksSize(spec)+int64(o.count%2)*blockSize); err != nil {
			return o, err
		}
	}
	return o, r.bitmapFile.flush()
}

// setOthers carries out peer.SetOthers: it changes which other replicas are on record, and which of them have an
// out-of-sync bitmap (the regions in which they lack writes). Only the record is written, not the blocks that have the
// bits. But other commands may write a block from memory at any time, and that block must contain the bits of each
// bitmap that the record names. So a dropped bitmap is removed from the record first, and then from memory. A new one
// is added to memory first, and then to the record.
func (r *replica) setOthers(list []peer.OtherReplica) error {
	r.othersMu.Lock()
	defer r.othersMu.Unlock()
	without, with, err := r.others.planUpdate(list, func() uint64 {
		// The tag is random. Otherwise the new bitmap could take over bits that an earlier attempt has written into
		// blocks before it failed.
		id := ids.New()
		return binary.BigEndian.Uint64(id[:]) | 1
	})
	if err != nil {
		return err
	}
	if !slices.Equal(without, r.others.others) {
		was := r.others.others
		if err := r.writeOthers(without); err != nil {
			return err
		}
		r.mu.Lock()
		for _, e := range was {
			if e.Absent && !slices.ContainsFunc(without, func(x otherEntry) bool { return x.tag == e.tag }) {
				r.intents.endMissed(e.slot)
			}
		}
		r.mu.Unlock()
		if slices.ContainsFunc(was, isAbsent) && !slices.ContainsFunc(with, isAbsent) {
			r.removeMissedFile()
		}
	}
	if slices.Equal(with, without) {
		return nil
	}
	r.mu.Lock()
	for _, e := range with {
		if e.Absent && r.intents.missedBitmaps[e.slot].tag != e.tag {
			r.intents.beginMissed(e.slot, missedBitmap{e.tag, e.All})
		}
	}
	r.mu.Unlock()
	return r.writeOthers(with)
}

func isAbsent(e otherEntry) bool { return e.Absent }

// writeOthers makes a new record of the other replicas durable. The caller holds othersMu.
func (r *replica) writeOthers(list []otherEntry) error {
	if err := r.brokenErr(); err != nil {
		return brokenError(err)
	}
	o := othersRecord{count: r.others.count + 1, birth: r.others.birth, others: list}
	err := r.bitmapFile.writeAt(o.encode(), bitmapBlocksSize(r.spec)+int64(o.count%2)*blockSize)
	if err == nil {
		err = r.bitmapFile.flush()
	}
	if err != nil {
		err = fmt.Errorf("writing what %s knows of others: %w", r.spec.Volume, err)
		r.setBroken(err)
		return brokenError(err)
	}
	r.mu.Lock()
	r.others = o
	r.mu.Unlock()
	return nil
}

// missedEntry returns the othersRecord's entry for the absent replica that a command names. It returns an error if
// there is no out-of-sync bitmap for that replica. The caller holds mu or othersMu.
func (r *replica) missedEntry(c *peer.Call) (*otherEntry, error) {
	if len(c.Others) == 1 {
		if e := r.others.find(c.Others[0].ID.Birth); e != nil && e.Absent {
			return e, nil
		}
	}
	return nil, fmt.Errorf("no out-of-sync bitmap of that replica: %w", peer.ErrInvalid)
}

func (r *replica) readMissed(c *peer.Call) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := -1
	if len(c.Others) != 1 || !c.Others[0].ID.Birth.IsZero() {
		e, err := r.missedEntry(c)
		if err != nil {
			return err
		}
		k = e.slot
	}
	c.Extents = r.intents.missedExtents(k, uint32(c.Off/r.spec.Region), uint32((c.Off+c.Len-1)/r.spec.Region), r.spec)
	// The volume may end within the last region, if the replica is larger than the volume.
	if n := len(c.Extents) - 1; n >= 0 {
		c.Extents[n].Len = min(c.Extents[n].Len, c.Off+c.Len-c.Extents[n].Off)
	}
	return nil
}

// changeMissed durably adds regions to the out-of-sync bitmap of an absent replica (peer.AddMissed), or removes them
// from it (peer.DropMissed).
func (r *replica) changeMissed(c *peer.Call) error {
	for _, x := range c.Missed {
		if _, _, err := regionsIn(x, r.spec); err != nil {
			return err
		}
	}
	r.othersMu.Lock()
	defer r.othersMu.Unlock()
	e, err := r.missedEntry(c)
	if err != nil {
		return err
	}
	if to := c.Others[0]; c.Kind == peer.DropMissed && (to.Epoch > e.Epoch || to.Seq > e.Seq) {
		next := slices.Clone(r.others.others)
		for i := range next {
			if next[i].tag == e.tag {
				next[i].Epoch, next[i].Seq = max(e.Epoch, to.Epoch), max(e.Seq, to.Seq)
			}
		}
		if err := r.writeOthers(next); err != nil {
			return err
		}
	}
	r.mu.Lock()
	for _, x := range c.Missed {
		first, last, _ := regionsIn(x, r.spec)
		if c.Kind == peer.AddMissed {
			r.intents.addMissed(e.slot, first, last)
		} else {
			r.intents.dropMissed(e.slot, first, last)
		}
	}
	r.mu.Unlock()
	// Even if nothing has changed, a host's write may have set the same bits, and its commit may still be under way.
	if err := r.commit.do(); err != nil {
		return brokenError(err)
	}
	return nil
}

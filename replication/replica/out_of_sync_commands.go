package replica

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// createBitmap makes the bitmap of a new replica: no region has a write-intent bit, and no other replicas are on
// record. When it returns, the file's content is durable, but its name is not.
func createBitmap(d vfs.Disk, path string, spec peer.Spec) error {
	if err := d.Create(path, intent.FileSize(spec), true); err != nil {
		return err
	}
	f, err := d.Open(path, blockSize)
	if err != nil {
		return err
	}
	o := intent.OthersRecord{Count: 1, Birth: ids.New()}
	err = f.WriteAt(o.Encode(), intent.BlocksSize(spec)+blockSize)
	if err == nil {
		err = f.Flush()
	}
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	return err
}

// checkBitmapVersion returns ErrVersion if the bitmap file was written by a program version without out-of-sync
// bitmaps. That format assigns regions to blocks differently.
func (r *replica) checkBitmapVersion() error {
	n, err := r.bitmapFile.Size()
	if err != nil {
		return err
	}
	b := make([]byte, blockSize)
	for at := int64(0); at+blockSize <= n; at += blockSize {
		if err := r.bitmapFile.ReadAt(b, at); err != nil {
			return err
		}
		if err := intent.CheckVersion(b); err != nil {
			return err
		}
	}
	return nil
}

// loadOthers reads what the replica has recorded about the volume's other replicas. If the record is corrupt, it is
// replaced by an empty one.
func (r *replica) loadOthers(spec peer.Spec) (intent.OthersRecord, error) {
	var slots [2][]byte
	for i := range slots {
		slots[i] = make([]byte, blockSize)
		if err := r.bitmapFile.ReadAt(slots[i], intent.BlocksSize(spec)+int64(i)*blockSize); err != nil {
			return intent.OthersRecord{}, err
		}
	}
	o, lost, err := intent.ReadOthers(slots)
	if err != nil || !lost {
		return o, err
	}
	for range slots { // write both sectors, so that nothing is left of the corrupt record
		o.Count++
		if err := r.bitmapFile.WriteAt(o.Encode(), intent.BlocksSize(spec)+int64(o.Count%2)*blockSize); err != nil {
			return o, err
		}
	}
	return o, r.bitmapFile.Flush()
}

// setOthers carries out peer.SetOthers: it changes which other replicas are on record, and which of them have an
// out-of-sync bitmap (the regions in which they lack writes). Only the record is written, not the blocks that have the
// bits. But other commands may write a block from memory at any time, and that block must contain the bits of each
// bitmap that the record names. So a dropped bitmap is removed from the record first, and then from memory. A new one
// is added to memory first, and then to the record.
func (r *replica) setOthers(list []peer.OtherReplica) error {
	r.othersMu.Lock()
	defer r.othersMu.Unlock()
	without, with, err := r.others.PlanUpdate(list, func() uint64 {
		// The tag is random. Otherwise the new bitmap could take over bits that an earlier attempt has written into
		// blocks before it failed.
		id := ids.New()
		return binary.BigEndian.Uint64(id[:]) | 1
	})
	if err != nil {
		return err
	}
	was := r.others.Others
	if !slices.Equal(without, was) {
		if err := r.writeOthers(without); err != nil {
			return err
		}
		r.mu.Lock()
		for _, e := range was {
			if e.Absent && !slices.ContainsFunc(without, func(x intent.OtherEntry) bool { return x.Tag == e.Tag }) {
				r.intents.EndMissed(e.Slot)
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
		if e.Absent && r.intents.MissedTag(e.Slot) != e.Tag {
			r.intents.BeginMissed(e)
		}
	}
	r.mu.Unlock()
	return r.writeOthers(with)
}

func isAbsent(e intent.OtherEntry) bool { return e.Absent }

// writeOthers makes a new record of the other replicas durable. The caller holds othersMu.
func (r *replica) writeOthers(list []intent.OtherEntry) error {
	if err := r.brokenErr(); err != nil {
		return brokenError(err)
	}
	o := intent.OthersRecord{Count: r.others.Count + 1, Birth: r.others.Birth, Others: list}
	err := r.bitmapFile.WriteAt(o.Encode(), intent.BlocksSize(r.spec)+int64(o.Count%2)*blockSize)
	if err == nil {
		err = r.bitmapFile.Flush()
	}
	if err != nil {
		err = fmt.Errorf("writing what %s knows of others: %w", r.spec.Volume, err)
		r.setBroken(err)
		return brokenError(err)
	}
	r.mu.Lock()
	r.others = o
	r.updatePartners()
	r.mu.Unlock()
	return nil
}

// missedEntry returns the intent.OthersRecord's entry for the absent replica that a command names. It returns an error
// if there is no out-of-sync bitmap for that replica. The caller holds mu or othersMu.
func (r *replica) missedEntry(c *peer.Call) (*intent.OtherEntry, error) {
	if len(c.Others) == 1 {
		if e := r.others.Find(c.Others[0].ID.Birth); e != nil && e.Absent {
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
		k = e.Slot
	}
	c.Extents = r.intents.MissedExtents(k, uint32(c.Off/r.spec.Region), uint32((c.Off+c.Len-1)/r.spec.Region), r.spec)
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
		if _, _, err := intent.RegionsIn(x, r.spec); err != nil {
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
		next := slices.Clone(r.others.Others)
		for i := range next {
			if next[i].Tag == e.Tag {
				next[i].Epoch, next[i].Seq = max(e.Epoch, to.Epoch), max(e.Seq, to.Seq)
			}
		}
		if err := r.writeOthers(next); err != nil {
			return err
		}
	}
	r.mu.Lock()
	for _, x := range c.Missed {
		first, last, _ := intent.RegionsIn(x, r.spec)
		if c.Kind == peer.AddMissed {
			r.intents.AddMissed(e.Slot, first, last)
		} else {
			r.intents.DropMissed(e.Slot, first, last)
		}
	}
	r.mu.Unlock()
	// Even if nothing has changed, a host's write may have set the same bits, and its commit may still be under way.
	if err := r.commit.Do(); err != nil {
		return brokenError(err)
	}
	return nil
}

package intent

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// OthersRecord is what a replica has recorded about itself and the other replicas of its volume. It follows the
// write-intent bitmap in the same file, in two sectors that are written alternately. docs/dev/FORMATS.md draws the
// record.
//
// A sector is written atomically (vfs.Disk), so a sector that cannot be decoded is corrupt, not torn. It may have been
// the newer of the two, so the other one cannot be trusted to say which replicas have missed writes. In that case the
// replica forgets the others, and gets a new birth id, so that they treat it as a new replica. That costs full resyncs,
// but no resync can miss a region.
type OthersRecord struct {
	Count  uint64       // the number of its last write, from 1 on; odd and even numbers go to different sectors
	Birth  ids.ID       // a random id by which the other replicas recognize this one
	Others []OtherEntry // at most peer.MaxOthers
}

// OtherEntry is the entry of one other replica. If that replica is absent, there is an out-of-sync bitmap: the regions
// in which it may lack writes.
type OtherEntry struct {
	peer.OtherReplica        // All says which regions the bitmap has in sectors with another tag
	Slot              int    // which of the out-of-sync bitmaps it is, if the replica is absent
	Tag               uint64 // the tag of that bitmap
}

const (
	magicOthers = "PMSOTHR\n"
	entrySize   = 80
	entriesAt   = 40
)

// Encode returns a block whose first sector has the record.
func (o *OthersRecord) Encode() []byte {
	if len(o.Others) > peer.MaxOthers {
		panic("replica: too many others")
	}
	b := make([]byte, vfs.BlockSize)
	copy(b, magicOthers)
	binary.BigEndian.PutUint32(b[8:], record.Version)
	binary.BigEndian.PutUint32(b[12:], uint32(len(o.Others)))
	binary.BigEndian.PutUint64(b[16:], o.Count)
	copy(b[24:], o.Birth[:])
	for i, e := range o.Others {
		p := b[entriesAt+i*entrySize:]
		copy(p, e.ID.Node[:])
		copy(p[16:], e.ID.Pool[:])
		copy(p[32:], e.ID.Birth[:])
		if e.Absent {
			p[48] = 1
		}
		if e.All {
			p[49] = 1
		}
		p[50] = byte(e.Slot)
		if e.FromLastRun {
			p[51] = 1
		}
		binary.BigEndian.PutUint32(p[52:], e.FirstMissed)
		binary.BigEndian.PutUint64(p[56:], uint64(e.Epoch))
		binary.BigEndian.PutUint64(p[64:], uint64(e.Seq))
		binary.BigEndian.PutUint64(p[72:], e.Tag)
	}
	binary.BigEndian.PutUint32(b[record.SlotSector-4:], crc32.Checksum(b[:record.SlotSector-4], record.Castagnoli()))
	return b
}

func decodeOthers(b []byte) (o OthersRecord, err error) {
	if len(b) < record.SlotSector || string(b[:8]) != magicOthers ||
		crc32.Checksum(b[:record.SlotSector-4], record.Castagnoli()) !=
			binary.BigEndian.Uint32(b[record.SlotSector-4:]) {
		return o, fmt.Errorf("%w: the record of the other replicas", vfs.ErrCorrupt)
	}
	if v := binary.BigEndian.Uint32(b[8:]); v != record.Version {
		return o, fmt.Errorf("%w: %q has version %d, and this program knows %d", vfs.ErrVersion, magicOthers[:7], v,
			record.Version)
	}
	n := binary.BigEndian.Uint32(b[12:])
	if n > peer.MaxOthers {
		return o, fmt.Errorf("%w: %d other replicas", vfs.ErrCorrupt, n)
	}
	o.Count = binary.BigEndian.Uint64(b[16:])
	copy(o.Birth[:], b[24:])
	if o.Count == 0 || o.Birth.IsZero() {
		return o, fmt.Errorf("%w: a record of the other replicas without identity", vfs.ErrCorrupt)
	}
	var used [peer.MaxAbsent]bool
	for i := range n {
		p := b[entriesAt+i*entrySize:]
		var e OtherEntry
		copy(e.ID.Node[:], p)
		copy(e.ID.Pool[:], p[16:])
		copy(e.ID.Birth[:], p[32:])
		e.Absent, e.All, e.Slot, e.FromLastRun = p[48] == 1, p[49] == 1, int(p[50]), p[51] == 1
		e.Epoch, e.Seq = peer.Epoch(binary.BigEndian.Uint64(p[56:])), peer.Seq(binary.BigEndian.Uint64(p[64:]))
		e.FirstMissed = binary.BigEndian.Uint32(p[52:])
		e.Tag = binary.BigEndian.Uint64(p[72:])
		if e.ID.Birth.IsZero() || e.Slot >= peer.MaxAbsent || e.Absent != (e.Tag != 0) || !e.Absent &&
			(e.All || e.Slot != 0) ||
			e.Absent && used[e.Slot] {
			return o, fmt.Errorf("%w: entry %d of the record of the other replicas", vfs.ErrCorrupt, i)
		}
		used[e.Slot] = used[e.Slot] || e.Absent
		o.Others = append(o.Others, e)
	}
	return o, nil
}

// ReadOthers decodes the record from its two sectors. If the result lost is true, the record was corrupt or blank, and
// o is an empty record with a new birth id.
func ReadOthers(slots [2][]byte) (o OthersRecord, lost bool, err error) {
	for i, b := range slots {
		if block.IsZero(b[:record.SlotSector]) {
			continue
		}
		s, err := decodeOthers(b)
		switch {
		case errors.Is(err, vfs.ErrVersion):
			return o, false, err
		case err != nil || s.Count%2 != uint64(i):
			lost = true
		case s.Count > o.Count:
			o = s
		}
	}
	if lost || o.Count == 0 {
		return OthersRecord{Count: o.Count + 1, Birth: ids.New()}, true, nil
	}
	return o, false, nil
}

// Find returns the entry of a replica, or nil.
func (o *OthersRecord) Find(birth ids.ID) *OtherEntry {
	for i := range o.Others {
		if o.Others[i].ID.Birth == birth {
			return &o.Others[i]
		}
	}
	return nil
}

// List returns the entries as a leader gets them.
func (o *OthersRecord) List() (out []peer.OtherReplica) {
	for _, e := range o.Others {
		e.OtherReplica.All = false // All only says how the bitmap began
		out = append(out, e.OtherReplica)
	}
	return out
}

// PlanUpdate plans the two writes of the record for a SetOthers command with this list. The first result has only the
// existing entries that stay, and is written first. The second result has all entries of the list. Each new out-of-sync
// bitmap gets a free slot, and a tag from the function gen.
func (o *OthersRecord) PlanUpdate(list []peer.OtherReplica, gen func() uint64) (without, with []OtherEntry, err error) {
	var used [peer.MaxAbsent]bool
	if len(list) > peer.MaxOthers {
		return nil, nil, fmt.Errorf("%d other replicas: %w", len(list), peer.ErrInvalid)
	}
	for i, x := range list {
		for _, y := range list[:i] {
			if x.ID.Birth == y.ID.Birth {
				return nil, nil, fmt.Errorf("a replica twice: %w", peer.ErrInvalid)
			}
		}
		if x.ID.Birth.IsZero() || x.All && !x.Absent {
			return nil, nil, fmt.Errorf("another replica: %w", peer.ErrInvalid)
		}
		was := o.Find(x.ID.Birth)
		if was == nil || was.Absent && (!x.Absent || x.All) {
			continue
		}
		e := *was
		if e.Absent {
			e.Epoch, e.Seq = max(e.Epoch, x.Epoch), max(e.Seq, x.Seq)
			e.FromLastRun = e.FromLastRun && x.FromLastRun
			used[e.Slot] = true
		}
		e.ID = x.ID
		without = append(without, e)
	}
	for _, x := range list {
		e := OtherEntry{OtherReplica: x}
		for _, y := range without {
			if y.ID == x.ID {
				e = y
			}
		}
		if x.Absent && !e.Absent || x.Absent && e.Tag == 0 {
			e.OtherReplica = x
			for e.Slot = 0; e.Slot < peer.MaxAbsent && used[e.Slot]; e.Slot++ {
			}
			if e.Slot == peer.MaxAbsent {
				return nil, nil, fmt.Errorf("more than %d absent replicas: %w", peer.MaxAbsent, peer.ErrInvalid)
			}
			used[e.Slot], e.Tag = true, gen()
		}
		if !x.Absent {
			e = OtherEntry{ID: x.ID}
		}
		with = append(with, e)
	}
	return without, with, nil
}

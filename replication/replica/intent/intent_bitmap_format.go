package intent

import (
	"encoding/binary"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// The write-intent bitmap says which regions are active. It consists of blocks with two slots
// (package record). docs/dev/FORMATS.md draws them.
const (
	magicIntents    = "PMSMARK\n"
	bitmapVersion   = 2
	sectorHead      = 84
	SectorRegions   = (record.SlotSector - sectorHead - 4) / 8 // 53
	RegionsPerBlock = record.SlotSectors * SectorRegions
)

// bitmapBlock is the content of one block of the bitmap.
type bitmapBlock struct {
	count   uint64   // the number of the write; odd and even numbers go to different slots
	prev    uint64   // the number of the write before, which is in the other slot
	next    uint64   // the number that the next write gets; only decodeBitmapBlock sets it
	high    peer.Seq // the highest number that a write-intent bit of the block has ever had
	durable peer.Seq // the highest peer.Command.Durable that came with a write-intent bit or a ClearIntents
	seqs    []peer.Seq
	tags    [peer.MaxAbsent]uint64 // the tags of the out-of-sync bitmaps to which the bits in missed belong; 0: none
	missed  missedBits
}

// encodeBitmapBlock encodes a block of the bitmap into b. If m.seqs is nil, no region has a write-intent bit.
func encodeBitmapBlock(b []byte, index uint32, m bitmapBlock) {
	clear(b)
	for n := range record.SlotSectors {
		s := b[n*record.SlotSector : (n+1)*record.SlotSector]
		record.SectorKind{Magic: magicIntents, Version: bitmapVersion}.Begin(s, index, uint32(n), m.count, m.prev)
		binary.BigEndian.PutUint64(s[36:], uint64(m.high))
		binary.BigEndian.PutUint64(s[44:], uint64(m.durable))
		for k, g := range m.tags {
			binary.BigEndian.PutUint64(s[52+8*k:], g)
			binary.BigEndian.PutUint64(s[68+8*k:], m.missed[k][n])
		}
		if m.seqs != nil {
			for i, q := range m.seqs[n*SectorRegions : (n+1)*SectorRegions] {
				binary.BigEndian.PutUint64(s[sectorHead+8*i:], uint64(q))
			}
		}
		record.EndSector(s)
	}
}

// decodeBitmapSlot decodes one of the two slots of a block of the write-intent bitmap.
func decodeBitmapSlot(index uint32, b []byte) (h record.SlotHead, m bitmapBlock, err error) {
	if block.IsZero(b) {
		return h, m, nil
	}
	m.seqs = make([]peer.Seq, RegionsPerBlock)
	h, err = record.SectorKind{Magic: magicIntents, Version: bitmapVersion}.Read(index, b,
		func(n int, newest bool, s []byte) {
			if newest {
				m.high, m.durable = peer.Seq(binary.BigEndian.Uint64(s[36:])), peer.Seq(binary.BigEndian.Uint64(s[44:]))
				m.tags = [peer.MaxAbsent]uint64{binary.BigEndian.Uint64(s[52:]), binary.BigEndian.Uint64(s[60:])}
			}
			for k := range m.missed {
				m.missed[k][n] = binary.BigEndian.Uint64(s[68+8*k:])
			}
			for k := range SectorRegions {
				m.seqs[n*SectorRegions+k] = peer.Seq(binary.BigEndian.Uint64(s[sectorHead+8*k:]))
			}
		})
	m.count, m.prev = h.Count, h.Prev
	if err == nil && h.Kind == record.SlotComplete {
		for _, q := range m.seqs {
			if q > m.high {
				return h, m, fmt.Errorf("%w: a mark above the highest", vfs.ErrCorrupt)
			}
		}
	}
	return h, m, err
}

// decodeBitmapBlock decodes a block of the bitmap from its two slots.
func decodeBitmapBlock(index uint32, slots [2][]byte) (m bitmapBlock, err error) {
	var heads [2]record.SlotHead
	var states [2]bitmapBlock
	for i, b := range slots {
		if heads[i], states[i], err = decodeBitmapSlot(index, b); err != nil {
			return m, err
		}
	}
	at, next, err := record.LastDurable(heads)
	if err != nil || at < 0 {
		return bitmapBlock{next: next}, err
	}
	states[at].next = next
	return states[at], nil
}

// CheckVersion returns vfs.ErrVersion if b is a block of a bitmap that has another version of the format.
func CheckVersion(b []byte) error {
	if v := binary.BigEndian.Uint32(b[8:]); string(b[:8]) == magicIntents && v != bitmapVersion {
		return fmt.Errorf("%w: %q has version %d, and this program knows %d", vfs.ErrVersion, magicIntents[:7], v,
			bitmapVersion)
	}

	return nil
}

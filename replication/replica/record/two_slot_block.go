package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// The write-intent bitmap (intent_bitmap_format.go) and a clone's allocation bitmap (clone_bitmap.go) consist of blocks
// of 4096 bytes with two slots each. The slots are written alternately, so one of them always has the last write that
// is durable. A slot has eight sectors of 512 bytes. Each sector has its own checksum, and the number of the write to
// which it belongs. So a torn write can be told from corruption. After a torn write, each sector is valid, and belongs
// to that write or to the slot's previous one. A torn write was never acknowledged, so it can be ignored. An invalid
// sector means corruption, which may have destroyed acknowledged data.
const (
	SlotSector  = 512
	SlotSectors = vfs.BlockSize / SlotSector
	SlotStart   = 36 // the number of bytes at the beginning of each sector that all such files have in common
)

// SectorKind is the magic and the format version with which each sector of a two-slot file begins.
type SectorKind struct {
	Magic   string
	Version uint32
}

// SlotAt returns the file offset for a write of a block. The write's number, count, selects one of the block's two
// slots by being odd or even.
func SlotAt(block uint32, count uint64) int64 {
	return (2*int64(block) + int64(count%2)) * vfs.BlockSize
}

// Begin writes the header of sector n of a block into s. The parameter count is the number of this write, and prev that
// of the previous write, which is in the other slot.
func (k SectorKind) Begin(s []byte, index, n uint32, count, prev uint64) {
	copy(s, k.Magic)
	binary.BigEndian.PutUint32(s[8:], k.Version)
	binary.BigEndian.PutUint32(s[12:], index)
	binary.BigEndian.PutUint32(s[16:], n)
	binary.BigEndian.PutUint64(s[20:], count)
	binary.BigEndian.PutUint64(s[28:], prev)
}

// EndSector writes the checksum of a sector, when everything else is in it.
func EndSector(s []byte) {
	binary.BigEndian.PutUint32(s[SlotSector-4:], crc32.Checksum(s[:SlotSector-4], Castagnoli()))
}

// slotKind says in which state a slot was found.
type slotKind uint8

const (
	slotBlank    slotKind = iota // it was never written
	SlotComplete                 // it has one write, which is complete
	slotTorn                     // it has a part of a write, and otherwise what was there before
)

// SlotHead is what the sectors of a slot say about its writes.
type SlotHead struct {
	Kind  slotKind
	Count uint64 // the highest number of a write that a sector has
	Prev  uint64 // the number of the write before that one, which is in the other slot
}

// Read checks the sectors of a slot, and passes each one that was written to the callback take. Its argument newest
// says that no earlier sector of the slot has a higher write number. A valid slot contains sectors of one write,
// perhaps mixed with sectors of the slot's previous write. For anything else the error is ErrCorrupt.
func (k SectorKind) Read(index uint32, b []byte, take func(n int, newest bool, s []byte)) (h SlotHead, err error) {
	if block.IsZero(b) {
		return h, nil
	}
	var counts [SlotSectors]uint64 // the number of the write to which each sector belongs; 0: it was never written
	for n := range counts {
		s := b[n*SlotSector : (n+1)*SlotSector]
		if block.IsZero(s) {
			continue
		}
		if err := k.check(s, index, uint32(n)); err != nil {
			return h, err
		}
		counts[n] = binary.BigEndian.Uint64(s[20:])
		if counts[n] == 0 {
			return h, fmt.Errorf("%w: a write without a number", vfs.ErrCorrupt)
		}
		newest := counts[n] >= h.Count
		if newest {
			h.Count, h.Prev = counts[n], binary.BigEndian.Uint64(s[28:])
		}
		take(n, newest, s)
	}
	h.Kind = SlotComplete
	for _, c := range counts {
		if c == h.Count {
			continue
		}
		h.Kind = slotTorn
		if c != 0 && c%2 != h.Count%2 {
			return h, fmt.Errorf("%w: writes %d and %d are in one slot of block %d", vfs.ErrCorrupt, c, h.Count, index)
		}
	}
	return h, nil
}

func (k SectorKind) check(s []byte, index, n uint32) error {
	switch {
	case string(s[:8]) != k.Magic:
		return fmt.Errorf("%w: no %q", vfs.ErrCorrupt, k.Magic[:7])
	case crc32.Checksum(s[:SlotSector-4], Castagnoli()) != binary.BigEndian.Uint32(s[SlotSector-4:]):
		return fmt.Errorf("%w: the checksum of %q differs", vfs.ErrCorrupt, k.Magic[:7])
	case binary.BigEndian.Uint32(s[8:]) != k.Version:
		return fmt.Errorf("%w: %q has version %d, and this program knows %d", vfs.ErrVersion, k.Magic[:7],
			binary.BigEndian.Uint32(s[8:]), k.Version)
	case binary.BigEndian.Uint32(s[12:]) != index || binary.BigEndian.Uint32(s[16:]) != n:
		return fmt.Errorf("%w: sector %d of block %d of %q is at the place of sector %d of block %d", vfs.ErrCorrupt,
			binary.BigEndian.Uint32(s[16:]), binary.BigEndian.Uint32(s[12:]), k.Magic[:7], n, index)
	}
	return nil
}

// LastDurable chooses the slot of a block that has the last durable write. The result at is that slot's index, or -1 if
// no write was completed. The result next is the number for the next write.
//
// After a crash, one slot has the last durable write, complete. The other slot has the write before it, or a torn later
// write. Anything else is corruption. The number of a torn write is not reused: otherwise sectors of two attempts could
// look like one complete write.
func LastDurable(slots [2]SlotHead) (at int, next uint64, err error) {
	for i, h := range slots {
		if h.Kind != slotBlank && h.Count%2 != uint64(i) {
			return 0, 0, fmt.Errorf("%w: write %d of a block is in slot %d", vfs.ErrCorrupt, h.Count, i)
		}
	}
	newer := 0
	if slots[1].Count > slots[0].Count {
		newer = 1
	}
	a, b := slots[newer], slots[1-newer]
	switch {
	case a.Kind == slotBlank: // so is the other one
		return -1, 1, nil
	case b.Kind == slotTorn:
		return 0, 0, fmt.Errorf("%w: the older slot of a block is a mixture", vfs.ErrCorrupt)
	case a.Kind == slotTorn && b.Kind == slotBlank:
		return -1, a.Count + 2, nil
	case a.Kind == slotTorn:
		return 1 - newer, a.Count + 2, nil
	case a.Prev != b.Count:
		return 0, 0, fmt.Errorf("%w: a block has write %d, which follows %d, and write %d", vfs.ErrCorrupt, a.Count,
			a.Prev,
			b.Count)
	}
	return newer, a.Count + 1, nil
}

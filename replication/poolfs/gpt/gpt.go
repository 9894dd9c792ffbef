// Package gpt encodes and recognizes the one GUID partition table that pmsApp writes: a single partition from 1 MiB to
// the last MiB of a disk. It does no I/O, and knows nothing of what the partition holds. The format is that of chapter
// 5 of the UEFI specification.
package gpt

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
)

const (
	// Span is how many bytes at each end of a disk belong to the table. That is enough for sectors of 4096 bytes.
	Span = 32 << 10
	// Start is the offset of the partition.
	Start = 1 << 20

	entries    = 128
	entrySize  = 128
	headerSize = 92
	mbrEntries = 446 // the offset of the four entries of the MBR
	protective = 0xee

	signature = "EFI PART"
	revision  = "\x00\x00\x01\x00\x5c\x00\x00\x00" // 1.0, and headerSize
	// kind is the type of the partition, 8f3b6d52-7c1e-4a69-b0d4-706d73617070, as it is stored.
	kind = "\x52\x6d\x3b\x8f\x1e\x7c\x69\x4a\xb0\xd4pmsapp"
	name = "p\x00m\x00s\x00a\x00p\x00p\x00\x00\x00"
)

var le = binary.LittleEndian

// Table describes the table of a disk.
type Table struct {
	Size, Sector    int64    // of the disk and of its logical sectors, in bytes
	Disk, Partition [16]byte // their GUIDs
}

// End returns the offset at which the partition ends on a disk of some size.
func End(size int64) int64 { return size/Start*Start - Start }

// Encode returns the first and the last Span bytes of the disk.
func (t Table) Encode() (head, tail []byte) {
	list := make([]byte, entries*entrySize)
	copy(list, kind)
	copy(list[16:], t.Partition[:])
	le.PutUint64(list[32:], uint64(Start/t.Sector))
	le.PutUint64(list[40:], uint64(End(t.Size)/t.Sector-1))
	copy(list[56:], name)

	last, listSectors := t.Size/t.Sector-1, int64(len(list))/t.Sector
	header := func(b []byte, self, other, listAt int64) {
		copy(b, signature+revision)
		for i, n := range []int64{self, other, 2 + listSectors, last - 1 - listSectors} {
			le.PutUint64(b[24+8*i:], uint64(n))
		}
		copy(b[56:], t.Disk[:])
		le.PutUint64(b[72:], uint64(listAt))
		le.PutUint32(b[80:], entries)
		le.PutUint32(b[84:], entrySize)
		le.PutUint32(b[88:], crc32.ChecksumIEEE(list))
		le.PutUint32(b[16:], crc32.ChecksumIEEE(b[:headerSize]))
	}
	head, tail = make([]byte, Span), make([]byte, Span)
	copy(head[mbrEntries:], []byte{0, 0, 2, 0, protective, 0xff, 0xff, 0xff, 1})
	le.PutUint32(head[mbrEntries+12:], uint32(min(last, math.MaxUint32)))
	copy(head[510:], "\x55\xaa")
	header(head[t.Sector:], 1, last, 2)
	copy(head[2*t.Sector:], list)
	header(tail[Span-t.Sector:], last, 1, last-listSectors)
	copy(tail[Span-(1+listSectors)*t.Sector:], list)
	return head, tail
}

// Decode reads the first Span bytes of a disk. ok is false unless they are what Encode returns, apart from boot code.
// The table has the size that the disk had when the table was written.
func Decode(head []byte, sector int64) (t Table, ok bool) {
	t = Table{Sector: sector, Size: int64(le.Uint64(head[sector+32:])+1) * sector,
		Disk: [16]byte(head[sector+56:]), Partition: [16]byte(head[2*sector+16:])}
	want, _ := t.Encode()
	return t, End(t.Size) > Start && IsMBR(head) && head[mbrEntries+4] == protective && IsVacantMBR(head) &&
		bytes.Equal(head[sector:Span], want[sector:])
}

// IsIntact reports whether the first Span bytes of a disk are a valid table, for sectors of either size, whose first
// partition is ours and extends at least to the byte offset end. A tool may have written it, or it may be from another
// disk.
func IsIntact(head []byte, end int64) bool {
	isOurTable := IsMBR(head) && head[mbrEntries+4] == protective && HasOurs(head, end)
	return isOurTable && slices.ContainsFunc([]int64{512, 4096}, func(sector int64) bool {
		return isValid(head[sector:], head[2*sector:])
	})
}

// IsIntactCopy reports whether the last Span bytes of a disk end with a valid second copy of a table that has our
// partition.
func IsIntactCopy(tail []byte, sector int64) bool {
	return isValid(tail[Span-sector:], tail[Span-sector-entries*entrySize:])
}

// isValid reports whether a header and its entries have the right checksums, and the first entry is ours.
func isValid(header, list []byte) bool {
	h := bytes.Clone(header[:headerSize])
	clear(h[16:20])
	return string(h[:16]) == signature+revision && le.Uint32(header[16:]) == crc32.ChecksumIEEE(h) &&
		le.Uint32(h[88:]) == crc32.ChecksumIEEE(list[:entries*entrySize]) && isOurs(list)
}

// IsMBR reports whether a sector has the signature of a master boot record.
func IsMBR(b []byte) bool { return string(b[510:512]) == "\x55\xaa" }

// IsVacantMBR reports whether the entries of a master boot record name no partition, apart from a protective one.
func IsVacantMBR(b []byte) bool {
	for e := range slices.Chunk(b[mbrEntries:510], 16) {
		if e[4] != 0 && e[4] != protective {
			return false
		}
	}
	return true
}

// IsVacant reports whether 512 bytes are a part of a table that gives no space to anybody else: a header, perhaps with
// its signature erased, or entries that are empty or ours. It needs no other sector, so it also judges a torn table.
func IsVacant(b []byte) bool {
	if string(b[8:16]) == revision && (string(b[:8]) == signature || block.IsZero(b[:8])) {
		return true
	}
	for e := range slices.Chunk(b, entrySize) {
		if !block.IsZero(e) && !isOurs(e) {
			return false
		}
	}
	return true
}

// HasOurs reports whether the first entry of the table in head, the first Span bytes of a disk, is our partition and
// extends at least to the byte offset end.
func HasOurs(head []byte, end int64) bool {
	return slices.ContainsFunc([]int64{512, 4096}, func(sector int64) bool {
		e := head[2*sector:]
		return isOurs(e) && int64(le.Uint64(e[40:])) >= end/sector-1
	})
}

// DropBehind clears the entries of the partitions that begin at an offset or later, in a table whose first partition is
// ours. head has at least the first Span bytes of a disk. tail has the last Span bytes, or is empty.
func DropBehind(head, tail []byte, off int64) {
	const size = entries * entrySize
	for _, sector := range []int64{512, 4096} {
		dropFrom(head[2*sector:][:size], off/sector)
		if len(tail) > 0 {
			dropFrom(tail[Span-sector-size:][:size], off/sector)
		}
	}
}

// dropFrom clears the entries in list whose partitions begin at or after the given sector. It does nothing unless the
// first entry is ours.
func dropFrom(list []byte, sector int64) {
	if !isOurs(list) {
		return
	}
	for e := range slices.Chunk(list, entrySize) {
		if first, last := int64(le.Uint64(e[32:])), int64(le.Uint64(e[40:])); sector <= first && first <= last {
			clear(e)
		}
	}
}

// isOurs recognizes our entry even if a tool has changed its type or its name.
func isOurs(e []byte) bool {
	first := le.Uint64(e[32:])
	return (first == Start/512 || first == Start/4096) &&
		(string(e[:16]) == kind || string(e[56:56+len(name)]) == name)
}

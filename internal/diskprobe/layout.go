package diskprobe

import (
	"encoding/binary"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/internal/disksignature"
)

// maxPartitions bounds the entries of a table that are read.
const maxPartitions = 128

// Layout is what a disk contains. Sizes and offsets are in bytes.
type Layout struct {
	Sector     int         `json:"logical_block"`
	Table      string      `json:"partition_table,omitempty"` // "GPT" or "MBR"
	Partitions []Partition `json:"partitions,omitempty"`
	Content    string      `json:"content,omitempty"` // the file system of a disk without a table

	statedSize int64 // how long the disk is at least, according to its table or its content
}

// Partition is an entry of a partition table.
type Partition struct {
	Offset  int64  `json:"offset"`
	Size    int64  `json:"size"`
	Content string `json:"content,omitempty"` // absent: not recognized
}

// IsRecognized tells whether the disk has a partition table or a file system.
func (l Layout) IsRecognized() bool { return l.Table != "" || l.Content != "" }

// end returns the offset at which the last partition ends.
func (l Layout) end() (end int64) {
	for _, p := range l.Partitions {
		end = max(end, p.Offset+p.Size)
	}

	return end
}

func (l Layout) recognizedPartitions() (count int) {
	for _, p := range l.Partitions {
		if p.Content != "" {
			count++
		}
	}

	return count
}

// ReadLayout reads the partitions of a disk, and finds its sector size. The parameter stated is the sector size of its
// device or image, or 0. The partition table outranks that, because a hypervisor shows a guest the sector size that it
// is told to, whatever the storage below has.
func ReadLayout(disk File, stated int) Layout {
	likely, other := SectorSize, LargeSectorSize
	if stated == LargeSectorSize {
		likely, other = other, likely
	}

	entries := mbrEntries(disk.firstSector())
	isProtective := slices.ContainsFunc(entries, func(e mbrEntry) bool { return e.kind == mbrProtective })
	if len(entries) > 0 && !isProtective {
		return chooseMBR(disk, readMBR(disk, entries, likely), readMBR(disk, entries, other))
	}

	for _, sector := range []int{likely, other} {
		layout, found := readGPT(disk, sector, isProtective)
		if found {
			return layout
		}
	}

	return Layout{Sector: likely, Content: contentAt(disk, 0), statedSize: sizeStatedByContent(disk)}
}

// chooseMBR decides between two readings of an MBR, which does not record its unit. The right one fits the disk, and
// has file systems where its partitions begin.
func chooseMBR(disk File, likely, other Layout) Layout {
	isBetter := other.recognizedPartitions() > likely.recognizedPartitions()
	onlyOtherFits := likely.end() > disk.Size && other.recognizedPartitions() == likely.recognizedPartitions()

	if other.end() <= disk.Size && (isBetter || onlyOtherFits) {
		return other
	}

	return likely
}

func contentAt(disk File, off int64) string {
	if off < 0 || off >= disk.Size {
		return ""
	}

	return disksignature.Find(io.NewSectionReader(disk.Content, off, disk.Size-off))
}

func newPartition(disk File, first, count int64, sector int) Partition {
	offset := first * int64(sector)
	return Partition{Offset: offset, Size: count * int64(sector), Content: contentAt(disk, offset)}
}

// readGPT reads a GUID partition table (UEFI specification, chapter 5). The backup in the last sector counts only if
// the MBR announces a table.
func readGPT(disk File, sector int, isAnnounced bool) (layout Layout, found bool) {
	const (
		signature                           = "EFI PART"
		ownSector, otherSector              = 24, 32     // of this header, and of its twin at the other end of the disk
		listSector, entryCount, entryLength = 72, 80, 84 // in the header
		firstSector, lastSector             = 32, 40     // in an entry, which begins with its type
		minEntry, maxEntry                  = 128, 512
	)

	header, order := disk.record(int64(sector), SectorSize), binary.LittleEndian
	if !hasAt(header, 0, signature) && isAnnounced && !hasAt(disk.record(SectorSize, SectorSize), 0, signature) &&
		!hasAt(disk.record(LargeSectorSize, SectorSize), 0, signature) {
		header = disk.record(disk.Size-int64(sector), SectorSize)
	}

	if !hasAt(header, 0, signature) {
		return Layout{}, false
	}

	length := int64(min(max(order.Uint32(header[entryLength:]), minEntry), maxEntry))
	count := int64(min(order.Uint32(header[entryCount:]), maxPartitions))
	list := disk.record(int64(order.Uint64(header[listSector:]))*int64(sector), count*length)

	sectors := int64(max(order.Uint64(header[ownSector:]), order.Uint64(header[otherSector:]))) + 1

	layout = Layout{Sector: sector, Table: "GPT", statedSize: sectors * int64(sector)}
	for entry := range slices.Chunk(list, int(length)) {
		first, last := int64(order.Uint64(entry[firstSector:])), int64(order.Uint64(entry[lastSector:]))
		if uuidAt(entry, 0) != "" {
			layout.Partitions = append(layout.Partitions, newPartition(disk, first, last-first+1, sector))
		}
	}

	return layout, true
}

const mbrProtective = 0xee

// mbrEntry is an entry of a master or an extended boot record. It counts sectors.
type mbrEntry struct {
	kind         byte
	first, count int64
}

func (e mbrEntry) isExtended() bool { return e.kind == 0x05 || e.kind == 0x0f || e.kind == 0x85 }

// mbrEntries returns the used entries of a boot record. It returns none for the boot sector of a file system, which has
// the same signature, but code in their place.
func mbrEntries(record []byte) (entries []mbrEntry) {
	const start, end, entrySize, bootable = 446, 510, 16, 0x80

	if !hasAt(record, end, "\x55\xaa") {
		return nil
	}

	for b := range slices.Chunk(record[start:end], entrySize) {
		if b[0]&^bootable != 0 {
			return nil
		}

		e := mbrEntry{b[4], int64(binary.LittleEndian.Uint32(b[8:])), int64(binary.LittleEndian.Uint32(b[12:]))}
		if e.count != 0 {
			entries = append(entries, e)
		}
	}

	return entries
}

func readMBR(disk File, entries []mbrEntry, sector int) Layout {
	layout := Layout{Sector: sector, Table: "MBR"}
	for _, e := range entries {
		if e.isExtended() {
			layout.statedSize = (e.first + e.count) * int64(sector) // Its last logical partitions may be lost.
			layout.Partitions = append(layout.Partitions, logicalPartitions(disk, e, sector)...)
		} else {
			layout.Partitions = append(layout.Partitions, newPartition(disk, e.first, e.count, sector))
		}
	}

	return layout
}

// logicalPartitions follows the chain of boot records in an extended partition. If there is none, it returns the
// extended partition itself.
func logicalPartitions(disk File, extended mbrEntry, sector int) (all []Partition) {
	at := extended.first
	for len(all) < maxPartitions/4 {
		entries := mbrEntries(disk.record(at*int64(sector), SectorSize))
		if len(entries) == 0 || entries[0].isExtended() {
			break
		}

		all = append(all, newPartition(disk, at+entries[0].first, entries[0].count, sector))
		if len(entries) == 1 {
			break
		}

		at = extended.first + entries[1].first
	}

	if len(all) == 0 {
		return []Partition{newPartition(disk, extended.first, extended.count, sector)}
	}

	return all
}

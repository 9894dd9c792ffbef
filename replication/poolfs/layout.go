package poolfs

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

const (
	blockSize = 4096
	// version is the newest format version of the superblock. It is written only on a disk with a partition. Other
	// devices get version 2 if they have grown, and otherwise version 1.
	version = 3
	magic   = "PMSDISK\n"
	// firstAreaOffset is where the first of the two journal areas begins on a newly formatted device. The space before
	// it is left for our superblock, and for the signatures of other systems.
	firstAreaOffset = 1 << 20

	minUnit  = blockSize
	maxUnit  = 64 << 20
	maxUnits = 1<<32 - 2

	areaPerUnit = 24      // bytes of a journal area per allocation unit
	largeDevice = 1 << 30 // from this size on, a journal area has largeBase bytes for names and changes
	largeBase   = 4 << 20
)

// Layout says where things are on a device. The two areas of the log come first, then the units, which are numbered
// from 0. On a device that has grown, the areas come after the units.
type Layout struct {
	grid
	Area  int64  // bytes in each of the two areas of the log
	Log   int64  // offset of the first area if the log has moved; otherwise 0
	Super int64  // offset of the superblock; 0 unless the disk has a partition
	Units uint32 // how many units there are
}

// grid is the part of a layout that never changes.
type grid struct {
	Unit int64 // bytes in a unit: files get their space in units
	Data int64 // offset of unit 0
}

// unit returns the offset of allocation unit n on the device. The method span returns the number of units that a file
// of some size needs.
func (g grid) unit(n uint32) int64   { return g.Data + int64(n)*g.Unit }
func (g grid) span(size int64) int64 { return (size + g.Unit - 1) / g.Unit }

// NewLayout divides a device of size bytes into units of unit bytes. Each area of the log is large enough to map all
// units even if the files are completely fragmented (24 bytes for each unit), and has additional space, given by the
// parameter base, for file names and for changes appended after a checkpoint.
func NewLayout(size, unit, base int64) (Layout, error) {
	l := Layout{Unit: unit}
	n := max(size-firstAreaOffset, 0) / unit
	l.Area = roundUp(base+areaPerUnit*n, unit)
	l.Data = roundUp(firstAreaOffset+2*l.Area, unit)
	left := (size - l.Data) / unit
	if left < 1 {
		return l, fmt.Errorf("%w: it has %d bytes", ErrTooSmall, size)
	}
	l.Units = uint32(min(left, maxUnits))
	return l, l.check()
}

// StandardLayout returns the layout of a pool. It has units of 1 MiB, and 4 MiB for names and changes, or 512 KiB on a
// device below 1 GiB.
func StandardLayout(size int64) (Layout, error) {
	base := int64(largeBase)
	if size < largeDevice {
		base = 512 << 10
	}
	return NewLayout(size, 1<<20, base)
}

func roundUp(n, to int64) int64 { return (n + to - 1) / to * to }

// check returns an ErrCorrupt if no device can have this layout.
func (l Layout) check() error {
	switch {
	case l.Unit < minUnit || l.Unit > maxUnit || l.Unit&(l.Unit-1) != 0:
		return corruptError("the superblock says that a unit has %d bytes", l.Unit)
	case l.Area < 16*sectorSize || l.Area%blockSize != 0 || l.Area > 1<<40 ||
		l.Data%blockSize != 0 || l.Data < firstAreaOffset || l.Log == 0 && l.Data < firstAreaOffset+2*l.Area ||
		l.Data > 1<<42:
		return corruptError("the superblock says that an area has %d bytes, and that units begin at %d", l.Area, l.Data)
	case l.Units == 0 || l.Units > maxUnits:
		return corruptError("the superblock says that there are %d units", l.Units)
	case l.Super != 0 && (l.Super != nearSuper && l.Super != farSuper || min(l.Log, l.Data) <= l.Super):
		return corruptError("the superblock says that its place is at %d", l.Super)
	case l.Log != 0 && l.Log != l.unit(l.Units) && (l.Super == 0 || l.area(2) != l.Data):
		return corruptError("the superblock says that the log begins at %d", l.Log)
	case l.nameCapacity() <= 0:
		return corruptError("areas of %d bytes are too small for %d units", l.Area, l.Units)
	}
	return nil
}

// size returns the smallest device size, in bytes, that holds this layout. The method area returns the offset of
// journal area i, and the method sectors the number of sectors in one area.
func (l Layout) size() int64      { return max(l.unit(l.Units), l.area(2)) }
func (l Layout) area(i int) int64 { return cmp.Or(l.Log, firstAreaOffset) + int64(i)*l.Area }
func (l Layout) sectors() int     { return int(l.Area / sectorSize) }

// safeSectors returns how many sectors of an area are safe from partitioning tools, which write the backup copy of
// their table at the end of a device.
func (l Layout) safeSectors(area int) int {
	if l.area(area+1) == l.size() && l.Area >= mib {
		return l.sectors() - gpt.Span/sectorSize
	}
	return l.sectors()
}

// nameCapacity returns how many bytes the names of all files may take in the log. It is half of what is left in an area
// when every unit needs a mapping of its own; the other half is for changes and for the parity.
func (l Layout) nameCapacity() int64 {
	return (int64(l.sectors())*maxPayload - int64(l.Units)*mapOpSize) / 2
}

// encode returns the superblock.
func (l Layout) encode() []byte {
	b := make([]byte, blockSize)
	copy(b, magic)
	binary.BigEndian.PutUint32(b[8:], 1)
	if l.Log != 0 {
		binary.BigEndian.PutUint32(b[8:], 2)
		binary.BigEndian.PutUint64(b[48:], uint64(l.Log))
	}
	if l.Super != 0 {
		binary.BigEndian.PutUint32(b[8:], version)
		binary.BigEndian.PutUint64(b[56:], uint64(l.Super))
	}
	binary.BigEndian.PutUint64(b[16:], uint64(l.Unit))
	binary.BigEndian.PutUint64(b[24:], uint64(l.Area))
	binary.BigEndian.PutUint64(b[32:], uint64(l.Data))
	binary.BigEndian.PutUint32(b[40:], l.Units)
	binary.BigEndian.PutUint32(b[blockSize-4:], crc(b[:blockSize-4]))
	return b
}

// decodeLayout reads a superblock, which has blockSize bytes.
func decodeLayout(b []byte) (l Layout, err error) {
	switch {
	case len(b) != blockSize || string(b[:8]) != magic:
		return l, corruptError("no superblock")
	case crc(b[:blockSize-4]) != binary.BigEndian.Uint32(b[blockSize-4:]):
		return l, corruptError("the superblock does not match its checksum")
	}
	return decodeFields(b)
}

// decodeFields reads the first sector of a superblock, without verifying its checksum.
func decodeFields(b []byte) (l Layout, err error) {
	switch v := binary.BigEndian.Uint32(b[8:]); v {
	case version:
		l.Super = int64(binary.BigEndian.Uint64(b[56:]))
		fallthrough
	case 2:
		l.Log = int64(binary.BigEndian.Uint64(b[48:]))
	case 1:
	default:
		return l, fmt.Errorf("%w: it has version %d, and this program knows %d", ErrVersion, v, version)
	}
	l.Unit, l.Area = int64(binary.BigEndian.Uint64(b[16:])), int64(binary.BigEndian.Uint64(b[24:]))
	l.Data, l.Units = int64(binary.BigEndian.Uint64(b[32:])), binary.BigEndian.Uint32(b[40:])
	return l, l.check()
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func crc(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

package undo

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// DESIGN.md describes these structures byte by byte. Numbers are big endian. Each structure ends with the CRC-32C of
// everything before it.
const (
	// Chunk is the unit of copy-on-write, in bytes.
	Chunk = 16 << 10

	// blockSize is the size of headers and of blocks of tables, and the unit of checksums, in bytes.
	blockSize      = 4096
	sectorSize     = 512                  // bytes; the size of a sector of entries
	blocksPerChunk = Chunk / blockSize    // how many blocks a chunk has
	entrySize      = 8 + 4*blocksPerChunk // the size of an encoded entry, in bytes
	perSector      = 18                   // how many entries a sector has at most
	perLeaf        = 168                  // how many entries a block of the table has at most

	plainVersion     = 1
	scrambledVersion = 2 // of a header with a key
	hashedVersion    = 3 // of a header whose log may have hashes

	magicHead   = "PMSUNDO\n"
	magicSector = "PMSOLDE\n"
	magicLeaf   = "PMSOLDT\n"

	maxSize = 64 << 40 // the largest size of a replica, in bytes

	sectorAt = 72 // the offset of the entries in a sector
	leafAt   = 40 // the offset of the entries in a block of the table
)

// slotZeros is the slot of an entry if its chunk was all zeros. The log stores no bytes for such a chunk.
const slotZeros = 0xffffffff

// entry says where the old bytes of a chunk are, and which checksums they have.
type entry struct {
	chunk uint32                 // the chunk's number: its offset in the replica / Chunk
	slot  uint32                 // the offset of the old bytes in the log's file / Chunk; or slotZeros
	sums  [blocksPerChunk]uint32 // the checksum of each block of the old bytes
}

// geometry says how the file of a log is divided. The first 16 KiB have the headers. The rest consists of steps:
// segments of equal length, by which the file grows. Each step begins with sectors of entries, followed by the old
// bytes of chunks. The field step is the length of a step, and entries is the length of its sectors together, both in
// units of Chunk.
type geometry struct{ step, entries uint32 }

// geometryOf returns the geometry for new logs of a replica of size bytes. A step is 1/64 of that, but at least 128
// KiB and at most 16 MiB. It has at least one sector of entries for each chunk, because a run (one flushed write to the
// log) may save only a single chunk, and still uses a whole sector.
func geometryOf(size int64) geometry {
	step := uint32(min(max(size/64/Chunk, 8), 1024))
	return geometry{step: step, entries: (step + 32) / 33}
}

// maxEntries returns how many entries a log may have before it is continued in another file. The limit is at most 4 GiB
// of old bytes. It bounds the in-memory index of a log without a table, and makes sure that the table fits into one
// step.
func (g geometry) maxEntries() uint32 { return min(maxRecords, g.chunks()*(blocksPerChunk*perLeaf)) }

const maxRecords = 1 << 18

// stepOffset returns the offset of a step in the file, in bytes.
func (g geometry) stepOffset(step uint32) int64 { return Chunk + int64(step)*int64(g.step)*Chunk }

// sectors returns how many sectors of entries one step (segment of the file) contains. The method chunks returns how
// many chunks of old bytes fit into a step.
func (g geometry) sectors() uint32 { return g.entries * Chunk / sectorSize }
func (g geometry) chunks() uint32  { return g.step - g.entries }

func (g geometry) valid() bool {
	return g.entries > 0 && g.entries <= 256 && g.entries < g.step && g.sectors() >= g.chunks()
}

// sector is a decoded 512-byte sector of entries, all from the same run (flushed append). It also identifies the log
// and its snapshot point, so no header has to be written before the sector counts.
type sector struct {
	file   uint64     // the number of the log's file
	number uint32     // the number of the sector, counted over all steps of the file
	point  startPoint // the snapshot point at which the log begins
	run    uint32     // the number of the run, from 1
	first  uint32     // how many entries the log has before this sector
	start  uint32     // how many entries the log has before this run
	list   []entry    // at most perSector
}

// startPoint is the instant at which a log begins.
type startPoint struct {
	from   ids.ID // the snapshot point's id
	before ids.ID // the snapshot point of the log that was the newest before; zero: there was none
	// continuation says that the log only continues the one before it in another file. Nobody can read a snapshot at
	// such a point.
	continuation bool
	isVerified   bool  // all checksums of the live bytes were current at the point: see Logs.BeginVerified
	size         int64 // the size of the replica at the snapshot point, in bytes
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// seal writes the magic and the version at the beginning of a structure, and the checksum at its end.
func seal(b []byte, magic string, version uint32) {
	copy(b, magic)
	binary.BigEndian.PutUint32(b[8:], version)
	binary.BigEndian.PutUint32(b[len(b)-4:], crc32.Checksum(b[:len(b)-4], castagnoli()))
}

// check returns an error if a structure is corrupt, or its version is not between 1 and newest.
func check(b []byte, magic string, newest uint32) error {
	version := binary.BigEndian.Uint32(b[8:])

	switch {
	case string(b[:8]) != magic:
		return fmt.Errorf("%w: no %q", ErrCorrupt, magic[:7])
	case crc32.Checksum(b[:len(b)-4], castagnoli()) != binary.BigEndian.Uint32(b[len(b)-4:]):
		return fmt.Errorf("%w: the checksum of %q differs", ErrCorrupt, magic[:7])
	case version == 0 || version > newest:
		return fmt.Errorf("%w: %q has version %d, and this program knows %d", ErrVersion, magic[:7], version, newest)
	}
	return nil
}

func (e *entry) encode(b []byte) {
	binary.BigEndian.PutUint32(b, e.chunk)
	binary.BigEndian.PutUint32(b[4:], e.slot)
	for i, s := range e.sums {
		binary.BigEndian.PutUint32(b[8+4*i:], s)
	}
}

func decodeEntry(b []byte) (e entry) {
	e.chunk, e.slot = binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
	for i := range e.sums {
		e.sums[i] = binary.BigEndian.Uint32(b[8+4*i:])
	}
	return e
}

func (s *sector) encode(b []byte) {
	clear(b)
	binary.BigEndian.PutUint32(b[12:], s.number)
	copy(b[16:], s.point.from[:])
	copy(b[32:], s.point.before[:])
	binary.BigEndian.PutUint32(b[48:], s.run)
	binary.BigEndian.PutUint32(b[52:], s.first)
	binary.BigEndian.PutUint32(b[56:], s.start)
	binary.BigEndian.PutUint64(b[60:], uint64(s.point.size))
	b[68] = byte(len(s.list))
	if s.point.continuation {
		b[69] = 1
	}
	if s.point.isVerified {
		b[70] = 1
	}
	for i := range s.list {
		s.list[i].encode(b[sectorAt+entrySize*i:])
	}
	binary.BigEndian.PutUint32(b[504:], uint32(s.file))
	seal(b, magicSector, plainVersion)
}

func decodeSector(b []byte, file uint64, number uint32) (s sector, err error) {
	if err := check(b, magicSector, plainVersion); err != nil {
		return s, err
	}
	s = sector{number: binary.BigEndian.Uint32(b[12:]), run: binary.BigEndian.Uint32(b[48:]),
		first: binary.BigEndian.Uint32(b[52:]), start: binary.BigEndian.Uint32(b[56:])}
	s.point.size, s.point.continuation = int64(binary.BigEndian.Uint64(b[60:])), b[69] == 1
	s.point.isVerified = b[70] == 1
	copy(s.point.from[:], b[16:])
	copy(s.point.before[:], b[32:])
	n := int(b[68])
	s.file = file
	if binary.BigEndian.Uint32(b[504:]) != uint32(file) || s.number != number || s.point.from.IsZero() || s.run == 0 ||
		s.start > s.first || s.first > maxRecords || n > perSector || s.point.size <= 0 || s.point.size > maxSize ||
		b[69] > 1 {
		return s, fmt.Errorf("%w: a sector of entries is out of its place", ErrCorrupt)
	}
	for i := range n {
		s.list = append(s.list, decodeEntry(b[sectorAt+entrySize*i:]))
	}
	return s, nil
}

// encodeLeaf writes a block of the table of the log that begins at the snapshot point from. list has the entries in
// ascending order of their chunks.
func encodeLeaf(b []byte, from ids.ID, number uint32, list []entry) {
	clear(b)
	binary.BigEndian.PutUint32(b[12:], number)
	copy(b[16:], from[:])
	binary.BigEndian.PutUint32(b[32:], uint32(len(list)))
	for i := range list {
		list[i].encode(b[leafAt+entrySize*i:])
	}
	seal(b, magicLeaf, plainVersion)
}

func decodeLeaf(b []byte, from ids.ID, number uint32) ([]entry, error) {
	if err := check(b, magicLeaf, plainVersion); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(b[32:])
	if binary.BigEndian.Uint32(b[12:]) != number || ids.ID(b[16:32]) != from || n == 0 || n > perLeaf {
		return nil, fmt.Errorf("%w: a block of the table is out of its place", ErrCorrupt)
	}
	list := make([]entry, n)
	for i := range list {
		list[i] = decodeEntry(b[leafAt+entrySize*i:])
		if i > 0 && list[i].chunk <= list[i-1].chunk {
			return nil, fmt.Errorf("%w: a block of the table is not in order", ErrCorrupt)
		}
	}
	return list, nil
}

package checksum

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// The checksum log lies in the data file, behind the replica's bytes, so that one flush covers both. It is divided into
// slots, each of which holds a block of eight sectors. The first slot of a log that can grow is its header. FORMATS.md
// draws it.
const (
	magicLog = "PMSCLOG\n"

	logSectorSize   = 512
	logSectorHead   = 48
	logRecordSize   = 10
	sectorRecords   = (logSectorSize - logSectorHead - 4) / logRecordSize
	sectorsPerBlock = vfs.BlockSize / logSectorSize
	blockRecords    = sectorRecords * sectorsPerBlock

	minLogSize   = 16 << 10
	firstLogSize = 64 << 10 // what a log that can grow uses at first
	maxLogSize   = 4 << 20

	fixedLogVersion   = 1 // of the sectors of generation 0
	growingLogVersion = 2
	maxGeneration     = 1<<24 - 1
)

// logHeader says which sectors of a log count.
type logHeader struct {
	// generation makes all sectors with a lower one obsolete. It is 0 in a log that has no header, and cannot grow.
	generation uint32
	slots      int // how many slots are in use, with that of the header
}

// firstSlot returns the first slot for records.
func (h logHeader) firstSlot() int { return int(min(h.generation, 1)) }

// size returns how many bytes are in use.
func (h logHeader) size() int64 { return int64(h.slots) * vfs.BlockSize }

// logRecord says that the blocks [from, to) of a leaf have got a checksum.
type logRecord struct {
	leaf     uint32
	from, to uint8
	sum      uint32
}

// logSector is the unit of the log that a crash cannot tear.
type logSector struct {
	logHeader // Only the sectors of the header have slots.

	number  uint64 // its place in the log; of two sectors with one number, the one with more records counts
	base    uint64 // the blocks with lower numbers are obsolete
	records []logRecord
}

// block returns the number of the sector's block.
func (s logSector) block() uint64 { return s.number / sectorsPerBlock }

// logStart returns the offset of the log in the data file of a replica of size bytes.
func logStart(size int64) int64 { return (size + BlockSize - 1) / BlockSize * BlockSize }

// logSize returns the greatest length of that log. It depends on the checksum file, so that a checkpoint, which may
// write all of that file, stays small beside the writes that have filled the log.
func logSize(size int64) int64 {
	n := int64(minLogSize)
	for n < maxLogSize && n*256 < size {
		n *= 2
	}

	return n
}

// SizeWithoutLog returns how many bytes of a data file belong to the replica. It is for a reader that has lost the
// superblock.
func SizeWithoutLog(data vfs.File, v ids.Volume) (int64, error) {
	fileSize, err := data.Size()
	if err != nil {
		return 0, err
	}

	b := make([]byte, logSectorSize)
	for n := int64(minLogSize); n <= maxLogSize && n < fileSize; n *= 2 {
		if logSize(fileSize-n) != n || data.ReadAt(b, fileSize-n) != nil {
			continue
		}
		if _, err := decodeLogSector(b, v); err == nil {
			return fileSize - n, nil
		}
	}

	return fileSize, nil
}

// logBlock is the content of a slot.
type logBlock struct {
	logHeader // as in logSector

	number, base uint64
	records      []logRecord // at most blockRecords
}

// encode fills the first slot of b with the block.
func (k logBlock) encode(b []byte, v ids.Volume) {
	records := k.records

	for i := range uint64(sectorsPerBlock) {
		n := min(len(records), sectorRecords)
		sector := logSector{k.logHeader, k.number*sectorsPerBlock + i, k.base, records[:n]}

		encodeLogSector(b[i*logSectorSize:][:logSectorSize], v, sector)
		records = records[n:]
	}
}

// encodeEmptySlots fills b with blocks that have no records.
func encodeEmptySlots(b []byte, v ids.Volume, generation uint32, base uint64) {
	logBlock{logHeader: logHeader{generation: generation}, number: base, base: base}.encode(b, v)

	for at := vfs.BlockSize; at < len(b); at += vfs.BlockSize {
		copy(b[at:], b[:vfs.BlockSize])
	}
}

// decodeLogHeader returns what the first slot says about the log of a replica of size bytes. Each of its sectors has
// the header, and both fields only rise, so a torn write leaves the old or the new one.
func decodeLogHeader(b []byte, v ids.Volume, size int64) (h logHeader, isIntact bool) {
	most := int(logSize(size) / vfs.BlockSize)
	isIntact = true

	for at := 0; at < vfs.BlockSize; at += logSectorSize {
		sector, err := decodeLogSector(b[at:][:logSectorSize], v)
		isHeader := sector.slots >= minLogSize/vfs.BlockSize && sector.slots <= most

		if err != nil || (sector.generation > 0 && !isHeader) {
			isIntact = false
			continue
		}

		h = logHeader{max(h.generation, sector.generation), max(h.slots, sector.slots)}
	}

	if h.generation == 0 {
		h.slots = most
	}

	return h, isIntact
}

func logVersionOf(generation uint32) uint32 {
	if generation == 0 {
		return fixedLogVersion
	}

	return growingLogVersion
}

func encodeLogSector(b []byte, v ids.Volume, s logSector) {
	clear(b)
	copy(b, magicLog)
	binary.BigEndian.PutUint32(b[8:], logVersionOf(s.generation))
	binary.BigEndian.PutUint32(b[12:], s.generation<<8|uint32(len(s.records)))
	copy(b[16:], v[:])
	binary.BigEndian.PutUint64(b[32:], s.number)
	binary.BigEndian.PutUint64(b[40:], s.base)
	binary.BigEndian.PutUint32(b[logSectorHead:], uint32(s.slots)) // The header has no records.

	for i, r := range s.records {
		at := b[logSectorHead+i*logRecordSize:]
		binary.BigEndian.PutUint32(at, r.leaf)
		at[4], at[5] = r.from, r.to
		binary.BigEndian.PutUint32(at[6:], r.sum)
	}

	binary.BigEndian.PutUint32(b[logSectorSize-4:], crc32.Checksum(b[:logSectorSize-4], record.Castagnoli()))
}

func decodeLogSector(b []byte, v ids.Volume) (logSector, error) {
	generation, count := binary.BigEndian.Uint32(b[12:])>>8, b[15]

	isValid := string(b[:8]) == magicLog &&
		crc32.Checksum(b[:logSectorSize-4], record.Castagnoli()) == binary.BigEndian.Uint32(b[logSectorSize-4:]) &&
		binary.BigEndian.Uint32(b[8:]) == logVersionOf(generation) &&
		ids.Volume(b[16:32]) == v &&
		count <= sectorRecords
	if !isValid {
		return logSector{}, errNoLogSector
	}

	s := logSector{number: binary.BigEndian.Uint64(b[32:]), base: binary.BigEndian.Uint64(b[40:])}
	s.generation = generation
	if generation > 0 && count == 0 {
		s.slots = int(binary.BigEndian.Uint32(b[logSectorHead:]))
	}

	for i := range int(count) {
		at := b[logSectorHead+i*logRecordSize:]
		r := logRecord{leaf: binary.BigEndian.Uint32(at), from: at[4], to: at[5], sum: binary.BigEndian.Uint32(at[6:])}
		if r.from >= r.to || r.to > leafSums {
			return logSector{}, errNoLogSector
		}

		s.records = append(s.records, r)
	}

	return s, nil
}

var errNoLogSector = fmt.Errorf("%w: no sector of this replica's checksum log", vfs.ErrCorrupt)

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
// slots, each of which holds a block of eight sectors. FORMATS.md draws it.
const (
	magicLog = "PMSCLOG\n"

	logSectorSize   = 512
	logSectorHead   = 48
	logRecordSize   = 10
	sectorRecords   = (logSectorSize - logSectorHead - 4) / logRecordSize
	sectorsPerBlock = vfs.BlockSize / logSectorSize
	blockRecords    = sectorRecords * sectorsPerBlock

	minLogSize = 16 << 10
	maxLogSize = 4 << 20
)

// logRecord says that the blocks [from, to) of a leaf have got a checksum.
type logRecord struct {
	leaf     uint32
	from, to uint8
	sum      uint32
}

// logSector is the unit of the log that a crash cannot tear.
type logSector struct {
	number  uint64 // its place in the log; of two sectors with one number, the one with more records counts
	base    uint64 // the blocks with lower numbers are obsolete
	records []logRecord
}

// block returns the number of the sector's block.
func (s logSector) block() uint64 { return s.number / sectorsPerBlock }

// logStart returns the offset of the log in the data file of a replica of size bytes.
func logStart(size int64) int64 { return (size + BlockSize - 1) / BlockSize * BlockSize }

// logSize returns the length of that log. It grows with the checksum file, so that a checkpoint, which may write all of
// that file, stays small beside the writes that have filled the log.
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
		if logSize(fileSize-n) != n || data.ReadAt(b, fileSize-logSectorSize) != nil {
			continue
		}
		if _, err := decodeLogSector(b, v); err == nil {
			return fileSize - n, nil
		}
	}

	return fileSize, nil
}

// encodeLogBlock fills b with the block of a number, which has at most blockRecords records.
func encodeLogBlock(b []byte, v ids.Volume, number, base uint64, records []logRecord) {
	for i := range uint64(sectorsPerBlock) {
		n := min(len(records), sectorRecords)
		sector := logSector{number*sectorsPerBlock + i, base, records[:n]}

		encodeLogSector(b[i*logSectorSize:][:logSectorSize], v, sector)
		records = records[n:]
	}
}

func encodeLogSector(b []byte, v ids.Volume, s logSector) {
	clear(b)
	copy(b, magicLog)
	binary.BigEndian.PutUint32(b[8:], record.Version)
	binary.BigEndian.PutUint32(b[12:], uint32(len(s.records)))
	copy(b[16:], v[:])
	binary.BigEndian.PutUint64(b[32:], s.number)
	binary.BigEndian.PutUint64(b[40:], s.base)

	for i, r := range s.records {
		at := b[logSectorHead+i*logRecordSize:]
		binary.BigEndian.PutUint32(at, r.leaf)
		at[4], at[5] = r.from, r.to
		binary.BigEndian.PutUint32(at[6:], r.sum)
	}

	binary.BigEndian.PutUint32(b[logSectorSize-4:], crc32.Checksum(b[:logSectorSize-4], record.Castagnoli()))
}

func decodeLogSector(b []byte, v ids.Volume) (logSector, error) {
	count := binary.BigEndian.Uint32(b[12:])

	isValid := string(b[:8]) == magicLog &&
		crc32.Checksum(b[:logSectorSize-4], record.Castagnoli()) == binary.BigEndian.Uint32(b[logSectorSize-4:]) &&
		binary.BigEndian.Uint32(b[8:]) == record.Version &&
		ids.Volume(b[16:32]) == v &&
		count <= sectorRecords
	if !isValid {
		return logSector{}, errNoLogSector
	}

	s := logSector{number: binary.BigEndian.Uint64(b[32:]), base: binary.BigEndian.Uint64(b[40:])}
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

package replica

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// The file of missed grains has a record for each sector of the bitmap and each out-of-sync bitmap. docs/dev/FORMATS.md
// draws it.
const (
	fileMissed      = "missed"
	magicMissed     = "PMSMISS\n"
	grainRecordSize = 2048
	grainsAt        = 32
	grainSetSize    = grainsPerRegion / 8
)

// grainRecord says which grains an absent replica has missed in the regions of one sector of the bitmap. What was
// written since a region has last become active is not in it.
type grainRecord struct {
	sector uint32 // counted from the beginning of the bitmap
	tag    uint64 // of the out-of-sync bitmap
	// The record is valid while the sector has one of these two stamps: the one that the sector gets after the record
	// is durable, and the one that it had before.
	stamp, previous uint16
	grains          [sectorRegions]grainSet
}

func missedFileSize(s peer.Spec) int64 {
	return grainRecordAt(0, (regionsOf(s)+sectorRegions-1)/sectorRegions)
}

// grainRecordAt returns the offset in the file of a sector's record for out-of-sync bitmap k.
func grainRecordAt(k int, sector uint32) int64 {
	return (int64(sector)*peer.MaxAbsent + int64(k)) * grainRecordSize
}

func (g *grainRecord) encode() []byte {
	b := make([]byte, grainRecordSize)
	copy(b, magicMissed)
	binary.BigEndian.PutUint32(b[8:], version)
	binary.BigEndian.PutUint32(b[12:], g.sector)
	binary.BigEndian.PutUint64(b[16:], g.tag)
	binary.BigEndian.PutUint16(b[24:], g.stamp)
	binary.BigEndian.PutUint16(b[26:], g.previous)
	for i, s := range g.grains {
		s.put(b[grainsAt+i*grainSetSize:])
	}
	putTrailingChecksum(b)
	return b
}

func decodeGrainRecord(b []byte) (*grainRecord, error) {
	if len(b) != grainRecordSize {
		return nil, fmt.Errorf("%w: a record of missed blocks with %d bytes", ErrCorrupt, len(b))
	}
	if err := checkFrame(b, magicMissed); err != nil {
		return nil, err
	}
	g := &grainRecord{sector: binary.BigEndian.Uint32(b[12:]), tag: binary.BigEndian.Uint64(b[16:]),
		stamp: binary.BigEndian.Uint16(b[24:]), previous: binary.BigEndian.Uint16(b[26:])}
	if g.stamp == 0 || g.stamp > maxStamp || g.previous > maxStamp {
		return nil, fmt.Errorf("%w: a record of missed blocks with the stamps %d and %d", ErrCorrupt, g.stamp,
			g.previous)
	}
	for i := range g.grains {
		g.grains[i] = grainSetFrom(b[grainsAt+i*grainSetSize:])
	}
	return g, nil
}

func (s grainSet) put(b []byte) {
	for i, w := range s {
		binary.BigEndian.PutUint64(b[8*i:], w)
	}
}

func grainSetFrom(b []byte) (s grainSet) {
	for i := range s {
		s[i] = binary.BigEndian.Uint64(b[8*i:])
	}
	return s
}

// putTrailingChecksum writes the checksum of everything before them into the last four bytes of b.
func putTrailingChecksum(b []byte) {
	binary.BigEndian.PutUint32(b[len(b)-4:], crc32.Checksum(b[:len(b)-4], castagnoli()))
}

// checkFrame checks the magic, the version and the trailing checksum of a record of at least 16 bytes.
func checkFrame(b []byte, magic string) error {
	if string(b[:8]) != magic || crc32.Checksum(b[:len(b)-4], castagnoli()) != binary.BigEndian.Uint32(b[len(b)-4:]) {
		return fmt.Errorf("%w: no intact %q", ErrCorrupt, magic[:7])
	}
	if v := binary.BigEndian.Uint32(b[8:]); v != version {
		return fmt.Errorf("%w: %q has version %d, and this program knows %d", ErrVersion, magic[:7], v, version)
	}
	return nil
}

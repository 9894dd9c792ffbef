package checksum

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// The checksums are in a file beside the data (invariant 16). The file consists of leaves. A leaf is one sector of 512
// bytes: it has the checksums of 112 blocks of 4096 bytes, and one of its own. FORMATS.md draws it.
const (
	magicSums = "PMSSUMS\n"
	magicLeaf = "PMSCRCS\n"

	BlockSize  = peer.CheckedBlock
	leafSums   = 112
	LeafSpan   = leafSums * BlockSize
	leafSize   = 512
	leafMarks  = 32 // where the corruption marks begin
	leafHead   = 60
	sumsHead   = vfs.BlockSize // the length of the file's first block, which has no leaves
	pageLeaves = vfs.BlockSize / leafSize

	// hashedLeafVersion is the version of a leaf that may have hashes. Older programs take its checksums for unknown.
	hashedLeafVersion = 2

	// Unknown means that nothing is known of the block. A block whose real checksum has this value is never
	// checked.
	Unknown = 0xFFFFFFFF
	// poisonMask is XORed to the checksum of a block that is known to be bad. So the block never matches its checksum.
	poisonMask = 0x5A5A5A5A
)

// leaf has the checksums of 112 neighbouring blocks. The checksum of a block of zeros is kept as 0.
type leaf struct {
	sums    [leafSums]uint32
	corrupt blockSet // the blocks with a corruption mark (corruption_marks.go)

	mayHaveHashes bool
}

func leavesOf(size int64) int64 { return (size + LeafSpan - 1) / LeafSpan }

// FileSize returns the size of the checksum file, for a replica of size bytes.
func FileSize(size int64) int64 {
	return sumsHead + (leavesOf(size)+pageLeaves-1)/pageLeaves*vfs.BlockSize
}

func leafAt(i int64) int64 { return sumsHead + i*leafSize }

// encodeSumsHead returns the first block of the file.
func encodeSumsHead(v ids.Volume) []byte { return record.EncodeBlock(magicSums, v[:]) }

// DecodeHead returns the volume that the first block of a file names.
func DecodeHead(b []byte) (v ids.Volume, err error) {
	c, err := record.DecodeBlock(magicSums, b)
	if err != nil {
		return v, err
	}
	copy(v[:], c)
	return v, nil
}

func encodeLeaf(b []byte, v ids.Volume, index int64, l *leaf) {
	clear(b[:leafHead])
	copy(b, magicLeaf)
	binary.BigEndian.PutUint32(b[8:], record.Version)
	if l.mayHaveHashes {
		binary.BigEndian.PutUint32(b[8:], hashedLeafVersion)
	}
	binary.BigEndian.PutUint32(b[12:], uint32(index))
	copy(b[16:], v[:])
	copy(b[leafMarks:], l.corrupt[:])
	for i, s := range l.sums {
		binary.BigEndian.PutUint32(b[leafHead+4*i:], s)
	}
	binary.BigEndian.PutUint32(b[leafSize-4:], crc32.Checksum(b[:leafSize-4], record.Castagnoli()))
}

// decodeLeaf decodes a leaf. blank says that it was never written. In that case, and after an error, all its checksums
// are unknown.
func decodeLeaf(b []byte, v ids.Volume, index int64, l *leaf) (blank bool, err error) {
	l.corrupt, l.mayHaveHashes = blockSet{}, false
	for i := range l.sums {
		l.sums[i] = Unknown
	}
	switch {
	case block.IsZero(b):
		return true, nil
	case string(b[:8]) != magicLeaf:
		return false, fmt.Errorf("%w: no %q", vfs.ErrCorrupt, magicLeaf[:7])
	case crc32.Checksum(b[:leafSize-4], record.Castagnoli()) != binary.BigEndian.Uint32(b[leafSize-4:]):
		return false, fmt.Errorf("%w: the checksum of %q differs", vfs.ErrCorrupt, magicLeaf[:7])
	case binary.BigEndian.Uint32(b[8:]) != record.Version && binary.BigEndian.Uint32(b[8:]) != hashedLeafVersion:
		return false, fmt.Errorf("%w: %q has version %d, and this program knows %d", vfs.ErrVersion, magicLeaf[:7],
			binary.BigEndian.Uint32(b[8:]), hashedLeafVersion)
	case binary.BigEndian.Uint32(b[12:]) != uint32(index) || ids.Volume(b[16:32]) != v:
		return false, fmt.Errorf("%w: leaf %d of volume %s is at the place of leaf %d of volume %s", vfs.ErrCorrupt,
			binary.BigEndian.Uint32(b[12:]), ids.Volume(b[16:32]), index, v)
	}
	for i := range l.sums {
		l.sums[i] = binary.BigEndian.Uint32(b[leafHead+4*i:])
	}
	copy(l.corrupt[:], b[leafMarks:])
	l.mayHaveHashes = binary.BigEndian.Uint32(b[8:]) == hashedLeafVersion
	return false, nil
}

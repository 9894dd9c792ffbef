// Package sparse finds the data in a disk image, and computes a checksum that ignores its holes.
package sparse

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"strconv"

	"github.com/zeebo/xxh3"

	"github.com/pmsapp/pmsapp/internal/block"
)

// Block is the unit in which zeros count as a hole, in bytes. Only the last block of an image may be shorter.
const Block = 4096

// Runs yields the longest runs of blocks in b that are not zeros, each with its offset in the image. b lies at the
// offset off, which is a multiple of Block.
func Runs(off int64, b []byte) iter.Seq2[int64, []byte] {
	isHole := func(at int) bool { return block.IsZero(b[at:min(at+Block, len(b))]) }

	return func(yield func(int64, []byte) bool) {
		for start := 0; start < len(b); start += Block {
			end := start
			for end < len(b) && !isHole(end) {
				end = min(end+Block, len(b))
			}

			if end > start && !yield(off+int64(start), b[start:end]) {
				return
			}

			start = end
		}
	}
}

// Checksum is the CRC-32C of all blocks that are not zeros, in ascending order, each preceded by its offset (8 bytes,
// big endian). So it does not depend on whether zeros are stored, and a hole costs no time.
type Checksum uint32

// With returns the checksum after the bytes b, which lie at the offset off. That is a multiple of Block, and comes
// after all bytes that c covers.
func (c Checksum) With(off int64, b []byte) Checksum {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := uint32(c)
	head := make([]byte, 8)

	for at := 0; at < len(b); at += Block {
		part := b[at:min(at+Block, len(b))]
		if block.IsZero(part) {
			continue
		}

		binary.BigEndian.PutUint64(head, uint64(off)+uint64(at))
		sum = crc32.Update(crc32.Update(sum, table, head), table, part)
	}

	return Checksum(sum)
}

// Hash covers the same blocks as Checksum. It also tells two versions of a block apart that ends with its own CRC, such
// as the superblock of ext4. Each block's XXH3 has as its seed the hash so far, plus the block's offset.
type Hash uint64

// EmptyHash is the Hash of an image without data. The value 0 is left for a hash that is not known.
const EmptyHash Hash = 1

// With returns the hash after the bytes b, on the same terms as Checksum.With.
func (h Hash) With(off int64, b []byte) Hash {
	for at := 0; at < len(b); at += Block {
		if part := b[at:min(at+Block, len(b))]; !block.IsZero(part) {
			h = Hash(xxh3.HashSeed(part, uint64(h)+uint64(off)+uint64(at)))
		}
	}

	return h
}

// String returns the hash in hexadecimal, or nothing if it is not known.
func (h Hash) String() string {
	if h == 0 {
		return ""
	}

	return strconv.FormatUint(uint64(h), 16)
}

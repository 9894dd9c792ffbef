package checksum

import "github.com/pmsapp/pmsapp/replication/peer"

// summedBlocks has consecutive blocks of one leaf, with the checksums that they would get now.
type summedBlocks struct {
	leafPart
	sums   [leafSums]uint32 // by the blocks' places in the leaf
	data   []byte
	isHash bool // which function has made sums
}

// sumNextLeaf fills b with the first blocks of data, up to the end of their leaf. The parameter first is the block
// index at which data begins. The results are the same for the rest.
func (s *Table) sumNextLeaf(b *summedBlocks, first int64, data []byte) (next int64, rest []byte) {
	from := int(first % leafSums)
	n := min(len(data), (leafSums-from)*BlockSize)

	b.leafPart = leafPart{first / leafSums, from, from + (n+BlockSize-1)/BlockSize}
	b.data, b.isHash = data[:n], s.MayHash()

	for k := b.from; k < b.to; k++ {
		b.sums[k] = sumOf(b.block(k), b.isHash)
	}

	return first + int64(b.to-b.from), data[n:]
}

// block returns the bytes of the block at place k of the leaf.
func (b *summedBlocks) block(k int) []byte {
	at := (k - b.from) * BlockSize

	return b.data[at:min(at+BlockSize, len(b.data))]
}

// matches reports whether the block at place k of the leaf matches a stored checksum, which either function may have
// made.
func (b *summedBlocks) matches(k int, stored uint32) bool {
	return stored == b.sums[k] || stored != Unknown && stored == sumOf(b.block(k), !b.isHash)
}

func sumOf(b []byte, isHash bool) uint32 {
	if isHash {
		return peer.BlockHash(b)
	}

	return peer.BlockCRC(b)
}

package block

import (
	"hash/crc32"
	"sync"
)

// SumBlock is how many bytes one element of Sums covers.
const SumBlock = 4096

// Sums has the CRC-32C of each SumBlock bytes of a buffer, from its beginning. It may cover only a part of the buffer,
// or nothing.
//
// A node computes the sums of a long write once, when the data arrives. They yield the iSCSI digests between the
// nodes (invariant 16).
type Sums []uint32

// Append appends the sums of data, whose length must be a multiple of SumBlock.
func (s Sums) Append(data []byte) Sums {
	table := crc32.MakeTable(crc32.Castagnoli)
	for ; len(data) > 0; data = data[SumBlock:] {
		s = append(s, crc32.Checksum(data[:SumBlock], table))
	}
	return s
}

// Range returns the sums of n bytes at the offset off. It returns nil unless these are whole blocks that s covers.
func (s Sums) Range(off, n int64) Sums {
	if n == 0 || (off|n)%SumBlock != 0 || off+n > int64(len(s))*SumBlock {
		return nil
	}
	return s[off/SumBlock : (off+n)/SumBlock]
}

// Join returns the CRC-32C of all the bytes that s covers, without reading them.
//
// The CRC of two joined parts is the CRC of the second one, XOR a linear function of the CRC of the first one. That
// function depends only on the length of the second part.
func (s Sums) Join() (crc uint32) {
	t := shiftTable()
	for _, sum := range s {
		crc = t[0][byte(crc)] ^ t[1][byte(crc>>8)] ^ t[2][byte(crc>>16)] ^ t[3][crc>>24] ^ sum
	}
	return crc
}

// shiftTable returns the linear function of Join for a part of SumBlock bytes, as a table for each byte of its
// argument.
var shiftTable = sync.OnceValue(func() *[4][256]uint32 {
	var t [4][256]uint32
	table, zeros := crc32.MakeTable(crc32.Castagnoli), make([]byte, SumBlock)
	ofZeros := crc32.Checksum(zeros, table)
	for i := range t {
		for b := range t[i] {
			t[i][b] = crc32.Update(uint32(b)<<(8*i), table, zeros) ^ ofZeros
		}
	}
	return &t
})

package peer

import (
	"hash/crc32"

	"github.com/zeebo/xxh3"
)

// This file has the two functions that make the checksum of a block of up to CheckedBlock bytes. A stored checksum does
// not say which of them has made it: a block matches it if either does. Both give 0 for a block of zeros.

// These are the raw results of the two functions for a whole block of zeros.
const (
	crcOfZeros  = 0x98f94189
	hashOfZeros = 0x48c689ba
)

// BlockHash returns the checksum that replicas store from catalog.DurableChecksumsSince on: 32 bits of XXH3.
func BlockHash(b []byte) uint32 {
	if len(b) == CheckedBlock {
		return uint32(xxh3.Hash(b)) ^ hashOfZeros
	}

	return uint32(xxh3.Hash(b) ^ xxh3.Hash(make([]byte, len(b))))
}

// BlockCRC returns the checksum that replicas store until then: the CRC-32C. It is the same for all versions of a block
// that ends with its own CRC-32C, such as the superblock of ext4.
func BlockCRC(b []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	if len(b) == CheckedBlock {
		return crc32.Checksum(b, table) ^ crcOfZeros
	}

	return crc32.Checksum(b, table) ^ crc32.Checksum(make([]byte, len(b)), table)
}

package undo

import (
	"hash/crc32"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the checksums of saved blocks (DESIGN.md, "Checksums of saved blocks").

// hashBits are the bits of a checksum that may have a hash XORed into the CRC.
const hashBits = 1<<24 - 1

func crcOf(b []byte) uint32 { return crc32.Checksum(b, castagnoli()) }

// hashOf returns what is XORed into the CRC of a block. It is 0 for zeros, so it changes neither their checksum nor
// unreadableSum.
func hashOf(b []byte) uint32 { return peer.BlockHash(b) & hashBits }

// sumOf returns the checksum that a block gets in the log with this header.
func (h *header) sumOf(b []byte) uint32 {
	if h.hasHashes {
		return crcOf(b) ^ hashOf(b)
	}

	return crcOf(b)
}

// matchesSum reports whether a block matches a checksum, which may have a hash or not.
func matchesSum(sum uint32, b []byte) bool {
	rest := sum ^ crcOf(b)

	return rest == 0 || rest == hashOf(b)
}

// matchesSums reports whether each block of b matches the checksum with the same index.
func matchesSums(sums []uint32, b []byte) bool {
	for i := range len(b) / blockSize {
		if !matchesSum(sums[i], b[i*blockSize:][:blockSize]) {
			return false
		}
	}

	return true
}

// matchesChecksums reports whether b matches the checksums of an entry.
func matchesChecksums(e *entry, b []byte) bool { return matchesSums(e.sums[:], b[:Chunk]) }

// mayHaveSameBytes reports whether two entries may describe the same bytes, even if only one of them has hashes.
// A block that either could not read may be anything.
func mayHaveSameBytes(x, y *entry) bool {
	for i := range x.sums {
		differs := x.sums[i]&^hashBits != y.sums[i]&^hashBits
		if differs && x.sums[i] != unreadableSum() && y.sums[i] != unreadableSum() {
			return false
		}
	}

	return true
}

// allowHashes makes the headers of an unused file say that it has hashes, if they are allowed by now. The file may
// date from the start of the process, when no new format is allowed yet. The caller holds l.preallocMu.
func (l *Logs) allowHashes(t *tail) error {
	if t.header.hasHashes || !l.opt.MayHash() {
		return nil
	}

	h := t.header
	h.hasHashes = true
	if err := writeBothHeaders(t.f, &h); err != nil {
		return err
	}

	t.header = h

	return nil
}

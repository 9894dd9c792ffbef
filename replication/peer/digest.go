package peer

import (
	"github.com/zeebo/blake3"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Digest is the BLAKE3 hash of a range of bytes. Unlike a checksum, it proves that two ranges are equal, even if a
// guest has chosen their bytes.
type Digest [32]byte

// DigestBlock is the shortest range that has a digest of its own, in bytes.
const DigestBlock = 4096

// DigestsOf divides b into parts of grain bytes, of which the last may be shorter, and returns the digest of each.
func DigestsOf(b []byte, grain int64) []Digest {
	n := int64(len(b))
	out := make([]Digest, 0, (n+grain-1)/grain)
	for at := int64(0); at < n; at += grain {
		out = append(out, blake3.Sum256(b[at:min(at+grain, n)]))
	}
	return out
}

const (
	// MaxPatch is the longest range of a Patch, in bytes.
	MaxPatch = 64 << 10
	// MaxPatches is how many bytes the ranges of a ContinueSnapshotCopy may have together.
	MaxPatches = 1 << 20
)

// Patch describes ranges of a snapshot point to a replica that has most of their bytes in other points.
type Patch struct {
	Ranges  []Extent  // in ascending order; nil for a PatchSnapshotCopy, which has the range of the command
	Digests []Digest  // the digest of each DigestBlock of the ranges
	Points  [2]ids.ID // snapshot points of the replica that have some of these blocks at the same offset; zero: none
	Blocks  []byte    // the other blocks, in any order
}

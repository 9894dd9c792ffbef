// Package spaceclaim has the rules for promised space: what the copy to a replica claims of its pool, how claims add
// up, and what they leave free. The controller and the leader's ledger both calculate with it, each from the facts that
// it has (docs/adr/space-ledger.md).
//
// The package has no clock and does no I/O.
package spaceclaim

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// Claim is the free space of a pool that work under way will take.
type Claim struct {
	Bytes   int64
	Volumes []string // the names of the volumes for which it is taken
}

// Claims has the claim on each pool.
type Claims map[ids.Pool]Claim

// Add records that a volume will take so many more bytes of a pool.
func (c Claims) Add(pool ids.Pool, volume string, bytes int64) {
	if bytes > 0 {
		c[pool] = Claim{Bytes: c[pool].Bytes + bytes, Volumes: append(c[pool].Volumes, volume)}
	}
}

// Unclaimed returns how many of a pool's free bytes are not claimed. The result is negative if the claims exceed them.
func (c Claims) Unclaimed(pool ids.Pool, free int64) int64 { return free - c[pool].Bytes }

// SubtractFrom returns a copy of pools in which only the unclaimed bytes are free.
func (c Claims) SubtractFrom(pools []placement.PoolSpace) []placement.PoolSpace {
	pools = slices.Clone(pools)
	for i, p := range pools {
		pools[i].Free = c.Unclaimed(p.Pool, p.Free)
	}

	return pools
}

// HasShrunkSince tells whether the claim on any pool is smaller than it was before.
func (c Claims) HasShrunkSince(before Claims) bool {
	for pool, claim := range before {
		if c[pool].Bytes < claim.Bytes {
			return true
		}
	}

	return false
}

package placement

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// CopySize says how many bytes a new replica of an existing volume needs.
type CopySize struct {
	Full int64 // in a pool where it shares no data
	// Linked is what a clone needs in SourcePools, which have its source snapshot.
	Linked      int64
	SourcePools []ids.Pool
}

// In returns how many bytes the replica needs in a pool.
func (s CopySize) In(pool ids.Pool) int64 {
	if slices.Contains(s.SourcePools, pool) {
		return s.Linked
	}

	return s.Full
}

// Needs returns how many bytes must be free in a pool for the replica. A copy does not use the reserve for hosts.
func (s CopySize) Needs(pool PoolSpace) int64 { return s.In(pool.Pool) + pool.Reserved }

// headroomFactor is how many times a copy must fit into a pool, so that the pool ranks as if the whole volume did. A
// pool that barely holds the copy would soon be full, and stop its guests.
const headroomFactor = 2

// ChooseForCopy is like Choose, for one more replica of an existing volume. A thin volume counts by what it holds.
func ChooseForCopy(options []Option, size CopySize) (places []catalog.Place, refused []Refusal) {
	options = slices.Clone(options)
	for i, o := range options {
		options[i].HasHeadroom = o.HasHeadroom || o.Free-o.Reserved >= headroomFactor*size.In(o.Pool)
		options[i].Takes = size.In(o.Pool)
	}

	return choose(options, 1, size.Needs)
}

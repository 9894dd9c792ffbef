package block

import "sync/atomic"

// Burst names commands that have arrived together: this node had received all of them before it submitted a request
// for any of them. So one confirmation can cover them all (invariant 11), also those that are submitted after it was
// sent. The zero value names no burst.
type Burst uint64

var lastBurst atomic.Uint64

// NewBurst returns a Burst that this process has not used before.
func NewBurst() Burst { return Burst(lastBurst.Add(1)) }

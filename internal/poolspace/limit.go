package poolspace

import "time"

// Limit says how much of a pool is backed by the thin storage below it (docs/adr/layers.md). The zero Limit limits
// nothing.
type Limit struct {
	LayerSize int64     // the size of that storage
	MaxUsed   int64     // how much of the pool may be in use
	Expires   time.Time // from then on it limits nothing, so that a stale figure blocks no write
}

// Below is what the layers below a pool have left for it. The zero value is for a pool without layers.
type Below struct {
	Limit       Limit  // that of the tightest layer
	ThinPool    string // names the thin pool among the layers; empty: there is none
	IsUnwatched bool   // the space of some layer is not known

	// Size and Free are those of the layer with the least free space, less its margin. Size is 0 if none is known. Used
	// is how much of the pool was in use when that layer was reported.
	Size, Free, Used int64
}

// IsInForce reports whether the limit was set, and has not expired.
func (l Limit) IsInForce(now time.Time) bool { return now.Before(l.Expires) }

// Apply turns the nominal size and free space of a pool into those that are really there. What others have taken from
// the layer counts as used, like other files beside a pool in a directory.
func (l Limit) Apply(size, free int64, now time.Time) (realSize, realFree int64) {
	if size <= 0 || !l.IsInForce(now) {
		return size, free
	}

	used := size - free
	realFree = min(free, max(l.MaxUsed-used, 0))

	// A pool that is far larger than its layer would otherwise count as almost full even while it is empty.
	return min(size, max(l.LayerSize, used+realFree)), realFree
}

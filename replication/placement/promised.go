package placement

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// Promises has, for each pool, the sum of the sizes of the volumes that can still grow there.
type Promises map[ids.Pool]int64

// Add counts the replicas of a volume. Those that are leaving, and those of a deleted volume, promise nothing.
func (p Promises) Add(v *catalog.Volume) {
	for _, r := range v.Replicas {
		if _, isLeaving := v.LeaveOf(r.Node); v.Hidden == nil && !isLeaving {
			p[r.Pool] += v.Size
		}
	}
}

// remaining returns how many bytes stay free when the pool's volumes are full. It is negative if they do not fit.
func (s PoolSpace) remaining() int64 { return s.Free + s.Written - s.Promised }

func (s PoolSpace) isLow() bool { return poolspace.IsLow(s.Size, s.Free, false) }

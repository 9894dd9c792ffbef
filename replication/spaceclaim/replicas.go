package spaceclaim

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// What the copy to a replica claims depends on who asks:
//
//   - Another new replica sees an upper bound, the whole copy (AddNewReplicas). It can go to another pool or wait, and
//     two copies that fill a pool would both stop.
//   - All other work sees only what the replica still lacks (Resyncs), because it may be refused only if it could not
//     have finished.

// IsInitialSync tells whether a replica is being copied for the first time, and is not in sync yet.
func IsInitialSync(v *catalog.Volume, p catalog.Place) bool {
	stale, _ := v.StaleReplicaIn(p.Pool)
	isInSync := slices.ContainsFunc(v.InSync, func(member catalog.Place) bool { return member.Node == p.Node })

	return !isInSync && !stale.Synced && !v.Leaves(p.Node)
}

// AddNewReplica claims a whole copy of a volume in a pool.
func (c Claims) AddNewReplica(v *catalog.Volume, pool ids.Pool, size placement.CopySize) {
	c.Add(pool, v.Name, size.In(pool))
}

// AddNewReplicas claims a whole copy for each replica of a volume that is in its initial sync. The parameter requested
// is the place of one more replica, which the catalog may not have yet, or nil. The function sizeOf is called only if
// there is a new replica.
func (c Claims) AddNewReplicas(v *catalog.Volume, requested *catalog.Place,
	sizeOf func(*catalog.Volume) placement.CopySize) {
	for _, p := range v.Replicas {
		if IsInitialSync(v, p) {
			c.AddNewReplica(v, p.Pool, sizeOf(v))
		}
	}

	if requested != nil && !slices.Contains(v.Replicas, *requested) {
		c.AddNewReplica(v, requested.Pool, sizeOf(v))
	}
}

// Usage has what the nodes have measured. All figures are bytes, and include the snapshots.
type Usage interface {
	// Allocated returns what an in-sync replica of a volume takes.
	Allocated(v catalog.Volume) (bytes int64, known bool)
	// AllocatedIn returns what the replica in a pool takes, or 0 if that is not known.
	AllocatedIn(v ids.Volume, pool ids.Pool) int64
	// CopySize returns what a new replica of a volume needs.
	CopySize(st *catalog.State, v catalog.Volume) placement.CopySize
}

// Resync is what a replica that is out of sync will still take of its pool.
type Resync struct {
	Volume string // the volume's name
	Pool   ids.Pool
	Bytes  int64
}

// Resyncs returns what each new or returning replica lacks. It leaves out the volumes that no node has measured.
func Resyncs(st *catalog.State, used Usage) (all []Resync) {
	for _, v := range st.Volumes {
		for _, r := range v.Replicas {
			if slices.Contains(v.InSync, r) {
				continue
			}

			needs, isKnown := used.Allocated(v)
			if v.Source != nil { // Away from its source, a clone needs its ancestors' data, too.
				needs = used.CopySize(st, v).In(r.Pool)
			}

			lacks := needs - used.AllocatedIn(v.ID, r.Pool)
			if isKnown && lacks > 0 {
				all = append(all, Resync{Volume: v.Name, Pool: r.Pool, Bytes: lacks})
			}
		}
	}

	return all
}

// OfResyncs returns the claims of the resyncs that fit into the usable bytes of their pools, beginning with the
// smallest. One that cannot finish claims nothing, because it would keep all other work out of its pool without an end.
func OfResyncs(resyncs []Resync, usable map[ids.Pool]int64) Claims {
	bySize := func(a, b Resync) int { return cmp.Compare(a.Bytes, b.Bytes) }

	claims := Claims{}
	for _, r := range slices.SortedFunc(slices.Values(resyncs), bySize) {
		if r.Bytes <= claims.Unclaimed(r.Pool, usable[r.Pool]) {
			claims.Add(r.Pool, r.Volume, r.Bytes)
		}
	}

	return claims
}

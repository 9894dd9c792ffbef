package recovery

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Stray is a replica that a restored catalog does not account for, because the catalog's backup contains an older state
// of the volume, or predates the volume. It may be the newest replica of its volume, or the only one.
type Stray struct {
	at     catalog.Place // where the replica is
	volume ids.Volume    // the volume that it belongs to
	name   string        // the volume's name, if it waits for volume force; empty: the catalog does not know the volume
	listed bool          // the catalog lists the replica
}

// FindStrays returns the replicas that a restored catalog does not account for, in the pools that this leader has
// scanned. It returns nil if the catalog was never restored, because such a catalog knows all volumes and their
// replicas.
func FindStrays(st *catalog.State, r controller.Status,
	candidates func(ids.Volume) ([]controller.ForceCandidate, error)) (all []Stray) {
	if st.Base == 0 {
		return nil
	}
	for _, l := range r.Leftovers {
		if _, known := st.Volumes[l.Volume]; l.Whole && !known && !slices.Contains(st.Deleted, l.Volume) {
			all = append(all, Stray{at: catalog.Place{Node: l.Node, Pool: l.Pool}, volume: l.Volume})
		}
	}
	for v := range st.EachVolume() {
		if !v.Foreign {
			continue
		}
		replicas, _ := candidates(v.ID) // the error only says that it cannot be forced now
		for _, k := range replicas {
			if k.Why == "" {
				all = append(all, Stray{at: k.Place, volume: v.ID, name: v.Name,
					listed: slices.Contains(v.Replicas, k.Place)})
			}
		}
	}
	return all
}

// isOn tells whether the stray replica is on node n and, unless the parameter pool is zero, in that pool.
func (f Stray) isOn(n ids.Node, pool ids.Pool) bool {
	return f.at.Node == n && (pool.IsZero() || f.at.Pool == pool)
}

// AnyPoolDraining tells whether a pool is being emptied.
func AnyPoolDraining(st *catalog.State) bool {
	for _, n := range st.Nodes {
		if slices.ContainsFunc(n.Pools, func(p catalog.Pool) bool { return p.Draining }) {
			return true
		}
	}
	return false
}

// CountUnlisted returns how many replicas a pool has that the catalog does not list there.
func CountUnlisted(all []Stray, n ids.Node, pool ids.Pool) (count int) {
	for _, f := range all {
		if !f.listed && f.isOn(n, pool) {
			count++
		}
	}
	return count
}

// MayGiveUp returns an error if a node, or one of its pools, must not be removed because it contains a stray replica.
// Such a replica may be the last copy of a volume.
func MayGiveUp(all []Stray, m catalog.Node, pool ids.Pool) error {
	i := slices.IndexFunc(all, func(f Stray) bool { return f.isOn(m.ID, pool) })
	switch {
	case i < 0:
		return nil
	case all[i].name != "":
		return api.Errorf(api.ErrConflict, "pmsapp volume force "+all[i].name+" shows which replicas there are",
			"a replica of %s is there, which waits for volume force", all[i].name)
	}
	return api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp volume adopt %s --name NAME brings it back; if nobody "+
		"misses it, pmsapp volume delete NAME --purge then gives it up", all[i].volume),
		"a replica of volume %s is there, which the catalog does not know", all[i].volume)
}

// IsPoolScanned tells whether the leader knows all replicas in a pool. It always does if the catalog was never
// restored. After a restore, this leader must have scanned the pool.
func IsPoolScanned(st *catalog.State, r controller.Status, n ids.Node, pool ids.Pool) bool {
	return st.Base == 0 || slices.ContainsFunc(r.Nodes, func(s controller.NodeStatus) bool {
		return s.Node == n && slices.Contains(s.Fenced, pool)
	})
}

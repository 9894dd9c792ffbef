package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file is about diverged replicas. After volume force has chosen one replica, another replica of the former
// lineage may have writes that the chosen one lacks (invariant 47; replication/controller/DESIGN.md, "A replica that
// has diverged").

// Adoption names the replica that `volume force` has chosen. It counts as part of the volume's present lineage,
// although its superblock still names the former one, Lineage. The fields from NextIntentSeq on are zero if the force
// has not recorded them.
type Adoption struct {
	Pool    ids.Pool    `json:"Pool"`
	Lineage ids.Lineage `json:"Lineage"`
	// Short says that the replica may be smaller than the volume until the volume is served.
	Short bool `json:"Short,omitempty"`
	// NextIntentSeq is the lowest intent sequence number that the replica did not have at the force. A number counts
	// only if the replica certainly has all writes with that number. An unfinished copy may lack any write, so its
	// value is 1.
	NextIntentSeq uint64 `json:"NextMark,omitempty"`
	// Previous is the volume's lineage before the force.
	Previous ids.Lineage `json:"Previous,omitzero"`
	// EarlierPool and EarlierLineage are the Pool and the Lineage of the adoption with which Previous began.
	EarlierPool    ids.Pool    `json:"EarlierPool,omitzero"`
	EarlierLineage ids.Lineage `json:"EarlierLineage,omitzero"`
	// Unrelated says that the replica did not belong to Previous, which is possible after a restore of the catalog.
	Unrelated bool `json:"Unrelated,omitempty"`
}

// adoption returns what a force records of the replica that it chooses. v still has its former lineage.
func (v *Volume) adoption(b ForceVolume) Adoption {
	a := Adoption{Pool: b.Place.Pool, Lineage: b.From, Short: b.Short}
	if b.NextIntentSeq != 0 {
		a.NextIntentSeq, a.Previous, a.Unrelated = b.NextIntentSeq, v.Lineage, !v.Owns(b.Place.Pool, b.From)
		a.EarlierPool, a.EarlierLineage = v.Adopted.Pool, v.Adopted.Lineage
	}
	return a
}

// sharesIntentHistory tells whether a replica had the same history as the adopted one until the force. Only then can
// their write-intent sequence numbers be compared, because each history counts them independently.
func (a Adoption) sharesIntentHistory(pool ids.Pool, superblock ids.Lineage) bool {
	if a.Unrelated {
		return superblock == a.Lineage
	}
	return superblock == a.Previous || pool == a.EarlierPool && superblock == a.EarlierLineage
}

// ReplicaHistory is what a replica's own disk says about its past.
type ReplicaHistory struct {
	Pool      ids.Pool
	Lineage   ids.Lineage // in its superblock
	LastWrite uint64      // the write-intent sequence number of its last write; 0: it was never written to
	// InSyncWith has the pools of the replicas that have missed none of its acknowledged writes. It is nil if the
	// node's release does not report that.
	InSyncWith []ids.Pool
}

// Diverged tells whether a replica may have writes that the volume's present lineage lacks. A replica that has gone on
// without the adopted one has diverged, whatever its sequence numbers are: each side has counted on by itself. The
// numbers only add the cases that its record cannot show, such as a revert of the adopted replica's disk.
func (v *Volume) Diverged(r ReplicaHistory) bool {
	a := v.Adopted
	hasGoneOnAlone := r.InSyncWith != nil && !slices.Contains(r.InSyncWith, a.Pool)

	switch {
	case v.Foreign || a.Lineage.IsZero() || v.Owns(r.Pool, r.Lineage):
		return false
	case a.NextIntentSeq == 0:
		return true
	case hasGoneOnAlone || !a.sharesIntentHistory(r.Pool, r.Lineage):
		return r.LastWrite != 0
	}

	return r.LastWrite >= a.NextIntentSeq
}

// DescendsFrom tells whether a replica of a former lineage is proved to hold an earlier state of the volume's present
// content. Then the out-of-sync bitmaps say where it differs from the members, as if there had been no force.
func (v *Volume) DescendsFrom(r ReplicaHistory) bool {
	a := v.Adopted

	return a.NextIntentSeq > 1 && !v.Diverged(r) && a.sharesIntentHistory(r.Pool, r.Lineage) &&
		slices.Contains(r.InSyncWith, a.Pool)
}

// recallDiverged adds the diverged replica at p to the volume's replicas, so that it can be rescued. If its node has
// another replica of the volume, the diverged one takes its place, and the other one is to be deleted. Otherwise the
// diverged replica is added as a leaving one.
func (s *State) recallDiverged(v Volume, p Place) error {
	switch {
	case !slices.ContainsFunc(s.Nodes[p.Node].Pools, func(q Pool) bool { return q.ID == p.Pool }):
		return fmt.Errorf("%s: in a pool that the catalog does not list: %w", v.Name, ErrNoReplica)
	case slices.Contains(v.Replicas, p) || HasNode(v.InSync, p.Node):
		return fmt.Errorf("the replica of %s on that node: %w", v.Name, ErrInUse)
	}
	v.Retired = slices.DeleteFunc(slices.Clone(v.Retired), func(q Place) bool { return q == p })
	v.Replicas = slices.Clone(v.Replicas)
	if i := slices.IndexFunc(v.Replicas, func(q Place) bool { return q.Node == p.Node }); i >= 0 {
		v.Retired, v.Replicas[i] = append(v.Retired, v.Replicas[i]), p
	} else {
		v.Replicas = append(v.Replicas, p)
		v.Leaving = append(slices.Clone(v.Leaving), LeavingReplica{Node: p.Node, Why: WhyAsked})
	}
	v.Version++
	v.updateStaleReplicas(nil, time.Time{})
	s.setVolume(v)
	return nil
}

// forgetOtherPools removes from the volume's snapshots all pools that have no present or retired replica of the volume.
// A catalog from a backup may still list the pool of a former replica in Snapshot.CompleteIn. That outdated entry would
// be trusted again if a replica in that pool were recalled.
func (s *State) forgetOtherPools(v *Volume) {
	places := slices.Concat(v.Replicas, v.Retired)
	for _, x := range s.Snapshots[v.ID] {
		for _, pool := range x.CompleteIn {
			if !slices.ContainsFunc(places, func(p Place) bool { return p.Pool == pool }) {
				s.clearCompleteSnapshots(v.ID, pool)
			}
		}
	}
}

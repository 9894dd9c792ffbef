package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// This file is about replicas of a former lineage that have writes which the replica that a force has chosen lacks
// (invariant 14; replication/controller/DESIGN.md, "A replica that has diverged").

// DivergedSince is the first version of the commands that records what shows that a replica has diverged.
const DivergedSince = 17

// Adoption names a replica that counts as one of the volume's present lineage although its superblock still names
// Lineage, a former one. The fields from NextMark on are zero if the force has not recorded them.
type Adoption struct {
	Pool    ids.Pool
	Lineage ids.Lineage
	Short   bool `json:",omitempty"` // the replica may be smaller than the volume until the volume is served
	// NextMark is the lowest mark number that the replica did not have at the force.
	NextMark uint64 `json:"NextMark,omitempty"`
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
	if b.NextMark != 0 {
		a.NextMark, a.Previous, a.Unrelated = b.NextMark, v.Lineage, !v.Owns(b.Place.Pool, b.From)
		a.EarlierPool, a.EarlierLineage = v.Adopted.Pool, v.Adopted.Lineage
	}
	return a
}

// sharesMarks tells whether a replica was of the same history as the adopted one until the force. Each history counts
// its marks on its own, so the numbers of any other replica say nothing.
func (a Adoption) sharesMarks(pool ids.Pool, superblock ids.Lineage) bool {
	if a.Unrelated {
		return superblock == a.Lineage
	}
	return superblock == a.Previous || pool == a.EarlierPool && superblock == a.EarlierLineage
}

// Diverged tells whether the replica in a pool may have writes that the volume's present lineage lacks. superblock is
// the lineage in the replica's superblock, and seq is its highest mark number. If the numbers cannot be compared,
// every replica that was ever written to has diverged.
func (v *Volume) Diverged(pool ids.Pool, superblock ids.Lineage, seq uint64) bool {
	a := v.Adopted
	switch {
	case v.Foreign || a.Lineage.IsZero() || v.Owns(pool, superblock):
		return false
	case a.NextMark == 0:
		return true
	case !a.sharesMarks(pool, superblock):
		return seq != 0
	}
	return seq >= a.NextMark
}

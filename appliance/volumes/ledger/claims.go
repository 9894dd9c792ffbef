package ledger

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// This file derives the claims on each pool. It does no I/O.

// Work is a kind of background work that takes space in pools.
type Work int

// The kinds of work. docs/adr/space-ledger.md has their order of precedence.
const (
	Resync   Work = iota // of a new or returning replica
	Rollback             // to a snapshot
	Flatten              // of a clone
	Import               // of a disk image
	Restore              // from a backup
	Standby              // a copy from the primary site
)

// importIdleLimit is how long an import keeps its claim without a checkpoint. Its client may never come back.
const importIdleLimit = time.Minute

// isUrgent tells whether redundancy or hosts wait for the work.
func (w Work) isUrgent() bool { return w == Resync || w == Rollback }

// isUnderWay tells whether the catalog records work of a kind that makes reservations.
func (w Work) isUnderWay(st *catalog.State, v catalog.Volume) bool {
	switch w {
	case Rollback:
		return v.Rollback != nil
	case Flatten:
		return WantsFlatten(st, v)
	case Import:
		return v.Restoring.IsImport()
	}

	return false
}

// WantsFlatten tells whether the catalog requests that a clone be flattened. The flatten of a deleted clone continues
// as long as other clones read it, because it shortens their chain.
func WantsFlatten(st *catalog.State, v catalog.Volume) bool {
	return v.Flatten && v.Source != nil && (v.Hidden == nil || st.HasClones(v.ID))
}

// job identifies one work on one volume.
type job struct {
	work   Work
	volume ids.Volume
}

// reservation is the space for which a job was admitted.
type reservation struct {
	Demand
	order    uint64 // of admission
	baseline *int64 // what the volume used at that time; nil until a node has measured it
	isHeld   bool   // the call that begins the job has not returned, so the catalog may not have it yet
}

// remaining returns how many more bytes the job will take, and in which pools.
func (r *reservation) remaining(c capacity.Cluster) (int64, []ids.Pool) {
	v, exists := c.State.Volumes[r.Volume.ID]
	if !exists {
		return r.Bytes, poolsOf(r.Volume)
	}

	if r.Work == Import && v.Restoring.IsImport() && c.Now.Sub(v.Restoring.Import.Active).Abs() > importIdleLimit {
		return 0, nil
	}

	used, isKnown := c.Used.Allocated(v)
	if !isKnown {
		return r.Bytes, poolsOf(v)
	}

	if r.baseline == nil {
		r.baseline = &used
	}

	written := max(used-*r.baseline, 0)

	return max(r.Bytes-written, 0), poolsOf(v)
}

func poolsOf(v catalog.Volume) (pools []ids.Pool) {
	for _, place := range v.InSync {
		pools = append(pools, place.Pool)
	}

	return pools
}

// precedes tells whether the reserved job goes before another work. own is the reservation of that work, or nil.
func (r *reservation) precedes(work Work, own *reservation) bool {
	if r.Work.isUrgent() != work.isUrgent() {
		return r.Work.isUrgent()
	}

	return own == nil || r.order < own.order
}

// claimsBefore returns what the work that goes before a job will still take in each pool. own is nil for a job that is
// being admitted, or that makes no reservation. The caller holds the lock.
func (l *Ledger) claimsBefore(c capacity.Cluster, asking job, own *reservation) spaceclaim.Claims {
	claims := spaceclaim.Claims{}

	if asking.work != Resync { // The controller orders resyncs among themselves.
		claims = c.ResyncClaims()
	}

	if asking.work != Standby { // It asks for the loans each time that it takes space.
		l.addLoans(claims)
	}

	for other, r := range l.reservations {
		if other == asking || !r.precedes(asking.work, own) {
			continue
		}

		bytes, pools := r.remaining(c)
		for _, pool := range pools {
			claims.Add(pool, r.Volume.Name, bytes)
		}
	}

	return claims
}

// isResyncing tells whether a volume has a replica that is out of sync in a pool that works.
func isResyncing(c capacity.Cluster, v catalog.Volume) bool {
	return len(v.Replicas) > len(v.InSync) && slices.ContainsFunc(c.Pools, func(p capacity.Pool) bool {
		return p.Has(v.Replicas) && !p.Has(v.InSync)
	})
}

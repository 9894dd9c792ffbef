package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps the mirrors' reports of disks that are slow, and yet keep their replicas. Nothing is decided by them.

// slowFor is how long a report counts. A mirror repeats it each minute.
const slowFor = 2 * time.Minute

// noteLagging takes a mirror.MemberLags. The caller holds r.mu.
func (r *Controller) noteLagging(v ids.Volume, n ids.Node) {
	tv := r.core.byID[v]
	if tv != nil && hasPlaceOn(tv.InSync, n) {
		r.laggedAt[placeOf(tv, n).Pool] = time.Now()
	}
}

// slowPools returns Status.SlowPools, in no order. The caller holds r.mu.
func (r *Controller) slowPools() (slow []ids.Pool) {
	for pool, at := range r.laggedAt {
		if time.Since(at) < slowFor {
			slow = append(slow, pool)
		}
	}

	return slow
}

// Package trashreclaim purges volumes in the trash when a pool needs their space, if an admin has allowed that
// (invariant 28 of INVARIANTS.md). The controller asks it before it gives up any snapshot. docs/adr/space.md has the
// reasons.
package trashreclaim

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Cluster is what Reclaimer needs from the leader.
type Cluster interface {
	// Shortfall returns how many bytes have to become free in a pool until it is not almost full, according to its
	// node's current figures. The result known is false if the node does not report them.
	Shortfall(ctx context.Context, p catalog.Place) (bytes int64, known bool)
	// Candidates returns the volumes with a replica in a pool that may be purged for space, the oldest deletion first.
	Candidates(ctx context.Context, p catalog.Place) []Candidate
	// Purge purges a volume, and reports that with an event.
	Purge(ctx context.Context, c Candidate, p catalog.Place) error
}

// Candidate is a volume in the trash that may be purged.
type Candidate struct {
	catalog.TrashedVolume
	Frees map[ids.Pool]int64 // how many bytes it uses in each pool; a pool is missing if that is not known
}

const (
	// minPurgeSize is how many bytes a volume must use in a pool to be purged for it.
	minPurgeSize = 1 << 20
	// maxPurgesPerCall is how many volumes one call purges at most.
	maxPurgesPerCall = 16
	// retryDelay is how long writes wait before they are tried again, while a pool frees space or a node is silent.
	retryDelay = 250 * time.Millisecond
	// snapshotGracePeriod is how long snapshots are spared while nobody knows whether the trash can free space in a
	// pool. It is well below the 30 s for which hosts wait by default.
	snapshotGracePeriod = 15 * time.Second
	// forgetAfter is the time without a call of Reclaim for a pool after which its snapshotGracePeriod starts over.
	// While a pool is almost full, the controller calls every few seconds.
	forgetAfter = time.Minute
)

// outcome is the result of one attempt to purge volumes for a pool.
type outcome uint8

const (
	// the pool has enough free space, or the trash has nothing that would free space there
	outcomeNothing outcome = iota
	outcomeFreeing         // space is becoming free in the pool
	outcomeUnknown         // a node or the catalog has not answered, so the trash may have something
)

// unknownStreak has the times of the first and the last of several attempts in a row whose outcome was unknown.
type unknownStreak struct{ first, last time.Time }

// Reclaimer decides when volumes in the trash are purged to free space. Its zero value is ready, and it is safe for
// concurrent use.
type Reclaimer struct {
	// mu is held during a whole decision. Pools with replicas of the same volumes fill together, and one purge frees
	// space in all of them, so concurrent decisions would purge too much.
	mu sync.Mutex
	// freeingUntil has for each pool the time until which it is assumed to be still freeing the space of purged
	// volumes.
	freeingUntil map[ids.Pool]time.Time
	// unknownStreaks has the pools for which the outcome of the last attempt was unknown.
	unknownStreaks map[ids.Pool]unknownStreak
}

// Reclaim purges as much as a pool needs. It returns true if the controller should delete no snapshots for now, and
// retry the waiting writes instead. That is the case while space is becoming free, and for a limited time while a node
// does not answer.
func (t *Reclaimer) Reclaim(ctx context.Context, c Cluster, p catalog.Place) bool {
	if !t.sparesSnapshots(ctx, c, p) {
		return false
	}
	await.Sleep(ctx, retryDelay)
	return true
}

// sparesSnapshots makes one attempt to purge volumes, and reports whether the snapshots in the pool are to be spared
// for now.
func (t *Reclaimer) sparesSnapshots(ctx context.Context, c Cluster, p catalog.Place) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.freeingUntil == nil {
		t.freeingUntil, t.unknownStreaks = map[ids.Pool]time.Time{}, map[ids.Pool]unknownStreak{}
	}
	began := time.Now()
	if o := t.purge(ctx, c, p); o != outcomeUnknown {
		delete(t.unknownStreaks, p.Pool)
		return o == outcomeFreeing
	}
	d := t.unknownStreaks[p.Pool]
	if began.Sub(d.last) > forgetAfter {
		d.first = began
	}
	d.last = time.Now()
	t.unknownStreaks[p.Pool] = d
	return d.last.Sub(d.first) < snapshotGracePeriod
}

// purge purges volumes in the trash, the earliest deleted first, until their space covers the pool's shortfall.
func (t *Reclaimer) purge(ctx context.Context, c Cluster, p catalog.Place) outcome {
	if time.Now().Before(t.freeingUntil[p.Pool]) {
		return outcomeFreeing
	}
	lacks, isKnown := c.Shortfall(ctx, p)
	if isKnown && lacks <= 0 { // a write may also fail because the file system allows no larger file
		return outcomeNothing
	}
	all := c.Candidates(ctx, p)
	if !isKnown && len(all) > 0 {
		return outcomeUnknown
	}
	freed, purged, otherwise := map[ids.Pool]int64{}, 0, outcomeNothing
	for _, x := range all {
		if freed[p.Pool] >= lacks || purged == maxPurgesPerCall {
			break
		}
		frees, isMeasured := x.Frees[p.Pool]
		if !isMeasured {
			otherwise = outcomeUnknown
		}
		if frees < minPurgeSize {
			continue
		}
		err := c.Purge(ctx, x, p)
		if isRefusal(err) {
			continue
		}
		if err != nil { // The volume may have been purged, so the next one stays for now.
			otherwise = outcomeUnknown
			break
		}
		purged++
		for pool, n := range x.Frees {
			freed[pool] += n
		}
	}
	t.noteFreeing(freed)
	if purged > 0 {
		return outcomeFreeing
	}
	return otherwise
}

// isRefusal reports whether the catalog has decided against a purge, because the volume was locked or restored
// meanwhile.
func isRefusal(err error) bool {
	kind, _ := fault.Of(err)
	return kind == fault.Conflict || kind == fault.NotFound
}

// noteFreeing records until when each pool is assumed to be freeing the space of purged volumes. The parameter freed
// has the purged bytes of each pool.
func (t *Reclaimer) noteFreeing(freed map[ids.Pool]int64) {
	for pool, n := range freed {
		if until := time.Now().Add(timeToFree(n)); until.After(t.freeingUntil[pool]) {
			t.freeingUntil[pool] = until
		}
	}
}

// timeToFree returns how long to wait for a pool to free a number of bytes. A node frees the space of a deleted replica
// in the background. Until then the pool looks as full as before, so without the wait more volumes would be purged than
// necessary.
func timeToFree(bytes int64) time.Duration {
	return min(3*time.Second+time.Duration(bytes>>30)*time.Second, 20*time.Second)
}

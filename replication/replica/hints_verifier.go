package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// verifierStep is how many bytes are read at a time to verify hints.
const verifierStep = 256 << 10

// errUnverified is the error of a ClearIntents that has to leave some regions active.
var errUnverified = fmt.Errorf("some checksums are not verified yet: %w", peer.ErrBusy)

// hintVerifier reads, in the background, those regions of a pool's replicas whose checksums are hints. So they are
// trusted again soon after a crash, whether or not a leader compares the replicas.
type hintVerifier struct {
	rate   func() int64       // Config.VerifyRate; nil: there is no goroutine
	woken  chan struct{}      // tells run that a region is due; it has a capacity of one
	cancel context.CancelFunc // ends run
	work   sync.WaitGroup     // waits for run
	nextAt time.Time          // when the rate allows the next read; only run uses it
}

// start begins to verify the hints of a pool.
func (v *hintVerifier) start(p *pool) {
	if v.rate == nil {
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	v.cancel = cancel
	v.work.Go(func() { v.run(ctx, p) })
}

// close ends the verifier. It waits for the read that is in progress.
func (v *hintVerifier) close() {
	if v.cancel != nil {
		v.cancel()
		v.work.Wait()
	}
}

func (v *hintVerifier) wake() {
	select {
	case v.woken <- struct{}{}:
	default:
	}
}

func (v *hintVerifier) run(ctx context.Context, p *pool) {
	for {
		for _, r := range p.all() {
			for _, region := range r.dueRegions() {
				r.verifyRegion(region, func(read func()) bool { return v.pace(ctx, p, read) })
			}
		}

		select {
		case <-v.woken:
		case <-ctx.Done():
			return
		}
	}
}

// pace calls read when the rate and the disk's queue allow it. It returns false if the verifier ends before that.
func (v *hintVerifier) pace(ctx context.Context, p *pool, read func()) bool {
	select {
	case <-time.After(time.Until(v.nextAt)):
	case <-ctx.Done():
		return false
	}

	// The pause counts from when the read was due, so a late timer does not lower the rate.
	const catchUp = 100 * time.Millisecond
	if earliest := time.Now().Add(-catchUp); v.nextAt.Before(earliest) {
		v.nextAt = earliest
	}
	v.nextAt = v.nextAt.Add(time.Second * verifierStep / time.Duration(max(v.rate(), 1)))

	done, err := p.queue.AwaitTurn(ctx, peer.ClassCopy)
	if err != nil {
		return false
	}
	defer done()

	read()

	return true
}

// dueRegions returns the regions that wait to be read, in ascending order.
func (r *replica) dueRegions() []uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()

	regions := slices.Sorted(maps.Keys(r.hints))

	return slices.DeleteFunc(regions, func(region uint32) bool { return !r.hints[region].isDue })
}

// takeDueRegion says that a region is being read now. It returns the region's bytes, and what becomes of its suspect
// blocks. They keep their hints as long as another replica may have a better version.
func (r *replica) takeDueRegion(region uint32) (peer.Extent, checksum.Purpose) {
	r.mu.Lock()
	defer r.mu.Unlock()

	hinted, isHinted := r.hints[region]
	if !isHinted {
		return peer.Extent{}, checksum.Inspect
	}

	hinted.isDue = false
	r.hints[region] = hinted

	if hinted.isAgreed || len(r.others.Others) == 0 {
		return regionExtent(region, r.spec), checksum.Accept
	}

	return regionExtent(region, r.spec), checksum.Inspect
}

// verifyRegion reads the parts of a region that have hints. It passes each read to pace, and ends if that returns
// false. It holds the use lock only during a read.
func (r *replica) verifyRegion(region uint32, pace func(read func()) bool) {
	whole, why := r.takeDueRegion(region)

	var sums *checksum.Table
	r.ifUsable(func() { sums = r.sums })

	for off := whole.Off; sums != nil && off < whole.End(); off += verifierStep {
		end := min(off+verifierStep, whole.End())
		read := func() { r.ifUsable(func() { r.verifyHints(off, end, why) }) }

		if sums.HasHints(off, end) && !pace(read) {
			return
		}
	}
}

// ifUsable calls f with the use lock, unless the replica must not be read or changed.
func (r *replica) ifUsable(f func()) {
	r.use.RLock()
	defer r.use.RUnlock()

	if !r.gone && r.foreign == nil && !r.isSealed() && r.brokenErr() == nil {
		f()
	}
}

// verifyHints reads a range, and compares it with its hints. The caller holds the use lock.
func (r *replica) verifyHints(off, end int64, why checksum.Purpose) {
	b := block.Get(int(end - off))
	defer block.Put(b)

	err := r.data.ReadAt(b, off)

	switch {
	case err == nil:
		_ = r.sums.VerifyHints(off/sumBlock, b, why) // A failed flush breaks the replica.
	case end-off > sumBlock: // A bad sector must not cost its neighbours their checksums.
		for at := off; at < end; at += sumBlock {
			if to := min(at+sumBlock, end); r.sums.HasHints(at, to) {
				r.verifyHints(at, to, why)
			}
		}
	default:
		r.sums.MarkIfUnwritten(off / sumBlock)

		// Otherwise a bad sector would keep its region active for ever.
		if why == checksum.Accept && r.sums.HasHints(off, end) {
			r.sums.ForgetHints(off, end)
		}
	}
}

// verifyBeforeClear returns those regions of a ClearIntents that have no hints. The others have to stay active, or the
// next process would trust their hints. They are left to the verifier. The caller holds the use lock.
func (r *replica) verifyBeforeClear(list []peer.RegionSeq) []peer.RegionSeq {
	return slices.DeleteFunc(list, func(x peer.RegionSeq) bool {
		whole := regionExtent(x.Region, r.spec)
		if r.sums.HasHints(whole.Off, whole.End()) {
			r.requestVerification(x.Region)
		}
		if r.sums.HasHints(whole.Off, whole.End()) {
			return true
		}

		r.mu.Lock()
		delete(r.hints, x.Region)
		r.mu.Unlock()

		return false
	})
}

// requestVerification has a region read again if all replicas agree on it, so that its suspect blocks are accepted. A
// pool without a verifier reads it at once. The caller holds the use lock.
func (r *replica) requestVerification(region uint32) {
	r.mu.Lock()
	hinted := r.hints[region]
	areAllPresent := !slices.ContainsFunc(r.others.Others, isAbsent)
	hinted.isAgreed, hinted.wasRefused = areAllPresent && hinted.wasRefused, areAllPresent
	hinted.isDue = hinted.isDue || hinted.isAgreed
	r.hints[region] = hinted
	r.mu.Unlock()

	if !hinted.isDue || r.wakeVerifier() {
		return
	}

	whole, why := r.takeDueRegion(region)
	r.verifyHints(whole.Off, whole.End(), why)
}

// wakeVerifier tells the verifier of the replica's pool that regions are due. It returns false if there is none.
func (r *replica) wakeVerifier() bool {
	p := r.snapshots.maintainer.pool
	if p == nil || p.verifier.rate == nil {
		return false
	}

	p.verifier.wake()

	return true
}

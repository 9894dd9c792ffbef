package share

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

// This file decides when freed space is zeroed, and space_discard.go how (DESIGN.md, "Freed space that snapshots
// hold").

const (
	// zeroRetryDelay is the pause after zeroing has failed, or was deferred.
	zeroRetryDelay = time.Second
	// sweepBatchPause is how long freed space is collected after a sweep, so that deletions share the next one.
	sweepBatchPause = 2 * time.Second
	// ampleSpace is how many bytes the pools must be able to take for that pause. It is well above zeroStep, the most
	// that a pause withholds, because the pools are only polled.
	ampleSpace = 8 * zeroStep
	// reviewEvery is the shortest pause before the space that was left out is tried again: its snapshots may be gone.
	reviewEvery = 5 * time.Second
	// A pass that has spent some time on space that was left out is repeated only after a multiple of that time:
	// passRest if more was freed since, and reviewRest otherwise.
	passRest   = 10
	reviewRest = 100
	// demandSearch is how long space that needs no copy is searched for while a write lacks space.
	demandSearch = time.Second
	// untilWoken is a pause without an end.
	untilWoken = time.Duration(1<<63 - 1)
)

// zeroer makes the space of deleted and truncated files reusable. A sweep zeroes the freed space that needs no
// copy-on-write, at full speed. A copy pass follows slowly, and zeroes what frees as much as its copies take. The rest
// stays until a write needs it, or its snapshots are gone. Only zeroFreedLoop uses the zeroer.
type zeroer struct {
	s           *Share
	sweep, copy zeroPass
	// examined is the tree's freed space when the last sweep began, minus all that was zeroed since. So the tree has
	// more exactly if something was freed since.
	examined int64

	forcedFrom int64     // the offset in the volume at which the next forced step begins
	forcedAt   time.Time // when the last one ended

	kept keptSpace // what must not be zeroed while the share has uncertain files

	inherited  inheritedSpace // zero once a sweep has begun
	snapshots  int            // how many the share had at the last step
	releasedAt time.Time      // when the snapshot that was deleted last holds nothing any more
}

// zeroPass is one walk through the freed space, in ascending order.
type zeroPass struct {
	isActive   bool
	hasLeftOut bool          // a sweep has met space that it could not zero
	from       int64         // the offset in the volume at which it goes on
	wasted     time.Duration // how long its requests took that have zeroed nothing
	ended      time.Time
}

func (p *zeroPass) begin() { *p = zeroPass{isActive: true} }
func (p *zeroPass) end()   { p.isActive, p.ended = false, time.Now() }

// demandSpace tells the zeroer that new data needs space of the share, whatever that costs the pools. The demand lasts
// until some space is zeroed, or for about as long as a write waits.
func (s *Share) demandSpace() {
	s.demandAttempts.Store(int32(spaceWait / zeroRetryDelay))
	s.wakeZeroer()
}

// zeroFreedLoop runs the zeroer, in a goroutine of its own.
func (s *Share) zeroFreedLoop(inherited inheritedSpace) {
	stop := context.AfterFunc(s.ctx, s.pins.end)
	defer stop()

	z := zeroer{s: s, inherited: inherited}
	for s.ctx.Err() == nil {
		pause, err := z.step()
		if err != nil && s.ctx.Err() == nil {
			s.log.Warn("freed space could not be zeroed yet", "err", err)
			s.sleep(zeroRetryDelay, nil)
		} else if pause > 0 {
			s.sleep(pause, s.zeroWake)
		}
	}
}

// sleep returns after some time, when it receives from wake, or when the share has ended.
func (s *Share) sleep(d time.Duration, wake <-chan struct{}) {
	var elapsed <-chan time.Time
	if d != untilWoken {
		elapsed = time.After(d)
	}

	select {
	case <-elapsed:
	case <-wake:
	case <-s.ctx.Done():
	}
}

// step does the most urgent work, or returns how long there is none.
func (z *zeroer) step() (pause time.Duration, err error) {
	s := z.s
	z.refillIfLow()
	z.watchSnapshots()

	t, err := s.tree()
	if err != nil {
		return 0, err
	}

	if err := z.updateKept(t); err != nil {
		return 0, err
	}

	attempts := s.demandAttempts.Swap(0)
	if attempts == 0 && z.isDeferred(t) {
		return zeroRetryDelay, nil
	}

	pause = z.untilSweep(t)
	searches := attempts > 0 && !s.recyclesShortSpans(t)
	if !z.sweep.isActive && (pause <= 0 || searches && z.hasNewWork(t)) {
		_, _, z.examined = t.Space()
		z.inherited = inheritedSpace{}
		z.sweep.begin()
	}

	switch {
	case attempts > 0:
		if err = z.meetDemand(searches); err != nil {
			s.demandAttempts.CompareAndSwap(0, attempts-1)
		}
	case z.sweep.isActive:
		_, err = z.sweepStep()
	case z.copy.isActive:
		err = z.copyStep()
	default:
		return pause, nil
	}

	return 0, err
}

// refillIfLow takes space for later writes in advance.
func (z *zeroer) refillIfLow() {
	if z.s.zeroed.isLow() {
		_, _ = z.s.refillPool(z.s.ctx, &z.s.zeroed, 0) // A write that needs the space gets the error.
	}
}

// hasNewWork tells whether the tree has space that no sweep has tried to zero.
func (z *zeroer) hasNewWork(t *filetree.Tree) bool {
	_, _, freed := t.Space()

	return freed > z.examined || len(t.Orphans(1)) > 0
}

// untilSweep returns how long it is until the next sweep is due.
func (z *zeroer) untilSweep(t *filetree.Tree) time.Duration {
	_, _, freed := t.Space()

	switch {
	case z.hasNewWork(t):
		return max(z.batchPause(t), passRest*z.sweep.wasted) - time.Since(z.sweep.ended)
	case freed > 0:
		return max(reviewEvery, reviewRest*z.sweep.wasted) - time.Since(z.sweep.ended)
	}

	return untilWoken
}

// batchPause returns how long newly freed space may wait for more, from the end of the last sweep.
func (z *zeroer) batchPause(t *filetree.Tree) time.Duration {
	_, _, freed := t.Space()

	isBatchFull := freed-z.examined >= zeroStep || len(t.Orphans(1)) > 0
	if isBatchFull || z.s.poolsTakeLessThan(ampleSpace) {
		return 0
	}

	return sweepBatchPause
}

func (s *Share) poolsTakeLessThan(n int64) bool {
	return s.cfg.Writable != nil && s.cfg.Writable(s.cfg.ID) < n
}

// endSweep ends a sweep, and begins a copy pass for what it has left out.
func (z *zeroer) endSweep() {
	z.sweep.end()

	if z.sweep.hasLeftOut && !z.copy.isActive && time.Since(z.copy.ended) >= passRest*z.copy.wasted {
		z.copy.begin()
	}
}

// meetDemand zeroes some space for a write. If it searches, it prefers space that needs no copy.
func (z *zeroer) meetDemand(searches bool) error {
	for began := time.Now(); searches && z.sweep.isActive && time.Since(began) < demandSearch; {
		isDone, err := z.sweepStep()
		if isDone || err != nil {
			return err
		}
	}

	return z.forceStep()
}

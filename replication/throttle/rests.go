package throttle

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
)

// A backup can triple the p99 of guests on fast disks, and still stay far below Settings.GuestP99. So work that has
// time rests now and then. The rests show how fast guests are without it, and are made so long that at most 1 % of all
// their I/O is much slower than that.
const (
	// A shift is the time between two rests. It is longer than a window, so that the pace still adapts. The work that
	// is under way at its end gets the time settling to end, too.
	shift, settling = 600 * time.Millisecond, 100 * time.Millisecond
	// A rest is at least shortestRest and at most longestRest long. There is one in each sampleEvery while guests work.
	shortestRest, longestRest, sampleEvery = 200 * time.Millisecond, 5 * time.Second, 10 * time.Second
	// restFloor is how many bytes a second the work gets at least. Slower work never rests.
	restFloor = 32 << 20
	// tolerated is by which factor the p99 of guests may rise.
	tolerated = 1.25
	// margin makes rests a little longer than the samples ask for, since these scatter.
	margin = 1.2
	// fading is the weight that earlier measurements keep when one is added.
	fading = 0.8
)

// sample has the durations of client I/O in some shifts or rests.
type sample struct {
	n              [buckets]float64
	count, seconds float64
}

// add moves the durations that h has counted during a time to the sample, and returns how many they are.
func (s *sample) add(h *histogram, during time.Duration) (added float64) {
	for i := range s.n {
		n := float64(h.n[i].Swap(0))
		s.n[i], added = s.n[i]*fading+n, added+n
	}
	s.count, s.seconds = s.count*fading+added, s.seconds*fading+during.Seconds()
	return added
}

// p99 returns the 99th percentile, or 0 if the sample is empty.
func (s *sample) p99() time.Duration {
	for i, left := buckets-1, s.count/100; i >= 0; i-- {
		if left -= s.n[i]; left < 0 {
			return topOf(i)
		}
	}
	return 0
}

// excess returns by how many a second the durations above a bound exceed 1 % of all. It is negative if they are fewer.
func (s *sample) excess(bound time.Duration) float64 {
	slow := 0.0
	for _, n := range s.n[bucketOf(bound):] {
		slow += n
	}
	return (slow - s.count/100) / s.seconds
}

// rests decides when work rests.
type rests struct {
	guests histogram     // client I/O in the present shift or rest
	turn   chan struct{} // has room for one caller, who may use the fields below

	began, rested time.Time // when the shift has begun, and when the last rest has ended
	granted       int64     // bytes in this shift
	busy, calm    sample    // of the shifts, and of the rests
}

// needed returns how long a rest must be to make up for a shift.
func (r *rests) needed() time.Duration {
	bound := time.Duration(tolerated * float64(r.calm.p99()))
	harm, relief := r.busy.excess(bound), -r.calm.excess(bound)
	switch {
	case r.calm.count < fewest || harm <= 0:
		return 0
	case relief <= 0:
		return longestRest
	}
	return time.Duration(min(margin*harm/relief*float64(shift+settling), float64(longestRest)))
}

// endShift rests if that helps guests, or to find out whether it does.
func (r *rests) endShift(ctx context.Context, took time.Duration) {
	most := time.Duration(float64(r.granted)/restFloor*float64(time.Second)) - took - settling
	if most < shortestRest || took > longestRest { // The work is slow, or has paused by itself.
		r.guests.drain()
		return
	}
	if r.busy.add(&r.guests, took) < fewest || r.needed() == 0 && time.Since(r.rested) < sampleEvery {
		return
	}
	await.Sleep(ctx, settling)
	r.busy.add(&r.guests, settling)
	for rested, next := time.Duration(0), shortestRest; next >= shortestRest; next = min(r.needed(), most) - rested {
		await.Sleep(ctx, next)
		r.calm.add(&r.guests, next)
		rested += next
	}
	r.rested = time.Now()
}

// WaitGently is Wait for work that has time. It also rests, for as long as that keeps the p99 of guests near what it
// is without the work.
func (t *Throttle) WaitGently(ctx context.Context, n int64) error {
	r := &t.rests
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if took := time.Since(r.began); took >= shift {
		r.endShift(ctx, min(took, time.Hour))
		r.began, r.granted = time.Now(), 0
	}
	r.granted += n
	<-r.turn
	return t.Wait(ctx, n)
}

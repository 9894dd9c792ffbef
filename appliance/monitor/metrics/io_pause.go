package metrics

import (
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// An I/O pause is a time in which a host waits for I/O on a volume, and no I/O of that volume completes. Pauses are
// detected for each volume, and counted in one histogram for the node.
//
// While a node serves a volume, the length of a pause is the duration of the I/O that ends it, or the time since the
// last I/O completed, whichever is less. While no node serves the volume, as in a failover, no node sees the whole
// pause. So the next node that serves the volume counts it, from the last contact with the former leader to the
// completion of the first I/O. It does so only if that I/O comes soon enough to be from a host that has waited. An idle
// host that happens to start I/O just then is counted, too.
//
// For a volume with an iSCSI target of its own, no such heuristic is needed: the start of a host's new session shows
// whether the host has waited (Began). This method also catches a pause between two sessions with the same node.

const (
	// minPause is the shortest time that counts as an I/O pause. A busy disk, or the making of a snapshot, takes less.
	minPause = 250 * time.Millisecond
	// reconnectWindow is how soon a host that has waited sends I/O after its volume is served again. It may have to
	// find out by itself that its path is dead, which takes 10 s, and then 3 s to log in (see the profiles in package
	// tune).
	reconnectWindow = 15 * time.Second
	// returnWindow is how soon even the slowest host that has waited logs in after its volume is served again.
	returnWindow = time.Minute
)

// pauseBounds are the upper limits of the histogram's buckets, in nanoseconds. Some match timeouts of hosts: 8 s is the
// I/O timeout of VMFS, 30 s the disk timeout of a Linux guest, and 140 s the all-paths-down timeout of ESXi.
var pauseBounds = [...]int64{500e6, 1e9, 2e9, 4e9, 8e9, 16e9, 30e9, 60e9, 140e9, 600e9}

// pauseHistogram has the I/O pauses that a node has counted.
type pauseHistogram struct {
	in    [len(pauseBounds) + 1]atomic.Uint64 // how many are in each bucket, not cumulative
	nanos atomic.Int64                        // the sum of their lengths, in nanoseconds
}

func (s *pauseHistogram) add(ns int64) {
	i := 0
	for i < len(pauseBounds) && ns > pauseBounds[i] {
		i++
	}
	s.in[i].Add(1)
	s.nanos.Add(ns)
}

func (s *pauseHistogram) histogram() (upTo map[float64]uint64, count uint64, sum float64) {
	return histogram(pauseBounds[:], s.in[:], &s.nanos)
}

// clock returns the time since v.began in nanoseconds, by the monotonic clock. It never returns 0, which stands for
// "never".
func (v *Volumes) clock() int64 { return max(int64(time.Since(v.began)), 1) }

// startClock starts the clock. The caller holds mu. The clock starts at 24 hours instead of 0, so that timestamps are
// also positive for events shortly before the start, such as the loss of the former leader.
func (v *Volumes) startClock() {
	if v.began.IsZero() {
		v.began = time.Now().Add(-24 * time.Hour)
	}
}

// pauseTracker has the timestamps from which a volume's I/O pauses are computed, by the node's clock.
type pauseTracker struct {
	ended  atomic.Int64 // when the last I/O ended
	closed atomic.Int64 // when this node last stopped serving the volume
	// When this node began to serve the volume; 0 if no host can have waited, and after the first I/O has ended.
	opened atomic.Int64
	since  atomic.Int64 // since when hosts may have waited

	longest atomic.Int64 // the longest pause since the last call of TakeLongestPauses
}

// pausedFor records that an I/O has just completed, and returns the length of the I/O pause that this completion ends.
// The parameter ns is the latency of that I/O. All times are in nanoseconds.
func (s *pauseTracker) pausedFor(now, ns int64) int64 {
	before := s.ended.Swap(now)
	if opened := s.opened.Load(); opened != 0 && s.opened.CompareAndSwap(opened, 0) &&
		now-ns-opened < int64(reconnectWindow) {
		return now - s.since.Load()
	}
	return min(ns, now-before)
}

// TookOver records that this node has become the leader of some volumes. The parameter heard is the time of its last
// contact with another leader, or zero if there was none. Their hosts may have waited since then.
func (v *Volumes) TookOver(heard time.Time, volumes ...ids.Volume) {
	if heard.IsZero() {
		return
	}

	for _, id := range volumes {
		closed := &v.Of(id).pauses.closed
		closed.Store(max(closed.Load(), int64(heard.Sub(v.began)), 1))
	}
}

// ResetPause records that no host can be waiting for the volume, so that no earlier time counts as an I/O pause.
func (v *Volume) ResetPause() {
	v.pauses.opened.Store(0)
	v.pauses.closed.Store(0)
	v.pauses.since.Store(0)
	v.pauses.ended.Store(0)
}

// Opened records that this node begins to serve a volume. If it was served before, and the first I/O comes within
// reconnectWindow, the time without service counts as an I/O pause.
func (v *Volume) Opened() {
	if from := v.pauses.closed.Load(); from != 0 {
		v.pauses.since.Store(from)
		v.pauses.opened.Store(v.node.clock())
	}
}

// Closed records that this node has just stopped serving the volume.
func (v *Volume) Closed() { v.ClosedBefore(0) }

// ClosedBefore records that this node stopped serving the volume in the past. The parameter ago says how long ago.
func (v *Volume) ClosedBefore(ago time.Duration) { v.pauses.closed.Store(v.node.clock() - int64(ago)) }

// Began is called before the first I/O of an iSCSI session, and decides whether that I/O ends an I/O pause. hasWaited
// says that the host had SCSI commands waiting for the session. The parameter lost is the earliest time at which the
// host may have lost its former session with this node, or zero.
func (v *Volume) Began(hasWaited bool, lost time.Time) {
	s := &v.pauses
	since := max(s.ended.Load(), s.closed.Load(), s.since.Load(), int64(lost.Sub(v.node.began)))
	opened := s.opened.Load()
	isNewcomer := lost.IsZero() && opened != 0 && v.node.clock()-opened > int64(returnWindow)

	if !hasWaited || since == 0 || isNewcomer {
		s.opened.Store(0)
		return
	}
	s.since.Store(since)
	s.opened.Store(v.node.clock())
}

// recordPause counts an I/O pause, if it is long enough.
func (v *Volume) recordPause(ns int64) {
	if ns < int64(minPause) {
		return
	}
	v.node.pauses.add(ns)
	for most := v.pauses.longest.Load(); ns > most; most = v.pauses.longest.Load() {
		if v.pauses.longest.CompareAndSwap(most, ns) {
			return
		}
	}
}

// TakeLongestPauses returns the longest I/O pause of each volume that has had one since the last call.
func (v *Volumes) TakeLongestPauses() map[ids.Volume]time.Duration {
	all := map[ids.Volume]time.Duration{}
	for id, c := range v.all() {
		if ns := c.pauses.longest.Swap(0); ns > 0 {
			all[id] = time.Duration(ns)
		}
	}
	return all
}

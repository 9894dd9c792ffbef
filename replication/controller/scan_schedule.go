package controller

import (
	"bytes"
	"iter"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// scanSchedule says when a recurring scan of the volumes is due. A full scan visits all volumes. It is due when
// something that it depends on has changed, or at a set time. After a change of only one volume, a partial scan visits
// that volume at once, and the full scan follows a little later. See "Scans" in DESIGN.md.
type scanSchedule struct {
	changed bool          // a full scan is due
	at      time.Duration // when a full scan is due at the latest
	volumes []ids.Volume  // those that the next partial scan visits
	// queues has the volumes that wait because too much is under way, by the node whose limit they wait for. Each full
	// scan fills them again.
	queues map[ids.Node]*waitQueue
}

// dueNow makes a full scan due at once: in the present event if drive has not reached it yet, otherwise in the next
// one.
func (p *scanSchedule) dueNow() { p.changed = true }

// dueBy makes a full scan due at t at the latest.
func (p *scanSchedule) dueBy(t time.Duration) { p.at = min(p.at, t) }

// dueSoon makes a full scan due after scanDelay, so that many changes share it.
func (p *scanSchedule) dueSoon(c *common) {
	if c.scanDelay() == 0 {
		p.dueNow()
		return
	}
	p.dueBy(c.now + c.scanDelay())
	c.wakeAt(p.at)
}

// dueFor makes a partial scan of one volume due at once, and a full scan soon.
func (p *scanSchedule) dueFor(c *common, v ids.Volume) {
	p.dueSoon(c)
	p.changed = p.changed || len(p.volumes) > 4*len(c.view.Volumes) // bounds the list while scans are suspended
	if !p.changed {
		p.volumes = append(p.volumes, v)
	}
}

// scanDelay returns how long a full scan may be put off. It grows with the cost of the scan, so that full scans take a
// fixed share of the leader's time, however many volumes there are.
func (c *common) scanDelay() time.Duration {
	if len(c.view.Volumes) <= c.cfg.FewVolumes {
		return 0
	}
	return time.Duration(len(c.view.Volumes)) * c.cfg.ScanDelay
}

// begin tells whether a full scan is due, and if so resets the schedule. Otherwise it requests a Tick for the time at
// which the scan is due.
func (p *scanSchedule) begin(c *common) bool {
	if !p.changed && c.now < p.at {
		c.wakeAt(p.at)
		return false
	}
	*p = scanSchedule{at: never}
	c.visits += len(c.view.Volumes)
	return true
}

// beginAny begins the full or the partial scan that is due, and returns the volumes to visit. It returns nil if no scan
// is due.
func (p *scanSchedule) beginAny(c *common) (volumes iter.Seq[*catalog.Volume], isFull bool) {
	if p.begin(c) {
		return c.allVolumes, true
	}
	some := p.volumes
	if p.volumes = nil; len(some) == 0 {
		return nil, false
	}
	for _, q := range p.queues { // the change may have made room for those that wait
		some = append(some, q.first()...)
	}
	slices.SortFunc(some, func(a, b ids.Volume) int { return bytes.Compare(a[:], b[:]) })
	var listed []*catalog.Volume
	for _, id := range slices.Compact(some) {
		if tv := c.byID[id]; tv != nil {
			listed = append(listed, tv)
		}
	}
	c.visits += len(listed)
	return slices.Values(listed), false
}

// allVolumes yields the volumes of the view.
func (c *common) allVolumes(yield func(*catalog.Volume) bool) {
	for i := range c.view.Volumes {
		if !yield(&c.view.Volumes[i]) {
			return
		}
	}
}

// wait records that a scan could not begin the work of a volume, because too much is under way on the node n. If the
// limit is that of the whole cluster, n is zero.
func (p *scanSchedule) wait(n ids.Node, v ids.Volume) {
	if p.queues == nil {
		p.queues = map[ids.Node]*waitQueue{}
	}
	q := p.queues[n]
	if q == nil {
		q = &waitQueue{isWaiting: map[ids.Volume]bool{}}
		p.queues[n] = q
	}
	if _, isListed := q.isWaiting[v]; !isListed {
		q.order = append(q.order, v)
	}
	q.isWaiting[v] = true
}

// waitQueue has the volumes that wait for one limit, in the order in which they are to get their turn.
type waitQueue struct {
	order []ids.Volume
	// isWaiting has a key for each volume in order. The value is false if the last visit did not find it waiting.
	isWaiting map[ids.Volume]bool
}

// queueWindow is how many volumes of each queue a partial scan visits.
const queueWindow = 4

// first returns the first volumes that still wait. They leave the queue, unless the scan calls wait for them again.
func (q *waitQueue) first() (window []ids.Volume) {
	k := 0
	for ; k < len(q.order) && len(window) < queueWindow; k++ {
		if v := q.order[k]; q.isWaiting[v] {
			window, q.isWaiting[v] = append(window, v), false
		} else {
			delete(q.isWaiting, v)
		}
	}
	q.order = q.order[k-len(window):]
	copy(q.order, window)
	return window
}

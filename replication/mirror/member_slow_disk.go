package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// Under a deep queue, all writes wait at whichever disk is a little slower, and hardly any at the other. So waits do
// not show that a disk is failing. This file compares the disks by their speed (DESIGN.md, "The slow member").

const (
	// healthyPerMB is the time for each MB up to which a disk is healthy, however fast the others are.
	healthyPerMB = 20 * time.Millisecond
	// A disk that needs slowDiskFactor times as long for each MB as all others may lose its member. From
	// laggingDiskFactor on, admins may be told.
	slowDiskFactor, laggingDiskFactor = 2, 1.5
	// laggingWindows is after how many windows in a row admins are told of a slow disk that keeps its member.
	laggingWindows = 6
)

// diskLatency adds up what a member's node has reported of its disk in the present window.
type diskLatency struct {
	mirrored, perMB time.Duration // the sums of these fields of peer.DiskWait
	late            int           // writes that took Tunables.Slow or more at the disk, excused or not
}

func (d *diskLatency) note(wait peer.DiskWait, isLate bool) {
	d.mirrored += wait.Mirrored
	d.perMB += wait.PerMB
	if isLate {
		d.late++
	}
}

func (s *writeLatency) meanPerMB() time.Duration { return s.disk.perMB / time.Duration(max(s.n, 1)) }

// hasSlowDisk tells whether the disk of a member is slow by itself, and some times as slow as each other member's.
func (c *Core) hasSlowDisk(i int, times float64) bool {
	own := c.slots[i].latency.meanPerMB()
	for j := range c.slots {
		if j != i && c.members.has(j) && float64(own) < times*float64(c.slots[j].latency.meanPerMB()) {
			return false
		}
	}

	return own > healthyPerMB
}

// compareDisks is called at the end of a window. It excuses the slowest member's wait behind mirrored writes, unless
// its disk is slow. The parameter slowest is a slot or -1, and next is the highest mean time of the other members.
func (c *Core) compareDisks(slowest int, next time.Duration) {
	for i := range c.slots {
		s := &c.slots[i].latency
		if i != slowest {
			s.lagging = 0
			continue
		}

		if !c.hasSlowDisk(i, slowDiskFactor) {
			s.shared += s.disk.mirrored
		}

		waited := s.sum
		if !c.hasSlowDisk(i, laggingDiskFactor) {
			waited -= s.disk.mirrored
		}

		isFar := waited/time.Duration(s.n) >= max(c.t.Slow, slowFactor*next)
		s.lagging++

		switch {
		case !isFar || 2*s.disk.late < s.n || s.meanPerMB() <= healthyPerMB:
			s.lagging = 0
		case s.lagging == laggingWindows:
			s.lagging = 0
			c.report(Notice{Code: MemberLags, Node: c.slots[i].node})
		}
	}
}

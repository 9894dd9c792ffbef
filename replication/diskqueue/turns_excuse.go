package diskqueue

import (
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file tells the time that a command has spent behind others from the time that a failing disk would need.

const (
	// leastRate is the lowest rate of a working disk, in bytes per second, and seekTime what a hard disk needs for a
	// command besides that.
	leastRate, seekTime = 4_000_000, 10 * time.Millisecond
	// leastWait is the shortest wait that is reported.
	leastWait = 2 * time.Millisecond
)

func timeAtLeastRate(bytes int64) time.Duration {
	return time.Duration(bytes) * (time.Second / leastRate)
}

// excuse is called when a command has ended at a shared disk. It returns the part of its time that is explained by the
// commands which the disk has completed meanwhile, or is working on. The caller holds mu.
func (t *turns) excuse(turn Turn, now time.Duration) (wait peer.DiskWait) {
	explained := t.explained - turn.explained + timeAtLeastRate(t.inFlight)

	t.explained += timeAtLeastRate(turn.cost)
	if len(t.blocked) > 0 {
		t.explained += seekTime
	}

	wait.Took = min(now-turn.arrived-t.limit.overhead, explained)
	if wait.Took < leastWait {
		return peer.DiskWait{}
	}

	if turn.neighbour != nil {
		wait.Neighbour = turn.neighbour.volume
	}

	return wait
}

// neighbourOf returns the flow that has the most in flight, if that is much, and belongs to another volume than f.
func (t *turns) neighbourOf(f *flow) *flow {
	if t.heaviest.volume == f.volume || t.heaviest.inFlight < leastShare {
		return nil
	}

	return t.heaviest
}

package diskqueue

import (
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file tells the time that a command has spent behind others from the time that a failing disk would need
// (DESIGN.md, "Which waits are excused").

const (
	// leastRate is the lowest rate of a working disk, in bytes per second, and seekTime what a hard disk needs for a
	// command besides that.
	leastRate, seekTime = 4_000_000, 10 * time.Millisecond
	// leastWait is the shortest wait that is reported.
	leastWait = 2 * time.Millisecond
)

// Partners stands for the set of other pools that get a write, too. Equal sets have equal values, and the empty one 0.
type Partners uint64

// load measures commands by the time that a working disk may need for them.
type load struct{ ended, inFlight time.Duration }

// progress adds up the load that a disk has completed, so the difference of two values is that of the time between.
type progress struct {
	hosts      time.Duration // the commands with a turn
	background time.Duration // the others, while those of hosts were in flight
	seeks      time.Duration // seekTime for each command that has ended while others were held back
}

func shareOf(d, part, whole time.Duration) time.Duration {
	return time.Duration(float64(d) * float64(part) / float64(whole))
}

func timeAtLeastRate(bytes int64) time.Duration {
	return time.Duration(bytes) * (time.Second / leastRate)
}

// backgroundLoad returns the load of a command that takes no turn, and that hosts may have to wait behind.
func backgroundLoad(c *peer.Command) time.Duration {
	if c.Class() != peer.ClassCopy || !(c.Kind.Reads() || c.Kind.HasData()) {
		return 0
	}

	return timeAtLeastRate(c.Len)
}

// endBackground is called when a command has ended, with its backgroundLoad.
func (t *turns) endBackground(load time.Duration) {
	if load == 0 {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	t.background.Add(-int64(load))
	if t.inFlight > 0 {
		t.done.background += load
	}
}

// excuse is called when a command has ended. It returns the part of its time that is explained by the commands which
// the disk has completed meanwhile, or is working on. The caller holds mu.
func (t *turns) excuse(turn Turn, now time.Duration, isShared bool) (wait peer.DiskWait) {
	background := t.done.background - turn.done.background + time.Duration(t.background.Load())
	ofHosts := t.done.hosts - turn.done.hosts + timeAtLeastRate(t.inFlight)
	all := ofHosts + background + t.done.seeks - turn.done.seeks
	mirrored := turn.mirrored.ended - turn.mirroredEnded + turn.mirrored.inFlight

	own := timeAtLeastRate(turn.cost)
	turn.mirrored.ended += own
	turn.mirrored.inFlight -= own
	t.done.hosts += own
	if len(t.blocked) > 0 {
		t.done.seeks += seekTime
		turn.mirrored.ended += seekTime
	}
	t.speed.note(t.done.hosts+t.done.background, timeAtLeastRate(t.inFlight), now)

	elapsed := now - turn.arrived
	if isShared || elapsed >= leastWait {
		wait.PerMB = t.speed.perMB
	}

	// The probes that measure the overhead wait behind background commands, too.
	took := min(elapsed-max(t.limit.overhead-background, 0), all-own)
	if took < leastWait {
		return wait
	}

	wait.Mirrored = shareOf(took, mirrored, all)
	wait.Excused = took - wait.Mirrored
	if !isShared {
		return wait
	}

	wait.Took = took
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

package clustertime

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// Dates decides whether an expiry date has passed. It observes the cluster time, on which the clocks of the nodes
// agree, and detects jumps by comparing it with a monotonic clock. A date that is reached while the cluster time runs
// steadily expires at once. If the time jumped over a date, or the date passed before this process started, the date
// expires only after the time has run steadily for trustAfter. So a clock that is wrong for some minutes expires
// nothing. DESIGN.md explains this.
type Dates struct {
	from     time.Time     // the agreed time when the present period without a jump began
	began    time.Duration // the monotonic time at which that period began
	now      time.Time     // the latest agreed time
	observed time.Duration // the monotonic time at which the field now was set
	drift    time.Duration // the sum of the recent small steps, which together can be a jump
	jumped   bool          // the present period began with a jump, and not with the start of the process
}

const (
	jumpThreshold = schedule.JumpThreshold
	trustAfter    = schedule.TrustAfter
	// driftDivisor says how fast small steps are forgotten: a clock may gain or lose one part in so many.
	driftDivisor = 100
)

// Observe records the time on which the nodes agree now, and detects whether it has jumped. The parameter at is the
// monotonic time, counted from any fixed moment.
func (d *Dates) Observe(now time.Time, at time.Duration) {
	// Sub ignores the wall clock if both times have a monotonic reading, as the results of time.Now do.
	now = now.Round(0)

	elapsed := at - d.observed
	step := now.Sub(d.now.Add(elapsed))
	tolerated := elapsed / driftDivisor
	d.drift += step - min(max(d.drift, -tolerated), tolerated)

	if d.now.IsZero() || step.Abs() > jumpThreshold || d.drift.Abs() > jumpThreshold {
		d.from, d.began, d.drift = now, at, 0
		d.jumped = !d.now.IsZero()
	}

	d.now, d.observed = now, at
}

// Now returns the latest time on which the nodes have agreed.
func (d Dates) Now() time.Time { return d.now }

// Trust tells how far that time can be trusted.
func (d Dates) Trust() schedule.Trust {
	switch {
	case d.SteadyFor() >= trustAfter:
		return schedule.Trusted
	case d.jumped:
		return schedule.Jumped
	}

	return schedule.Unproven
}

// SteadyFor returns for how long the time has run without a jump.
func (d Dates) SteadyFor() time.Duration { return d.observed - d.began }

// Expired returns the range of dates that have expired, as the catalog command that ends the locks with such dates.
func (d Dates) Expired() catalog.EndLocks {
	if d.SteadyFor() >= trustAfter {
		return catalog.EndLocks{To: d.now}
	}
	return catalog.EndLocks{From: d.from, To: d.now}
}

// CertainUntil returns a time up to which all dates are certainly over, or the zero time if there is none. The result
// is capped at the parameter clock, which is this node's wall clock. The reason is that before version 6 of its
// commands, the catalog judges expiry by that clock, and refuses a command that comes too early.
func (d Dates) CertainUntil(clock time.Time) time.Time {
	o := d.Expired()
	switch {
	case !o.From.IsZero():
		return time.Time{}
	case clock.Before(o.To):
		return clock
	}
	return o.To
}

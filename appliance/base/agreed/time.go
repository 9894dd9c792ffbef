// Package agreed follows the time on which the clocks of the nodes agree. It notices when that time jumps, so that a
// clock that is wrong for some minutes ends no lock and no token, and makes no snapshot.
package agreed

import (
	"sync/atomic"
	"time"
)

// Time is the time on which the clocks of the nodes agree, for callers that cannot wait for it, such as the
// check of an access token. It is set once a second. Right after the start of a node, before the others have told
// their clocks, it is the time of this node's clock.
type Time struct{ last atomic.Pointer[agreement] }

// agreement is the time on which the nodes agreed at one moment.
type agreement struct {
	now     time.Time // the agreed time
	heard   time.Time // this node's clock at that moment, with its monotonic reading
	certain bool      // the time has run evenly for so long that it is trusted (Dates)
}

// Set records the latest time that d has heard.
func (a *Time) Set(d *Dates) {
	a.last.Store(&agreement{now: d.now.Round(0), heard: time.Now(), certain: d.Over().From.IsZero()})
}

// Now returns the time on which the nodes agree, and whether it is certain. It is not certain until the clocks have
// run evenly for a while (dateBelieved).
func (a *Time) Now() (now time.Time, certain bool) {
	last := a.last.Load()
	if last == nil {
		return time.Now(), false
	}
	return last.now.Add(time.Since(last.heard)), last.certain
}

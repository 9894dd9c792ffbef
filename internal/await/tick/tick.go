// Package tick makes the periodic work of a process fall on the same instants. Each wake-up of an idle process costs
// several threads, however little work it does, and tickers with unrelated phases each pay for one.
package tick

import "time"

// Ticker is like a time.Ticker. If its period divides a second, or is a multiple of one, its ticks coincide with those
// of other such Tickers. So the first tick may come up to a second early. It needs no Stop, wakes no thread while
// nobody awaits it, and is not safe for concurrent use.
type Ticker struct {
	period time.Duration
	due    time.Time
	timer  *time.Timer // fires at due
}

// New returns a Ticker with a period, which must be positive.
func New(period time.Duration) *Ticker {
	// Only the phase comes from the date, so a clock that is set later delays no tick.
	now := time.Now()
	first := period - now.Sub(now.Truncate(min(period, time.Second)))

	return &Ticker{period: period, due: now.Add(first), timer: time.NewTimer(first)}
}

// Next returns the channel that receives the next tick. Call it again for each tick. Of the ticks that were missed
// meanwhile, one is delivered at once.
func (t *Ticker) Next() <-chan time.Time {
	wasReceived := !t.timer.Stop()
	if wasReceived {
		t.due = t.due.Add(t.period)
	}

	missed := max(time.Since(t.due), 0)
	t.due = t.due.Add(missed.Truncate(t.period))
	t.timer.Reset(time.Until(t.due))

	return t.timer.C
}

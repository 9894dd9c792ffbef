// Package clustertime owns the time. It finds the date on which the clocks of the nodes agree, knows whether that date
// can be trusted, and counts the cluster's running time. DESIGN.md lists all dates that are stored or acted on, and
// argues why a wrong clock leaves nothing behind.
package clustertime

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// Time is the time on which the clocks of the nodes agree. A node has one. Its methods are safe for concurrent use.
type Time struct {
	source func() time.Time
	begun  time.Time // the origin of the monotonic times in dates

	mu       sync.Mutex // guards the fields below
	dates    Dates
	observed time.Time // this node's clock when dates was last updated, with its monotonic reading
}

// New returns a Time that follows the function source.
func New(source func() time.Time) *Time { return &Time{source: source, begun: time.Now()} }

// Start returns the Time of a node, and polls the clocks of the other nodes until stop is called.
func Start(c *cluster.Cluster, log *slog.Logger) (_ *Time, stop func()) {
	median := newMedianClock(c, log)
	ctx, cancel := context.WithCancel(context.Background())

	var work sync.WaitGroup
	work.Go(func() { median.run(ctx) })

	return New(median.Now), func() {
		cancel()
		work.Wait()
	}
}

// Loop returns a background loop that reads the time once a second. It runs on all nodes, so that a new leader knows
// whether the time has jumped.
func (a *Time) Loop() base.Loop {
	return base.Loop{Name: "agreed-time", Every: time.Second, Step: func(context.Context) error {
		a.Read()
		return nil
	}}
}

// Date returns the agreed time, for callers that only record it. Right after the start of a node it may wait for the
// clocks of the others, for clockFirst at most.
func (a *Time) Date() time.Time { return a.source() }

// Read returns the agreed time together with how far it can be trusted. It may wait as Date does.
func (a *Time) Read() Dates {
	now := a.source()

	a.mu.Lock()
	defer a.mu.Unlock()
	a.observed = time.Now()
	a.dates.Observe(now, a.observed.Sub(a.begun))

	return a.dates
}

// Now returns the agreed time, and whether it is trusted. It never waits, so it serves the check of an access token.
// Before the first Read it returns the time of this node's clock.
func (a *Time) Now() (now time.Time, certain bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.observed.IsZero() {
		return time.Now(), false
	}

	return a.dates.now.Add(time.Since(a.observed)), a.dates.Trust() == schedule.Trusted
}

package clustertime

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ClockMethod asks a node for the time of its clock.
const ClockMethod cluster.Method[struct{}, time.Time] = "clock"

// medianClock returns the time on which the nodes agree. It guards against a wrong clock on the leader. A clock that is
// ahead does more harm than one that is behind, because the time stamps of files never go backwards by themselves.
//
// It uses this node's clock unless that is far from the median of all nodes' clocks; then it uses the median.
// For an even number of clocks, the median is the earlier of the two in the middle. The other nodes' clocks are stored
// as offsets from a local monotonic clock, so that they remain usable while a node is offline.
type medianClock struct {
	wall      func() time.Time     // returns this node's clock
	monotonic func() time.Duration // returns the time since a fixed moment, by a clock that nobody sets
	nodes     func() []ids.Node    // returns the other nodes
	// The function others asks the other nodes for their clocks. The second result has the errors of nodes that did not
	// answer.
	others func(context.Context) (map[ids.Node]time.Time, map[ids.Node]error)
	log    *slog.Logger
	heard  chan struct{} // closed when one of the other nodes has answered, or after clockFirst

	mu sync.Mutex // guards the fields below
	// For each other node, the time that its clock would have shown when the function monotonic returned 0.
	begun  map[ids.Node]time.Time
	warned bool // a warning was logged that this node's clock is wrong
}

const (
	// How often the other nodes are asked:
	clockEvery  = 30 * time.Second
	clockSoon   = time.Second // instead, until all have answered once, but for a minute at most
	clockWithin = time.Second // how long a node may take to answer
	clockApart  = time.Minute // a smaller difference is ignored: NTP corrects it, and a jump would be worse
	// clockFirst is how long time stamps may have to wait for another node's answer after this node's start. A leader
	// reaches most nodes by then. A longer wait would not help with nodes of older releases, which never answer this
	// call.
	clockFirst = 2 * time.Second
	clockRetry = 100 * time.Millisecond // how often the other nodes are asked during that time
)

// NeverSet reports whether a clock was not set since the machine was switched on. Machines without a battery for the
// clock begin in 1970, or at the time when their operating system was built.
func NeverSet(t time.Time) bool { return t.Year() < 2026 }

// newMedianClock returns the medianClock of a node.
func newMedianClock(c *cluster.Cluster, log *slog.Logger) *medianClock {
	start := time.Now()
	return &medianClock{wall: time.Now, monotonic: func() time.Duration { return time.Since(start) }, log: log,
		heard: make(chan struct{}), begun: map[ids.Node]time.Time{},
		nodes: func() []ids.Node { return calls.Others(c) },
		others: func(ctx context.Context) (map[ids.Node]time.Time, map[ids.Node]error) {
			return calls.CallAll(ctx, c, clockWithin, calls.Others(c), ClockMethod, struct{}{})
		}}
}

// HandleClock answers another node that asks for this node's clock.
func HandleClock(context.Context, ids.Node, struct{}) (time.Time, error) { return time.Now(), nil }

// run asks the other nodes for their clocks until ctx ends.
func (k *medianClock) run(ctx context.Context) {
	first := true
	hear := func() {
		if first {
			first = false
			close(k.heard)
		}
	}
	defer hear()
	begun := k.monotonic()
	for round := 0; ctx.Err() == nil; round++ {
		all, errs := k.others(ctx)
		k.compare(all)
		if len(all) > 0 || k.monotonic()-begun >= clockFirst {
			hear()
		}
		pause := clockEvery
		switch {
		case first:
			pause, round = clockRetry, 0
		case round < int(time.Minute/clockSoon) && (len(errs) > 0 || len(all) == 0):
			pause = clockSoon
		}
		await.Sleep(ctx, pause)
	}
}

// compare stores the clock readings that other nodes have answered with. It logs a warning if this node's clock is far
// from the median.
func (k *medianClock) compare(all map[ids.Node]time.Time) {
	passed, nodes := k.monotonic(), k.nodes()
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, t := range all {
		k.begun[id] = t.Add(-passed)
	}
	maps.DeleteFunc(k.begun, func(id ids.Node, _ time.Time) bool { return !slices.Contains(nodes, id) })
	wall := k.wall()
	most := k.median(wall, passed)
	apart := wall.Sub(most).Abs() > clockApart
	if apart && !k.warned {
		k.log.Warn("this node's clock is wrong, so files get time stamps by the other nodes' clocks: set it, best "+
			"by NTP",
			"clock", wall, "others", most)
	}
	k.warned = apart
}

// median returns the median of all nodes' clocks. The parameter wall is this node's clock, and the parameter `passed`
// is the reading of the monotonic clock. The caller holds mu.
func (k *medianClock) median(wall time.Time, passed time.Duration) time.Time {
	others := make([]time.Time, 0, 8)
	for _, t := range k.begun {
		others = append(others, t.Add(passed))
	}

	return Median(wall, others)
}

// Median returns the median of a node's own clock and those of the others, or the earlier of the two in the middle.
// Clocks that were never set do not count. It overwrites the slice others.
func Median(own time.Time, others []time.Time) time.Time {
	all := slices.DeleteFunc(append(others, own), NeverSet)
	if len(all) == 0 {
		return own
	}

	slices.SortFunc(all, time.Time.Compare)

	return all[(len(all)-1)/2]
}

// Now returns the agreed time. Right after the start of a node that is not alone, it waits for another node's
// answer. Otherwise the first files could get time stamps from a clock that is years ahead.
func (k *medianClock) Now() time.Time {
	select {
	case <-k.heard:
	default:
		if len(k.nodes()) > 0 {
			<-k.heard
		}
	}
	wall, passed := k.wall(), k.monotonic()
	k.mu.Lock()
	defer k.mu.Unlock()
	if most := k.median(wall, passed); wall.Sub(most).Abs() > clockApart {
		return most
	}
	return wall
}

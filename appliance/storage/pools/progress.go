package pools

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file tells a large pool that takes long to open from a disk that hangs.

const (
	// loadTimeout is how long the start of a node waits at most for pools whose disks make progress.
	loadTimeout = time.Minute
	// loadPoll is how often it checks meanwhile whether they still do.
	loadPoll = time.Second
)

// progressTracker knows when the disk at each path has last completed a step of a probe or of an opening.
type progressTracker struct {
	last sync.Map // of time.Time, by path
}

// of returns the function that notes the progress at a path.
func (t *progressTracker) of(name string) replica.Progress {
	return func() { t.last.Store(name, time.Now()) }
}

// isRecent reports whether there was progress at a path within openTimeout.
func (t *progressTracker) isRecent(name string) bool {
	last, ok := t.last.Load(name)
	return ok && time.Since(last.(time.Time)) < openTimeout
}

// explainDelay replaces errOpening by errLoading if the disk makes progress.
func explainDelay(err error, hasProgress bool) error {
	if hasProgress && errors.Is(err, errOpening) {
		return errLoading
	}
	return err
}

// isLoading reports whether a pool that is not open is being probed or opened, with progress. The caller holds mu.
func (p *Pools) isLoading(r poolRecord) bool {
	if _, isOpen := p.open[r.ID]; isOpen {
		return false
	}
	for name, l := range p.probes {
		if (name == r.Name || r.isLastLocation(l.probeResult)) && p.progress.isRecent(name) {
			return true
		}
	}
	return p.progress.isRecent(p.opening[r.ID])
}

func (p *Pools) isAnyLoading() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.list.Pools, p.isLoading)
}

// openListed opens the pools of the list at the start. Without a pool the node's replicas there would leave the in-sync
// sets, so it waits for a large one as long as its disk makes progress.
func (p *Pools) openListed() {
	began := time.Now()
	deadline := began.Add(loadTimeout)
	attempts := p.search()
	if probes := p.probeEnds(); len(probes) > 0 && p.isAnyLoading() {
		p.awaitLoading(probes, deadline)
		began = time.Now()
		attempts = append(attempts, p.search()...)
	}
	awaitAll(attempts, min(openTimeout-time.Since(began), time.Until(deadline)))
	p.awaitLoading(attempts, deadline)
}

// probeEnds returns a channel for each probe whose result nobody has taken yet. It is closed when the probe has ended.
func (p *Pools) probeEnds() (ends []<-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.probes {
		ends = append(ends, l.done)
	}
	return ends
}

// awaitLoading waits until all channels are closed, no pool makes progress any more, or the deadline has come.
func (p *Pools) awaitLoading(ends []<-chan struct{}, deadline time.Time) {
	for done := false; !done && time.Now().Before(deadline) && p.isAnyLoading(); {
		done = awaitAll(ends, loadPoll)
	}
}

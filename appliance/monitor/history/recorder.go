package history

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	calls.Cluster
	ID() ids.Cluster
	ServingLeader() ids.Node // the leader; zero if this node knows none
}

// Config has the dependencies of a Recorder.
type Config struct {
	State   string // the state directory
	Witness bool   // this node is a witness
	Cluster Cluster
	Read    func() Readings  // must not wait for a disk
	Now     func() time.Time // the cluster time
	Show    func(*catalog.State, catalog.Event) api.Event
	Log     *slog.Logger
}

// Recorder measures its node, records the samples of all nodes, and answers queries for the history. One goroutine
// measures and never touches a disk, so other nodes get this node's samples even if its state directory hangs. A second
// goroutine writes the samples to disk. The methods are safe for concurrent use.
type Recorder struct {
	Config
	free func(dir string) (uint64, error)

	// storeLock holds a token while the store is in use. It is a channel and not a mutex, so that callers can give up
	// if the disk hangs.
	storeLock chan struct{}
	store     *store      // nil until it is first used
	failing   atomic.Bool // the last attempt to write has failed

	mu     sync.Mutex // guards latest and serial
	latest [2]records // the two newest samples of this node, the newer one last; never changed in place
	serial uint64     // the number of the newest sample; it begins at random, so a restart is noticed

	lastSerials map[ids.Node]uint64 // the number of the last sample of each other node; only the recorder uses it
}

// New makes a Recorder. Nothing is measured until its Loops run.
func New(c Config) *Recorder {
	return &Recorder{Config: c, free: freeSpace, storeLock: make(chan struct{}, 1), serial: 1 + rand.Uint64N(1<<52)}
}

const (
	// peerSampleDelay is how long a node waits after its own sample before it asks the others for theirs.
	peerSampleDelay = 2 * time.Second
	// requestTimeout is how long a node waits for another node, and for its own disk when it stops.
	requestTimeout = 2 * time.Second
)

// sample is what this node has measured in one sampling interval of 10 seconds.
type sample struct {
	step    int64
	figures table
}

func (k *Recorder) registerLoops(r *subject.Registry) {
	r.AddLoops(k.Loops()...)
}

// Loops returns the loop that measures, and the loop that records. A witness keeps no history, and so writes nothing.
func (k *Recorder) Loops() []base.Loop {
	if k.Witness {
		return nil
	}
	samples := make(chan sample, 1)
	return []base.Loop{
		{Name: "history-samples", Step: func(ctx context.Context) error { k.measure(ctx, samples); return nil }},
		{Name: "history", StopTimeout: requestTimeout,
			Step: func(ctx context.Context) error { k.record(ctx, samples); return nil }}}
}

// measure takes a sample at the end of each sampling interval, until ctx ends. It publishes each sample for the other
// nodes, and sends it to the loop that records.
func (k *Recorder) measure(ctx context.Context, samples chan<- sample) {
	before, at := Readings{}, time.Now()
	for {
		// One second is added to the time, so that a timer that has fired slightly early does not cause a second sample
		// for the same interval.
		now := k.Now()
		if !pause(ctx, hour.begin(hour.stepAt(now.Add(time.Second))+1).Sub(now)) {
			return
		}
		readings, took := k.Read(), time.Since(at)
		s := sample{step: hour.stepAt(k.Now().Add(time.Second)) - 1,
			figures: sampleOf(k.Cluster.State(), before, readings, took)}
		before, at = readings, at.Add(took)
		k.publishSample(s.figures.records())
		select {
		case samples <- s:
		default: // The disk hangs, so the sample is dropped. The other nodes record this interval.
		}
	}
}

// pause sleeps for d, capped at one sampling interval plus a second, so that a clock jump cannot cause a long sleep. It
// returns false if ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	return await.Sleep(ctx, min(d, interval+time.Second))
}

// record writes a frame for each sample. Then it fetches missing frames from one other node, and rolls frames up into
// the coarser rings.
func (k *Recorder) record(ctx context.Context, samples <-chan sample) {
	for round := 0; ; round++ {
		k.write(ctx, k.fetchMissingFrames(ctx, round))
		select {
		case <-ctx.Done():
			return
		case s := <-samples:
			if !pause(ctx, peerSampleDelay) {
				return
			}
			if f, ok := k.mergeSamples(ctx, s); ok {
				k.write(ctx, []frame{f})
			}
		}
	}
}

// write stores frames. It logs when writing begins to fail, and when it works again.
func (k *Recorder) write(ctx context.Context, frames []frame) {
	var err error
	if k.withStore(ctx, func(s *store) {
		now := k.Now()
		for _, f := range frames {
			if err = s.storeIfBetter(f, now); err != nil {
				return
			}
		}
		err = s.rollUp(now)
	}) != nil || err == nil && len(frames) == 0 {
		return
	}
	switch failed := k.failing.Swap(err != nil); {
	case err != nil && !failed:
		k.Log.Warn("this node cannot write the history of I/O and space; other storage nodes keep it", "err", err)
	case err == nil && failed:
		k.Log.Info("this node writes the history of I/O and space again")
	}
}

// withStore acquires storeLock, and calls f with the store. It returns an error if ctx ends before it gets the lock.
func (k *Recorder) withStore(ctx context.Context, f func(*store)) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case k.storeLock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-k.storeLock }()
	if k.store == nil {
		k.store = openStore(k.State, k.Cluster.ID(), k.free)
	}
	f(k.store)
	return nil
}

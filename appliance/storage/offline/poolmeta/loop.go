package poolmeta

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/replica"
)

const (
	// saveInterval is the shortest pause between two saves in a pool.
	saveInterval = 2 * time.Second
	// pauseFactor is how much longer than a save the pause after it is, up to refreshInterval.
	pauseFactor = 20
	// catchUpTimeout is how long a save waits for the leader.
	catchUpTimeout = 2 * time.Second
	// stopTimeout is how long the shutdown of the node waits for the last save.
	stopTimeout = 3 * time.Second
	// flushTimeout is how long Flush waits for the leader and the disks.
	flushTimeout = 500 * time.Millisecond
)

// Config is what the loop needs of its node.
type Config struct {
	Node  string // the node's name
	Dirs  func() []*replica.MetadataDir
	State func() *catalog.State
	// CatchUp waits until State has all that was committed before the call.
	CatchUp func(context.Context) error
	// Stopping is closed when the node begins to stop, while its replicas are still in sync.
	Stopping <-chan struct{}
	Flusher  *Flusher
	Log      *slog.Logger
}

// Flusher has the loop save at once. Its zero value is ready, and safe for concurrent use.
type Flusher struct {
	pools sync.Map // the keys are the channels on which the pools' goroutines take a channel to close after a save
}

// Flush brings the copies in all pools up to date, so that volume force can prove even the newest files. It gives up
// after a moment.
func (f *Flusher) Flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()

	var all panicguard.Group
	for requests := range f.pools.Range {
		all.Go(func() {
			saved := make(chan struct{})
			select {
			case requests.(chan chan struct{}) <- saved:
			case <-ctx.Done():
			}

			select {
			case <-saved:
			case <-ctx.Done():
			}
		})
	}

	all.Wait()
}

// Loop keeps the copies in all pools of a node up to date. Each pool has a goroutine, because its disk may hang.
func Loop(c Config) base.Loop {
	var known []*replica.MetadataDir

	step := func(ctx context.Context) error {
		dirs := c.Dirs()
		for _, dir := range dirs {
			if !slices.Contains(known, dir) {
				base.Go(ctx, func() { c.maintain(ctx, dir) })
			}
		}
		known = dirs

		return nil
	}

	return base.Loop{Name: "pool metadata", Every: saveInterval, AtOnce: true, StopTimeout: stopTimeout,
		Begin: func() { known = nil }, Step: step}
}

// maintain saves again and again, until the node stops or the pool is closed.
func (c Config) maintain(ctx context.Context, dir *replica.MetadataDir) {
	w := NewWriter(dir, c.Node, c.State)
	stopping := c.Stopping
	hasFailed := false

	flushes := make(chan chan struct{})
	c.Flusher.pools.Store(flushes, nil)
	defer c.Flusher.pools.Delete(flushes)

	save := func(asksLeader bool) (pause time.Duration) {
		began := time.Now()
		err := w.Save(began, func() bool {
			isCurrent := asksLeader && c.catchUp(ctx)
			began = time.Now()

			return isCurrent
		})

		if err != nil && !hasFailed && !errors.Is(err, replica.ErrClosed) {
			c.Log.Warn("a pool's copy of names and file trees cannot be updated; only a recovery needs it",
				"pool", dir.Pool().String(), "err", err)
		}
		hasFailed = err != nil

		return min(max(saveInterval, pauseFactor*time.Since(began)), refreshInterval)
	}

	for slices.Contains(c.Dirs(), dir) {
		pause := save(true)

		select {
		case <-time.After(pause):
		case saved := <-flushes:
			save(true)
			close(saved)
		case <-stopping:
			stopping = nil
			save(false) // the replicas may leave the in-sync sets before a leader answers
		case <-ctx.Done():
			save(false)
			return
		}
	}
}

func (c Config) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()

	return c.CatchUp(ctx) == nil
}

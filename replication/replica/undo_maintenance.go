package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// undoMaintainer runs the deferred work of a replica's undo logs (undo.Logs.Maintain), such as freeing space. It runs
// concurrently with the replica's commands, in one goroutine, which only exists while there is something to do.
type undoMaintainer struct {
	pool  *pool      // the replica's pool; it is set before the replica is used
	first sync.Mutex // held, also during I/O, by whoever makes the first log

	tasks sync.WaitGroup // waits for the goroutine

	mu      sync.Mutex         // guards the fields below
	logs    *undo.Logs         // the logs that are or were open last; nil: there were none
	ctx     context.Context    // ends when the logs are closed
	cancel  context.CancelFunc // ends ctx
	running bool               // the goroutine exists
	pending bool               // there is something to do, or will be when the current work is done
	failed  bool               // the last attempt has failed, and that was logged
}

// begin is called when the logs were opened.
func (t *undoMaintainer) begin(l *undo.Logs) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.logs, t.pending = l, false
	t.ctx, t.cancel = context.WithCancel(context.Background())
}

// stop cancels the maintenance, and the commands that free space in the undo logs. It does not wait.
func (t *undoMaintainer) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending = t.pending || t.running
	if t.cancel != nil {
		t.cancel()
	}
}

// resume restarts the maintenance after the method stop. If the logs were reopened meanwhile, it has nothing to do.
func (t *undoMaintainer) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx == nil || t.ctx.Err() == nil {
		return
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if t.pending && !t.running {
		t.running = true
		t.tasks.Go(t.run)
	}
}

// end stops the work, and returns when the goroutine has ended.
func (t *undoMaintainer) end() {
	t.stop()
	t.tasks.Wait()
}

// context returns a context that ends when the maintenance is stopped, for example because the logs are closed.
func (t *undoMaintainer) context() context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ctx
}

func (t *undoMaintainer) wake() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending = true
	// ctx is nil while the logs are being opened
	if !t.running && t.ctx != nil && t.ctx.Err() == nil {
		t.running = true
		t.tasks.Go(t.run)
	}
}

func (t *undoMaintainer) run() {
	for t.next() {
		t.runPaced()
	}
}

// longestTurn is how long an undoMaintainer may occupy its place in the disk's queue for background work. After that it
// gives the place up, and keeps working. Some of its work takes minutes, and the maintainers of other replicas must not
// wait so long.
const longestTurn = 5 * time.Second

// runPaced does the maintenance when the disk's queue admits it. If the maintenance is stopped during the wait, the
// work stays pending until the method resume is called.
func (t *undoMaintainer) runPaced() {
	if t.pool != nil {
		done, err := t.pool.queue.AwaitTurn(t.context(), peer.ClassUndoMaintenance)
		if err != nil {
			return
		}
		done = sync.OnceFunc(done)
		defer done()
		defer time.AfterFunc(longestTurn, done).Stop()
	}
	t.runOnce()
}

func (t *undoMaintainer) next() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.pending || t.ctx.Err() != nil {
		t.running = false
		return false
	}
	t.pending = false
	return true
}

// runOnce calls undo.Logs.Maintain once. A failure is not retried until the maintainer is woken again.
func (t *undoMaintainer) runOnce() {
	t.mu.Lock()
	l, ctx := t.logs, t.ctx
	t.mu.Unlock()
	err := l.Maintain(ctx)
	if ctx.Err() != nil {
		return
	}
	t.mu.Lock()
	notify := err != nil && !t.failed && t.pool != nil && t.pool.freer.log != nil
	t.failed = err != nil
	t.mu.Unlock()
	if notify {
		t.pool.freer.log.Warn("the space of the data that snapshots keep cannot be compacted; it is tried again",
			"pool", t.pool.path, "err", err)
	}
}

// snapshotReaders is a cache of open snapshots that may soon be read again. Opening a snapshot takes a file descriptor
// for each undo log that it needs. An open snapshot also remembers where in the logs it has read.
type snapshotReaders struct {
	mu    sync.Mutex       // guards the fields below
	idle  []snapshotReader // the snapshots that nobody reads just now; the one that was used last is at the end
	timer *time.Timer      // closes all of them after readersIdle
}

type snapshotReader struct {
	id ids.ID
	s  *undo.Snapshot
}

const (
	// readersIdle is how long an idle snapshot stays open. maxReaders is how many idle snapshots may stay open: one for
	// each worker of the pool, because all workers may read the same snapshot point when many clones start at the same
	// time.
	readersIdle = 10 * time.Second
	maxReaders  = maxWorkers
)

// use calls fn with an open snapshot: the content of the replica at the snapshot point id.
func (c *snapshotReaders) use(l *undo.Logs, id ids.ID, fn func(*undo.Snapshot) error) (err error) {
	s := c.take(id)
	if s == nil {
		if s, err = l.Snapshot(id); err != nil {
			return err
		}
	}
	if err = fn(s); err != nil {
		s.Close()
		return err
	}
	c.put(id, s)
	return nil
}

func (c *snapshotReaders) take(id ids.ID) *undo.Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, r := range slices.Backward(c.idle) {
		if r.id == id {
			c.idle = slices.Delete(c.idle, i, i+1)
			return r.s
		}
	}
	return nil
}

// put keeps a snapshot open. If there are too many, it closes the least recently used one.
func (c *snapshotReaders) put(id ids.ID, s *undo.Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.idle) == maxReaders {
		c.idle[0].s.Close()
		c.idle = slices.Delete(c.idle, 0, 1)
	}
	c.idle = append(c.idle, snapshotReader{id, s})
	if c.timer == nil {
		c.timer = time.AfterFunc(readersIdle, c.close)
	}
	c.timer.Reset(readersIdle)
}

func (c *snapshotReaders) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
	}
	for _, r := range c.idle {
		r.s.Close()
	}
	c.idle = nil
}

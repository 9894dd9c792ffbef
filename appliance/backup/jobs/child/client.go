package child

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/wire"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// ErrDied is returned if the process, or the connection to its node, has ended in the middle of a call.
var ErrDied = fault.New(fault.Conflict, "the process for backups has ended unexpectedly",
	"the log of its node says why; the kernel ends it first when memory is short")

// Hooks are the functions that a Child calls.
type Hooks struct {
	// Confirm is called before each deletion and each write of an index, and forbids it by returning an error. If
	// Confirm is nil, the child can delete nothing and write no index.
	Confirm func(context.Context) error
	// Progress is called every second with the progress of a backup or a check. It may be nil.
	Progress func(repository.Progress)
	// OnTraffic is called every second with the child's traffic since the last call. It may be nil.
	OnTraffic func(repository.Traffic)
	// Log gets the panics of the leader's handlers for calls of the child. Jobs sets it.
	Log *slog.Logger
}

// Child is the leader's handle of a child. It is safe for concurrent use. Its methods are those of
// repository.Repository. They take no context, because the context that was passed to Attach cancels them all.
type Child struct {
	end       *wire.Endpoint
	life      context.Context // ends with the child; its cause is the error of all calls that are interrupted
	kill      context.CancelCauseFunc
	snapshots sourceTable
	catalog   atomic.Pointer[io.PipeReader] // of the run that is being saved
	onTraffic func(repository.Traffic)
	work      panicguard.Group

	callsOut atomic.Int64 // how many calls to the child are under way
	callsIn  atomic.Int64 // how many calls of the child are under way
}

// Attach returns the handle of the child process at the other end of conn. Closing conn must kill that process. The
// handle closes conn when ctx ends, when the child hangs, and at the latest in Close, which must be called.
func Attach(ctx context.Context, conn io.ReadWriteCloser, hooks Hooks) *Child {
	c := &Child{onTraffic: hooks.OnTraffic}
	c.life, c.kill = context.WithCancelCause(ctx)
	h := wire.Handlers{}
	c.snapshots.addHandlers(h)
	wire.HandleFetch(h, callReadCatalog, c.readCatalog)
	wire.Handle(h, callConfirm, func(ctx context.Context, _ none) (none, error) {
		if hooks.Confirm == nil {
			return none{}, repository.ErrReadOnly
		}
		return none{}, hooks.Confirm(ctx)
	})
	c.end = wire.Open(conn, h.PanicGuarded(cmp.Or(hooks.Log, slog.New(slog.DiscardHandler))).Counted(&c.callsIn))
	c.work.Go(func() {
		select {
		case <-c.life.Done():
		case <-c.end.Done():
			c.kill(ErrDied)
		}
		c.end.Close()
	})
	c.work.Go(func() { c.watch(hooks.Progress) })
	return c
}

// Close kills the child. It waits until all snapshot reads on the child's behalf have returned, but not until the
// process has exited.
func (c *Child) Close() {
	c.kill(context.Canceled)
	defer c.end.Wait()
	c.work.Wait()
}

// Life returns a context that ends with the child. Its cause is the reason.
func (c *Child) Life() context.Context { return c.life }

// watch polls the child's heartbeat until the child ends, and kills a child that does not respond or has stalled.
func (c *Child) watch(progress func(repository.Progress)) {
	defer c.kill(panicguard.ErrPanic) // has an effect only after a panic: a normal return has set a cause
	w := watchdog{at: time.Now()}
	for {
		silent := time.AfterFunc(heartbeatTimeout, func() { c.kill(repository.ErrHangs) })
		p, err := c.heartbeat()
		silent.Stop()
		if err != nil {
			c.kill(c.explain(err))
			return
		}
		if progress != nil {
			progress(p.Progress)
		}
		if w.isStalled(time.Now(), p, c.callsOut.Load() == 0 || c.callsIn.Load() > 0) {
			c.kill(repository.ErrHangs)
		}
		if !await.Sleep(c.life, heartbeatInterval) {
			return
		}
	}
}

func (c *Child) heartbeat() (heartbeat, error) {
	p, err := wire.Call(c.end, callHeartbeat, none{})
	if err == nil && c.onTraffic != nil {
		c.onTraffic(p.Traffic)
	}
	return p, err
}

// FlushTraffic reports the pending traffic to Hooks.OnTraffic at once. It does nothing if the child has ended.
func (c *Child) FlushTraffic() { _, _ = c.heartbeat() }

// explain replaces the error of an interrupted call by the reason why the child has ended.
func (c *Child) explain(err error) error {
	if errors.Is(err, wire.ErrClosed) {
		c.kill(ErrDied) // if the child was killed already, the earlier cause is kept
		return context.Cause(c.life)
	}
	return err
}

// beginCall counts a call to the child. The function that it returns ends the call, and explains its error.
func (c *Child) beginCall() func(*error) {
	c.callsOut.Add(1)
	return func(err *error) {
		c.callsOut.Add(-1)
		*err = c.explain(*err)
	}
}

// call calls a method of the child.
func call[In, Out any](c *Child, m wire.Method[In, Out], in In) (_ Out, err error) {
	defer c.beginCall()(&err)
	return wire.Call(c.end, m, in)
}

// callNoResult calls a method of the child that returns only an error.
func callNoResult[In any](c *Child, m wire.Method[In, none], in In) error {
	_, err := call(c, m, in)
	return err
}

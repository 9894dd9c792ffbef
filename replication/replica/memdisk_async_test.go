package replica

import (
	"errors"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// seededOrder runs concurrent code one event at a time. It waits until all goroutines are blocked, and then chooses by
// a seed which event happens next: a command arrives, a request of the disk goes on, or a step of the event loop runs.
// It implements vfs.Loop. Outside the method run, each event happens at once.
type seededOrder struct {
	wake chan struct{} // tells run that there is an event, or that a command has ended

	mu        sync.Mutex // guards the fields below
	rnd       *sim.Rand
	isRunning bool
	events    []func() // none of them blocks
}

func newSeededOrder(seed uint64) *seededOrder {
	return &seededOrder{wake: make(chan struct{}, 1), rnd: sim.NewRand(seed + 3)}
}

// repeatably lets the goroutines of a test take turns on one thread, so that a seed leads to the same order each time.
// The verdict of a crash test holds for every order.
func repeatably(t *testing.T) {
	was := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(was) })
}

// run lets commands arrive at a session in any order, and returns when all are answered and no event is left.
func (o *seededOrder) run(s peer.Session, calls []*peer.Call) {
	var open atomic.Int32
	open.Store(int32(len(calls)))

	o.mu.Lock()
	o.isRunning = true
	o.mu.Unlock()

	for _, c := range calls {
		done := c.Done
		c.Done = func(c *peer.Call) {
			done(c)
			open.Add(-1)
			o.notify()
		}
		o.Later(func() { s.Submit(c) })
	}

	for {
		awaitOtherGoroutines()

		event, isOver := o.next(open.Load() == 0)
		switch {
		case isOver:
			return
		case event != nil:
			event()
		default:
			<-o.wake
		}
	}
}

// next takes one of the events, or returns nil.
func (o *seededOrder) next(isAnswered bool) (event func(), isOver bool) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if len(o.events) == 0 {
		o.isRunning = !isAnswered
		return nil, isAnswered
	}

	i := o.rnd.Intn(len(o.events))
	if o.rnd.Chance(0.5) { // so some events wait for a long time
		i = len(o.events) - 1
	}
	event = o.events[i]
	o.events = slices.Delete(o.events, i, i+1)

	return event, false
}

// awaitOtherGoroutines yields until no other goroutine can run. If it returns too early, only the order changes.
func awaitOtherGoroutines() {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for range 100 {
		runtime.Gosched()

		metrics.Read(runnable)
		if runnable[0].Value.Uint64() == 0 {
			return
		}
	}
}

func (o *seededOrder) notify() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

func (o *seededOrder) add(event func()) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if !o.isRunning {
		event()
		return
	}

	o.events = append(o.events, event)
	o.notify()
}

func (o *seededOrder) awaitTurn() {
	turn := make(chan struct{})
	o.add(func() { close(turn) })
	<-turn
}

func (o *seededOrder) chance(p float64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	return o.rnd.Chance(p)
}

func (o *seededOrder) Later(step func())      { o.add(func() { go step() }) }
func (o *seededOrder) YieldThread()           {}
func (o *seededOrder) Submit(*ioloop.Request) { panic("a memFile makes no requests of the kernel") }

// The following methods implement vfs.AsyncFile.

func (f *memFile) Name() string                 { return f.path }
func (f *memFile) IsDirect([]byte) bool         { return f.grain >= 512 }
func (f *memFile) Disks() (vfs.DiskSet, uint64) { return f.d.on, f.since }
func (f *memFile) Window() *groupcommit.Window  { return nil }
func (f *memFile) Prefetch(off, n int64)        {}

func (f *memFile) ReadCached(b []byte, off int64) error {
	if f.d.order.chance(0.2) {
		return vfs.ErrNotCached
	}

	return f.ReadAt(b, off)
}

func (f *memFile) StartRead(loop vfs.Loop, r *ioloop.Request, b []byte, off int64) {
	f.start(loop, r, len(b), func() error { return f.ReadAt(b, off) })
}

func (f *memFile) StartWrite(loop vfs.Loop, r *ioloop.Request, b []byte, off int64) {
	f.start(loop, r, len(b), func() error { return f.WriteAt(b, off) })
}

func (f *memFile) StartFlush(loop vfs.Loop, r *ioloop.Request) { f.start(loop, r, 0, f.flushOwn) }

// start carries out a request for n bytes as the kernel does, which refuses some. The requests of a dead machine are
// refused, too, so that their repetition gets errCrashed.
func (f *memFile) start(loop vfs.Loop, r *ioloop.Request, n int, do func() error) {
	go func() {
		r.Result = ioloop.Refused
		if !f.d.order.chance(0.1) {
			if err := do(); err == nil {
				r.Result = int64(n)
			} else if errno, ok := errors.AsType[syscall.Errno](err); ok {
				r.Result = -int64(errno)
			}
		}

		loop.Later(r.Done)
	}()
}

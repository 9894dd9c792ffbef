package replica

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/aio"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/ioloop/looptest"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// heldKernel is the real kernel under a loop, but a test decides when each request ends, and how. Unless isWatched is
// set, no watchman looks at the loop. So a step that waits makes the test fail.
type heldKernel struct {
	ioloop.Kernel
	first     func()                  // is called before the first step of the commands; may be nil
	before    func()                  // is called before the first request is submitted; may be nil
	within    func(*aio.Request)      // is called before each one; may be nil
	refuses   func(*aio.Request) bool // may be nil
	isWatched bool
	loop      *ioloop.Loop
	ring      func()
	answers   []chan struct{} // closed when the call with the same index was answered
	calls     []*peer.Call

	mu     sync.Mutex
	taken  []*heldRequest // the real kernel has ended them
	ended  []aio.Event    // what Reap returns next
	isOpen bool           // requests end by themselves
}

type heldRequest struct {
	aio.Event
	call     int // the index of its call, aFlush or aLogWrite
	hasEnded bool
}

const (
	aFlush    = -1
	aLogWrite = -2 // a write of the checksum log
)

func (k *heldKernel) Submit(list []*aio.Request) (int, syscall.Errno) {
	if before := k.before; before != nil {
		k.before = nil
		before()
	}
	if k.within != nil {
		k.within(list[0])
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.refuses != nil && k.refuses(list[0]) {
		return 0, syscall.EAGAIN
	}
	taken, errno := k.Kernel.Submit(list[:1])
	for n := len(k.taken) + taken; len(k.taken) < n; {
		for _, e := range k.Kernel.Reap(1, make([]aio.Event, 1), time.Second) {
			call := slices.IndexFunc(k.calls, func(c *peer.Call) bool { return list[0].Uses(c.Data) })
			if call < 0 && !list[0].Uses(nil) {
				call = aLogWrite
			}
			if k.taken = append(k.taken, &heldRequest{Event: e, call: call}); k.isOpen {
				k.endLocked(n - 1)
			}
		}
	}
	return taken, errno
}

func (k *heldKernel) Reap(int, []aio.Event, time.Duration) (ended []aio.Event) {
	k.mu.Lock()
	defer k.mu.Unlock()
	ended, k.ended = k.ended, nil
	return ended
}

// arrive lets commands arrive together at a loop that has k as its kernel. Other commands go to workers.
func (p *proved) arrive(k *heldKernel, list []peer.Command) *heldKernel {
	cfg := ioloop.Config{Loops: 1, Kernel: func(real ioloop.Kernel, ring func()) ioloop.Kernel {
		k.Kernel, k.ring = real, ring
		return k
	}}
	if !k.isWatched {
		cfg.StepTimeout = time.Hour
	}
	loops := looptest.Start(p.t, cfg)
	p.t.Cleanup(func() {
		k.endAll()
		for _, answered := range k.answers {
			<-answered
		}
	})
	for _, c := range list {
		answered := make(chan struct{})
		k.calls = append(k.calls, &peer.Call{Command: c, Done: func(*peer.Call) { close(answered) }})
		k.answers = append(k.answers, answered)
	}
	submit := func() {
		p.node.cfg.Loops = loops
		for _, c := range k.calls {
			p.s.Submit(c)
		}
		p.node.cfg.Loops = nil
	}
	if k.loop = loops.For(0); k.isWatched {
		submit()
		return k
	}
	// Workers wait until all commands have begun. Otherwise one with a command that has fallen back could take a lock
	// that the next command needs.
	w, resumed := p.node.pools[0].work, make(chan struct{})
	await.Within(p.t.Context(), time.Minute, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.idle != w.count {
			return false
		}
		w.idle, w.limit = 0, 0
		return true
	})
	k.step(func() {
		if submit(); k.first != nil {
			k.first()
		}
		k.loop.Later(func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			jobs := w.waiting[w.head:]
			w.idle, w.limit, w.waiting, w.head = w.count, maxWorkers, nil, 0
			for _, j := range jobs {
				w.push(j)
			}
			close(resumed)
		})
	})
	<-resumed
	return k
}

// step calls f on the loop.
func (k *heldKernel) step(f func()) {
	done := make(chan struct{})
	k.loop.Later(func() { f(); close(done) })
	<-done
}

// expect waits until the loop has nothing to do, and checks which requests the kernel has got since the beginning.
func (k *heldKernel) expect(t *testing.T, want ...int) {
	t.Helper()
	var calls []int
	look := func() bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		calls = nil
		for _, r := range k.taken {
			calls = append(calls, r.call)
		}
		return len(calls) >= len(want) && len(k.ended) == 0
	}
	await.Within(t.Context(), time.Minute, look)
	for range 5 { // No chain of steps is longer.
		k.step(func() {})
	}
	if look(); !slices.Equal(calls, want) {
		t.Fatalf("the kernel got the requests %v, not %v", calls, want)
	}
}

// end lets the request end that the kernel has taken as number i.
func (k *heldKernel) end(i int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.endLocked(i)
}

func (k *heldKernel) endLocked(i int) {
	if r := k.taken[i]; !r.hasEnded {
		r.hasEnded, k.ended = true, append(k.ended, r.Event)
		k.ring()
	}
}

// endAll lets all requests end, also future ones.
func (k *heldKernel) endAll() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isOpen = true
	for i := range k.taken {
		k.endLocked(i)
	}
}

// waits checks that call number i has no response yet.
func (k *heldKernel) waits(t *testing.T, i int) {
	t.Helper()
	select {
	case <-k.answers[i]:
		t.Errorf("command %d was answered too early", i)
	default:
	}
}

// has waits for the response to call number i, and compares it with the same range of all.
func (k *heldKernel) has(t *testing.T, i int, all []byte) {
	t.Helper()
	<-k.answers[i]
	if c := k.calls[i]; c.Err != nil || !bytes.Equal(c.Data, all[c.Off:][:c.Len]) {
		t.Errorf("read %d at %d has other bytes, or fails: %v", i, c.Off, c.Err)
	}
}

// allHave does that for all calls.
func (k *heldKernel) allHave(t *testing.T, all []byte) {
	t.Helper()
	for i := range k.calls {
		k.has(t, i, all)
	}
}

// fails waits for the response to call number i, which must be an error.
func (k *heldKernel) fails(t *testing.T, i int, want error) {
	t.Helper()
	<-k.answers[i]
	if err := k.calls[i].Err; !errors.Is(err, want) {
		t.Errorf("command %d: %v, not %v", i, err, want)
	}
}

// readable returns a replica whose first 512 KiB were written, and these bytes. It skips the test if the file system
// allows no fast-path commands.
func readable(t *testing.T, p *proved) (withSnapshots, []byte) {
	all := random(512 << 10)
	p.write(0, all)
	r := p.node.pools[0].find(p.spec.Volume)
	if r.noFastPath.Load() || errors.Is(r.sums.Peek(0, make([]uint32, 1), nil), errors.ErrUnsupported) {
		t.Skip("no asynchronous I/O on this file system")
	}
	return withSnapshots{p}, all
}

package poolfs

import (
	"errors"
	"sync"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/sim"
)

var errGone = errors.New("the machine is gone")

// simDevice is a device in memory. A crash loses any of the sectors that were not flushed. A discarded range reads as
// garbage.
type simDevice struct {
	mu    sync.Mutex
	f     *sim.File
	cache sim.Cache // of f
	rnd   *sim.Rand
	grain int
	steps int
	stop  int // the step before which the machine dies; 0: it never does
	// fails makes a step fail. It gets "flush", "write" or "zero".
	fails func(what string) bool
	// skip plants a bug: a step for which it returns true does nothing, and succeeds.
	skip func(what string) bool
	lazy bool // plants a bug: no flush makes durable what was written through the cache
	// hold is called before each read, without mu, and may wait.
	hold   func()
	read   func(off int64, n int) // is told of each read
	hidden int64                  // how many bytes at the end of f the device does not have yet
}

func newSimDevice(seed uint64, size int64) *simDevice {
	f := sim.NewFile(size)
	return &simDevice{f: f, cache: sim.Cache{File: f}, rnd: sim.NewRand(seed), grain: 512}
}

func (d *simDevice) step(what string) (skip bool, err error) {
	if d.stop != 0 && d.steps >= d.stop-1 {
		d.steps = d.stop
		return false, errGone
	}
	d.steps++
	if d.fails != nil && d.fails(what) {
		return false, syscall.EIO
	}
	return d.skip != nil && d.skip(what), nil
}

func (d *simDevice) in(off, n int64, cached bool) error {
	if off < 0 || off+n > d.f.Size()-d.hidden || !cached && (off%int64(d.grain) != 0 || n%int64(d.grain) != 0) {
		return syscall.EINVAL
	}
	if d.stop != 0 && d.steps >= d.stop {
		return errGone
	}
	return nil
}

func (d *simDevice) ReadAt(b []byte, off int64, cached bool) error {
	if d.hold != nil {
		d.hold()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.in(off, int64(len(b)), cached); err != nil {
		return err
	}
	if d.read != nil {
		d.read(off, len(b))
	}
	d.f.ReadInto(b, off)
	return nil
}

func (d *simDevice) change(what string, off, n int64, cached bool, fn func()) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.in(off, n, cached); err != nil {
		return err
	}
	if skip, err := d.step(what); err != nil || skip {
		return err
	}
	fn()
	d.cache.Wrote(off, n, cached)
	return nil
}

func (d *simDevice) WriteAt(b []byte, off int64, cached bool) error {
	return d.change("write", off, int64(len(b)), cached, func() { d.f.Write(off, b) })
}

func (d *simDevice) Zero(off, n int64) error {
	return d.change("zero", off, n, false, func() { d.f.Zero(off, n) })
}

func (d *simDevice) Discard(off, n int64) error {
	return d.change("discard", off, n, false, func() {
		b := make([]byte, n)
		for i := range b {
			b[i] = 0xdd
		}
		d.f.Write(off, b)
	})
}

func (d *simDevice) Drop(off, n int64) error { return nil }

func (d *simDevice) Flush(cached bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	skip, err := d.step("flush")
	if skip || errors.Is(err, errGone) {
		return err
	}
	fl := d.cache.Flush(cached && !d.lazy)
	if err != nil {
		fl.Failed(d.rnd)
		d.f.Reload(0, d.f.Size())
		return err
	}
	fl.Done()
	return nil
}

func (d *simDevice) Size() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.f.Size() - d.hidden
}

func (d *simDevice) Grain() int { return d.grain }

// crash loses power, or only kills the process.
func (d *simDevice) crash(power bool) {
	if power {
		// Often keep whole blocks. If every sector were kept or lost by itself, a batch of the log would hardly ever
		// survive while other data is lost.
		whole := []float64{0, 0.5, 0.9}[d.rnd.Intn(3)]
		for off := int64(0); off < d.f.Size() && whole > 0; off += blockSize {
			if d.rnd.Chance(whole) {
				d.f.FlushRange(off, blockSize).Done()
			}
		}
		d.f.Crash(d.rnd, nil)
	}
	d.steps, d.stop = 0, 0
}

package blockwriter

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
)

const blockSize = 4096

// volatileDevice counts flushes, and can report that it has lost writes.
type volatileDevice struct {
	*blocktest.Memory
	losses  uint64
	flushes int
}

func newDevice() *volatileDevice {
	return &volatileDevice{Memory: blocktest.NewMemory(1<<20, blockSize)}
}

func (d *volatileDevice) Geometry() block.Geometry {
	g := d.Memory.Geometry()
	g.Losses = d.losses

	return g
}

func (d *volatileDevice) Submit(r *block.Request) {
	if r.Op == block.Flush {
		d.flushes++
	}

	d.Memory.Submit(r)
}

func writeOfBlock(number int) *block.Request {
	return &block.Request{Op: block.Write, Off: int64(number) * blockSize, Len: blockSize, Data: block.Get(blockSize)}
}

func TestCheckpointFlushesAfterTheStartedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		device := newDevice()
		w := New(device, nil)
		device.Hold()

		ended := make(chan error, 1)
		go func() {
			for number := range maxStarted + 1 {
				_ = w.Start(writeOfBlock(number)) // The checkpoint has the error.
			}
			ended <- w.Checkpoint()
		}()

		synctest.Wait()
		if held := device.Held(); held != maxStarted || device.flushes != 0 {
			t.Errorf("got %d requests in flight and %d flushes, want %d and none", held, device.flushes, maxStarted)
		}

		device.Release()
		if err := <-ended; err != nil || device.Writes() != maxStarted+1 || device.flushes != 1 {
			t.Errorf("got %v after %d writes and %d flushes, want a checkpoint after %d writes and one flush", err,
				device.Writes(), device.flushes, maxStarted+1)
		}
	})
}

func TestNoCheckpointFollowsAFailedRequest(t *testing.T) {
	ways := map[string]func(*Writer){
		"Do":         func(w *Writer) { _ = w.Do(writeOfBlock(0)) },
		"Start":      func(w *Writer) { _ = w.Start(writeOfBlock(0)) },
		"Checkpoint": func(w *Writer) { _ = w.Checkpoint() },
	}

	for name, submit := range ways {
		device := newDevice()
		w := New(device, nil)

		device.Fail(func(*block.Request) error { return block.ErrNoSpace })
		submit(w)
		device.Fail(nil)

		if err := w.Checkpoint(); !errors.Is(err, block.ErrNoSpace) {
			t.Errorf("after a failed request of %s the checkpoint returned %v, want that request's error", name, err)
		}
	}
}

func TestNoCheckpointFollowsLostWrites(t *testing.T) {
	device := newDevice()
	device.losses = 3
	w := New(device, nil)

	if err := w.Checkpoint(); err != nil {
		t.Fatalf("got %v, want that losses before the copy do not count", err)
	}

	device.losses++
	for range 2 {
		if err := w.Checkpoint(); !errors.Is(err, ErrLostWrites) {
			t.Errorf("got %v, want ErrLostWrites", err)
		}
	}
}

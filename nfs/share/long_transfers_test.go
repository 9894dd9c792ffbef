package share

import (
	"bytes"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// hangingDisk uses all the freedom that requests give it.
type hangingDisk struct {
	block.Device
	t *testing.T

	retained, exchanged atomic.Int64 // bytes
}

func (d *hangingDisk) Submit(r *block.Request) {
	if r.MayRetain {
		d.retained.Add(r.Len)
		r.Retained = true
		if !block.Aligned(r.Data) {
			d.t.Error("the disk may use memory that is not aligned, want a copy")
		}
	}

	if r.MayExchange {
		d.exchanged.Add(r.Len)
		copy(r.Data, bytes.Repeat([]byte{0xbd}, len(r.Data)))
		r.Data = block.Get(len(r.Data))
	}

	d.Device.Submit(r)
}

func newShareOnHangingDisk(t *testing.T) (*world, *Share, nfs.Ref, *hangingDisk) {
	w := newWorld(t, 256<<20, 1)
	w.epoch, w.dead = 1, false
	disk := &hangingDisk{Device: handle{w, 1}, t: t}

	s := newVast(0).openWith(t, func(cfg *Config) { cfg.Device, cfg.Catalog = disk, handle{w, 1} })
	t.Cleanup(func() { s.Close(nil) })

	return w, s, heldShare{Share: s, t: t, client: newClient(1)}.store("f", 0), disk
}

func TestLongTransfersAreNotCopied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, f, disk := newShareOnHangingDisk(t)
		data := block.Get(nfs3.MaxIO)
		copy(data, nonZero(nfs3.MaxIO))

		write(t, s, f, 0, data)
		read(t, s, f, 0, nfs3.MaxIO)
		if n := disk.retained.Load() + disk.exchanged.Load(); n > 0 {
			t.Errorf("the disk has got %d bytes of callers that keep their memory, want none", n)
		}

		_, isRetained, err := s.WriteZeroCopy(t.Context(), f, 0, data, nfs3.FileSync)
		if err != nil || !isRetained {
			t.Errorf("got %v, retained: %v; want the write's memory to be retained", err, isRetained)
		}

		_, got, err := s.ReadZeroCopy(t.Context(), f, 0, block.Get(nfs3.MaxIO))
		if err != nil || !bytes.Equal(got, data) || disk.exchanged.Load() != nfs3.MaxIO {
			t.Errorf("got %v, and %d exchanged bytes; want the data in the disk's buffer", err, disk.exchanged.Load())
		}
	})
}

func TestFailedWriteReportsItsRetainedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, f, _ := newShareOnHangingDisk(t)
		data := block.Get(4096)
		copy(data, nonZero(4096))

		w.mu.Lock()
		w.failIn = 1
		w.mu.Unlock()

		if _, isRetained, err := s.WriteZeroCopy(t.Context(), f, 0, data, nfs3.FileSync); err == nil || !isRetained {
			t.Errorf("got %v, retained: %v; want an error, and retained memory", err, isRetained)
		}
	})
}

func TestZeroCopyTransfersOfAnyShapeKeepTheData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, f, _ := newShareOnHangingDisk(t)
		random, source := rand.New(rand.NewPCG(1, 1)), rand.NewChaCha8([32]byte{})
		model, size := make([]byte, 16<<20), 0

		randomRange := func() (off, n int) {
			grain := []int{1, 512, 4096}[random.IntN(3)]
			return random.IntN(15<<20) / grain * grain, random.IntN(4096<<random.IntN(9)) / grain * grain
		}

		for range 200 {
			off, n := randomRange()
			data := block.Get(n)
			source.Read(data)
			if _, _, err := s.WriteZeroCopy(t.Context(), f, uint64(off), data, nfs3.FileSync); err != nil {
				t.Fatal(err)
			}
			if copy(model[off:], data) > 0 {
				size = max(size, off+n)
			}

			off, n = randomRange()
			r, got, err := s.ReadZeroCopy(t.Context(), f, uint64(off), block.Get(n))
			if err != nil || !bytes.Equal(got[:r.N], model[min(off, size):min(off+n, size)]) {
				t.Fatalf("reading %d bytes at %d: got %v or other bytes, want those that were written", n, off, err)
			}
		}
	})
}

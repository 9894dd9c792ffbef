package poolfs

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"
)

// countingDevice counts the requests to a large device. It stores only the log, in a sparse file.
type countingDevice struct {
	log  *os.File
	l    Layout
	size int64

	mu        sync.Mutex
	unflushed int64 // bytes of the log that were written since the last flush
	longest   int64 // the highest value of unflushed
	zeroed    int64 // bytes
	discards  int
	drops     int
}

func (d *countingDevice) count(fn func()) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	fn()
	return nil
}

func (d *countingDevice) isData(off int64) bool { return off >= d.l.Data && off < d.l.size() }

func (d *countingDevice) ReadAt(b []byte, off int64, _ bool) error {
	if clear(b); !d.isData(off) {
		_, _ = d.log.ReadAt(b, off) // beyond its end the file reads as zeros
	}
	return nil
}

func (d *countingDevice) WriteAt(b []byte, off int64, _ bool) error {
	if d.isData(off) {
		return nil
	}
	_, err := d.log.WriteAt(b, off)
	return errors.Join(err, d.count(func() { d.unflushed += int64(len(b)); d.longest = max(d.longest, d.unflushed) }))
}

func (d *countingDevice) Zero(_, n int64) error    { return d.count(func() { d.zeroed += n }) }
func (d *countingDevice) Discard(_, _ int64) error { return d.count(func() { d.discards++ }) }
func (d *countingDevice) Drop(_, _ int64) error    { return d.count(func() { d.drops++ }) }
func (d *countingDevice) Flush(bool) error         { return d.count(func() { d.unflushed = 0 }) }
func (d *countingDevice) Size() int64              { return d.size }
func (d *countingDevice) Grain() int               { return sectorSize }

func countedPool(t testing.TB, size int64, inline bool) (*countingDevice, *FS) {
	l, err := StandardLayout(size)
	ok(t, err)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	ok(t, err)
	t.Cleanup(func() { log.Close() })
	d := &countingDevice{log: log, l: l, size: size}
	ok(t, Format(d, l, Options{}))
	fs, err := Open(d, Options{Inline: inline})
	ok(t, err)
	return d, fs
}

// agedPool returns a device that the files /0 to /3 have filled with runs of one unit, except for 1 GiB.
func agedPool(t testing.TB, size int64) *countingDevice {
	d, fs := countedPool(t, size, true)
	names := []string{"/0", "/1", "/2", "/3"}
	for _, name := range names {
		ok(t, fs.Create(name, size/2, false))
	}
	ok(t, errors.Join(fs.Age(names, 1<<30), fs.Close()))
	return d
}

// allocatedBy returns how many bytes of memory fn allocates, and how many more are in use afterwards.
func allocatedBy(fn func()) (all, kept int64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC() // only the second collection empties the pools of buffers
	runtime.ReadMemStats(&before)
	fn()
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc), int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

// churn allocates and frees a unit, with a flush after each, until the log has gone on in its other area.
func churn(t testing.TB, f *File) {
	b := make([]byte, sectorSize)
	for area := f.fs.areas.area; f.fs.areas.area == area; {
		ok(t, errors.Join(f.Zero(0, mib), f.Flush(), f.WriteAt(b, 0), f.Flush()))
	}
}

// TestLargePool counts the memory and the work of a full pool of 1 TiB with runs of one unit, whose checkpoint has
// 18 MiB.
func TestLargePool(t *testing.T) {
	const size = 1 << 40
	d := agedPool(t, size)
	var fs *FS
	var err error
	if _, kept := allocatedBy(func() { fs, err = Open(d, Options{Inline: true}) }); err != nil || kept > 5*mib {
		t.Fatalf("the pool keeps %d bytes: %v", kept, err)
	}
	if fs.st.runs != int(fs.st.units) || fs.st.units < size/mib*99/100 {
		t.Fatalf("%d units are in %d runs", fs.st.units, fs.st.runs)
	}
	var f *File
	d.drops = 0
	if all, _ := allocatedBy(func() { f, err = fs.Open("/0", 1) }); err != nil || all > mib ||
		d.drops > maxDroppedRuns {
		t.Fatalf("opening a file takes %d bytes and %d calls: %v", all, d.drops, err)
	}

	// The lock is held for the snapshot alone, which copies 8 bytes for each page.
	if all, _ := allocatedBy(func() { fs.st.snapshot() }); all > 16<<10 {
		t.Errorf("a snapshot takes %d bytes", all)
	}
	for _, cause := range []func(){
		func() { churn(t, f) },
		func() { ok(t, fs.Checkpoint()) },
		func() { d.size += 1 << 30; ok(t, fs.Grow()) },
	} {
		before := fs.areas.number
		d.longest = 0
		if cause(); fs.areas.number != before+1 || d.longest > mib+3*blockSize {
			t.Errorf("%d checkpoints; a flush waits for %d bytes", fs.areas.number-before, d.longest)
		}
	}
	d.longest = 0
	for unit := range int64(100_000) { // their ops would not fit into one batch
		ok(t, f.Zero(unit*mib, mib))
	}
	if ok(t, f.Flush()); d.longest > mib {
		t.Errorf("after many holes, a flush waits for %d bytes", d.longest)
	}

	all, _ := allocatedBy(func() { ok(t, errors.Join(fs.RemoveAll("/1"), f.Zero(0, size/2))) })
	if all > 64<<10 {
		t.Errorf("removing one file and punching another takes %d bytes", all)
	}
	d.discards = 0
	g := created(t, fs, "/new", size)
	for unit := range int64(lowZeroed + refill) {
		before := d.discards
		if ok(t, g.WriteAt(make([]byte, sectorSize), 2*unit*mib)); d.discards-before > discardStep {
			t.Fatalf("a write waits for %d discards", d.discards-before)
		}
	}
	if d.discards == 0 {
		t.Error("nothing is discarded")
	}
	ok(t, fs.consistent())
}

// TestMemoryOfRuns: files that were written in order, and thin files, take little memory.
func TestMemoryOfRuns(t *testing.T) {
	for name, run := range map[string]func(i uint32) op{
		"1 TiB in runs of 64":        func(i uint32) op { return op{unit: 64 * i, at: 128 * i, count: 64} },
		"a unit in each GiB, 16 TiB": func(i uint32) op { return op{unit: 1024 * i, at: i, count: 1} },
	} {
		l, err := StandardLayout(4 << 40)
		s := newMetadata(l)
		ok(t, errors.Join(err, s.create(op{id: 2, parent: rootID, name: "f", size: 16 << 40})))
		_, kept := allocatedBy(func() {
			for i := range uint32(1 << 14) {
				ok(t, s.mapUnits(s.nodes[2], run(i)))
			}
		})
		perTiB := kept * 1024 / int64(len(s.nodes[2].pages))
		if t.Logf("%s: %d KiB for each TiB of the file", name, perTiB>>10); perTiB > 512<<10 {
			t.Error("that is too much")
		}
	}
}

// BenchmarkFullPool measures a full pool of 16 TB with runs of one unit. The figures in ms are for work under the lock.
func BenchmarkFullPool(b *testing.B) {
	const size = 16_000_000_000_000 / mib * mib
	d := agedPool(b, size)
	for b.Loop() {
		var fs *FS
		var err error
		_, kept := allocatedBy(func() { fs, err = Open(d, Options{Inline: true}) })
		ok(b, err)
		b.ReportMetric(float64(kept)/mib/(float64(size)/(1<<40)), "MiB/TiB")
		f, err := fs.Open("/0", sectorSize)
		ok(b, err)
		timed := func(fn func()) float64 {
			began := time.Now()
			fn()
			return time.Since(began).Seconds() * 1000
		}
		b.ReportMetric(timed(func() { fs.st.snapshot() }), "snapshot-ms")
		b.ReportMetric(timed(func() { _, err = f.Extents(0, size/2, 1<<16) }), "extents-ms")
		d.longest, fs.log.request = 0, &checkpointRequest{}
		runs, longest := 0, 0.0
		for ; fs.log.request != nil; runs++ {
			longest = max(longest, timed(func() { ok(b, errors.Join(err, fs.Sync())) }))
		}
		b.ReportMetric(float64(runs), "runs")
		b.ReportMetric(longest, "longest-flush-ms")
		b.ReportMetric(float64(d.longest)/1024, "KiB/flush")
		b.ReportMetric(timed(func() { ok(b, fs.RemoveAll("/1")) }), "remove-ms")
	}
}

package poolfs

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/internal/disksignature"
	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// disk is a device with a real layout. Its directories count the changes that were durable, so a log that is out of
// date lacks some.
type disk struct {
	*simDevice
	t       *testing.T
	fs      *FS
	changes int
}

func newDisk(t *testing.T, seed uint64, size int64, layout func(int64) (Layout, error)) *disk {
	d := &disk{simDevice: newSimDevice(seed, size+64*mib), t: t}
	d.hidden, d.grain = 64*mib, []int{512, 4096}[seed%2]
	l, err := layout(size)
	ok(t, err)
	ok(t, Format(d, l, Options{}))
	d.reopen()
	return d
}

func (d *disk) change() error {
	err := errors.Join(d.fs.Mkdir(fmt.Sprint("/", d.changes)), d.fs.Sync())
	if err == nil {
		d.changes++
	}
	return err
}

func (d *disk) reopen() {
	d.t.Helper()
	fs, err := Open(d, Options{Inline: true})
	ok(d.t, err)
	names, _ := fs.List("/")
	if len(names) < d.changes || d.fs != nil && fs.l != d.fs.l {
		d.t.Fatalf("%d of %d changes are left, with the layout %+v", len(names), d.changes, fs.layout())
	}
	d.fs, d.changes = fs, len(names)
	ok(d.t, d.change())
}

func (d *disk) grow() error {
	d.enlarge(16 * mib)
	if err := d.fs.Repair(); err != nil {
		return err
	}
	return d.fs.Grow()
}

func (d *disk) erase(off, n int64) { d.f.Zero(off, n); d.f.Flush().Done() }

// eraseEnds does the worst that tools for partitions do without making one.
func (d *disk) eraseEnds() {
	_, tail := gpt.Table{Size: d.Size(), Sector: int64(d.grain)}.Encode()
	d.f.Write(d.Size()-gpt.Span, tail)
	d.erase(0, firstAreaOffset)
}

// TestRepairCrashPoints: the power fails before each step of the partitioning, of a growth and of a repair, or the step
// fails and the files are used further. Afterwards the disk also loses its ends, and nothing durable may be missing.
func TestRepairCrashPoints(t *testing.T) {
	nothing := func(*disk) error { return nil }
	partition := func(d *disk) error { return d.fs.Partition() }
	repair := func(d *disk) error { d.eraseEnds(); return d.fs.Repair() }
	for name, c := range map[string]struct {
		layout     func(int64) (Layout, error)
		before, do func(*disk) error
	}{
		"partition":            {WholeDiskLayout, nothing, partition},
		"grow with partition":  {WholeDiskLayout, partition, (*disk).grow},
		"repair the partition": {WholeDiskLayout, partition, repair},
		"repair before that":   {WholeDiskLayout, nothing, repair},
		"repair a plain pool":  {StandardLayout, nothing, repair},
		"repair a grown pool":  {StandardLayout, (*disk).grow, repair},
	} {
		t.Run(name, func(t *testing.T) {
			for step, done := 1, false; !done; step++ {
				for seed := range uint64(3) {
					d := newDisk(t, 3*uint64(step)+seed, nearFrom, c.layout)
					ok(t, errors.Join(c.before(d), d.change()))
					if at := d.steps + step; seed == 0 {
						d.fails = func(string) bool { return d.steps == at }
					} else {
						d.stop = at
					}
					done = c.do(d) == nil
					d.fails = nil
					_ = d.change() // it counts only if it succeeds
					d.f.Crash(d.rnd, nil)
					d.crash(false)
					d.reopen()
					d.eraseEnds()
					d.reopen()
					if steps := d.steps; d.fs.Repairs() != 1 || d.fs.Repair() != nil || d.steps != steps {
						t.Fatalf("step %d: Open has not finished the repair", step)
					}
				}
			}
		})
	}
}

// TestLostSuperblock: the layout of a device without a partition is found again, however often it has grown and
// whichever area has the log.
func TestLostSuperblock(t *testing.T) {
	for _, size := range []int64{16 * mib, largeDevice - 20*mib + 4096} {
		d := newDisk(t, 0, size, StandardLayout)
		for range 4 {
			for range 3 {
				want := d.fs.layout()
				d.eraseEnds()
				if d.reopen(); d.fs.layout() != want {
					t.Fatalf("%+v was found as %+v", want, d.fs.layout())
				}
			}
			ok(t, errors.Join(d.grow(), d.change()))
		}
	}
}

// TestFormerLog: a device that has grown still has its former log. If the current one is not at the end of the device,
// the device is refused.
func TestFormerLog(t *testing.T) {
	d := newDisk(t, 0, 16*mib, StandardLayout)
	ok(t, errors.Join(d.grow(), d.change(), d.fs.Checkpoint()))
	d.erase(0, firstAreaOffset)
	for range 8 {
		d.enlarge(mib)
		if l, err := Probe(d); !errors.Is(err, ErrCorrupt) {
			t.Errorf("with %d bytes: %+v, %v", d.Size(), l, err)
		}
	}
}

// TestForeignData: with any signature, or any unknown byte, nothing is written until an admin lets the data be erased.
func TestForeignData(t *testing.T) {
	for _, base := range []int64{0, firstAreaOffset} {
		d := newDisk(t, 0, nearFrom, WholeDiskLayout)
		if base != 0 {
			ok(t, d.fs.Partition())
		}
		try := func(name string, at int, text string) {
			b := make([]byte, firstAreaOffset)
			copy(b[at:], text)
			d.f.Write(base, b)
			steps := d.steps
			_, err := Open(d, Options{Inline: true})
			for _, err := range []error{err, d.fs.Repair()} {
				if !errors.Is(err, Overwritten{name}) || d.steps != steps {
					t.Fatalf("%s at %d: %v", name, base, err)
				}
			}
			if err := EraseForeignData(d, func(*FS, Overwritten) error { return errGone }); !errors.Is(err, errGone) ||
				!bytes.Equal(d.f.Read(base, firstAreaOffset), b) {
				t.Fatalf("%s was erased without consent: %v", name, err)
			}
			ok(t, EraseForeignData(d, func(*FS, Overwritten) error { return nil }))
			d.reopen()
		}
		for _, s := range disksignature.Systems {
			try(s.Name, s.At, s.Text)
		}
		try(unknownData, 0, "x")
		try(unknownData, firstAreaOffset-1, "x")
		if base != 0 {
			try(anotherPool, 0, magic)
		}
	}
}

// TestDiskLayouts: on disks of all sizes a pool loses little space to its partition, and stays inside it.
func TestDiskLayouts(t *testing.T) {
	for size := int64(nearFrom); size < 1<<50; size = 2*size + 512 {
		l, err := WholeDiskLayout(size)
		ok(t, err)
		next, can := l.partitioned()
		if !can || next.check() != nil || next.size() != gpt.End(size) || next.Data > size/100+8*mib+4*l.Area ||
			(next.Super == farSuper) != (size >= farFrom) {
			t.Errorf("%d bytes: %+v", size, next)
		}
	}
}

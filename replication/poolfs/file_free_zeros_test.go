package poolfs

import (
	"bytes"
	"testing"
	"testing/synctest"
)

// zeroedInHalves returns a file of two units. The first is allocated, and has only zeros.
func zeroedInHalves(t *testing.T) (*simDevice, *File) {
	d, fs := made(t, testSize, true)
	f := created(t, fs, "/f", 2*testUnit)

	ok(t, f.WriteAt(bytes.Repeat([]byte{1}, 2*testUnit), 0))
	ok(t, f.Zero(0, testUnit/2))
	ok(t, f.Zero(testUnit/2, testUnit/2))
	ok(t, f.Zero(testUnit, testUnit-512))

	return d, f
}

func expectFirstByte(t *testing.T, f *File, want byte) {
	t.Helper()
	got := make([]byte, 512)
	ok(t, f.ReadAt(got, 0))

	if got[0] != want {
		t.Errorf("the file begins with %d, want %d", got[0], want)
	}
}

func TestOnlyUnitsOfZerosAreFreed(t *testing.T) {
	_, f := zeroedInHalves(t)
	ok(t, f.FreeIfZero(512))
	ok(t, f.FreeIfZero(testUnit))

	if f.IsAllocated(0) || !f.IsAllocated(testUnit) {
		t.Errorf("the units are allocated: %t and %t, want only the second", f.IsAllocated(0), f.IsAllocated(testUnit))
	}
}

func TestWriteAfterCheckKeepsItsUnit(t *testing.T) {
	data := bytes.Repeat([]byte{7}, 512)
	for name, begin := range map[string]func(*simDevice, *File) (finish func()){
		"WriteAt": func(_ *simDevice, f *File) func() {
			ok(t, f.WriteAt(data, 0))
			return func() {}
		},
		"PinRange": func(d *simDevice, f *File) func() {
			p, _ := f.PinRange(0, 512)
			return func() {
				ok(t, d.WriteAt(data, p.Off, false))
				p.Release()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, f := zeroedInHalves(t)
			late := &lateWriteDevice{Device: f.fs.dev}
			f.fs.dev = late

			var finish func()
			late.afterRead = func() { finish = begin(d, f) }
			ok(t, f.FreeIfZero(0))
			finish()

			expectFirstByte(t, f, 7)
		})
	}
}

// lateWriteDevice calls a function once, when a read has got its bytes.
type lateWriteDevice struct {
	Device
	afterRead func()
}

func (d *lateWriteDevice) ReadAt(b []byte, off int64, cached bool) error {
	err := d.Device.ReadAt(b, off, cached)
	if call := d.afterRead; call != nil {
		d.afterRead = nil
		call()
	}

	return err
}

func TestWriteFromBeforeCheckKeepsItsUnit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, f := zeroedInHalves(t)
		p, _ := f.PinRange(0, 512)

		freed := make(chan error)
		go func() { freed <- f.FreeIfZero(0) }()
		synctest.Wait()

		ok(t, d.WriteAt(bytes.Repeat([]byte{7}, 512), p.Off, false))
		p.Release()
		ok(t, <-freed)

		expectFirstByte(t, f, 7)
	})
}

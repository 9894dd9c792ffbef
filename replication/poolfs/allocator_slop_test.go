package poolfs

import (
	"errors"
	"syscall"
	"testing"
)

func TestOnlyTakeSlopGetsTheLastUnits(t *testing.T) {
	for name, allocate := range map[string]func(f *File, off int64) bool{
		"writes":              func(f *File, off int64) bool { return f.WriteAt(make([]byte, 512), off) == nil },
		"new units in flight": func(f *File, off int64) bool { return f.TakeNewUnit(off) != nil },
	} {
		t.Run(name, func(t *testing.T) {
			_, fs := made(t, testSize, true)
			fs.opt.KeepSlop = true
			size, free := fs.Usage()

			data, taken := created(t, fs, "/data", size), int64(0)
			data.TakeNewUnit(0).Release()

			for allocate(data, taken) {
				taken += testUnit
			}
			if taken != free {
				t.Errorf("got %d bytes, want the %d that were reported as free", taken, free)
			}

			if err := fs.Create("/reserved", testUnit, true); !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("got %v for a preallocated file, want ENOSPC", err)
			}

			for _, path := range []string{"/first", "/second"} {
				log := created(t, fs, path, size)
				ok(t, log.TakeSlop(0, testUnit))
				ok(t, log.WriteAt(make([]byte, testUnit), 0))

				if allocate(log, testUnit) {
					t.Errorf("%s got a second unit, want only its first", path)
				}
			}
		})
	}
}

func TestFreedSpaceRefillsTheSlopFirst(t *testing.T) {
	_, fs := made(t, testSize, true)
	size, _ := fs.Usage()

	data := created(t, fs, "/data", size)
	ok(t, data.WriteAt(make([]byte, size), 0)) // as a release without slop space does

	fs.opt.KeepSlop = true
	ok(t, data.WriteAt(make([]byte, size), 0))

	slop := fs.slopUnits()
	for unit := range slop + 1 {
		ok(t, data.Zero(unit*testUnit, testUnit))

		want := max(0, unit+1-slop) * testUnit
		if _, free := fs.Usage(); free != want {
			t.Errorf("got %d free bytes after %d freed units, want %d", free, unit+1, want)
		}
	}
}

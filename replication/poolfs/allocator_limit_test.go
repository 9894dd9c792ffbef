package poolfs

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/poolspace"
)

func limitOfUnits(units int64) poolspace.Limit {
	return poolspace.Limit{LayerSize: testSize, MaxUsed: units * testUnit, Expires: time.Now().Add(time.Hour)}
}

func TestNoUnitIsTakenOrZeroedBeyondTheLimit(t *testing.T) {
	for name, allocate := range map[string]func(f *File, off int64) bool{
		"writes":              func(f *File, off int64) bool { return f.WriteAt(make([]byte, 512), off) == nil },
		"new units in flight": func(f *File, off int64) bool { return f.TakeNewUnit(off) != nil },
	} {
		t.Run(name, func(t *testing.T) {
			const limit = nearLimit + 50

			_, fs := made(t, testSize, false)
			fs.SetLimit(limitOfUnits(limit))
			data, taken := created(t, fs, "/data", testSize), int64(0)

			for allocate(data, taken*testUnit) {
				taken++
			}
			ok(t, fs.Close())

			if taken != limit {
				t.Errorf("got %d units, want the limit of %d", taken, limit)
			}
			if zeroed := len(fs.space.zeroed); name == "writes" && zeroed > 1 {
				t.Errorf("%d further units are zeroed, want at most 1", zeroed)
			}
		})
	}
}

func TestLimitAllowsOverwritesAndReuseAndExpires(t *testing.T) {
	_, fs := made(t, testSize, true)
	data, unit := created(t, fs, "/data", testSize), make([]byte, testUnit)

	limit := limitOfUnits(1)
	fs.SetLimit(limit)
	ok(t, data.WriteAt(unit, 0))
	ok(t, data.WriteAt(unit, 0))

	if err := data.WriteAt(unit, testUnit); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v for a unit beyond the limit, want ENOSPC", err)
	}

	ok(t, data.Zero(0, testUnit))
	ok(t, data.WriteAt(unit, testUnit))

	limit.Expires = time.Now()
	fs.SetLimit(limit)
	ok(t, data.WriteAt(unit, 0))
}

func TestThinDeviceGivesNoUnitWithoutZeros(t *testing.T) {
	for want, limit := range map[int]poolspace.Limit{0: limitOfUnits(2 * nearLimit), 1: {}} {
		_, fs := made(t, testSize, true)
		fs.SetLimit(limit)
		data := created(t, fs, "/data", testSize)

		ok(t, data.AllocateUnzeroed(testUnit/2, 3*testUnit))
		got, err := data.Extents(0, testSize, 9)
		ok(t, err)

		if wholeUnits := []Extent{{Off: testUnit, Len: 2 * testUnit}}; !slices.Equal(got, wholeUnits[:want]) {
			t.Errorf("with the limit %+v the file has %v, want %v", limit, got, wholeUnits[:want])
		}
	}
}

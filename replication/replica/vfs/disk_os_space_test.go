package vfs

import (
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/internal/poolspace"
)

func TestOtherFilesLowerOnlyTheSureSpaceWhileMeasuringIsSlow(t *testing.T) {
	const size, stale = 64 << 20, 1 << 40

	dir := t.TempDir()
	d := OSDisk{root: &poolRoot{path: dir}}
	d.SetLimits(DirectoryLimits{Bounds: poolspace.Bounds{Size: size}})

	space := func() DirectorySpace {
		s, err := d.Space(dir)
		if err != nil {
			t.Fatal(err)
		}

		return s
	}

	// The file system has lost much since the last measurement, and the next one does not end.
	d.root.measuring.Lock()
	own := *d.root.own.Load()
	own.free += stale
	d.root.own.Store(&own)

	if s := space(); s.Free < size*9/10 || s.RealFree != s.Free || s.SureFree != 0 {
		t.Errorf("expected an empty pool whose writes have to wait for the measurement, got %+v", s)
	}

	d.root.measuring.Unlock()
	if err := (OSDisk{}).Create(filepath.Join(dir, "data"), size, true); err != nil {
		t.Fatal(err)
	}

	d.AwaitMeasurement(size)
	if s := space(); s.Free != 0 || s.RealFree != 0 {
		t.Errorf("expected a full pool after its own files were measured, got %+v", s)
	}
}

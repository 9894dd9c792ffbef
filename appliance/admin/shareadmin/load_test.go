package shareadmin

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/nfs"
)

func TestScansForPathsTakeLittleOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache pathCache
		scans := 0

		for began := time.Now(); time.Since(began) < 100*time.Second; time.Sleep(time.Second) {
			cache.get(func() filePaths {
				scans++
				time.Sleep(time.Second)

				return nil
			})
		}

		if scans != 5 {
			t.Errorf("expected 5 scans of a second in 100 s, but got %d", scans)
		}
	})
}

func TestEachBusyFileGetsAName(t *testing.T) {
	load := nfs.ShareLoad{Over: 5 * time.Second,
		Files: []nfs.RankedLoad[uint64]{{Of: 7, Writes: 50}, {Of: nfs.SnapshotInodes}, {Of: 9}}}
	files := showLoad("images", load, map[uint64]string{7: "/vm1.raw"}).Files

	got, want := []string{files[0].File, files[1].File, files[2].File}, []string{"/vm1.raw", "/.snapshots", "(file 9)"}
	if !slices.Equal(got, want) || files[0].Writes != 10 {
		t.Errorf("expected %q, the first with 10 writes a second, but got %+v", want, files)
	}
}

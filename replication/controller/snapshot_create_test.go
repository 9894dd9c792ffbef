package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestSnapshotOfGrown: when a volume grows, the version of its in-sync set changes, although mirrors have no part in
// that. Snapshots of the volume can be made all the same.
func TestSnapshotOfGrown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := three()
		f.w.view = f.w.change()
		r := f.start(t, "a", nil)
		defer r.Close(nil)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		if err := r.ResizeVolume(t.Context(), ResizeVolume{Volume: volumeID("v1"), Size: 2 * mib}); err != nil {
			t.Fatal(err)
		}
		made, err := r.Snapshot(t.Context(), Snapshot{Volumes: []ids.Volume{volumeID("v1")},
			Template: catalog.TakeSnapshot{Group: ids.New(), Name: "monday", By: catalog.ByPerson}})
		if err != nil || len(made) != 1 {
			t.Errorf("%d snapshots: %v", len(made), err)
		}
	})
}

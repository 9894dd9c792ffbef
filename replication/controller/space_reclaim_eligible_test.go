package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestMayDeleteForSpace: a full pool may delete the snapshots of schedules, and those that were made before files of a
// share were restored. What a volume was before it was rolled back stays, and so does what admins have made or locked.
func TestMayDeleteForSpace(t *testing.T) {
	now := time.Unix(1000, 0)
	s := &snapshotManager{common: &common{}}
	for _, c := range []struct {
		what  string
		share bool
		x     catalog.Snapshot
		want  bool
	}{
		{"a schedule's", false, catalog.Snapshot{By: catalog.BySchedule}, true},
		{"from before files were restored", true, catalog.Snapshot{By: catalog.ByItself}, true},
		{"the same, while files are restored from it", true, catalog.Snapshot{By: catalog.ByItself,
			LockedUntil: now.Add(time.Minute)}, false},
		{"from before a volume went back", false, catalog.Snapshot{By: catalog.ByItself}, false},
		{"a person's", true, catalog.Snapshot{By: catalog.ByPerson}, false},
	} {
		if got := s.mayDeleteForSpace(&catalog.Volume{Share: c.share}, &c.x, now); got != c.want {
			t.Errorf("%s: %v", c.what, got)
		}
	}
}

// TestStandbySnapshotsGoFirst: a full pool deletes the snapshots for a standby site before older ones of a schedule.
// The newest scheduled snapshot stays the protected one, and recovery points are never deleted.
func TestStandbySnapshotsGoFirst(t *testing.T) {
	place := catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	v := catalog.Volume{ID: ids.Volume{1}, Replicas: []catalog.Place{place}}
	var all []catalog.Snapshot
	for i, by := range []catalog.SnapshotCreator{catalog.ByRecoveryPoint, catalog.BySchedule, catalog.ByStandby,
		catalog.BySchedule, catalog.ByStandby} {
		all = append(all, catalog.Snapshot{ID: ids.ID{byte(i)}, Volume: v.ID, By: by, Time: time.Unix(int64(i), 0)})
	}
	s := &snapshotManager{common: &common{byID: map[ids.Volume]*catalog.Volume{v.ID: &v},
		view: &catalog.View{Volumes: []catalog.Volume{v}, Snapshots: map[ids.Volume][]catalog.Snapshot{v.ID: all}}}}
	var order []byte
	for _, x := range s.reclaimCandidates(&poolReclaim{place: place}) {
		order = append(order, x.ID[0])
	}
	if want := []byte{2, 4, 1, 3}; !slices.Equal(order, want) {
		t.Errorf("the snapshots go in the order %v, want %v", order, want)
	}
	if !s.isNewest(&all[3]) || s.isNewest(&all[4]) {
		t.Error("a snapshot for the standby has taken the protection from the newest scheduled one")
	}
}

package plan

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// TestAbandoned: a checkpoint stays while a backup may use its chunks, and if the cluster does not know its volume.
func TestAbandoned(t *testing.T) {
	r, l := catalog.Repository{ID: ids.ID{1}}, Listing{}
	st := &catalog.State{Volumes: map[ids.Volume]catalog.Volume{}, Schedules: map[ids.ID]catalog.Schedule{
		{1}: {Volumes: []string{"planned"}, BackupTo: r.ID}, {2}: {Volumes: []string{"*"}, BackupTo: ids.ID{2}},
		{3}: {Volumes: []string{"cancelled"}, BackupTo: r.ID, Paused: true}}}
	for i, name := range []string{"cancelled", "deleted", "planned", "unknown", "wanted"} {
		id := catalog.BackupID{Volume: ids.Volume{byte(i + 1)}}
		l.Checkpoints = append(l.Checkpoints, Backup{ID: name, BackupID: id})
		if name == "deleted" {
			st.Deleted = append(st.Deleted, id.Volume)
		} else if name != "unknown" {
			st.Volumes[id.Volume] = catalog.Volume{ID: id.Volume, Name: name}
		}
		if name == "wanted" {
			r.Wanted = []catalog.WantedBackup{{BackupID: id}}
		}
	}
	if got := AbandonedCheckpoints(st, r, l); !slices.Equal(got, []string{"cancelled", "deleted"}) {
		t.Error(got)
	}
}

func TestManualRunsDisplaceOnlyEachOthersBackups(t *testing.T) {
	night := time.Date(2026, 1, 1, 2, 0, 0, 0, time.UTC)
	noon := night.Add(10 * time.Hour)
	all := []Backup{{ID: "night", Time: night}, {ID: "noon", Time: schedule.ManualRunTime(noon)},
		{ID: "afternoon", Time: schedule.ManualRunTime(noon.Add(3 * time.Hour))}}
	for i := range all {
		all[i].Snapshot = ids.ID{byte(i + 1)}
	}

	for _, keep := range []schedule.Keep{{Last: 1}, {Daily: 7}, {Monthly: 1}} {
		x := catalog.Schedule{Times: schedule.Times{Every: schedule.Day, At: 120}, Keep: keep}

		got := expiredByRules(x, all, schedule.Trusted)
		if len(got) != 1 || got[0].ID != "noon" {
			t.Errorf("with %+v, expected only the backup from noon to expire, got %+v", keep, got)
		}
	}
}

package plan

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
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

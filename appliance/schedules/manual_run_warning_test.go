package schedules

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

func TestRunByHandIsAnnouncedIfItReplacesBackupOfSameDay(t *testing.T) {
	st, _, x := scheduled(onTheHour, "vm-1")
	x.BackupTo, x.Keep = ids.New(), schedule.Keep{Daily: 7}
	st.Repositories = map[ids.ID]catalog.Repository{
		x.BackupTo: {Last: map[ids.Volume]catalog.LastBackup{st.VolumesByName()[0].ID: {}}},
	}

	for later, want := range map[time.Duration]int{time.Minute: 1, 24 * time.Hour: 0} {
		if got := replacedBackups(st, x, onTheHour.Add(later)); len(got) != want {
			t.Errorf("expected %d reductions by a run after %v, got %+v", want, later, got)
		}
	}
}

package backup

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestLatestPrefersThePresentVolumeAndThenThisCluster(t *testing.T) {
	present, deleted, ofTrial := ids.Volume{1}, ids.Volume{2}, ids.Volume{3}
	backupOf := func(v ids.Volume, name string, isForeign bool) Found {
		return Found{Backup: repository.Backup{Volume: v}, Shown: api.Backup{Name: name, OtherCluster: isForeign}}
	}
	own, former := backupOf(present, "own", false), backupOf(deleted, "former", false)
	inherited, trials := backupOf(present, "inherited", true), backupOf(ofTrial, "trial", true)

	recent := backupOf(ids.Volume{4}, "recent", false)
	recent.Backup.Time = time.Unix(1, 0)

	for _, c := range []struct {
		all  []Found
		want string
	}{
		{[]Found{own, former, trials}, "own"},
		{[]Found{inherited, trials}, "inherited"},
		{[]Found{former, trials}, "former"},
		{[]Found{former, backupOf(deleted, "successor", true), trials}, "successor"},
		{[]Found{recent, former}, "recent"}, // The order is that of the repositories.
		{[]Found{trials}, "trial"},
	} {
		got, err := chooseBackup(ofPreferredVolume(c.all, present), api.BackupName{Backup: api.LatestBackup})
		if err != nil || got.Shown.Name != c.want {
			t.Errorf("expected the backup %q, got %q and %v", c.want, got.Shown.Name, err)
		}
	}
}

package metrics

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

var (
	repositoryWrites = desc("repository_writable", "Whether this cluster writes to a repository.", "repository")
	repositoryFails  = desc("repository_failing", "Whether jobs or checks in a repository fail.", "repository")
	repositoryRun    = desc("repository_last_run_timestamp_seconds", "The instant that the oldest of the scheduled "+
		"volumes' newest backups has kept.", "repository")
	repositoryCheck = desc("repository_last_check_timestamp_seconds", "When backups in a repository last passed a "+
		"check.", "repository")
	repositoryLock = desc("repository_locked_until_timestamp_seconds", "When the locks of a repository's objects end.",
		"repository")
	volumeBackup = desc("volume_last_backup_timestamp_seconds", "The instant that the last good backup of a volume "+
		"has kept.", "volume", "repository")
	unprotected = desc("volumes_without_backup", "Volumes that no schedule backs up.")
)

// collectBackups adds the metrics about backups, if the cluster has a repository. A timestamp metric is omitted if its
// event, such as a first backup run, has not happened yet.
func collectBackups(gauge gauges, s api.Status) {
	if s.Backups == nil {
		return
	}
	unix := func(t time.Time) float64 { return float64(t.Unix()) }
	gauge(unprotected, float64(len(s.Backups.Unprotected)))
	for _, r := range s.Backups.Repositories {
		gauge(repositoryWrites, boolValue(!r.ReadOnly), r.Name)
		gauge(repositoryFails, boolValue(r.Trouble != ""), r.Name)
		if !r.LastRun.IsZero() {
			gauge(repositoryRun, unix(r.LastRun), r.Name)
		}
		if !r.LastCheck.IsZero() {
			gauge(repositoryCheck, unix(r.LastCheck), r.Name)
		}
		if !r.LockedUntil.IsZero() {
			gauge(repositoryLock, unix(r.LockedUntil), r.Name)
		}
	}
	for _, v := range s.Volumes {
		for _, b := range v.Backups {
			if b.Checked {
				gauge(volumeBackup, unix(b.Time), v.Name, b.Repository)
			}
		}
	}
}

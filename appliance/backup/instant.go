package backup

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/site"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// source returns what the restore of a site takes from a run.
func (w wholeRun) source() site.Run {
	instants := instantsOf(w.backups)
	out := site.Run{Site: w.site, Time: w.run.Time}
	if at, ok := instants[w.run.Run]; ok {
		out.Time = at
	}
	for _, run := range w.runs {
		if at, ok := instants[run.Run]; ok {
			out.Runs = append(out.Runs, site.Instant{Run: run.Name, Time: at})
		}
	}
	own, listed := map[ids.Volume]repository.Backup{}, map[ids.ID]repository.Backup{}
	for _, f := range w.backups {
		out.Backups, listed[f.Backup.Snapshot] = append(out.Backups, f.Shown), f.Backup
		if f.Backup.Run == w.run.Run && !f.Shown.FailedCheck {
			own[f.Backup.Volume] = f.Backup
		}
	}
	for _, named := range w.run.Of {
		// Earlier releases named the last backup of a volume, also if it was later than the run's own.
		if b, ok := own[named.Volume]; ok && listed[named.Snapshot].Order > b.Order {
			named.Snapshot = b.Snapshot
		}
		out.Named = append(out.Named, named.Snapshot.String())
	}
	return out
}

// instantsOf returns the instant of each run, by its id: the time that most of its own backups have. Some have another
// one if their volumes were not served at first.
func instantsOf(all []Found) map[ids.ID]time.Time {
	type instant struct {
		run ids.ID
		at  int64
	}
	count, most, out := map[instant]int{}, map[ids.ID]int{}, map[ids.ID]time.Time{}
	for _, f := range all {
		x := instant{f.Backup.Run, f.Backup.Time.UnixNano()}
		if count[x]++; count[x] > most[x.run] {
			most[x.run], out[x.run] = count[x], f.Backup.Time
		}
	}
	return out
}

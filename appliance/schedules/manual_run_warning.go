package schedules

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// dateOfRun returns the date of a run that somebody starts now. If the scheduler has yet to make a run that is due,
// this is that run, because it marks the time as done.
func dateOfRun(x catalog.Schedule, now time.Time, clockSteadyFor time.Duration) time.Time {
	calendar, err := x.Times.Calendar()
	if err != nil || x.Paused || clockSteadyFor < minClockStability {
		return schedule.ManualRunTime(now)
	}

	return cmp.Or(calendar.Due(now, x.Done), schedule.ManualRunTime(now)).UTC()
}

// displacedBackups returns the reductions that a manual run of a schedule may cause. It displaces only the backups of
// earlier manual runs. The rule keep-last counts every backup, so a few runs push out all of those. The other retention
// rules keep one backup per period, so a run only replaces that of the current period.
func displacedBackups(st *catalog.State, x catalog.Schedule) (out []catalog.BackupReduction) {
	hasRun := !whatif.LastRun(st, x).IsZero()

	for _, r := range x.Repositories() {
		if x.Keep.Last > 0 && hasRun && hasBackupsIn(st, x, r) {
			out = append(out, catalog.BackupReduction{Case: event.Displaced, Repository: r, Schedule: x.Name})
		}
	}
	return out
}

func hasBackupsIn(st *catalog.State, x catalog.Schedule, repository ids.ID) bool {
	return slices.ContainsFunc(st.VolumesByName(), func(v catalog.Volume) bool {
		_, hasBackups := st.Repositories[repository].Last[v.ID]
		return hasBackups && x.Covers(v)
	})
}

// replacedBackups returns a reduction if a manual run at a time replaces the backups of the manual run before it,
// because no rule keeps both. That needs no further right.
func replacedBackups(st *catalog.State, x catalog.Schedule, now time.Time) []whatif.Reduction {
	calendar, err := x.Times.Calendar()
	hasBackups := slices.ContainsFunc(x.Repositories(), func(r ids.ID) bool { return hasBackupsIn(st, x, r) })
	last := whatif.LastRun(st, x)

	if err != nil || !hasBackups || last.IsZero() || !schedule.IsManualRun(last) {
		return nil
	}

	if calendar.Keep(x.Keep, []time.Time{last, now})[0] != schedule.None {
		return nil
	}

	return []whatif.Reduction{{Of: event.OfBackups, IsRoutine: true,
		Text: "schedule " + x.Name + " was run by hand, which replaces the backups of the previous run by hand"}}
}

// notifyDisplaced notifies the receivers of the backups that a manual run displaces.
func (m *Manager) notifyDisplaced(ctx context.Context, st *catalog.State, x catalog.Schedule,
	losses []catalog.BackupReduction) {
	for _, l := range losses {
		m.EventLog.Add(event.Event{Kind: event.BackupsReduced, Args: event.Args{Case: l.Case, From: l.Schedule,
			Name: st.Repositories[l.Repository].Name}})
	}

	replaced := replacedBackups(st, x, m.Time.Date())
	m.Requests.Announce(ctx, api.Who(ctx), append(whatif.Deletions(st, losses), replaced...))
}

package schedules

import (
	"cmp"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// stalledSchedule records since when a node has seen a schedule make no progress.
type stalledSchedule struct {
	since time.Time
	done  time.Time // Schedule.Done, which has not changed since
}

// noteStalled records the schedules whose snapshot is due, or whose times cannot be computed. It looks at the catalog
// and not at the attempts, so it also finds a schedule that no leader ever runs, for whatever reason.
func (k *scheduler) noteStalled(st *catalog.State, now, at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	owed := map[ids.ID]stalledSchedule{}
	for id, x := range st.Schedules {
		calendar, err := x.Times.Calendar()
		if isIdle(st, x) || err == nil && !k.clockJumped && calendar.Due(now, x.Done).IsZero() {
			continue
		}
		d, known := k.stalled[id]
		if !known || !d.done.Equal(x.Done) {
			d = stalledSchedule{at, x.Done}
		}
		owed[id] = d
	}
	k.stalled = owed
}

// setClockJumped records whether schedules wait because the cluster time has jumped.
func (k *scheduler) setClockJumped(is bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.clockJumped = is
}

// recordPrune records the outcome of the deletion of a schedule's old snapshots.
func (k *scheduler) recordPrune(id ids.ID, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.beginLeading()
	if delete(k.pruneErrors, id); err != nil {
		k.pruneErrors[id] = fault.ShortMessage(err)
	}
}

// overdue returns since when a schedule has been waiting for a snapshot, and why. The time is zero if it does not wait.
// The caller holds k.mu.
func (k *scheduler) overdue(x catalog.Schedule) (since time.Time, why string) {
	if d := k.stalled[x.ID]; d.done.Equal(x.Done) {
		since, why = d.since, "the leader has changed, or has not come to it; its log may say more"
	}
	if l, ok := k.late[x.ID]; ok && !l.isPartial {
		if why = cmp.Or(l.why, "some volumes are still unavailable"); since.IsZero() || l.since.Before(since) {
			since = l.since
		}
	}
	if _, err := x.Times.Calendar(); err != nil {
		why = err.Error() + "; pmsapp schedule set " + humanize.Arguments("", x.Name) + " changes its times"
	} else if k.clockJumped {
		why = "the time of the nodes keeps jumping; correct their clocks"
	}
	return since, why
}

// warningsOf says why a schedule has made no snapshot lately, which volumes the last one left out, and what else keeps
// it from following its rules.
func (k *scheduler) warningsOf(x catalog.Schedule, at time.Time) (out []warning.Warning) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if x.Paused {
		return nil
	}
	it := warning.Schedule(x.Name)
	add := func(s warning.Subject, a warning.MissedSnapshot) {
		a.Schedule = x.Name
		out = append(out, warning.ScheduleFails.About(s, a))
	}
	if _, isKnown := schedule.Zone(x.Times.Zone); !isKnown {
		add(it, warning.MissedSnapshot{Cause: warning.ScheduleZone, Reason: x.Times.Zone})
	}
	if why, fails := k.pruneErrors[x.ID]; fails {
		add(it, warning.MissedSnapshot{Cause: warning.SchedulePruning, Reason: why})
	}
	if since, why := k.overdue(x); !since.IsZero() && at.Sub(since) >= overdueAfter {
		add(it, warning.MissedSnapshot{Reason: why, Due: since, ForADay: at.Sub(since) >= 24*time.Hour})
		return out
	}
	for _, l := range k.skipped[x.ID] {
		add(warning.Volume(l.volume), warning.MissedSnapshot{Reason: l.why})
	}
	return out
}

// warnings returns the warnings of all schedules for pmsapp status.
func (k *scheduler) warnings(st *catalog.State, at time.Time) (out []warning.Warning) {
	for _, x := range st.SchedulesByName() {
		out = append(out, k.warningsOf(x, at)...)
	}
	return out
}

// pausedFor is how long a paused schedule must have missed a snapshot before people are reminded of the pause.
const pausedFor = 24 * time.Hour

// Paused names the schedules that are paused and have missed a snapshot for a day, which an admin may have
// forgotten.
func Paused(st *catalog.State, now time.Time) (out []warning.Warning) {
	for _, x := range st.SchedulesByName() {
		calendar, err := x.Times.Calendar()
		isFromFuture := x.Done.Sub(now) >= pausedFor
		if err == nil && x.Paused && (isFromFuture || now.Sub(calendar.Next(x.Done)) >= pausedFor) {
			out = append(out, warning.SchedulePaused.About(warning.Schedule(x.Name), warning.Pause{Last: x.Done}))
		}
	}
	return out
}

package schedules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/controller"
)

const (
	// servedTimeout is how long a snapshot waits for volumes that are not served yet. After that it is made without
	// them. A failover takes seconds.
	servedTimeout = time.Minute
	// minBackoff is the pause after the first failed attempt. The backoff grows up to maxBackoff, because each attempt
	// may briefly pause the I/O of hosts.
	minBackoff, maxBackoff = time.Minute, 5 * time.Minute
	// overdueAfter is how long a snapshot may be overdue before people are warned. If no group snapshot (all volumes at
	// the same instant) has succeeded by then, each volume gets a separate snapshot.
	overdueAfter = 10 * time.Minute
)

// scheduler decides which schedules need a snapshot now, and remembers what came of the last attempts. It works only
// while this node leads. The catalog knows which snapshots were made, so the next leader makes none of them twice.
// Parameters named `at` are monotonic times: they only measure durations, so setting a clock does not affect them. The
// methods are safe for concurrent use.
type scheduler struct {
	mu      sync.Mutex                 // guards what follows
	late    map[ids.ID]pendingSnapshot // schedules that wait for a snapshot
	skipped map[ids.ID][]skippedVolume // volumes that the latest snapshot of a schedule left out
	// pruneErrors says why the latest deletion of a schedule's old snapshots has failed.
	pruneErrors map[ids.ID]string
	// stalled and clockJumped are also kept while this node does not lead (scheduler_warnings.go).
	stalled     map[ids.ID]stalledSchedule
	clockJumped bool
}

// pendingSnapshot says since when a schedule waits for a snapshot, and why.
type pendingSnapshot struct {
	since     time.Time // when the schedule began to wait
	next      time.Time // when the next attempt may begin
	why       string    // why there is no snapshot yet
	isPartial bool      // there is a snapshot, but it left some volumes out
}

// skippedVolume is a volume that a snapshot left out, and the reason.
type skippedVolume struct{ volume, why string }

// dueSnapshot is a snapshot that a schedule needs now.
type dueSnapshot struct {
	schedule catalog.Schedule
	at       time.Time       // the time in the schedule for which it is made
	volumes  []ids.Volume    // the volumes that can have it
	skipped  []skippedVolume // the volumes that cannot
	// frozen has the snapshots of frozen guests, which the run adopts. Their volumes are in neither of the lists above.
	frozen []catalog.FrozenSnapshot
	// repeats says how many groups exist for this time already, because a wrong clock has shown it before.
	repeats int
}

// withNewGroup returns d with a group that does not exist yet, if its time is later than the one that was done last.
func (d dueSnapshot) withNewGroup(st *catalog.State) dueSnapshot {
	for d.at.After(d.schedule.Done) && len(st.SnapshotGroup(d.groupID())) > 0 {
		d.repeats++
	}

	return d
}

// dueSnapshots returns the snapshots that have to be made now. The parameter serving has the state of each volume, as
// the controller reports it.
func (k *scheduler) dueSnapshots(st *catalog.State, now, at time.Time,
	serving map[ids.Volume]controller.State) []dueSnapshot {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.beginLeading()
	var out []dueSnapshot
	for _, x := range st.SchedulesByName() {
		calendar, err := x.Times.Calendar()
		if err != nil || isIdle(st, x) { // noteStalled warns of the error.
			delete(k.late, x.ID)
			continue
		}
		if _, known := k.skipped[x.ID]; !known {
			k.skipped[x.ID] = leftOutOfRun(st, x)
		}
		d := dueSnapshot{schedule: x, at: calendar.Due(now, x.Done)}.withNewGroup(st)
		rest := d.at.IsZero()
		l, known := k.late[x.ID]
		if !known || l.isPartial != rest {
			l = pendingSnapshot{since: at, isPartial: rest}
		}
		if at.Before(l.next) {
			continue
		}
		var soon bool
		d.volumes, d.skipped, soon = snapshotable(st, x, serving)
		if rest {
			d = k.forSkippedVolumes(st, d)
		}
		switch {
		case rest && len(d.volumes) == 0:
			delete(k.late, x.ID)
			k.skipped[x.ID] = d.skipped // volumes that were deleted or renamed are not in it
			continue
		case len(d.volumes) == 0:
			l.why = whyNone(x, d.skipped)
		case rest || !soon || at.Sub(l.since) >= servedTimeout:
			out = append(out, d)
		}
		k.late[x.ID] = l
	}
	return out
}

// isIdle reports whether a schedule is to make no snapshots. A schedule for all volumes is idle while there are no
// volumes, as after the set-up. So is any schedule without a volume while the other site of a pair serves some.
func isIdle(st *catalog.State, x catalog.Schedule) bool {
	if x.Paused || len(st.Volumes) == 0 && slices.Contains(x.Volumes, "*") {
		return true
	}
	all := slices.Collect(maps.Values(st.Volumes))
	return slices.ContainsFunc(all, func(v catalog.Volume) bool { return v.IsSuspended() }) &&
		!slices.ContainsFunc(all, x.Covers)
}

// beginLeading allocates the maps in which a leader tracks its attempts, unless they exist. The caller holds k.mu.
func (k *scheduler) beginLeading() {
	if k.late == nil {
		k.late, k.skipped, k.pruneErrors = map[ids.ID]pendingSnapshot{}, map[ids.ID][]skippedVolume{},
			map[ids.ID]string{}
	}
}

// forSkippedVolumes narrows d to a catch-up snapshot: it keeps only the volumes that the schedule's last snapshot
// skipped, and that are ready now.
func (k *scheduler) forSkippedVolumes(st *catalog.State, d dueSnapshot) dueSnapshot {
	left := func(volume string) bool {
		return slices.ContainsFunc(k.skipped[d.schedule.ID], func(l skippedVolume) bool { return l.volume == volume })
	}
	d.at = d.schedule.Done
	d.volumes = slices.DeleteFunc(d.volumes, func(v ids.Volume) bool { return !left(st.Volumes[v].Name) })
	d.skipped = slices.DeleteFunc(d.skipped, func(l skippedVolume) bool { return !left(l.volume) })
	return d
}

// recordAttempt records the outcome of an attempt to make a snapshot.
func (k *scheduler) recordAttempt(d dueSnapshot, err error, at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.beginLeading()
	if err != nil {
		l, known := k.late[d.schedule.ID]
		if !known {
			l = pendingSnapshot{since: at, isPartial: d.at.Equal(d.schedule.Done)}
		}
		l.next, l.why = at.Add(min(minBackoff+at.Sub(l.since)/2, maxBackoff)), fault.ShortMessage(err)
		k.late[d.schedule.ID] = l
		return
	}
	delete(k.late, d.schedule.ID)
	k.skipped[d.schedule.ID] = d.skipped
}

// isLate reports whether a schedule has been waiting for a snapshot for at least overdueAfter.
func (k *scheduler) isLate(id ids.ID, at time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	l, ok := k.late[id]
	return ok && at.Sub(l.since) >= overdueAfter
}

// forgetAttempts drops what k remembers of its attempts, because this node does not lead.
func (k *scheduler) forgetAttempts() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.late, k.skipped, k.pruneErrors = nil, nil, nil
}

// snapshotable returns the volumes of a schedule that can have a snapshot now, and those that cannot. The result soon
// is true if a skipped volume is not served yet, but probably will be in a moment.
func snapshotable(st *catalog.State, x catalog.Schedule, serving map[ids.Volume]controller.State) (can []ids.Volume,
	skipped []skippedVolume, soon bool) {
	for v := range st.VisibleVolumes() {
		if !x.Covers(v) {
			continue
		}
		why := ""
		switch state := serving[v.ID]; {
		case catalog.AtSnapshotLimit(st.Snapshots[v.ID]):
			why = fmt.Sprintf("it has %d snapshots, which is the most; delete some", catalog.MaxSnapshots)
		case v.Rollback != nil:
			why = "it was being rolled back to a snapshot"
		case v.Restoring.IsImport():
			why = "its import was not finished"
		case v.Restoring != nil:
			why = "it was being restored from a backup"
		case state == controller.Waits || state == controller.NeedsForce:
			why = "it was unavailable"
		case state != controller.Serving:
			why, soon = "it was still unavailable", true
		}
		if why == "" {
			can = append(can, v.ID)
		} else {
			skipped = append(skipped, skippedVolume{v.Name, why})
		}
	}
	return can, skipped, soon
}

// whyNone says why none of a schedule's volumes can have a snapshot.
func whyNone(x catalog.Schedule, skipped []skippedVolume) string {
	if len(skipped) == 0 {
		which := "no volume"
		if !x.BackupTo.IsZero() {
			which = "no volume that needs a backup"
		}
		return fmt.Sprintf("%s is named %s; pmsapp schedule set %s changes that, and schedule pause stops it",
			which, strings.Join(x.Volumes, " or "), humanize.Arguments("--volumes PATTERN", x.Name))
	}
	return fmt.Sprintf("none of its volumes can have one now; %s: %s", skipped[0].volume, skipped[0].why)
}

// expiredSnapshots returns the snapshots that the rules of a schedule do not keep any more. The rules ignore locked
// snapshots, as in Proxmox, unless the schedule locks all of them. They also ignore snapshots of which no node has a
// complete copy, so that a damaged snapshot never displaces a good one. Snapshots that were made for backups are not
// handled here: the catalog deletes them.
func expiredSnapshots(st *catalog.State, x catalog.Schedule, trust schedule.Trust) map[ids.Volume][]ids.ID {
	calendar, err := x.Times.Calendar()
	if err != nil || x.Paused {
		return nil
	}
	out := map[ids.Volume][]ids.ID{}
	for id, v := range st.Volumes {
		var good []catalog.Snapshot
		var times []time.Time
		for _, s := range st.Snapshots[id] {
			if s.IsOfSchedule(x.ID) && len(s.CompleteIn) > 0 && (x.LockDays > 0 || !s.HasLock()) {
				good, times = append(good, s), append(times, s.Due.At)
			}
		}
		// The newest snapshots are from the future if the clock was ahead, and the volume has not changed since.
		for len(times) > 0 && times[len(times)-1].Sub(x.Done) > schedule.JumpThreshold {
			times = times[:len(times)-1]
		}
		if len(good) <= 1 || v.Rollback != nil {
			continue
		}
		for i, rule := range calendar.RetainRuns(x.Keep, times, trust) {
			if rule == schedule.None && good[i].Export == nil && !good[i].HasLock() {
				out[id] = append(out[id], good[i].ID)
			}
		}
	}
	return out
}

// isAtSnapshotLimit reports whether a new snapshot of every volume would exceed the catalog's limits.
func isAtSnapshotLimit(st *catalog.State) bool {
	all := len(st.Volumes)
	for _, list := range st.Snapshots {
		all += len(list)
		if catalog.AtSnapshotLimit(list) {
			return true
		}
	}
	return all > catalog.MaxAllSnapshots
}

// snapshotName names the snapshots of a schedule after the time for which they are made, in the schedule's time zone.
// If that name is taken, it uses the current time instead, with seconds or, if necessary, fractions of a second. A name
// is taken if one of the volumes has a snapshot of that name, or if a recent backup run has it: the run's snapshots may
// be gone, but its backups still use the name.
func snapshotName(st *catalog.State, x catalog.Schedule, at, now time.Time, volumes []ids.Volume) string {
	zone, _ := schedule.Zone(x.Times.Zone)
	name := x.Name + "-" + at.In(zone).Format("2006-01-02T15:04")
	for _, form := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04:05.00"} {
		wasRun := slices.ContainsFunc(x.Repositories(), func(id ids.ID) bool {
			return slices.ContainsFunc(st.Repositories[id].Ended,
				func(r catalog.BackupRun) bool { return r.Name == name })
		})
		if !wasRun && !slices.ContainsFunc(volumes, func(v ids.Volume) bool {
			_, err := st.SnapshotOf(v, name)
			return err == nil
		}) {
			break
		}
		name = x.Name + "-" + now.In(zone).Format(form)
	}
	return name
}

// isWaiting reports whether the snapshot of any schedule is due and not made yet. A catch-up snapshot for volumes that
// were left out does not count.
func (k *scheduler) isWaiting() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, l := range k.late {
		if !l.isPartial {
			return true
		}
	}
	return false
}

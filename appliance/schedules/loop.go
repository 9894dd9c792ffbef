package schedules

import (
	"context"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

const (
	// pollInterval is how often the leader looks at the schedules.
	pollInterval = 5 * time.Second
	// minClockStability is how long the cluster time must have run without a jump before schedules make or delete
	// snapshots. So a machine that starts with a wrong clock has time to correct it.
	minClockStability = time.Minute
	// pruneTimeout is how long the deletion of old snapshots may take.
	pruneTimeout = 10 * time.Second
)

func (m *Manager) registerLoops(r *subject.Registry) {
	r.AddLoops(m.Loops()...)
}

// Loops returns the loop that makes the snapshots that are due, and deletes those that need not be kept. It also runs
// on nodes that do not lead. These only note which schedules are stalled.
// A second loop looks for unusual rewrites.
func (m *Manager) Loops() []base.Loop {
	return []base.Loop{{Name: "schedules", Every: pollInterval, Step: func(ctx context.Context) error {
		clock := m.Time.Read()
		now := clock.Now()
		st := m.Cluster.State()
		m.scheduler.setClockJumped(clock.SteadyFor() < minClockStability)
		m.scheduler.noteStalled(st, now, time.Now())
		switch {
		case !base.Leads(m.Cluster):
			m.scheduler.forgetAttempts()
			m.rounds.forget()
		case clock.SteadyFor() >= minClockStability && len(st.Schedules) > 0:
			m.runSchedules(ctx, st, now)
		}
		return nil
	}}, m.rewriteLoop()}
}

func (m *Manager) runSchedules(ctx context.Context, st *catalog.State, now time.Time) {
	// Usually old snapshots are deleted after a new one was made. If the limit of snapshots is reached, old ones are
	// deleted first.
	if isAtSnapshotLimit(st) {
		for _, x := range st.SchedulesByName() {
			m.prune(ctx, x.ID)
		}
		st = m.Cluster.State()
	}
	for _, d := range m.scheduler.dueSnapshots(st, now, time.Now(), m.volumeStates()) {
		d, isReady := m.awaitFreezes(ctx, d, now)
		if !isReady {
			continue
		}
		d, err := d.execute(ctx, st, m)
		if err != nil && len(d.volumes)+len(d.frozen) > 1 && m.scheduler.isLate(d.schedule.ID, time.Now()) {
			d, err = m.snapshotEachVolume(ctx, d.withoutFrozen())
		}
		m.scheduler.recordAttempt(d, err, time.Now())
		if err != nil {
			m.Log.Warn("a snapshot that is due could not be made; it is tried again", "schedule", d.schedule.Name,
				"err", err)
			continue
		}
		m.prune(ctx, d.schedule.ID)
	}
}

// snapshotEachVolume makes a separate snapshot of each volume. It is the fallback when the group snapshot has failed
// for a long time, and no error has identified the volumes at fault. It returns d with the volumes that got no snapshot
// in d.skipped, and an error only if no volume got one.
func (m *Manager) snapshotEachVolume(ctx context.Context, d dueSnapshot) (dueSnapshot, error) {
	all, st := d.volumes, m.Cluster.State()
	var failed error
	made := 0
	for _, v := range all {
		d.volumes = []ids.Volume{v}
		if _, err := m.takeSnapshots(ctx, d, d.groupID(v)); err != nil {
			failed = err
			d.skipped = append(d.skipped, skippedVolume{st.Volumes[v].Name, textWithHint(err)})
			continue
		}
		made++
	}
	if d.volumes = all; made > 0 {
		return d, nil
	}
	return d, failed
}

// volumeStates returns the state of each volume, as the controller has it.
func (m *Manager) volumeStates() map[ids.Volume]controller.State {
	out := map[ids.Volume]controller.State{}
	for _, v := range m.Controller.Status().Volumes {
		out[v.Volume] = v.State
	}
	return out
}

// groupIDOf derives the id of a snapshot group from strings that describe the group's purpose. A retry gets the same
// id, and so never makes a second group.
func groupIDOf(parts ...string) ids.ID {
	sum := sha256.Sum256([]byte(strings.Join(parts, " ")))
	return ids.ID(sum[:16])
}

// groupID returns the id of the group to which the snapshots belong. The id is derived from the schedule and the
// scheduled time. A further group for the same time needs another id, so the caller passes that group's volumes in the
// parameter alone.
func (d dueSnapshot) groupID(alone ...ids.Volume) ids.ID {
	what := []string{"schedule", d.schedule.ID.String(), d.at.UTC().Format(time.RFC3339)}
	what = append(what, slices.Repeat([]string{"again"}, d.repeats)...)
	if len(alone) == 0 && d.at.Equal(d.schedule.Done) { // a catch-up for volumes that were left out
		alone = d.volumes
	}
	for _, v := range alone {
		what = append(what, v.String())
	}
	return groupIDOf(what...)
}

// takeSnapshots makes the snapshots that a schedule needs for one time, and adopts those of its frozen guests.
func (m *Manager) takeSnapshots(ctx context.Context, d dueSnapshot, group ids.ID) ([]catalog.Snapshot, error) {
	if err := m.checkBeforeSnapshots(ctx, d.schedule, d.withoutFrozen().volumes); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, controller.SnapshotWithin(len(d.volumes)))
	defer cancel()
	st := m.Cluster.State()
	wish := catalog.TakeSnapshot{Group: group, By: catalog.BySchedule, Frozen: d.frozen,
		Name: snapshotName(st, d.schedule, d.at, time.Now(), d.withoutFrozen().volumes),
		Due:  &catalog.ScheduleSlot{Schedule: d.schedule.ID, At: d.at}}
	if len(d.volumes) == 0 { // All volumes are those of frozen guests.
		wish.Epoch, wish.Time = st.Epoch, m.Time.Date()
		_, err := m.Cluster.Propose(ctx, catalog.Command{Body: wish})
		return nil, err
	}
	return m.Controller.Snapshot(ctx, controller.Snapshot{Volumes: d.volumes, Template: wish, Now: m.Time.Date(),
		IsNameChosen: true})
}

// prune deletes the snapshots that a schedule does not keep any more. It is normally called after the schedule has made
// a new snapshot. So old snapshots stay while no new ones can be made, and an admin has time to correct a mistake in
// the rules.
func (m *Manager) prune(ctx context.Context, id ids.ID) {
	st := m.Cluster.State()
	x := st.Schedules[id]
	old := expiredSnapshots(st, x, m.Time.Read().Trust())
	if len(old) == 0 {
		m.scheduler.recordPrune(id, nil)
		return
	}
	unusual, many := bulkDeletionEvent(st, x, old)
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	_, err := m.Cluster.Propose(ctx, catalog.Command{Body: catalog.PruneSnapshots{Epoch: st.Epoch, Schedule: id,
		Snapshots: old}})
	if m.scheduler.recordPrune(id, err); err != nil {
		m.Log.Info("old snapshots of a schedule stay until the next ones are made", "schedule", x.Name, "err", err)
		return
	}
	if many {
		m.EventLog.Add(unusual)
	}
}

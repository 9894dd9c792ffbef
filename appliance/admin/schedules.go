package admin

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/controller"
)

const (
	// scheduleEvery is how often the leader looks at the schedules.
	scheduleEvery = 5 * time.Second
	// scheduleEven is for how long the clocks must have run evenly before snapshots are made or deleted by them. So a
	// machine that starts with a wrong clock has time to correct it.
	scheduleEven = time.Minute
	// pruneWithin is how long the deletion of old snapshots may take.
	pruneWithin = 10 * time.Second
	// previewTimes is how many of a schedule's next times a preview shows.
	previewTimes = 5
)

// watchSchedules makes the snapshots that are due, and deletes those that need not be kept, while this node leads. The
// other nodes follow the clocks, too, so a new leader knows whether the time has jumped.
func (b *Backend) watchSchedules(ctx context.Context) {
	begun := time.Now()
	var clock dates
	tick := time.NewTicker(scheduleEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		clock.hear(b.NFS.Now(), time.Since(begun))
		st := b.Cluster.State()
		switch {
		case !b.Cluster.IsLeader() || st.Leader != b.Cluster.Self():
			b.scheduler.forget()
		case clock.heard-clock.began >= scheduleEven && len(st.Schedules) > 0:
			b.followSchedules(ctx, st, clock.now)
		}
	}
}

func (b *Backend) followSchedules(ctx context.Context, st *catalog.State, now time.Time) {
	// Usually old snapshots are deleted after a new one was made. If there is no room for new ones, old ones go first.
	if crowded(st) {
		for _, x := range st.SchedulesByName() {
			b.prune(ctx, x.ID)
		}
		st = b.Cluster.State()
	}
	for _, d := range b.scheduler.due(st, now, time.Now(), b.volumeStates()) {
		d, err := d.carryOut(ctx, st, b)
		if err != nil && len(d.volumes) > 1 && b.scheduler.isLate(d.schedule.ID, time.Now()) {
			d, err = b.takeEach(ctx, d)
		}
		b.scheduler.ended(d, err, time.Now())
		if err != nil {
			b.Log.Warn("a snapshot that is due could not be made; it is tried again", "schedule", d.schedule.Name,
				"err", err)
			continue
		}
		b.prune(ctx, d.schedule.ID)
	}
}

// takeEach makes a separate snapshot of each volume, after the volumes could not get one of the same instant for a
// long time. So a single volume that is too slow does not leave the others without a snapshot. It returns d with the
// volumes that got none in lacks, and an error only if no volume got one.
func (b *Backend) takeEach(ctx context.Context, d dueSnapshot) (dueSnapshot, error) {
	all, st := d.volumes, b.Cluster.State()
	var failed error
	made := 0
	for _, v := range all {
		d.volumes = []ids.Volume{v}
		if _, err := b.take(ctx, d, d.group(v)); err != nil {
			failed = err
			d.lacks = append(d.lacks, lack{st.Volumes[v].Name, err.Error()})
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
func (b *Backend) volumeStates() map[ids.Volume]controller.State {
	out := map[ids.Volume]controller.State{}
	for _, v := range b.Controller.Status().Volumes {
		out[v.Volume] = v.State
	}
	return out
}

// groupOf derives the id of a group of snapshots from what they are for. So there is only one, however often it is
// tried.
func groupOf(parts ...string) ids.ID {
	sum := sha256.Sum256([]byte(strings.Join(parts, " ")))
	return ids.ID(sum[:16])
}

// group returns the id of the group to which the snapshots belong. alone has the volumes if only some of the
// schedule's volumes get a snapshot.
func (d dueSnapshot) group(alone ...ids.Volume) ids.ID {
	what := []string{"schedule", d.schedule.ID.String(), d.at.UTC().Format(time.RFC3339)}
	if len(alone) == 0 && d.at.Equal(d.schedule.Done) { // the first snapshot left these volumes out
		alone = d.volumes
	}
	for _, v := range alone {
		what = append(what, v.String())
	}
	return groupOf(what...)
}

// take makes the snapshots that a schedule needs for one time.
func (b *Backend) take(ctx context.Context, d dueSnapshot, group ids.ID) ([]catalog.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, controller.SnapshotWithin(len(d.volumes)))
	defer cancel()
	wish := catalog.TakeSnapshot{Group: group, By: catalog.BySchedule,
		Name: snapshotName(b.Cluster.State(), d.schedule, d.at, time.Now(), d.volumes),
		Due:  &catalog.Due{Schedule: d.schedule.ID, At: d.at}}
	return b.Controller.Snapshot(ctx, controller.Snapshot{Volumes: d.volumes, Wish: wish})
}

// prune deletes the snapshots that a schedule does not keep any more. It is called after the schedule has made a new
// one. So none is deleted while no new ones can be made, and an admin has time to correct a mistake in the rules.
func (b *Backend) prune(ctx context.Context, id ids.ID) {
	st := b.Cluster.State()
	x := st.Schedules[id]
	old := outdated(st, x)
	if len(old) == 0 {
		return
	}
	unusual := manyDeleted(st, x, old)
	ctx, cancel := context.WithTimeout(ctx, pruneWithin)
	defer cancel()
	if _, err := b.Cluster.Propose(ctx, catalog.Command{Body: catalog.PruneSnapshots{Epoch: st.Epoch, Schedule: id,
		Snapshots: old}}); err != nil {
		b.Log.Info("old snapshots of a schedule stay until the next ones are made", "schedule", x.Name, "err", err)
		return
	}
	if unusual != "" {
		b.EventLog.Add(catalog.Event{Kind: string(controller.SnapshotDropped), Text: unusual})
	}
}

// Schedules implements api.Backend.
func (b *Backend) Schedules(context.Context) ([]api.Schedule, error) {
	st, out := b.Cluster.State(), []api.Schedule{}
	tooMany := excesses(st)
	for _, x := range st.SchedulesByName() {
		out = append(out, b.schedule(st, x, tooMany))
	}
	return out, nil
}

// Schedule implements api.Backend.
func (b *Backend) Schedule(_ context.Context, name string) (api.Schedule, error) {
	st := b.Cluster.State()
	x, err := st.ScheduleNamed(name)
	if err != nil {
		return api.Schedule{}, err
	}
	return b.schedule(st, x, excesses(st)), nil
}

// schedule describes a schedule as the API has it.
func (b *Backend) schedule(st *catalog.State, x catalog.Schedule, tooMany []excess) api.Schedule {
	troubles := append(b.scheduler.troubles(x, time.Now()), excessesOf(tooMany, x.Name)...)
	out := api.Schedule{Name: x.Name, Volumes: x.Volumes, ScheduleRules: rulesOf(x), Paused: x.Paused,
		Matching: []string{}, Trouble: strings.Join(troubles, "; "), CompleteUntil: x.Done}
	for _, v := range st.VolumesByName() {
		switch matches := schedule.Matches(x.Volumes, v.Name); {
		case matches && mayKeep(st, v) != nil:
			out.Shares = append(out.Shares, v.Name)
		case matches:
			out.Matching = append(out.Matching, v.Name)
		}
		for _, s := range st.Snapshots[v.ID] {
			if s.Due != nil && s.Due.Schedule == x.ID {
				out.Snapshots++
				if s.Time.After(out.Last) {
					out.Last = s.Time
				}
			}
		}
	}
	if calendar, err := x.Times.Calendar(); err == nil && !x.Paused {
		now := b.NFS.Now()
		if out.Next = calendar.Due(now, x.Done); out.Next.IsZero() {
			out.Next = calendar.Next(now)
		}
	}
	return out
}

// CreateSchedule implements api.Backend.
func (b *Backend) CreateSchedule(ctx context.Context, request string, n api.NewSchedule) (api.Schedule, error) {
	x := catalog.Schedule{ID: ids.New(), Name: n.Name, Done: b.NFS.Now().UTC()}
	return b.putSchedule(ctx, request, x, api.SetSchedule{Volumes: n.Volumes, ScheduleRules: n.ScheduleRules})
}

// SetSchedule implements api.Backend.
func (b *Backend) SetSchedule(ctx context.Context, request, name string, s api.SetSchedule) (api.Schedule, error) {
	x, err := b.Cluster.State().ScheduleNamed(name)
	if err != nil {
		return api.Schedule{}, err
	}
	return b.putSchedule(ctx, request, x, s)
}

// putSchedule changes the settings of a schedule, or creates it if it is new.
func (b *Backend) putSchedule(ctx context.Context, request string, x catalog.Schedule, s api.SetSchedule) (api.Schedule,
	error) {
	st, was := b.Cluster.State(), x
	if err := mayWrite(st, catalog.SchedulesSince, "a schedule"); err != nil {
		return api.Schedule{}, err
	}
	if err := withRules(&x, s.ScheduleRules); err != nil {
		return api.Schedule{}, err
	}
	if s.Volumes != nil {
		if err := patternsMatch(st, s.Volumes, was.Volumes); err != nil {
			return api.Schedule{}, err
		}
		x.Volumes = s.Volumes
	}
	if s.Paused != nil {
		x.Paused = *s.Paused
	}
	if err := x.Check(); err != nil {
		return api.Schedule{}, err
	}
	switch {
	case was.Changed == 0: // the schedule is new
	case x.Times != was.Times || was.Paused && !x.Paused: // what was due before the change is not made
		x.Done = b.NFS.Now().UTC()
	default:
		x.Done = time.Time{} // the catalog keeps the time that it has
	}
	if err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.PutSchedule{Schedule: x,
		Seen: was.Changed}}); err != nil {
		return api.Schedule{}, err
	}
	return b.Schedule(ctx, x.Name)
}

// patternsMatch refuses patterns that match no volume. They may be typing errors, which nobody would notice. Patterns
// that match only shares are refused until there can be snapshots of shares. Patterns that the schedule had before may
// stay.
func patternsMatch(st *catalog.State, patterns, before []string) error {
	for _, p := range patterns {
		if err := schedule.CheckPattern(p); err != nil {
			return api.Errorf(api.ErrInvalid, "", "volumes: %v", err)
		}
		if p == "*" || slices.Contains(before, p) {
			continue
		}
		var err error = api.Errorf(api.ErrNotFound, "create the volume first, or correct the name: pmsapp volume list "+
			"shows all names; * stands for all volumes, also for later ones", "volumes: no volume is named %q yet", p)
		for _, v := range st.VolumesByName() {
			if !schedule.Matches([]string{p}, v.Name) {
				continue
			}
			if err = mayKeep(st, v); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DeleteSchedule implements api.Backend.
func (b *Backend) DeleteSchedule(ctx context.Context, request, name string) error {
	x, err := b.Cluster.State().ScheduleNamed(name)
	if errors.Is(err, catalog.ErrNoSchedule) {
		if again, e := b.applied(ctx, request); again && e == nil { // the call is repeated
			return nil
		}
	}
	if err != nil {
		return err
	}
	return b.propose(ctx, catalog.Command{Request: request, Body: catalog.DropSchedule{Schedule: x.ID}})
}

// RunSchedule implements api.Backend. A repeated call returns the snapshots that the first one made.
func (b *Backend) RunSchedule(ctx context.Context, request, name string) ([]api.Snapshot, error) {
	st := b.Cluster.State()
	x, err := st.ScheduleNamed(name)
	if err != nil {
		return nil, err
	}
	group := groupOf("schedule", x.ID.String(), b.Cluster.ID().String(), request)
	made := st.SnapshotGroup(group)
	if len(made) == 0 {
		d := dueSnapshot{schedule: x, at: b.NFS.Now().UTC().Truncate(time.Second)}
		d.volumes, d.lacks, _ = snapshotable(st, x, b.volumeStates())
		if len(d.volumes) == 0 {
			return nil, api.Errorf(api.ErrConflict, "", "schedule %s: %s", name, whyNone(x, d.lacks))
		}
		if made, err = b.take(ctx, d, group); err != nil {
			return nil, err
		}
		b.scheduler.ended(d, nil, time.Now())
		b.prune(ctx, x.ID)
	}
	st = b.Cluster.State()
	out := make([]api.Snapshot, 0, len(made))
	for _, s := range made {
		out = append(out, b.snapshot(st, s, b.Controller.Snapshots(s.Volume)))
	}
	slices.SortFunc(out, func(a, b api.Snapshot) int { return strings.Compare(a.Volume, b.Volume) })
	return out, nil
}

// PreviewSchedule implements api.Backend.
func (b *Backend) PreviewSchedule(_ context.Context, name string, r api.ScheduleRules) (api.SchedulePreview, error) {
	var x catalog.Schedule
	st := b.Cluster.State()
	if name != "" {
		var err error
		if x, err = st.ScheduleNamed(name); err != nil {
			return api.SchedulePreview{}, err
		}
	}
	present := x
	if err := withRules(&x, r); err != nil {
		return api.SchedulePreview{}, err
	}
	calendar, err := x.Times.Calendar()
	if err != nil {
		return api.SchedulePreview{}, err
	}
	out := api.SchedulePreview{Kept: []api.KeptSnapshot{}}
	now := b.NFS.Now()
	for at := calendar.Next(now); len(out.Next) < previewTimes; at = calendar.Next(at) {
		out.Next = append(out.Next, at)
	}
	for _, k := range calendar.Preview(x.Keep, now) {
		out.Kept = append(out.Kept, api.KeptSnapshot{Time: k.Time, Rule: k.Rule.String()})
	}
	if name != "" {
		out.Deletes, out.Oldest = deletedBy(st, present, x)
	}
	return out, nil
}

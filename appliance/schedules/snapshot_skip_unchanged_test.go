package schedules

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// follower simulates what the leader does for one schedule, with a real catalog. Each volume has a number instead of
// data, and each write makes it larger.
type follower struct {
	t       *testing.T
	st      *catalog.State
	id      ids.ID // of the schedule
	serving map[ids.Volume]controller.State
	data    map[ids.Volume]int
	kept    map[ids.ID]int // the data of each snapshot
	broken  bool           // no command can be committed
	forgets bool           // it is not known what has changed, as when a replica is away
	during  func()         // if set, it is called once, while a snapshot is being made

	scheduler scheduler
	taken     int
	needless  int // snapshots that show nothing new, although that was known
}

func newFollower(t *testing.T, now time.Time, every int64, keep schedule.Keep, names ...string) *follower {
	st, serving, x := scheduled(now, names...)
	place := catalog.Place{Node: ids.NewNode(), Pool: ids.NewPool()}
	st.Nodes[place.Node] = catalog.Node{ID: place.Node, Version: catalog.Version}
	st.Upgraded, st.Epoch = catalog.Version, 1
	for id, v := range st.Volumes {
		v.Size, v.LastServed, v.Version = 1<<30, 1, 1
		v.InSync, v.Replicas = []catalog.Place{place}, []catalog.Place{place}
		st.Volumes[id] = v
	}
	x.Times.Every, x.Keep = every, keep
	st.Schedules[x.ID] = x
	return &follower{t: t, st: st, id: x.ID, serving: serving, data: map[ids.Volume]int{}, kept: map[ids.ID]int{}}
}

// named returns the id of a volume.
func (f *follower) named(name string) ids.Volume {
	v, ok := f.st.VolumeNamed(name)
	if !ok {
		f.t.Fatal("there is no volume", name)
	}
	return v.ID
}

func (f *follower) commit(_ context.Context, body catalog.Body) error {
	if f.broken {
		return errors.New("no majority answers")
	}
	entry, err := catalog.Encode(catalog.Command{Time: time.Unix(1.8e9, 0), Body: body})
	if err == nil {
		f.st, _, err = catalog.Apply(f.st, f.st.Index+1, entry)
	}
	return err
}

func (f *follower) changedVolumes(_ context.Context, x catalog.Schedule, volumes []ids.Volume) (out []ids.Volume) {
	for _, v := range volumes {
		last, found := lastSnapshotOf(f.st, x, v)
		if !found || f.forgets || f.kept[last.ID] != f.data[v] {
			out = append(out, v)
		}
	}
	return out
}

func (f *follower) takeSnapshots(ctx context.Context, d dueSnapshot, group ids.ID) ([]catalog.Snapshot, error) {
	if f.broken {
		return nil, errors.New("no majority answers")
	}
	b := catalog.TakeSnapshot{Epoch: 1, Group: group, Time: d.at, By: catalog.BySchedule,
		Name: snapshotName(f.st, d.schedule, d.at, d.at.Add(time.Duration(f.taken)*10*time.Millisecond), d.volumes),
		Due:  &catalog.ScheduleSlot{Schedule: d.schedule.ID, At: d.at}}
	for _, v := range d.volumes {
		if last, found := lastSnapshotOf(f.st, d.schedule, v); found && !f.forgets && f.kept[last.ID] == f.data[v] {
			f.needless++
		}
		cut := catalog.SettledPoint{ID: ids.New(), Volume: v, Version: 1,
			Settled: []ids.Pool{f.st.Volumes[v].InSync[0].Pool}}
		b.Points, f.kept[cut.ID] = append(b.Points, cut), f.data[v]
	}
	f.taken++
	if f.during != nil {
		f.during()
		f.during = nil
	}
	err := f.commit(ctx, b)
	return f.st.SnapshotGroup(group), err
}

// look does what the leader does every few seconds. The cluster time is clock, and at is the monotonic time.
func (f *follower) look(clock, at time.Time) {
	f.t.Helper()
	for _, d := range f.scheduler.dueSnapshots(f.st, clock, at, f.serving) {
		d, err := d.execute(f.t.Context(), f.st, f)
		f.scheduler.recordAttempt(d, err, at)
		if err != nil {
			continue
		}
		if old := expiredSnapshots(f.st, f.st.Schedules[f.id], schedule.Trusted); len(old) > 0 {
			if err := f.commit(f.t.Context(), catalog.PruneSnapshots{Epoch: 1, Schedule: f.id,
				Snapshots: old}); err != nil {
				f.t.Fatal(err)
			}
		}
	}
}

// TestUnchangedYear simulates a year of a schedule for volumes of which some seldom change. Nodes die, commands fail,
// clocks are wrong, and leaders change. Then, whenever the cluster is healthy:
//   - the newest snapshot of each volume has its content of the last time of the schedule,
//   - people are not warned.
//
// And no volume ever gets a snapshot that shows nothing new, unless it was not known whether it had changed.
func TestUnchangedYear(t *testing.T) {
	const step = 20 * time.Minute
	for seed := range uint64(2) {
		random := rand.New(rand.NewPCG(seed, 1))
		begin := time.Date(2026, 1, 1, 0, 7, 0, 0, time.UTC)
		f := newFollower(t, begin, 3600, schedule.Keep{Last: 3, Daily: 3}, "vm-busy", "vm-idle", "vm-seldom")
		busy, seldom := f.named("vm-busy"), f.named("vm-seldom")
		var (
			wrong    time.Duration
			until    = begin
			settled  = begin.Add(time.Hour) // since then nothing was wrong, and there was a time for a snapshot
			due      map[ids.Volume]int     // the content at the last time of the schedule
			troubles = map[string]bool{}    // what has happened
		)
		for now := begin; now.Before(begin.AddDate(1, 0, 0)); now = now.Add(step) {
			if !now.Before(until) {
				wrong, f.broken, f.forgets = 0, false, false
				switch random.IntN(400) {
				case 0:
					f.broken, troubles["broken"] = true, true
				case 1:
					wrong, troubles["clock"] = time.Duration(random.IntN(4*24)-2*24)*time.Hour, true
				case 2:
					f.forgets, troubles["unknown"] = true, true
				case 3:
					f.scheduler.forgetAttempts()
					troubles["leader"] = true
				}
				if wrong != 0 || f.broken || f.forgets {
					until = now.Add(time.Duration(random.IntN(48)) * time.Hour)
				}
			}
			if wrong != 0 || f.broken || f.forgets {
				settled = now.Add(3 * 24 * time.Hour) // a clock that was ahead has recorded later times
			}
			if now.Minute() < 20 { // a time of the schedule has come
				due = map[ids.Volume]int{}
				for v := range f.st.Volumes {
					due[v] = f.data[v]
				}
			}
			f.look(now.Add(wrong), now)
			if now.After(settled) {
				for v, data := range due {
					last, found := lastSnapshotOf(f.st, f.st.Schedules[f.id], v)
					if !found || f.kept[last.ID] != data {
						t.Fatalf("seed %d, %v: %s has no snapshot of its present content", seed, now,
							f.st.Volumes[v].Name)
					}
				}
				if w := f.scheduler.warnings(f.st, now); len(w) > 0 {
					t.Fatalf("seed %d, %v: %v", seed, now, w)
				}
			}
			f.data[busy]++
			if random.IntN(500) == 0 {
				f.data[seldom]++
			}
		}
		if f.needless > 0 || len(troubles) != 4 {
			t.Errorf("seed %d: %d snapshots show nothing new; what happened: %v", seed, f.needless, troubles)
		}
		if n := len(f.st.Snapshots[seldom]); n < 2 {
			t.Errorf("seed %d: the old states of a volume that seldom changes are gone: %d snapshots", seed, n)
		}
	}
}

// TestUnchangedInGroup: if a volume that seemed unchanged is written while the others get their snapshots, all get
// another one of the same instant.
func TestUnchangedInGroup(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 20, 0, 0, time.UTC)
	f := newFollower(t, now, 3600, schedule.Keep{Last: 9}, "vm-data", "vm-log")
	data, log := f.named("vm-data"), f.named("vm-log")
	look := func(want int) {
		t.Helper()
		now = now.Add(time.Hour)
		f.look(now, now)
		if f.taken != want {
			t.Fatalf("%v: %d snapshots were made", now, f.taken)
		}
	}
	look(1)
	look(1) // nothing has changed
	if done := f.st.Schedules[f.id].Done; !done.Equal(now.Truncate(time.Hour)) {
		t.Fatal("the time does not count as done:", done)
	}
	f.data[data]++
	look(2)
	if len(f.st.Snapshots[data]) != 2 || len(f.st.Snapshots[log]) != 1 {
		t.Fatal("not only the volume that has changed got a snapshot")
	}
	f.data[data]++
	f.during = func() { f.data[log]++ }
	look(4)
	last := func(v ids.Volume) catalog.Snapshot { return f.st.Snapshots[v][len(f.st.Snapshots[v])-1] }
	if last(data).Group != last(log).Group || f.kept[last(log).ID] != f.data[log] {
		t.Fatal("the snapshots of one time do not show one instant")
	}
	look(4)

	// If the second snapshot fails, the volume is not forgotten.
	f.data[data]++
	f.during = func() { f.data[log]++; f.serving[log] = controller.Opening }
	name := last(log).Name
	now = now.Add(time.Hour)
	d := f.scheduler.dueSnapshots(f.st, now, now, map[ids.Volume]controller.State{data: controller.Serving,
		log: controller.Serving})
	if len(d) != 1 {
		t.Fatal(d)
	}
	out, err := d[0].execute(t.Context(), f.st, failsTwice{f, new(int)})
	if err != nil || !slices.Equal(out.skipped, []skippedVolume{{"vm-log", "no majority answers"}}) ||
		last(log).Name != name {
		t.Fatal(out.skipped, err)
	}
}

// failsTwice is a follower whose second snapshot fails.
type failsTwice struct {
	*follower
	n *int
}

func (f failsTwice) takeSnapshots(ctx context.Context, d dueSnapshot, group ids.ID) ([]catalog.Snapshot, error) {
	*f.n++
	f.broken = *f.n == 2
	return f.follower.takeSnapshots(ctx, d, group)
}

// TestJoinsEarlierAttempt: an attempt may get the snapshots of an earlier one, which asked for fewer volumes. The
// others get theirs a moment later.
func TestJoinsEarlierAttempt(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 20, 0, 0, time.UTC)
	f := newFollower(t, now, 3600, schedule.Keep{Last: 9}, "vm-data", "vm-log")
	now = now.Add(time.Hour)
	d := f.scheduler.dueSnapshots(f.st, now, now, f.serving)
	if len(d) != 1 {
		t.Fatal(d)
	}
	out, err := d[0].execute(t.Context(), f.st, joins{f, f.named("vm-data")})
	if err != nil || len(out.skipped) != 1 || out.skipped[0].volume != "vm-log" {
		t.Fatal("a volume without a snapshot is forgotten:", out.skipped, err)
	}
	f.scheduler.recordAttempt(out, nil, now)
	f.look(now, now)
	if n := len(f.st.Snapshots[f.named("vm-log")]); n != 1 {
		t.Errorf("the volume has %d snapshots", n)
	}
}

// joins is a follower for which an earlier attempt is under way, which asked for only one volume.
type joins struct {
	*follower
	only ids.Volume
}

func (f joins) takeSnapshots(ctx context.Context, d dueSnapshot, group ids.ID) ([]catalog.Snapshot, error) {
	d.volumes = []ids.Volume{f.only}
	return f.follower.takeSnapshots(ctx, d, group)
}

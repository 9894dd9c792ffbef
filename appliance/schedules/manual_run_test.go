package schedules

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// runByHand does what RunSchedule does.
func (f *follower) runByHand(now time.Time) {
	f.t.Helper()

	d := dueSnapshot{schedule: f.st.Schedules[f.id], at: dateOfRun(f.st.Schedules[f.id], now, time.Hour)}
	d.volumes, _, _ = snapshotable(f.st, d.schedule, f.serving)
	if _, err := f.takeSnapshots(f.t.Context(), d, ids.New()); err != nil {
		f.t.Fatal(err)
	}

	old := expiredSnapshots(f.st, f.st.Schedules[f.id], schedule.Trusted)
	if err := f.commit(f.t.Context(), catalog.PruneSnapshots{Epoch: 1, Schedule: f.id, Snapshots: old}); err != nil {
		f.t.Fatal(err)
	}
}

// scheduledTimes returns the due times of a volume's snapshots that no manual run has made.
func (f *follower) scheduledTimes(volume ids.Volume) (times []time.Time) {
	for _, s := range f.st.Snapshots[volume] {
		if !schedule.IsManualRun(s.Due.At) {
			times = append(times, s.Due.At)
		}
	}

	return times
}

// Two sites have the same schedule and the same writes, and at one of them somebody also runs the schedule by hand.
// Every third hour has no writes, so a manual run could stand in for the snapshot of an unchanged volume.
func TestManualRunsChangeNoScheduledSnapshot(t *testing.T) {
	for _, keep := range []schedule.Keep{{Last: 2}, {Hourly: 3}, {Daily: 2}, {Last: 1, Hourly: 2, Daily: 1}} {
		start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		calm, busy := newFollower(t, start, 3600, keep, "vm-1"), newFollower(t, start, 3600, keep, "vm-1")

		for hour := 1; hour <= 60; hour++ {
			now := start.Add(time.Duration(hour) * time.Hour)
			for _, site := range []*follower{calm, busy} {
				site.look(now, now)
				if hour%3 != 0 {
					site.data[site.named("vm-1")]++
				}
			}

			for _, minute := range []time.Duration{0, 20, 40} {
				busy.runByHand(now.Add(minute * time.Minute))
			}

			want, got := calm.scheduledTimes(calm.named("vm-1")), busy.scheduledTimes(busy.named("vm-1"))
			if !slices.EqualFunc(got, want, time.Time.Equal) {
				t.Fatalf("with %+v, expected the scheduled snapshots %v after hour %d, got %v", keep, want, hour, got)
			}

			if all := len(busy.st.Snapshots[busy.named("vm-1")]); all > 2*keep.Total() {
				t.Fatalf("with %+v, expected at most %d snapshots, got %d", keep, 2*keep.Total(), all)
			}
		}
	}
}

func TestManualRunLeavesScheduledBackupInQueue(t *testing.T) {
	night := time.Date(2026, 1, 1, 2, 0, 0, 0, time.UTC)
	f := newFollower(t, night.Add(-time.Minute), 3600, schedule.Keep{Daily: 7}, "vm-1")
	x := f.st.Schedules[f.id]
	x.BackupTo = ids.ID{1}
	f.st.Schedules[f.id] = x
	f.st.Repositories = map[ids.ID]catalog.Repository{x.BackupTo: {ID: x.BackupTo}}

	expectQueue := func(when string, want ...time.Time) {
		t.Helper()

		var got []time.Time
		for _, w := range f.st.Repositories[x.BackupTo].Wanted {
			got = append(got, w.Time)
		}

		snapshots := len(f.st.Snapshots[f.named("vm-1")])
		if !slices.EqualFunc(got, want, time.Time.Equal) || snapshots != len(want) {
			t.Fatalf("%s, expected the backups %v to wait, got %v and %d snapshots", when, want, got, snapshots)
		}
	}

	f.look(night, night)
	f.runByHand(night.Add(70 * time.Second))
	f.runByHand(night.Add(80 * time.Second))
	expectQueue("after two manual runs", night, night.Add(80*time.Second))

	next := night.Add(time.Hour)
	f.look(next, next)
	expectQueue("after the next scheduled run", night.Add(80*time.Second), next)

	manual := f.st.Repositories[x.BackupTo].Wanted[0]
	job := catalog.RepositoryJob{Epoch: 1, Repository: x.BackupTo}
	if err := f.commit(t.Context(), catalog.BackupProgress{RepositoryJob: job, Snapshot: manual.Snapshot}); err != nil {
		t.Fatal(err)
	}

	next = next.Add(time.Hour)
	f.look(next, next)
	expectQueue("while the manual backup is under way", manual.Time, next)

	next = next.Add(time.Hour)
	f.runByHand(next.Add(3 * time.Second))
	expectQueue("after a manual run in place of one that was due", manual.Time, next)
}

func TestManualRunIsAnnouncedOnlyIfItReplacesBackupOfManualRun(t *testing.T) {
	st, _, x := scheduled(onTheHour, "vm-1")
	x.BackupTo, x.Keep = ids.New(), schedule.Keep{Daily: 7}
	st.Repositories = map[ids.ID]catalog.Repository{
		x.BackupTo: {Last: map[ids.Volume]catalog.LastBackup{st.VolumesByName()[0].ID: {}}},
	}

	ranAt := func(date time.Time) {
		r := st.Repositories[x.BackupTo]
		r.Ended = []catalog.BackupRun{{Schedule: x.ID, Time: date}}
		st.Repositories[x.BackupTo], x.Done = r, date
	}

	x.Done = schedule.ManualRunTime(onTheHour) // A new schedule begins at any second.
	if got := replacedBackups(st, x, onTheHour.Add(time.Minute)); len(got) != 0 {
		t.Errorf("expected no reduction by the first run, got %+v", got)
	}

	ranAt(onTheHour)
	if got := replacedBackups(st, x, onTheHour.Add(time.Minute)); len(got) != 0 {
		t.Errorf("expected no reduction after a scheduled run, got %+v", got)
	}

	ranAt(schedule.ManualRunTime(onTheHour))
	for later, want := range map[time.Duration]int{time.Minute: 1, 24 * time.Hour: 0} {
		if got := replacedBackups(st, x, onTheHour.Add(later)); len(got) != want {
			t.Errorf("expected %d reductions by a run %v after a manual one, got %+v", want, later, got)
		}
	}
}

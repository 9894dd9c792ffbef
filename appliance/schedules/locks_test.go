package schedules

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// lockedVolume is a volume with 1 GiB of data, whose daily snapshots are locked for three days. The rules keep one.
type lockedVolume struct {
	*follower
	volume ids.Volume
	now    time.Time
}

// newLockedVolume may get the names of other volumes, which are in the same pool and change in the same way.
func newLockedVolume(t *testing.T, days int, others ...string) *lockedVolume {
	now := time.Date(2026, 12, 21, 0, 20, 0, 0, time.UTC)
	f := newFollower(t, now, schedule.Day, schedule.Keep{Last: 1}, append(others, "vm-1")...)
	x := f.st.Schedules[f.id]
	x.LockDays = 3
	f.st.Schedules[f.id] = x

	v := &lockedVolume{follower: f, volume: f.named("vm-1"), now: now}
	v.passDays(days)

	return v
}

func (v *lockedVolume) passDays(days int) {
	for range days {
		v.now = v.now.AddDate(0, 0, 1)
		for id := range v.st.Volumes {
			v.data[id]++
		}

		v.runFor(schedule.Day + catalog.MaxExpiryClockStep) // with the tick that begins the newest lock
		v.look(v.now, v.now)
	}
}

// runFor lets the cluster run for so many seconds.
func (v *lockedVolume) runFor(seconds int64) {
	for range seconds / catalog.MaxExpiryClockStep {
		v.mustCommit(catalog.AdvanceExpiryClock{From: v.st.ExpiryClock,
			To: v.st.ExpiryClock + catalog.MaxExpiryClockStep})
	}
}

func (v *lockedVolume) mustCommit(body catalog.Body) {
	if err := v.commit(v.t.Context(), body); err != nil {
		v.t.Fatal(err)
	}
}

// space describes a pool with so many free MiB, in which so many MiB were overwritten after each snapshot.
func (v *lockedVolume) space(free int64, overwritten ...int64) capacity.Cluster {
	place := v.st.Volumes[v.volume].InSync[0]

	var all []replica.SpaceUsage
	for id := range v.st.Volumes {
		usage := replica.SpaceUsage{Volume: id, Pool: place.Pool, Data: 1 << 30, Points: map[ids.ID]int64{}}
		for i, x := range v.st.Snapshots[id] {
			usage.Points[x.ID] = overwritten[i] << 20
		}

		all = append(all, usage)
	}

	return capacity.Cluster{State: v.st, Now: v.now, Pools: []capacity.Pool{{ID: place.Pool, Size: 2 << 30,
		Free: free << 20}}, Used: capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{place.Node: all})}
}

func (v *lockedVolume) expectDays(want ...int) {
	v.t.Helper()

	var got []int
	for _, x := range v.st.Snapshots[v.volume] {
		got = append(got, x.Due.At.Day())
	}
	if !slices.Equal(got, want) {
		v.t.Errorf("expected the snapshots of the days %v, got %v", want, got)
	}
}

func TestSnapshotsThatNoRuleKeepsGoWhenTheirLocksEnd(t *testing.T) {
	newLockedVolume(t, 6).expectDays(25, 26, 27)
}

func TestLastSnapshotBeforeAttackOutlastsItsLock(t *testing.T) {
	v := newLockedVolume(t, 3)
	raised := unusualRewrites(v.space(500, 20, 20, 400), v.st.VolumesByName())
	if len(raised) != 1 {
		t.Fatalf("expected one incident, got %+v", raised)
	}

	v.mustCommit(raised[0])
	v.passDays(5)
	v.expectDays(23, 24, 29)
	if warnings := RewriteWarnings(v.st); len(warnings) != 1 {
		t.Errorf("expected one warning, got %+v", warnings)
	}

	v.mustCommit(catalog.AcknowledgeIncidents{Kind: catalog.UnusualRewrite, Volumes: map[ids.Volume]int64{v.volume: 0}})
	v.passDays(1)
	v.expectDays(30)
}

func TestScheduleWithoutLocksPrunesNoSnapshotFromBeforeAttack(t *testing.T) {
	v := newLockedVolume(t, 0)
	x := v.st.Schedules[v.id]
	x.LockDays = 0
	v.st.Schedules[v.id] = x
	v.passDays(1)

	v.mustCommit(unusualRewrites(v.space(500, 400), v.st.VolumesByName())[0])
	v.passDays(5)
	v.expectDays(22, 27)
	if stopped := StoppedAtReserve(v.st); !slices.Equal(stopped, []ids.Volume{v.volume}) {
		t.Errorf("expected the volume to stop at the reserve, got %v", stopped)
	}

	v.mustCommit(catalog.AcknowledgeIncidents{Kind: catalog.UnusualRewrite, Volumes: map[ids.Volume]int64{v.volume: 0}})
	if stopped := StoppedAtReserve(v.st); len(stopped) > 0 {
		t.Errorf("expected no volume to stop after the acknowledgement, got %v", stopped)
	}
}

func TestAcknowledgementFromTheFutureExcusesNoRewrite(t *testing.T) {
	v := newLockedVolume(t, 3)
	v.mustCommit(unusualRewrites(v.space(500, 20, 20, 400), v.st.VolumesByName())[0])

	acknowledge := catalog.AcknowledgeIncidents{Kind: catalog.UnusualRewrite,
		Volumes: map[ids.Volume]int64{v.volume: 0}}
	var err error
	if v.st, err = v.st.After(v.now.AddDate(10, 0, 0), acknowledge); err != nil {
		t.Fatalf("expected the acknowledgement to be accepted, got %v", err)
	}

	if raised := unusualRewrites(v.space(500, 20, 20, 900), v.st.VolumesByName()); len(raised) != 1 {
		t.Errorf("expected a further rewrite to raise an incident, got %+v", raised)
	}
}

func TestLockingStopsBeforeRollbackWouldNotFit(t *testing.T) {
	for _, c := range []struct {
		free, differing int64 // in MiB
		stops           bool
	}{{free: 600, differing: 450}, {free: 400, differing: 150}, {free: 400, differing: 450, stops: true}} {
		v := newLockedVolume(t, 3)
		differing := func(catalog.Snapshot) (int64, error) { return c.differing << 20, nil }

		raised := stoppedLocks(v.space(c.free, 150, 150, 150), v.st.VolumesByName(), differing)
		if (len(raised) > 0) != c.stops {
			t.Fatalf("expected %+v, got the incidents %+v", c, raised)
		}

		if c.stops {
			v.mustCommit(raised[0])
			v.passDays(5)
			v.expectDays(22, 24, 29)
		}
	}
}

// TestLockingStopsBeforeAllRollbacksTogetherWouldNotFit: an attack hits three volumes, each too little for a warning.
func TestLockingStopsBeforeAllRollbacksTogetherWouldNotFit(t *testing.T) {
	for free, want := range map[int64]int{400: 3, 700: 0} {
		v := newLockedVolume(t, 3, "vm-2", "vm-3")
		differing := func(catalog.Snapshot) (int64, error) { return 150 << 20, nil }

		raised := stoppedLocks(v.space(free, 0, 0, 170), v.st.VolumesByName(), differing)
		if len(raised) != want {
			t.Errorf("with %d MiB free: expected %d incidents, got %+v", free, want, raised)
		}
	}
}

func TestLocksWithGapsOrBeyondLimitsAreRefused(t *testing.T) {
	for _, c := range []struct {
		seconds, days uint64
		want          error
	}{
		{3600, 30, nil},
		{schedule.Day, 1, nil},
		{7 * schedule.Day, 3, api.ErrInvalid},
		{300, 7, api.ErrInvalid},
		{schedule.Day, 1 << 63, api.ErrInvalid},
	} {
		x := catalog.Schedule{Keep: schedule.Keep{Last: 1}}
		err := withRules(&x, api.ScheduleRules{Seconds: &c.seconds, LockDays: &c.days})
		if !errors.Is(err, c.want) {
			t.Errorf("every %d s with locks of %d days: expected %v, got %v", c.seconds, c.days, c.want, err)
		}
	}
}

package schedules

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var onTheHour = time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)

// hourlyWithLocks returns a catalog whose schedule needs 171 snapshots of each volume.
func hourlyWithLocks(volumes int) (*catalog.State, catalog.Schedule) {
	var names []string
	for i := range volumes {
		names = append(names, fmt.Sprint("vm-", i))
	}

	st, _, x := scheduled(onTheHour, names...)
	x.LockDays = 7
	st.Schedules[x.ID] = x
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{}

	return st, x
}

// takeAll adds snapshots like x to a volume as long as a plugin may, and returns how many it has added.
func takeAll(st *catalog.State, v ids.Volume, x catalog.Snapshot) (taken int) {
	var admitted admittedSnapshots

	for ; taken <= catalog.MaxSnapshots; taken++ {
		release, err := admitted.admit(plugin, func() *catalog.State { return st }, []ids.Volume{v})
		if err != nil {
			break
		}

		st.Snapshots[v] = append(st.Snapshots[v], x)
		release()
	}

	return taken
}

func TestLimitedRoleLeavesSchedulesTheirSnapshots(t *testing.T) {
	for name, snapshotOf := range map[string]func(ids.ID) catalog.Snapshot{
		"its own": func(ids.ID) catalog.Snapshot { return catalog.Snapshot{} },
		"scheduled ones that it locks": func(x ids.ID) catalog.Snapshot {
			return catalog.Snapshot{Due: &catalog.ScheduleSlot{Schedule: x, At: onTheHour}, LockedUntil: onTheHour}
		},
		"runs by hand": func(x ids.ID) catalog.Snapshot {
			return catalog.Snapshot{Due: &catalog.ScheduleSlot{Schedule: x, At: onTheHour.Add(time.Second)},
				TimedLock: catalog.Countdown{End: 1}}
		},
	} {
		st, x := hourlyWithLocks(1)
		want := catalog.MaxSnapshots - snapshotsNeededBy(x) - 10

		if got := takeAll(st, st.VolumesByName()[0].ID, snapshotOf(x.ID)); got != want {
			t.Errorf("%s: expected room for %d snapshots, got %d", name, want, got)
		}
	}
}

func TestLimitedRoleLeavesReserveOfCluster(t *testing.T) {
	st, x := hourlyWithLocks(2)
	st.Schedules = nil

	deleted := ids.NewVolume()
	st.Trash = map[ids.Volume]catalog.TrashedVolume{deleted: {}}
	st.Snapshots[deleted] = make([]catalog.Snapshot, catalog.MaxAllSnapshots*9/10-5)

	if got := takeAll(st, st.VolumesByName()[0].ID, catalog.Snapshot{}); got != 5 {
		t.Errorf("expected room for 5 snapshots, got %d", got)
	}

	x.LockDays = 40
	if err := checkScheduleReserve(plugin, st, x); !errors.Is(err, api.ErrConflict) {
		t.Errorf("expected the refusal of a schedule that takes the reserve, got %v", err)
	}
}

func TestParallelCallsShareLastSnapshotsAndAdminsHaveNoLimit(t *testing.T) {
	st, _ := hourlyWithLocks(1)
	volumes, state := []ids.Volume{st.VolumesByName()[0].ID}, func() *catalog.State { return st }
	takeAll(st, volumes[0], catalog.Snapshot{})
	st.Snapshots[volumes[0]] = st.Snapshots[volumes[0]][1:]

	var admitted admittedSnapshots
	_, first := admitted.admit(plugin, state, volumes)
	_, second := admitted.admit(plugin, state, volumes)
	_, ofAdmin := admitted.admit(api.Caller{Name: "user anna", Role: "admin"}, state, volumes)

	if first != nil || second == nil || ofAdmin != nil {
		t.Errorf("expected only the second call to be refused, got %v, %v and %v", first, second, ofAdmin)
	}
}

func TestOperatorsScheduleMustFitBesideOthers(t *testing.T) {
	st, x := hourlyWithLocks(1)
	x.ID = ids.New()

	for days, fits := range map[int]bool{7: true, 35: false} {
		x.LockDays = days
		if err := checkScheduleReserve(plugin, st, x); (err == nil) != fits {
			t.Errorf("expected a second schedule with %d lock days to fit: %v, got %v", days, fits, err)
		}
	}
}

func TestSchedulesThatExceedLimitLeaveLimitedRolesSomeSnapshots(t *testing.T) {
	st, _ := hourlyWithLocks(catalog.MaxAllSnapshots / 170)
	st.Volumes[ids.Volume{1}] = catalog.Volume{ID: ids.Volume{1}, Name: "db"}

	if got := takeAll(st, ids.Volume{1}, catalog.Snapshot{}); got != catalog.MaxSnapshots*9/10 {
		t.Errorf("expected room for %d snapshots, got %d", catalog.MaxSnapshots*9/10, got)
	}
}

package schedules

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestVolumesOfLimitedRoleLeaveSchedulesTheirSnapshots(t *testing.T) {
	_, x := hourlyWithLocks(1)
	places := catalog.MaxAllSnapshots * 99 / 100 / snapshotsNeededBy(x)
	st, _ := hourlyWithLocks(places - 1)

	var admitted admittedVolumes
	add := func(who api.Caller, id ids.Volume, name string) error {
		_, err := admitted.admit(who, func() *catalog.State { return st }, catalog.Volume{ID: id, Name: name})
		return err
	}

	if err := add(plugin, ids.NewVolume(), "vm-last"); err != nil {
		t.Errorf("expected room for one more volume, got %v", err)
	}

	if err := add(plugin, ids.NewVolume(), "vm-parallel"); !errors.Is(err, api.ErrConflict) {
		t.Errorf("expected the refusal of a volume beyond the reserve, got %v", err)
	}

	for name, err := range map[string]error{
		"an admin's volume":       add(api.Caller{Name: "user anna", Role: "admin"}, ids.NewVolume(), "vm-more"),
		"a volume of no schedule": add(plugin, ids.NewVolume(), "db"),
		"another covered name":    add(plugin, st.VolumesByName()[0].ID, "vm-renamed"),
	} {
		if err != nil {
			t.Errorf("expected %s to be admitted, got %v", name, err)
		}
	}

	st, _ = hourlyWithLocks(2 * places)
	if err := add(plugin, ids.NewVolume(), "vm-new"); err != nil {
		t.Errorf("expected no refusal if the schedules exceed the limit already, got %v", err)
	}
}

func TestVolumeThatIsFullOfSnapshotsStaysOutOfSchedules(t *testing.T) {
	st, x := hourlyWithLocks(1)
	v := catalog.Volume{ID: ids.NewVolume(), Name: "db"}
	st = withVolumes(st, &v)
	v.Name = "vm-db"

	for snapshots, want := range map[int]error{1: nil, catalog.MaxSnapshots - snapshotsNeededBy(x): api.ErrConflict} {
		st.Snapshots[v.ID] = make([]catalog.Snapshot, snapshots)

		_, err := new(admittedVolumes).admit(plugin, func() *catalog.State { return st }, v)
		if !errors.Is(err, want) {
			t.Errorf("with %d snapshots: expected %v, got %v", snapshots, want, err)
		}
	}
}

package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// withTwoRepositories returns a cluster whose schedule sends a volume to two repositories.
func withTwoRepositories(t *testing.T) (*machine, Volume, Schedule) {
	m, _, v, _ := withRepository(t)
	usb := offsite()
	usb.ID, usb.Unique, usb.Settings.Name = ids.ID{2}, "other", "usb"
	m.do(usb)
	x := m.hourly("hourly")
	x.SetRepositories(offsite().ID, usb.ID)
	m.do(FinishUpgrade{To: DestinationsSince - 1})
	usb.Settings.DownloadLimit = 1
	for _, b := range []Body{PutSchedule{Schedule: x}, usb, SetRepository{Settings: usb.Settings},
		RepositoryCleaned{Unexpired: 1}} {
		m.fails(ErrUnfinished, b)
	}
	m.do(FinishUpgrade{To: DestinationsSince})
	m.do(PutSchedule{Schedule: x})
	return m, v, m.s.Schedules[x.ID]
}

// TestSharedSnapshots: a snapshot stays for as long as any repository needs it, and no longer. A repository that is
// offline or slow does not hold up the other one.
func TestSharedSnapshots(t *testing.T) {
	m, v, x := withTwoRepositories(t)
	near, usb := RepositoryJob{1, x.BackupTo}, RepositoryJob{1, x.AlsoTo[0]}
	var newest BackupID
	night := func(name string, there []RepositoryJob, want ...string) {
		t.Helper()
		b := m.cut(name, v.ID)
		due := m.s.Schedules[x.ID].Done.Add(time.Hour).Truncate(time.Minute)
		b.By, b.Due = BySchedule, &ScheduleSlot{Schedule: x.ID, At: due}
		m.do(b)
		newest = BackupID{v.ID, b.Points[0].ID}
		for _, j := range there {
			m.do(BackupSaved{RepositoryJob: j, Snapshot: newest.Snapshot})
			m.do(BackupsChecked{RepositoryJob: j, Passed: []BackupID{newest}})
		}
		var got []string
		for _, s := range m.s.Snapshots[v.ID] {
			got = append(got, s.Name)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("after %s the snapshots are %s, want %s", name, got, want)
		}
	}
	night("a", []RepositoryJob{near, usb}, "a")
	if m.offsite().Runs[0].ID == m.s.Repositories[usb.Repository].Runs[0].ID {
		t.Error("two runs have the same id")
	}
	night("b", []RepositoryJob{near}, "a", "b")
	night("c", []RepositoryJob{near}, "a", "c")
	night("d", []RepositoryJob{usb}, "c", "d")
	night("e", []RepositoryJob{near, usb}, "e")
	night("f", nil, "e", "f")
	for _, j := range []RepositoryJob{near, usb} {
		if m.do(BackupProgress{RepositoryJob: j, Snapshot: newest.Snapshot}); m.s.IsBackupInProgress(x,
			v.ID) != (j == usb) {
			t.Error("the volume is to be left out only if both repositories are busy with it")
		}
	}
	m.fails(ErrInUse, RemoveRepository{usb.Repository})
	if got := m.s.ForBackupRun().Schedules[x.ID]; len(got.AlsoTo) > 0 {
		t.Errorf("the catalog of a run names repositories: %+v", got)
	}
}

// TestReductionsOfDestinations: each repository is guarded, whichever place it has in the schedule.
func TestReductionsOfDestinations(t *testing.T) {
	m, _, x := withTwoRepositories(t)
	near, usb := x.BackupTo, x.AlsoTo[0]
	change := func(to []ids.ID, c event.Case, in ...ids.ID) {
		t.Helper()
		x.SetRepositories(to...)
		var want []BackupReduction
		for _, r := range in {
			want = append(want, BackupReduction{Case: c, Repository: r, Schedule: x.Name})
		}
		b := PutSchedule{x, m.s.Schedules[x.ID].Changed}
		if got := m.s.BackupReductions(b); !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		m.do(b)
	}
	change([]ids.ID{usb, near}, "")
	change([]ids.ID{usb}, event.Ended, near)
	change([]ids.ID{usb, near}, event.Attached, near)
	x.Paused = true
	change([]ids.ID{usb, near}, event.Paused, usb, near)
	x.SetRepositories(usb, usb)
	m.fails(ErrInvalid, PutSchedule{x, m.s.Schedules[x.ID].Changed})
}

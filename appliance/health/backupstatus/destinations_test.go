package backupstatus

import (
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// TestRotation goes through half a year with a nightly schedule and some disks, and finds the first day with a warning.
func TestRotation(t *testing.T) {
	const never = 180
	for name, c := range map[string]struct {
		disks   int
		plugged func(day int) int // the disk that is plugged in
		warns   int
		about   string
	}{
		"two disks, weekly":    {2, func(d int) int { return d / 7 % 2 }, never, ""},
		"three disks, monthly": {3, func(d int) int { return d / 31 % 3 }, never, ""},
		"only on Fridays":      {2, func(d int) int { return d/7%2 + d%7*2 }, never, ""},
		"nobody changes them":  {2, func(int) int { return 0 }, 36, "usb1"},
		"both stay at home":    {2, func(d int) int { return d / 7 }, 14 + 9, "usb1"},
		"none was ever there":  {2, func(int) int { return -1 }, 9, "usb0"},
		"one disk stays away":  {1, func(d int) int { return d }, 1 + 9, "usb0"},
	} {
		st, now, v := catalog.Empty(), time.Date(2027, 1, 1, 2, 30, 0, 0, time.UTC), ids.Volume{1}
		st.Volumes = map[ids.Volume]catalog.Volume{v: {ID: v, Name: "vm1"}}
		st.Repositories = map[ids.ID]catalog.Repository{}
		x := catalog.Schedule{Volumes: []string{"*"}, Times: schedule.Times{Every: schedule.Day}}
		for i := range c.disks {
			r := catalog.Repository{ID: ids.ID{1, byte(i)}, Added: now, Last: map[ids.Volume]catalog.LastBackup{}}
			r.Name, r.Removable, r.Confirmed = fmt.Sprint("usb", i), true, true
			st.Repositories[r.ID] = r
			x.SetRepositories(append(x.Repositories(), r.ID)...)
		}
		st.Schedules = map[ids.ID]catalog.Schedule{x.ID: x}
		for d := 0; d <= c.warns && d < never; d, now = d+1, now.Add(day) {
			for i, id := range x.Repositories() {
				st.Repositories[id] = afterNight(st.Repositories[id], v, now, i == c.plugged(d))
			}
			got, to, isLate := Warnings(st, nil, now), Destinations(st, x, now), d == c.warns
			if len(got) > 1 || isLate != (len(got) == 1) || isLate && got[0].Subject.Name != c.about ||
				len(to) != 1 || to[0].Fails || to[0].IsOverdue != isLate {
				t.Fatalf("%s, day %d: %+v, %+v", name, d, got, to)
			}
		}
	}
}

// afterNight returns a repository after a run. A disk that is plugged in again gets its garbage collection only after
// its first backup.
func afterNight(r catalog.Repository, v ids.Volume, now time.Time, isThere bool) catalog.Repository {
	last := r.Last[v]
	if !IsDetached(r) && !r.LastRun.Time.IsZero() {
		r.Upkeep.CleanedFully = r.LastRun.Time
	}
	if isThere {
		r.Failures, r.LastRun.Time, last.DueSince, last.Index = nil, now, time.Time{}, uint64(now.Unix())
	} else if r.Failures = []catalog.JobFailure{{Cause: catalog.CauseNotThere}}; last.DueSince.IsZero() {
		last.DueSince = now
	}
	r.Last[v] = last
	return r
}

func TestNewScheduleHasNoSuccessFromAnEarlierRun(t *testing.T) {
	now := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	nas := catalog.Repository{ID: ids.ID{1}}
	nas.LastRun.Time = now.Add(-time.Hour)
	st := &catalog.State{Repositories: map[ids.ID]catalog.Repository{nas.ID: nas}}

	got := Destinations(st, catalog.Schedule{ID: ids.ID{2}, BackupTo: nas.ID, Done: now}, now)
	if len(got) != 1 || !got[0].LastRun.IsZero() {
		t.Errorf("got %+v, want one destination without a run", got)
	}
}

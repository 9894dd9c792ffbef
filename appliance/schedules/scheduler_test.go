package schedules

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// scheduled returns a catalog with volumes of these names and an hourly schedule for vm-*. All volumes are served.
func scheduled(now time.Time, names ...string) (*catalog.State, map[ids.Volume]controller.State, catalog.Schedule) {
	st, serving := catalog.Empty(), map[ids.Volume]controller.State{}
	for _, name := range names {
		v := catalog.Volume{ID: ids.NewVolume(), Name: name, Share: strings.HasSuffix(name, "share")}
		st.Volumes[v.ID], serving[v.ID] = v, controller.Serving
	}
	x := catalog.Schedule{ID: ids.New(), Name: "hourly", Volumes: []string{"vm-*"}, Times: schedule.Times{Every: 3600},
		Keep: schedule.Keep{Last: 2}, Done: now, Changed: 1}
	st.Schedules = map[ids.ID]catalog.Schedule{x.ID: x}
	return st, serving, x
}

func namedVolumes(st *catalog.State, volumes []ids.Volume) (out []string) {
	for _, v := range volumes {
		out = append(out, st.Volumes[v].Name)
	}
	return out
}

// TestScheduler: a schedule that is due gets one snapshot of all its volumes that are served. It waits a moment for
// volumes that will be served soon. The others are named in a warning, and get their snapshot later.
func TestScheduler(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 20, 0, 0, time.UTC)
	st, serving, x := scheduled(now, "vm-1", "vm-2", "vm-3", "db")
	at := now
	later := func(d time.Duration) { now, at = now.Add(d), at.Add(d) }
	var k scheduler
	k.recordAttempt(dueSnapshot{schedule: x}, errors.New("somebody wants one before the leader has looked"), at)
	due := func() []dueSnapshot { return k.dueSnapshots(st, now, at, serving) }
	later(minBackoff)
	if got := due(); len(got) != 0 {
		t.Fatal("before its time:", got)
	}
	later(3 * time.Hour)
	one, _ := st.VolumeNamed("vm-1")
	two, _ := st.VolumeNamed("vm-2")
	serving[one.ID], serving[two.ID] = controller.Waits, controller.Opening
	if got := due(); len(got) != 0 {
		t.Fatal("vm-2 is not waited for:", got)
	}
	later(servedTimeout)
	got := due()
	if len(got) != 1 || !got[0].at.Equal(time.Date(2026, 12, 21, 11, 0, 0, 0, time.UTC)) ||
		cmp.Diff(namedVolumes(st, got[0].volumes), []string{"vm-3"}) != "" {
		t.Fatal(got)
	}
	k.recordAttempt(got[0], errors.New("a member is slow"), at)
	if got := due(); len(got) != 0 {
		t.Fatal("it is tried again at once")
	}
	later(overdueAfter)
	if w := k.warnings(st, at); len(w) != 1 ||
		!strings.Contains(w[0].Text, "a member is slow") {
		t.Fatal(w)
	}
	serving[two.ID] = controller.Serving
	got = due()
	if len(got) != 1 || cmp.Diff(namedVolumes(st, got[0].volumes), []string{"vm-2", "vm-3"}) != "" {
		t.Fatal(got)
	}
	k.recordAttempt(got[0], nil, at)
	x.Done = got[0].at
	st.Schedules[x.ID] = x
	if w := k.warnings(st, at); len(due()) != 0 || len(w) != 1 ||
		!strings.Contains(w[0].Text, "volume vm-1 was left out") {
		t.Fatal(w)
	}

	// The node of vm-1 is back.
	serving[one.ID] = controller.Serving
	got = due()
	if len(got) != 1 || !got[0].at.Equal(x.Done) || cmp.Diff(namedVolumes(st, got[0].volumes), []string{"vm-1"}) != "" {
		t.Fatal(got)
	}
	k.recordAttempt(got[0], errors.New("a member is slow"), at)
	if len(due()) != 0 || len(k.warnings(st, at)) != 1 {
		t.Fatal("it is tried again at once, or forgotten")
	}
	later(minBackoff)
	if got = due(); len(got) != 1 {
		t.Fatal("it is not tried again")
	}
	k.recordAttempt(got[0], errors.New("a member is slow"), at)
	later(minBackoff)
	if len(due()) != 0 {
		t.Fatal("the pauses do not become longer")
	}
	later(minBackoff)
	if got = due(); len(got) != 1 {
		t.Fatal("it is not tried again")
	}
	k.recordAttempt(got[0], nil, at)
	if w := k.warnings(st, at); len(due()) != 0 || len(w) != 0 {
		t.Fatal(w)
	}
	k.forgetAttempts()
	if len(due()) != 0 {
		t.Fatal("another leader makes it again")
	}

	// A volume that was left out is deleted afterwards.
	k.recordAttempt(dueSnapshot{schedule: x, skipped: []skippedVolume{{"vm-4", "it was not served"}}}, nil, at)
	if len(k.warnings(st, at)) != 1 || len(due()) != 0 || len(k.warnings(st, at)) != 0 {
		t.Fatal("people are warned of a volume that is deleted")
	}

	// Shares get snapshots, too.
	share := catalog.Volume{ID: ids.NewVolume(), Name: "vm-share", Share: true}
	st.Volumes[share.ID], serving[share.ID] = share, controller.Serving
	later(time.Hour)
	if got = due(); len(got) != 1 || cmp.Diff(namedVolumes(st, got[0].volumes),
		[]string{"vm-1", "vm-2", "vm-3", "vm-share"}) != "" {
		t.Fatal(got)
	}
	k.recordAttempt(got[0], nil, at)
	x.Done = got[0].at
	st.Schedules[x.ID] = x

	// No volume has such a name any more.
	st.Volumes = map[ids.Volume]catalog.Volume{}
	later(time.Hour)
	due()
	later(overdueAfter)
	if w := k.warnings(st, at); len(due()) != 0 || len(w) != 1 ||
		!strings.Contains(w[0].Text, "no volume is named vm-*") {
		t.Fatal(w)
	}
	x.Paused = true
	st.Schedules[x.ID] = x
	if w := k.warnings(st, at); len(due()) != 0 || len(w) != 0 {
		t.Fatal("a schedule that is paused:", w)
	}
}

// TestOutdated: of the snapshots that it has made, a schedule keeps those that its rules demand. Locked snapshots, and
// those that no node has as a whole, do not take the place of others. The last snapshot stays, however old it is.
func TestOutdated(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)
	st, _, x := scheduled(now, "vm-1")
	v, _ := st.VolumeNamed("vm-1")
	list := []catalog.Snapshot{}
	add := func(name string, change func(*catalog.Snapshot)) {
		s := catalog.Snapshot{ID: ids.New(), Volume: v.ID, Name: name, CompleteIn: []ids.Pool{ids.NewPool()},
			Due: &catalog.ScheduleSlot{Schedule: x.ID, At: now.Add(time.Duration(len(list)) * time.Hour)}}
		x.Done = s.Due.At
		change(&s)
		list = append(list, s)
		st.Snapshots = map[ids.Volume][]catalog.Snapshot{v.ID: list}
	}
	same := func(*catalog.Snapshot) {}
	old := func() (names []string) {
		for _, id := range expiredSnapshots(st, x, schedule.Trusted)[v.ID] {
			i := slices.IndexFunc(list, func(s catalog.Snapshot) bool { return s.ID == id })
			names = append(names, list[i].Name)
		}
		return names
	}
	add("person", func(s *catalog.Snapshot) { s.Due = nil })
	add("other", func(s *catalog.Snapshot) { s.Due = &catalog.ScheduleSlot{Schedule: ids.New(), At: now} })
	add("first", same)
	if got := old(); got != nil {
		t.Fatal("the last one goes:", got)
	}
	add("exported", func(s *catalog.Snapshot) { s.Export = &catalog.SnapshotExport{} })
	add("second", same)
	add("locked", func(s *catalog.Snapshot) { s.LockedUntil = now.AddDate(1, 0, 0) })
	add("damaged", func(s *catalog.Snapshot) { s.CompleteIn = nil })
	add("third", same)
	if d := cmp.Diff([]string{"first"}, old()); d != "" {
		t.Fatal(d)
	}
	add("fourth", func(s *catalog.Snapshot) { s.LockedUntil, s.Unlocked = now, true })
	if d := cmp.Diff([]string{"first", "second"}, old()); d != "" {
		t.Fatal(d)
	}
	x.Paused = true
	if got := old(); got != nil {
		t.Fatal("a schedule that is paused deletes", got)
	}
	if isAtSnapshotLimit(st) {
		t.Fatal("there is room")
	}
	for len(list) < catalog.MaxSnapshots {
		add("more", same)
	}
	if !isAtSnapshotLimit(st) {
		t.Fatal("there is no room for another snapshot of the volume")
	}
}

// TestDeletedBy: before the rules of a schedule are changed, people learn how many snapshots the change costs.
func TestDeletedBy(t *testing.T) {
	first := time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)
	st, _, x := scheduled(first, "vm-1", "vm-2")
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	for v := range st.Volumes {
		for i := range 5 {
			st.Snapshots[v] = append(st.Snapshots[v], catalog.Snapshot{ID: ids.New(), Volume: v,
				CompleteIn: []ids.Pool{{1}},
				Due:        &catalog.ScheduleSlot{Schedule: x.ID, At: first.Add(time.Duration(i) * time.Hour)}})
		}
	}
	x.Done = first.Add(4 * time.Hour)
	keeps := func(n int) catalog.Schedule {
		y := x
		y.Keep, y.Paused = schedule.Keep{Last: n}, true // what a pause puts off counts, too
		return y
	}
	for _, c := range []struct{ before, after, want int }{{5, 2, 6}, {4, 2, 4}, {5, 5, 0}, {2, 5, 0}, {2, 2, 0}} {
		n, oldest := deletedBy(st, keeps(c.before), keeps(c.after))
		if n != c.want || n > 0 && !oldest.Equal(first.Add(time.Duration(5-c.before)*time.Hour)) {
			t.Errorf("%+v: %d, the oldest of %s", c, n, oldest)
		}
	}

	// The event log tells of deletions only if a volume loses several snapshots at once.
	x.Keep.Last = 4
	if e, many := bulkDeletionEvent(st, x, expiredSnapshots(st, x, schedule.Trusted)); many {
		t.Error(e.Text())
	}
	x.Keep.Last = 2
	const want = "schedule hourly has deleted 6 snapshots that its rules do not keep; the oldest was of 2026-12-21 " +
		"08:00 UTC"
	if e, many := bulkDeletionEvent(st, x, expiredSnapshots(st, x, schedule.Trusted)); !many || e.Text() != want {
		t.Error(e.Text())
	}
}

// TestPausedSchedules: people are reminded of a schedule that is paused after it has missed a snapshot for a day.
func TestPausedSchedules(t *testing.T) {
	done := time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)
	st, _, x := scheduled(done, "vm-1")
	look := func(every int64, paused bool, after time.Duration) int {
		x.Times.Every, x.Paused = every, paused
		st.Schedules[x.ID] = x
		return len(Paused(st, done.Add(after)))
	}
	const day = 24 * time.Hour
	if look(3600, true, day) != 0 || look(3600, true, day+time.Hour) != 1 || look(3600, false, 9*day) != 0 {
		t.Error("an hourly schedule")
	}
	if look(7*schedule.Day, true, 2*day) != 0 || look(7*schedule.Day, true, 9*day) != 1 {
		t.Error("a weekly schedule")
	}
}

// TestScheduleRules: rules that a call leaves out stay as they are, and rules that make no sense are refused.
func TestScheduleRules(t *testing.T) {
	x := catalog.Schedule{Times: schedule.Times{Every: schedule.Day, At: 150, Zone: "Europe/Berlin"},
		Keep: schedule.Keep{Last: 3, Daily: 7}}
	was := x
	if err := withRules(&x, rulesOf(x)); err != nil || cmp.Diff(was, x) != "" {
		t.Fatal(err, cmp.Diff(was, x))
	}
	err := withRules(&x, api.ScheduleRules{KeepDaily: new(uint64(14)), Seconds: new(uint64(3600))})
	if err != nil || x.Keep != (schedule.Keep{Last: 3, Daily: 14}) ||
		x.Times != (schedule.Times{Every: 3600, Zone: "Europe/Berlin"}) {
		t.Fatal(err, x)
	}
	for _, bad := range []api.ScheduleRules{{At: new("25:00")}, {At: new("noon")}, {Zone: new("Mars")},
		{Seconds: new(uint64(1 << 63))}, {KeepLast: new(uint64(1 << 63))},
		{KeepLast: new(uint64(0)), KeepDaily: new(uint64(0))}} {
		y := x
		if err := withRules(&y, bad); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}

// TestPatternsMatch: a pattern that matches no volume is refused as a typing error, unless the schedule had it before.
func TestPatternsMatch(t *testing.T) {
	st, _, _ := scheduled(time.Now(), "vm-1", "db-share")
	if err := checkPatternsMatch(catalog.Empty(), []string{"*"}, nil); err != nil {
		t.Error("a schedule for all volumes that there will be:", err)
	}
	for p, want := range map[string]string{"vm-*": "", "VM-1": "", "gone": "", "*": "",
		"wm-*": `no volume is named "wm-*" yet (create the volume first`,
		"db*":  "", "vm-[": "is no pattern"} {
		err := checkPatternsMatch(st, []string{p}, []string{"gone"})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", p, err)
		}
	}
}

// TestSnapshotName: when clocks are put back, an hour comes twice, and its snapshots still have different names. So
// have two snapshots of the same second.
func TestSnapshotName(t *testing.T) {
	now := time.Date(2026, 10, 25, 0, 0, 0, 0, time.UTC)
	st, _, x := scheduled(now, "vm-1")
	x.Times.Zone = "Europe/Berlin"
	volumes := slices.Collect(maps.Keys(st.Volumes))
	for _, want := range []string{"hourly-2026-10-25T02:00", "hourly-2026-10-25T02:00:07",
		"hourly-2026-10-25T02:00:07.50"} {
		got := snapshotName(st, x, now, now.Add(7500*time.Millisecond), volumes)
		if got != want || catalog.CheckSnapshotName(got) != nil {
			t.Error(got, "is not", want)
		}
		st.Snapshots = map[ids.Volume][]catalog.Snapshot{volumes[0]: append(st.Snapshots[volumes[0]],
			catalog.Snapshot{Name: got})}
		now = time.Date(2026, 10, 25, 1, 0, 0, 0, time.UTC)
	}
	x.Name = strings.Repeat("a", 40)
	if err := catalog.CheckSnapshotName(x.Name + "-2006-01-02T15:04:05.00"); err != nil {
		t.Error("the longest name:", err)
	}
}

// TestNoVolumesYet: in an empty cluster a schedule for all volumes causes no warning, but one for some names does.
func TestNoVolumesYet(t *testing.T) {
	now := time.Date(2026, 12, 21, 8, 20, 0, 0, time.UTC)
	for pattern, want := range map[string]int{"*": 0, "vm-*": 1} {
		st, serving, x := scheduled(now.Add(-2 * time.Hour))
		x.Volumes = []string{pattern}
		st.Schedules[x.ID] = x
		var k scheduler
		k.dueSnapshots(st, now, now, serving)
		if got := k.warnings(st, now.Add(overdueAfter)); len(got) != want {
			t.Errorf("%s: %v", pattern, got)
		}
	}
}

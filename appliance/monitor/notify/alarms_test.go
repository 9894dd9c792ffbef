package notify

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func inSync(volume string, n int) warning.Warning {
	return warning.ReplicaMissing.About(warning.Volume(volume), warning.Copies{Cause: warning.CopyBehind, InSync: n,
		Of: 3})
}

func stopped(schedule string) warning.Warning {
	return warning.ScheduleFails.About(warning.Schedule(schedule), warning.MissedSnapshot{Schedule: schedule})
}

func leftOut(volume, schedule string) warning.Warning {
	return warning.ScheduleFails.About(warning.Volume(volume), warning.MissedSnapshot{Schedule: schedule})
}

func full(path string, urgent bool) warning.Warning {
	return warning.PoolFull.About(warning.Pool(path, "node1"), warning.FreeSpace{Urgent: urgent})
}

func stateDisk(cause warning.StateCause) warning.Warning {
	return warning.StateDisk.About(warning.Node("node1"), warning.StateDirectory{Cause: cause, Path: "/s"})
}

// leader looks at warnings as a Notifier does, but at the times that a test gives it.
type leader struct {
	*world
	watch *alarmTracker
	now   time.Time
}

func newLeader(t *testing.T) *leader {
	return &leader{newWorld(t), newAlarmTracker(), time.Unix(1e9, 0)}
}

// lasts lets some warnings be present for longer than any delay. It returns the texts of the events that say in that
// time that a warning has begun, and that one is over.
func (l *leader) lasts(present ...warning.Warning) (begun, ended []string) {
	before := l.st.Index
	for range 40 {
		l.now = l.now.Add(minute)
		if begin, end := l.watch.update(l.now, minute, present, l.st); len(begin)+len(end) > 0 {
			l.must(alarmCommand(l.st, health.Facts{State: l.st}, begin, end, l.now))
		}
	}
	for _, e := range eventsAfter(l.st.Events, before) {
		if e.Kind == over {
			ended = append(ended, e.Text)
		} else {
			begun = append(begun, e.Text)
		}
	}
	return begun, ended
}

// TestTwoProblems: people are told of a second problem while they know of a similar one, and of the end of each.
func TestTwoProblems(t *testing.T) {
	hold := func(h warning.ResyncLimit) warning.Warning {
		return warning.ResyncThrottled.About(warning.Cluster(), h)
	}
	leftover := func(volume string) warning.Warning {
		return warning.LeftoverReplica.About(warning.Replica(volume, "node1"), warning.Leftover{})
	}
	link := func(to, network string) warning.Warning {
		return warning.MTUBlackHole.About(warning.Link("a", to),
			warning.Packets{Network: network, Ways: []warning.LossyLink{{From: "a", To: to}}})
	}
	ups := func(cause warning.UPSCause, message string) warning.Warning {
		return warning.Power.About(warning.Node("node1"), warning.UPSFault{Cause: cause, Summary: message})
	}
	for name, c := range map[string][2]warning.Warning{
		"two links":           {link("c", "cluster"), link("b", "cluster")},
		"two networks":        {link("b", "cluster"), link("b", "hosts")},
		"a UPS":               {ups(warning.UPSLogin, "the UPS u: refused"), ups(warning.UPSBattery, "on battery")},
		"names with _":        {stopped("daily_db"), stopped("daily_web")},
		"volumes left out":    {leftOut("vm1", "hourly"), leftOut("vm2", "hourly")},
		"by two schedules":    {leftOut("vm1", "hourly"), leftOut("vm1", "daily")},
		"the schedule stops":  {leftOut("vm1", "hourly"), stopped("hourly")},
		"paths with blanks":   {full("/mnt/disk 1", false), full("/mnt/disk 10", false)},
		"paused and limited":  {hold(warning.ResyncLimit{Limit: 1 << 20}), hold(warning.ResyncLimit{Paused: true})},
		"leftovers of a node": {leftover("vm1"), leftover("vm2")},
	} {
		t.Run(name, func(t *testing.T) {
			w, a, b := newLeader(t), c[:1], c[1:]
			for i, step := range []struct{ present, begun, ended []warning.Warning }{
				{a, a, nil}, {slices.Concat(b, a), b, nil}, {b, nil, a}, {a, a, b}, {b, b, a}, {nil, nil, b},
			} {
				begun, ended := w.lasts(step.present...)
				if !slices.Equal(begun, warning.Texts(step.begun)) ||
					!slices.Equal(ended, warning.Texts(step.ended)) {
					t.Fatalf("step %d: begun %q, ended %q", i, begun, ended)
				}
			}
		})
	}
}

// TestWorse: people who know that a disk is almost full are told once more when it is full. They are not told when it
// is only almost full again, but they are when it is full a second time.
func TestWorse(t *testing.T) {
	w := newLeader(t)
	for i, c := range []struct {
		cause warning.StateCause
		want  int
	}{{warning.StateLow, 1}, {warning.StateFull, 1}, {warning.StateLow, 0}, {warning.StateFull, 1}} {
		if begun, ended := w.lasts(stateDisk(c.cause)); len(begun) != c.want || len(ended) > 0 ||
			len(w.State().Alarms) != 1 {
			t.Fatalf("step %d: begun %q, ended %q", i, begun, ended)
		}
	}
}

// TestEachKindBecomesWorse: only the severity decides whether people are told again, and another text does not. A new
// leader knows the severity that they were told of.
func TestEachKindBecomesWorse(t *testing.T) {
	w := newLeader(t)
	for i, c := range []struct{ severity, want int }{{1, 1}, {1, 0}, {2, 1}, {2, 0}, {1, 0}, {2, 1}} {
		var all []warning.Warning
		for _, row := range warning.Table() {
			all = append(all, warning.Warning{Kind: row.Kind, Subject: warning.Cluster(),
				Severity: c.severity, Text: fmt.Sprint("step ", i)})
		}
		w.watch = newAlarmTracker()
		if begun, ended := w.lasts(all...); len(begun) != c.want*len(all) || len(ended) > 0 {
			t.Fatalf("step %d: %d begun, %d ended", i, len(begun), len(ended))
		}
	}
}

func TestAlarmThatAnOlderReleaseHasStoredCausesNoSecondMessage(t *testing.T) {
	older := []catalog.Alarm{
		{Kind: "pool-full", Subject: "node node1",
			Text: "pool /mnt/disk 1 of node node1 is almost full: 1 MiB are free"},
		{Kind: "replica-missing", Subject: "volume vm1", Text: "volume vm1 has 2 of 3 replicas in sync"},
		{Kind: "schedule", Subject: "schedule daily", Text: "schedule daily_db: there is no new snapshot, though"},
		{Kind: "schedule", Subject: "schedule hourly", Text: "schedule hourly: volume vm1 was left out of the last"},
		{Kind: "state-disk", Subject: "node node1", Text: "the state directory /s of node node1: the disk fails"},
	}
	present := []warning.Warning{full("/mnt/disk 1", true), inSync("vm1", 2), stopped("daily_db"),
		leftOut("vm1", "hourly"), stateDisk(warning.StateFails)}
	w := newLeader(t)
	delivered := func(when string, want int) {
		t.Helper()
		if begun, ended := w.lasts(present...); len(begun) != want || len(ended) > 0 {
			t.Fatalf("%s: begun %q, ended %q", when, begun, ended)
		}
	}
	w.must(catalog.SetAlarms{Begin: older})
	delivered("after the upgrade", 0)
	present[1] = inSync("vm1", 1)
	present = append(present, full("/p", false))
	delivered("one is worse, and one is new", 2)
	for _, a := range w.State().Alarms {
		if a.Severity == 0 {
			t.Errorf("%+v is still in the older form", a)
		}
	}
	present[len(present)-1] = full("/p", true)
	delivered("a pool is worse", 1)
	if _, ended := w.lasts(); len(ended) != len(present) {
		t.Errorf("ended: %q", ended)
	}
}

// TestOneAfterTheOther: volumes get their replicas back one by one, for hours. There are only a few events about it.
func TestOneAfterTheOther(t *testing.T) {
	const volumes = 300
	w, now, changes := newAlarmTracker(), time.Unix(1e9, 0), 0
	st := &catalog.State{Upgraded: catalog.Version, Alarms: map[string]catalog.Alarm{}}
	var all []warning.Warning
	for i := range volumes {
		all = append(all, inSync(fmt.Sprint("v", i), 1))
	}
	for _, p := range warning.MatchAlarms(all, st) {
		st.Alarms[p.Next.Key()] = p.Next
	}
	for i := range volumes + 100 {
		begin, end := w.update(now, pollInterval, all[min(i, volumes):], st)
		if len(begin) > 0 {
			t.Fatalf("%+v", begin)
		}
		if len(end) > 0 {
			changes++
		}
		for _, key := range end {
			delete(st.Alarms, key)
		}
		now = now.Add(pollInterval)
	}
	if changes > 10 || len(st.Alarms) > 0 {
		t.Errorf("%d changes, %d that never end", changes, len(st.Alarms))
	}
}

// TestSuspended: if a machine was suspended for an hour, a warning does not count as present for that hour.
func TestSuspended(t *testing.T) {
	w, now, present := newAlarmTracker(), time.Unix(1e9, 0), []warning.Warning{inSync("vm1", 1)}
	w.update(now, pollInterval, present, catalog.Empty())
	if begin, _ := w.update(now.Add(time.Hour), pollInterval, present, catalog.Empty()); len(begin) != 0 {
		t.Errorf("%+v", begin)
	}
}

package health

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

var updateWarnings = flag.Bool("update-warnings", false, "write the golden files of warnings anew")

// allStates returns the troubled states, and one with the warnings that other packages find.
func allStates() []troubled {
	return append(slices.Concat(troubledStates(), backupStates()), troubled{"schedules and receivers", func(s *site) {
		s.Reported = []warning.Warning{
			warning.ReceiverFails.About(warning.Receiver("ops"),
				warning.DeliveryFailure{Since: s.Now, Error: "no route to host"}),
			warning.HeartbeatFails.About(warning.Cluster(),
				warning.DeliveryFailure{Since: s.Now, Error: "ping.example.com answers 404 Not Found"}),
			warning.StandbyBehind.About(warning.Cluster(), warning.RecoveryLag{Site: "home", Point: s.Now}),
			warning.FailoverBlocked.About(warning.Cluster(), warning.FailoverObstacles{
				Obstacles: "the copies of vm1 are unavailable; pmsapp status at the standby says why"}),
			warning.TwoPrimaries.About(warning.Cluster(), warning.OtherPrimary{Site: "home", Promoted: true}),
			warning.SiteSuspended.About(warning.Cluster(), warning.Suspension{Role: "unconfirmed"}),
			warning.ScheduleFails.About(warning.Schedule("daily_db"),
				warning.MissedSnapshot{Schedule: "daily_db", Due: s.Now, Reason: "a member is slow"}),
			warning.ScheduleFails.About(warning.Volume("vm1"),
				warning.MissedSnapshot{Schedule: "hourly", Reason: "it was not served"}),
			warning.ScheduleLimit.About(warning.Volume("vm1"),
				warning.TooManySnapshots{Snapshots: 1200, Schedules: []string{"a", "b"}}),
			warning.ScheduleLimit.About(warning.Cluster(),
				warning.TooManySnapshots{Snapshots: 30000, Schedules: []string{"a"}}),
			warning.SchedulePaused.About(warning.Schedule("hourly"), warning.Pause{Last: s.Now}),
			warning.MountRefused.About(warning.Volume("office"),
				warning.RefusedClients{Clients: []string{"192.0.2.7"}, Rule: "192.0.2.0/24"}),
			warning.FormerLocks.About(warning.Volume("office"), warning.ShutOutClients{Clients: []string{"192.0.2.7"}}),
			warning.ShareClock.About(warning.Volume("office"), warning.ShareDate{Date: s.Now.AddDate(10, 0, 0)}),
			warning.ShareClock.About(warning.Volume("files"),
				warning.ShareDate{Date: s.Now.AddDate(10, 0, 0), IsExported: true}),
			warning.UncertainFiles.About(warning.Volume("office"), warning.FileCount{Files: 3}),
			warning.GuestNotFreezing.About(warning.Volume("vm1"),
				warning.Guest{ID: "100", Name: "web", Why: "its guest agent does not answer"}),
		}
	}}, troubled{"incidents", func(s *site) {
		rewrite := warning.Rewrite{Snapshot: "hourly-1", Since: s.Now, Bytes: 40 << 30, Held: []string{"hourly-1"}}
		s.volume("vm2", InSync, InSync)
		s.Reported = []warning.Warning{warning.UnusualRewrite.About(warning.Volume("vm2"), rewrite),
			warning.UnusualRewrite.About(warning.Volume("deleted"), rewrite),
			warning.LocksStopped.About(warning.Volume("vm1"), rewrite),
			warning.SnapshotsLost.About(warning.Volume("vm1"), warning.SnapshotLoss{Count: 4, Since: rewrite.Since,
				Snapshot: "thursday"})}
	}}, troubled{"reductions", func(s *site) {
		s.Reported = []warning.Warning{warning.ProtectionReduced.About(warning.Cluster(), warning.Reductions{Count: 2,
			Since: s.Now, Text: "user boss has reduced notifications: receiver ops was removed"})}
	}}, troubled{"connectors", func(s *site) {
		faults := []catalog.ConnectorFault{{Host: "esx1", Cause: api.HostPassword},
			{Host: "esx2", Cause: api.HostPrivilege, Detail: "Host.Config.Storage"},
			{Host: "esx3", Cause: api.HostCertificate, Detail: "AB:CD"},
			{Host: "esx4", Cause: api.HostLicence, Detail: "vSphere 8 Hypervisor"},
			{Host: "esx5", Cause: api.HostUnreachable}, {Host: "esx6", Cause: "of a newer release"}}
		s.State.Connectors = map[string]catalog.Connector{"w": {Reported: s.Now.Add(-ConnectorSilentAfter),
			Faults: faults},
			"old": {Reported: s.Now.Add(-ConnectorSilentAfter - 1), Faults: faults}}
	}})
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestWarnings compares the warnings of all states with three golden files. Two have the texts and the guidance, which
// may be reworded. The third has the rest of each alert, on which programs rely.
func TestWarnings(t *testing.T) {
	var texts, guidance, facts strings.Builder
	kinds := map[warning.Kind]bool{}
	for _, c := range allStates() {
		fmt.Fprintf(&texts, "# %s\n", c.name)
		fmt.Fprintf(&facts, "# %s\n", c.name)
		for _, w := range warning.Merge(Warnings(c.facts())) {
			kinds[w.Kind] = true
			fmt.Fprintf(&texts, "%s: %s\n", w.Kind, w.Text)
			a := w.Alert()
			fmt.Fprintf(&guidance, "%s: ", w.Kind)
			if err := json.NewEncoder(&guidance).Encode(a.Guidance); err != nil {
				t.Fatal(err)
			}

			a.Guidance = nil
			if a.Text = ""; a.Remedy != nil {
				a.Remedy.Label, a.Remedy.Effect = "", ""
			}
			if err := json.NewEncoder(&facts).Encode(a); err != nil {
				t.Fatal(err)
			}
		}
		texts.WriteString("\n")
	}
	for path, got := range map[string]string{"testdata/warnings.txt": texts.String(),
		"testdata/alerts.txt": facts.String(), "testdata/guidance.txt": guidance.String()} {
		if *updateWarnings {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if d := cmp.Diff(readFile(t, path), got); d != "" {
			t.Errorf("%s differs; -update-warnings writes it anew:\n%s", path, d)
		}
	}
	for _, row := range warning.Table() {
		if !kinds[row.Kind] {
			t.Errorf("no state has a warning of the kind %s", row.Kind)
		}
		delete(kinds, row.Kind)
	}
	if len(kinds) > 0 {
		t.Errorf("the table lacks %v", kinds)
	}
}

// TestEachProblemIsAnAlarm: no two warnings of a state share an alarm, and an alarm gives back its warning's identity.
func TestEachProblemIsAnAlarm(t *testing.T) {
	for _, c := range allStates() {
		f := c.facts()
		f.State.Upgraded = catalog.Version
		all, keys := Warnings(f), map[string]bool{}
		for _, p := range warning.MatchAlarms(all, f.State) {
			keys[p.Next.Key()] = true
			if back := warning.OfAlarm(p.Next); back.ID != p.ID || back.Severity != p.Severity || p.Severity < 1 {
				t.Errorf("%s: %+v is read as %+v", c.name, p.Warning, back)
			}
		}
		if len(keys) != len(all) {
			t.Errorf("%s: %d warnings have %d alarms", c.name, len(all), len(keys))
		}
	}
}

// TestRemedies: each remedy is a call of the REST API. Another test compares roles.txt with the server.
func TestRemedies(t *testing.T) {
	var calls []*regexp.Regexp
	table := readFile(t, "../api/testdata/roles.txt")
	for _, m := range regexp.MustCompile(`POST (/v1/\S+)`).FindAllStringSubmatch(table, -1) {
		calls = append(calls, regexp.MustCompile("^"+regexp.MustCompile(`{\w+}`).ReplaceAllString(m[1], "[^/]+")+"$"))
	}
	for _, c := range allStates() {
		for _, w := range Warnings(c.facts()) {
			if r := w.Remedy; r != nil && (r.Label == "" || r.Effect == "" ||
				!slices.ContainsFunc(calls, func(call *regexp.Regexp) bool { return call.MatchString(r.Path) })) {
				t.Errorf("%s: %+v", c.name, r)
			}
		}
	}
}

// TestOlderKeys: testdata/older-alarms.tsv has the alarms that release 0.2.0 stores in each state, and never changes.
// This release knows each of those alarms as the alarm of its warning, so no notification is repeated.
func TestOlderKeys(t *testing.T) {
	older := map[string]map[string]catalog.Alarm{}
	for line := range strings.Lines(readFile(t, "testdata/older-alarms.tsv")) {
		f := strings.Split(strings.TrimSpace(line), "\t")
		a := catalog.Alarm{Kind: f[1], Subject: f[2], Text: f[3]}
		if older[f[0]] == nil {
			older[f[0]] = map[string]catalog.Alarm{}
		}
		if _, twice := older[f[0]][a.Key()]; !twice {
			older[f[0]][a.Key()] = a
		}
	}
	for _, c := range allStates() {
		st := &catalog.State{Alarms: older[c.name]}
		found := 0
		for _, p := range warning.MatchAlarms(Warnings(c.facts()), st) {
			if p.Has != nil && p.Notified == p.Severity {
				found++
			}
		}
		if found != len(st.Alarms) {
			t.Errorf("%s: %d alarms are found, want all of %+v", c.name, found, st.Alarms)
		}
	}
}

// look returns the severities of the warnings by their kinds, and makes alarms of the warnings, as a leader does.
func (s *site) look() map[warning.Kind]int {
	f := s.facts()
	severities, alarms := map[warning.Kind]int{}, map[string]catalog.Alarm{}
	for _, p := range warning.MatchAlarms(Warnings(f), f.State) {
		p.Next.Text = p.Text
		severities[p.Kind], alarms[p.Next.Key()] = p.Severity, p.Next
	}
	f.State.Alarms = alarms
	return severities
}

// TestPoolFullOnce: when free space goes up and down a little, the warning that a pool is almost full does not begin
// and end each time, nor does it become worse again and again. That depends only on the alarms in the catalog, so a
// change of the leader does not matter.
func TestPoolFullOnce(t *testing.T) {
	s := newSite()
	for i, c := range []struct {
		free int64 // thousandths; less than 0: not known
		want int   // the severity
	}{{20, 0}, {19, 1}, {20, 1}, {39, 1}, {-1, 1}, {5, 1}, {4, 2}, {9, 2}, {-1, 2}, {10, 1}, {9, 1},
		{40, 0}, {21, 0}, {-1, 0}} {
		p := s.pool(0)
		p.Path, p.State, p.Free = "/my disks/p", PoolOK, c.free<<30
		if c.free < 0 {
			p.State = PoolUnknown
		}
		got := s.look()[warning.PoolFull.Kind]
		if got != c.want {
			t.Errorf("step %d: %d of 1000 are free, and the severity is %d", i, c.free, got)
		}
	}
}

// TestPoolLowOnce is the same for the warning that a pool is low on space. It is not cleared when the pool gets full.
func TestPoolLowOnce(t *testing.T) {
	s := newSite()
	for i, c := range []struct {
		full int64 // in percent; less than 0: not known
		want int
	}{{84, 0}, {85, 1}, {84, 1}, {83, 1}, {-1, 1}, {99, 1}, {93, 1}, {82, 0}, {84, 0}, {-1, 0}, {99, 0}, {93, 1}} {
		p := s.pool(0)
		if p.State, p.Free = PoolOK, p.Size/100*(100-c.full); c.full < 0 {
			p.State = PoolUnknown
		}
		if got := s.look()[warning.PoolLow.Kind]; got != c.want {
			t.Errorf("step %d: at %d %% the severity is %d", i, c.full, got)
		}
	}
}

// TestPoolLowExceptions: the warning does not begin for a small pool on a system's disk.
func TestPoolLowExceptions(t *testing.T) {
	snapshots := func(size int64) func(*site) {
		return func(s *site) { s.pool(0).Warning, s.pool(0).Provisioned, s.pool(0).Snapshots = "btrfs", 1<<30, &size }
	}
	for name, c := range map[string]struct {
		change func(*site)
		want   int
	}{
		"mixed releases": {func(s *site) { s.node(1).Release = "1.1.0" }, 1},
		"a small tenant": {func(s *site) { s.pool(0).Warning, s.pool(0).Provisioned = "it is on the root", 1<<30 }, 0},
		"a large tenant": {func(s *site) { s.pool(0).Warning, s.pool(0).Provisioned = "it is on the root", 1<<40 }, 1},
		"few snapshots":  {snapshots(1 << 30), 0},
		"many snapshots": {snapshots(900 << 30), 1},
	} {
		s := newSite()
		s.pool(0).Free = 70 << 30
		if c.change(s); s.look()[warning.PoolLow.Kind] != c.want {
			t.Errorf("%s: the severity is not %d", name, c.want)
		}
	}
}

// TestPoolsFillOnce is the same for the warning that a pool will soon be full. That ends if the pool's disk fails.
func TestPoolsFillOnce(t *testing.T) {
	s := newSite()
	for i, c := range []struct {
		free, days int64 // free is in percent; less than 0: not known
		want       int
	}{
		{26, 10, 0}, {-1, -1, 0}, {25, 15, 0}, {25, 14, 1}, {26, 15, 1}, {30, 18, 1}, {-1, -1, 1}, {28, 16, 1},
		{28, 19, 0}, {28, 16, 0}, {24, 14, 1}, {31, 14, 0}, {28, 14, 0}, {9, -1, 0}, {9, 4, 1}, {9, 3, 2}, {9, 5, 2},
		{9, 6, 1},
	} {
		p := s.pool(0)
		p.State, p.Free, p.Growth, p.DaysLeft = PoolOK, p.Size/100*c.free, new(int64(1)), &c.days
		if c.free < 0 {
			p.State, p.Growth, p.DaysLeft = PoolUnknown, nil, nil
		}
		if got := s.look()[warning.PoolFills.Kind]; got != c.want {
			t.Errorf("step %d: %d %% are free, for %d days, and the severity is %d", i, c.free, c.days, got)
		}
	}
	if s.pool(0).State = PoolFailed; s.look()[warning.PoolFills.Kind] != 0 {
		t.Error("there is a forecast for a disk that has failed")
	}
}

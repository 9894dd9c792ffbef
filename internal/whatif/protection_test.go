package whatif

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

const mib = 1 << 20

// office has the parts of a catalog that protect one volume, and the live facts.
type office struct {
	NoFacts
	catalog.State
	volume                         catalog.Volume
	snapshots                      []catalog.Snapshot
	hourly, locking, nightly, twin catalog.Schedule
	repository                     catalog.Repository
	receiver                       catalog.Receiver

	faults   []Fault
	inMemory []ids.Pool
	settings map[string]NodeSettings
}

var noon = time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)

func (o *office) Now() time.Time                       { return noon }
func (o *office) Allocated(catalog.Volume) int64       { return 100_000 * mib }
func (o *office) Warns(f Fault) bool                   { return slices.Contains(o.faults, f) }
func (o *office) IsInMemory(p ids.Pool) bool           { return slices.Contains(o.inMemory, p) }
func (o *office) Settings(n catalog.Node) NodeSettings { return o.settings[n.Name] }

func placeOn(n byte) catalog.Place { return catalog.Place{Node: ids.Node{n}, Pool: ids.Pool{n}} }

func newOffice() *office {
	o := &office{State: *catalog.Empty()}
	o.Upgraded = catalog.Version

	for n := byte(1); n <= 3; n++ {
		o.Nodes[ids.Node{n}] = catalog.Node{ID: ids.Node{n}, Name: fmt.Sprint("node", n), Version: catalog.Version,
			Pools: []catalog.Pool{{ID: ids.Pool{n}}}}
	}

	places := []catalog.Place{placeOn(1), placeOn(2)}
	o.volume = catalog.Volume{ID: ids.Volume{1}, Name: "vm1", Replicas: places, InSync: places}
	o.snapshots = []catalog.Snapshot{{ID: ids.ID{2}, Volume: o.volume.ID, Name: "clean", Held: true}}

	daily := schedule.Times{Every: schedule.Day, At: 13 * 60}
	o.hourly = catalog.Schedule{ID: ids.ID{1}, Name: "hourly", Volumes: []string{"*"},
		Times: schedule.Times{Every: 3600}, Keep: schedule.Keep{Hourly: 24, Daily: 7}}
	o.locking = catalog.Schedule{ID: ids.ID{3}, Name: "locking", Volumes: []string{"vm*"}, Times: daily,
		Keep: schedule.Keep{Daily: 7}, LockDays: 7}
	o.nightly = catalog.Schedule{ID: ids.ID{4}, Name: "nightly", Volumes: []string{"*"}, Times: daily,
		Keep: schedule.Keep{Daily: 7}, BackupTo: ids.ID{5}, Freeze: true}

	o.repository = catalog.Repository{ID: ids.ID{5}, Wanted: make([]catalog.WantedBackup, 1), Name: "nas",
		Address: "/mnt/nas", Node: "node1", VerifyData: 10, Secrets: catalog.Secrets{Passphrase: "SECRET"}}
	o.repository.Wanted[0].Schedule = o.nightly.ID
	o.repository.Usage.Stored = 100_000 * mib
	o.receiver = catalog.Receiver{Name: "ops", URL: "https://example.com/SECRET", MinLevel: "warning", Weekly: true}

	o.Incidents = []catalog.Incident{{Kind: catalog.UnusualRewrite, Volume: o.volume.ID}}
	o.Rules = catalog.PermissionRules{AdminsPurge: true, LockDays: 30}
	o.Heartbeat.URL = "https://example.com/SECRET"
	o.Overrides.Backup = &catalog.BackupCopies{URL: "https://example.com/SECRET"}

	return o
}

func (o *office) protection() Protection {
	o.Volumes[o.volume.ID] = o.volume
	o.Snapshots = map[ids.Volume][]catalog.Snapshot{o.volume.ID: o.snapshots}
	o.Repositories = map[ids.ID]catalog.Repository{o.repository.ID: o.repository}
	o.Receivers = map[string]catalog.Receiver{o.receiver.Name: o.receiver}

	o.Schedules = map[ids.ID]catalog.Schedule{}
	for _, x := range []catalog.Schedule{o.hourly, o.locking, o.nightly, o.twin} {
		if x.Name != "" {
			o.Schedules[x.ID] = x
		}
	}

	return Protection{State: &o.State, Facts: o}
}

// These are circumstances of an office.

func usual(*office) {}

// backedUp has a last backup of 1,000 MiB, some hours ago.
func backedUp(hours time.Duration) func(*office) {
	return func(o *office) {
		last := catalog.LastBackup{Figures: catalog.BackupStats{Read: 1000 * mib, Sent: 1000 * mib}}
		last.Time = noon.Add(-hours * time.Hour)
		o.repository.Last = map[ids.Volume]catalog.LastBackup{o.volume.ID: last}
		o.repository.Ended = []catalog.BackupRun{{Schedule: o.nightly.ID, Time: last.Time}}
	}
}

func withTwinOfHourly(o *office) {
	o.twin = o.hourly
	o.twin.ID, o.twin.Name = ids.ID{9}, "twin"
}

func withTwinOfNightly(o *office) {
	backedUp(23)(o)
	o.twin = o.nightly
	o.twin.ID, o.twin.Name = ids.ID{9}, "twin"
}

func withTwinAndSnapshots(o *office) {
	withTwinOfHourly(o)

	for hour := range time.Duration(3) {
		due := &catalog.ScheduleSlot{Schedule: o.hourly.ID, At: noon.Add((hour - 3) * time.Hour)}
		o.snapshots = append(o.snapshots, catalog.Snapshot{Due: due})
	}
}

func asStandby(o *office) {
	o.Pairing.Primary = &catalog.PrimarySite{Every: 900}
}

func asPrimary(o *office) {
	o.Pairing.Invitation = &catalog.Invitation{Token: []byte{1}, Volumes: []string{"vm1"}, Every: 900}
}

func warned(f Fault) func(*office) { return func(o *office) { o.faults = []Fault{f} } }

func denied(o *office) { o.repository.Failures = []catalog.JobFailure{{Cause: catalog.CauseDenied}} }

func deniedWithLocks(o *office) {
	denied(o)
	o.repository.LockDays = 30
}

type trial struct{ given, change func(*office) }

// harmOnly stands for the reductions that raise no alarm.
const harmOnly event.Case = "harm"

func TestChangeIsJudgedByItsEffect(t *testing.T) {
	for want, trials := range map[event.Case]map[string]trial{
		harmOnly: {
			"monthly snapshots":      {usual, func(o *office) { o.hourly.Times.Every = 30 * schedule.Day }},
			"fewer hourly snapshots": {usual, func(o *office) { o.hourly.Keep = schedule.Keep{Hourly: 2, Daily: 30} }},
			"a shorter history":      {usual, func(o *office) { o.hourly.Keep.Daily = 1 }},
			"other volumes":          {usual, func(o *office) { o.hourly.Volumes = []string{"db*"} }},
			"a pause":                {usual, func(o *office) { o.hourly.Paused = true }},
			"no schedule":            {usual, func(o *office) { o.hourly = catalog.Schedule{} }},
			"writes in memory":       {usual, func(o *office) { o.volume.Memory = true }},
			"a pause near the limit": {warned(Fault{Of: Snapshots, Name: "hourly"}),
				func(o *office) { o.hourly.Paused = true }},
			"pruning beside a twin": {withTwinAndSnapshots,
				func(o *office) { o.hourly.Keep = schedule.Keep{Last: 1} }},
		},
		event.OfBackups: {
			"paused resyncs":            {usual, func(o *office) { o.Resync.Paused = true }},
			"too slow for a first run":  {usual, func(o *office) { o.Resync.Limit = mib }},
			"too slow for the last run": {backedUp(23), func(o *office) { o.repository.Limit = 10 << 10 }},
			"too slow for the standby":  {asPrimary, func(o *office) { o.Resync.Limit = 10 * mib }},
			"too slow for the checks":   {usual, func(o *office) { o.repository.DownloadLimit = 1 << 10 }},
			"a label": {usual,
				func(o *office) { o.volume.Labels = map[string]string{"backup": "none"} }},
			"weekly backups":           {usual, func(o *office) { o.nightly.Times.Every *= 7 }},
			"a pause":                  {usual, func(o *office) { o.nightly.Paused = true }},
			"no schedule":              {usual, func(o *office) { o.nightly = catalog.Schedule{} }},
			"no later volumes":         {usual, func(o *office) { o.nightly.Volumes = []string{"vm*"} }},
			"a second postponement":    {backedUp(47), func(o *office) { o.nightly.Times.At = 11 * 60 }},
			"pruning beside a twin":    {withTwinOfNightly, func(o *office) { o.nightly.Keep.Daily = 1 }},
			"no freeze":                {usual, func(o *office) { o.nightly.Freeze = false }},
			"another address":          {usual, func(o *office) { o.repository.Address = "/elsewhere" }},
			"another node's directory": {usual, func(o *office) { o.repository.Node = "node2" }},
			"another key":              {usual, func(o *office) { o.repository.Secrets.Key = "SECRET" }},
			"another CA":               {usual, func(o *office) { o.repository.CA = "new" }},
			"locks at another address": {deniedWithLocks, func(o *office) { o.repository.Address = "/elsewhere" }},
			"fewer checks":             {usual, func(o *office) { o.repository.VerifyData = 0 }},
			"a discarded backup":       {usual, func(o *office) { o.repository.Wanted = nil }},
			"no copies": {warned(Fault{Of: CatalogCopies}),
				func(o *office) { o.Overrides.Backup = nil }},
			"operators who purge":     {usual, func(o *office) { o.Rules.AdminsPurge = false }},
			"no standby":              {asPrimary, func(o *office) { o.Pairing.Invitation = nil }},
			"a name outside the pair": {asPrimary, func(o *office) { o.volume.Name = "vm2" }},
			"no primary":              {asStandby, func(o *office) { o.Pairing.Primary = nil }},
			"fewer points":            {asStandby, func(o *office) { o.Pairing.Keep = schedule.Keep{Last: 1} }},
			"a slow standby":          {asStandby, func(o *office) { o.Pairing.Limit = 1 }},
			"an unreached primary": {asStandby,
				func(o *office) { o.Pairing.Primary.Peer.Addresses = []string{"x"} }},
		},
		event.OfLocks: {
			"no locks":               {usual, func(o *office) { o.locking.LockDays = 0 }},
			"shorter locks":          {usual, func(o *office) { o.locking.LockDays = 1 }},
			"a pause":                {usual, func(o *office) { o.locking.Paused = true }},
			"rarer locks":            {usual, func(o *office) { o.locking.Times.Every *= 2 }},
			"no later volumes":       {usual, func(o *office) { o.locking.Volumes = []string{"vm?"} }},
			"another name":           {usual, func(o *office) { o.volume.Name = "db" }},
			"a released snapshot":    {usual, func(o *office) { o.snapshots[0].Held = false }},
			"shorter object locks":   {deniedWithLocks, func(o *office) { o.repository.LockDays = 1 }},
			"a rule for fewer locks": {usual, func(o *office) { o.Rules.LockDays = 1 }},
		},
		event.OfAlerts: {
			"another address":  {usual, func(o *office) { o.receiver.URL += "2" }},
			"another mailbox":  {warned(Fault{Receiver, "ops", true}), func(o *office) { o.receiver.To = "x" }},
			"a wrong password": {usual, func(o *office) { o.receiver.Secret = []byte("SECRET") }},
			"a higher level":   {usual, func(o *office) { o.receiver.MinLevel = "critical" }},
			"no weekly report": {usual, func(o *office) { o.receiver.Weekly = false }},
			"a failing receiver goes": {warned(Fault{Receiver, "ops", false}),
				func(o *office) { o.receiver.Name = "x" }},
			"no heartbeat":      {usual, func(o *office) { o.Heartbeat.URL = "" }},
			"another heartbeat": {usual, func(o *office) { o.Heartbeat.URL += "2" }},
			"a removable disk":  {usual, func(o *office) { o.repository.Removable = true }},
		},
		"": {
			"a limit that a first run meets":  {usual, func(o *office) { o.Resync.Limit = 100 * mib }},
			"a limit that the last run meets": {backedUp(23), func(o *office) { o.repository.Limit = 20 << 10 }},
			"a limit that the checks meet":    {usual, func(o *office) { o.repository.DownloadLimit = mib }},
			"a limit that the standby meets":  {asStandby, func(o *office) { o.Pairing.Limit = mib }},
			"a pause without backups": {func(o *office) { o.nightly = catalog.Schedule{} },
				func(o *office) { o.Resync.Paused = true }},

			"more snapshots":          {usual, func(o *office) { o.hourly.Times.Every = 1800 }},
			"the same by other rules": {usual, func(o *office) { o.hourly.Keep = schedule.Keep{Last: 24, Daily: 7} }},
			"a needless schedule":     {withTwinOfHourly, func(o *office) { o.hourly = catalog.Schedule{} }},
			"needless backups":        {withTwinOfNightly, func(o *office) { o.nightly = catalog.Schedule{} }},
			"all present volumes":     {usual, func(o *office) { o.hourly.Volumes = []string{"vm*"} }},
			"another time of day":     {backedUp(23), func(o *office) { o.nightly.Times.At = 11 * 60 }},
			"longer locks":            {usual, func(o *office) { o.locking.LockDays = 8 }},
			"more volumes":            {usual, func(o *office) { o.locking.Volumes = []string{"v*"} }},
			"a covered name":          {usual, func(o *office) { o.volume.Name = "vm2" }},
			"a lower level":           {usual, func(o *office) { o.receiver.MinLevel = "info" }},

			"a demotion":  {asPrimary, func(o *office) { o.volume.Demoted = true }},
			"a promotion": {asStandby, func(o *office) { o.Pairing.Promotion = &catalog.Promotion{} }},
			"a failback": {asPrimary, func(o *office) {
				o.Pairing = catalog.Pairing{Primary: &catalog.PrimarySite{}, FailingBack: true}
				o.volume.Standby = &catalog.StandbyVolume{}
			}},

			"a node for an orphaned repository": {func(o *office) { o.repository.Node = "gone" },
				func(o *office) { o.repository.Node = "node2" }},
			"a key for a refused one": {denied, func(o *office) { o.repository.Secrets.Key = "SECRET" }},
			"a renewed CA": {warned(Fault{Repository, "nas", true}),
				func(o *office) { o.repository.CA = "new" }},
			"a repaired receiver": {warned(Fault{Receiver, "ops", false}),
				func(o *office) { o.receiver.URL += "2" }},
			"a repaired heartbeat": {warned(Fault{Of: Heartbeat}), func(o *office) { o.Heartbeat.URL += "2" }},
			"fewer snapshots near the limit": {warned(Fault{Of: Snapshots, Name: "hourly"}),
				func(o *office) { o.hourly.Keep.Hourly = 12 }},
			"repaired copies": {warned(Fault{Of: CatalogCopies}),
				func(o *office) { o.Overrides.Backup.URL += "2" }},
		},
	} {
		for name, x := range trials {
			before, after := newOffice(), newOffice()
			x.given(before)
			x.given(after)
			x.change(after)

			found := before.protection().Reductions(after.protection().State)
			if (len(found) == 0) != (want == "") {
				t.Errorf("%s: expected reductions of the case %q, got %+v", name, want, found)
			}

			for _, r := range found {
				isExpected := r.Of == want || (r.Of == "" && want == harmOnly)
				if !isExpected || strings.Contains(r.Text, "SECRET") || strings.Contains(r.Text, "%!") {
					t.Errorf("%s: expected the case %q and no secret, got %+v", name, want, r)
				}
			}
		}
	}
}

func TestEndOfBackupScheduleSpeaksOfBackups(t *testing.T) {
	before, after := newOffice(), newOffice()
	before.hourly, after.hourly = catalog.Schedule{}, catalog.Schedule{}
	before.locking, after.locking = catalog.Schedule{}, catalog.Schedule{}
	after.nightly.Paused = true

	const want = "schedule nightly makes no more backups of vm1 and later volumes in repository nas"

	got := before.protection().Reductions(after.protection().State)
	if len(got) != 1 || got[0].Text != want || !slices.Equal(got[0].Volumes, []string{"vm1"}) {
		t.Errorf("expected only %q, got %+v", want, got)
	}
}

// TestHistoryAgreesWithRetention compares the model's formula with what the scheduler's rules keep.
func TestHistoryAgreesWithRetention(t *testing.T) {
	for _, every := range []int64{900, 3600, 6 * 3600, schedule.Day, 7 * schedule.Day} {
		for _, k := range []schedule.Keep{{Last: 10}, {Hourly: 24, Daily: 7}, {Daily: 7, Weekly: 4, Monthly: 6}} {
			times := schedule.Times{Every: every}
			calendar, _ := times.Calendar()
			kept := calendar.Preview(k, noon)
			h := historyOf("", times.Interval(), k)

			coarsest := h[len(h)-1].Every
			want, got := noon.Sub(kept[len(kept)-1].Time), h.Reach(coarsest)
			if (want-got).Abs() > 2*coarsest || h.MaxAge() != times.Interval() {
				t.Errorf("every %d s with %+v: expected a reach of about %v, got %v", every, k, want, got)
			}
		}
	}
}

func TestPoolInMemoryHasNoDurableCopy(t *testing.T) {
	first := catalog.Place{Node: ids.Node{1}}

	for name, x := range map[string]struct {
		inMemory  byte
		move      Move
		isExposed bool
	}{
		"a move to a disk":          {0, Move{From: first}, false},
		"a move into memory":        {3, Move{From: first, To: placeOn(3)}, true},
		"a drain with only memory":  {3, Move{From: first}, true},
		"a move out of memory":      {1, Move{From: first}, false},
		"the drop of the last disk": {2, Move{From: first, IsDrop: true}, true},
		"a node without a replica":  {0, Move{From: placeOn(3), IsDrop: true}, false},
	} {
		o := newOffice()
		o.inMemory = []ids.Pool{{x.inMemory}}

		if got := o.protection().Exposed(x.move); (len(got) > 0) != x.isExposed {
			t.Errorf("%s: expected that vm1 is exposed: %t; got %q", name, x.isExposed, got)
		}
	}
}

func TestSuccessorTakesOverWhatItCan(t *testing.T) {
	o := newOffice()
	old, successor := o.Nodes[ids.Node{1}], o.Nodes[ids.Node{3}]
	o.repository.Address = "s3://example.com/bucket"
	o.volume.Server = old.ID
	o.Hosts = map[string]catalog.Host{"pve1": {Name: "pve1"}}
	o.LeaderAffinity.Hosts = map[string]ids.Node{"pve1": old.ID}
	o.Overrides.UPS = map[string]catalog.UPS{"node1": {Name: "ups@nas", Feeds: "cluster"}}
	o.settings = map[string]NodeSettings{"node1": {UPS: "ups@nas", FeedsCluster: true}}
	p := o.protection()

	after, err := p.State.After(noon, p.TakeOver(old, successor)...)
	if err != nil {
		t.Fatal(err)
	}

	if left := (Protection{State: after, Facts: NoFacts{}}).BoundTo(successor, catalog.Node{}); len(left) != 4 {
		t.Errorf("expected the successor to have the repository, the UPS, the volume and the host, got %+v", left)
	}

	if got := p.ReductionsWithout(old, successor); len(got) > 0 {
		t.Errorf("expected the replacement to reduce nothing, got %+v", got)
	}

	if got := p.ReductionsWithout(old, catalog.Node{}); len(got) != 2 {
		t.Errorf("expected a removal to end the backups and the watch of the UPS, got %+v", got)
	}
}

func TestWhatNoSuccessorCanTakeOverIsReduction(t *testing.T) {
	o := newOffice()
	o.Overrides.Backup = nil
	o.settings = map[string]NodeSettings{"node1": {UPS: "ups@nas", CatalogDirectory: "/mnt/copies"}}

	got := fmt.Sprint(o.protection().ReductionsWithout(o.Nodes[ids.Node{1}], o.Nodes[ids.Node{3}]))
	for _, want := range []string{"repository nas", "catalog's backups", "node3 would have no UPS"} {
		if !strings.Contains(got, want) {
			t.Errorf("expected a reduction with %q, got %s", want, got)
		}
	}
}

func BenchmarkReductionsOfThousandVolumes(b *testing.B) {
	before, after := newOffice(), newOffice()
	after.nightly.Paused = true

	for i := range 1000 {
		v := catalog.Volume{ID: ids.Volume{2, byte(i), byte(i >> 8)}, Name: fmt.Sprint("vm-", i)}
		before.Volumes[v.ID], after.Volumes[v.ID] = v, v
	}

	was, is := before.protection(), after.protection()
	for b.Loop() {
		was.Reductions(is.State)
	}
}

// An intruder can add a receiver that delivers, too.
func TestRemovingAReceiverIsAReductionAlthoughAnotherOneDelivers(t *testing.T) {
	before, after := newOffice().protection(), newOffice().protection()
	successor := catalog.Receiver{Name: "new", URL: "https://example.org/", MinLevel: "warning", Weekly: true}
	before.State.Receivers[successor.Name] = successor
	after.State.Receivers = map[string]catalog.Receiver{successor.Name: successor}

	if got := before.Reductions(after.State); len(got) != 1 || got[0].Receiver != "ops" {
		t.Errorf("expected the removal of ops as the only reduction, got %+v", got)
	}
}

func TestSuccessorCannotTakeASecondReplica(t *testing.T) {
	p := newOffice().protection()

	for successor, want := range map[byte][]string{2: {"vm1"}, 3: nil} {
		if got := p.LeftOver(Move{From: placeOn(1), To: placeOn(successor)}); !slices.Equal(got, want) {
			t.Errorf("expected node%d to leave %q over, got %q", successor, want, got)
		}
	}
}

func TestLossOfAUPSIsAReduction(t *testing.T) {
	set, off := map[string]catalog.UPS{"node1": {Name: "ups@nas"}}, map[string]catalog.UPS{"node1": {}}

	for name, c := range map[string]struct {
		inEffect      string
		before, after map[string]catalog.UPS
		want          int
	}{
		"switched off":                  {"ups@nas", set, off, 1},
		"left to the file":              {"ups@nas", set, nil, 1},
		"that of the file switched off": {"ups@nas", nil, off, 1},
		"that of the file stays":        {"ups@nas", nil, nil, 0},
		"that of the file replaced":     {"old@nas", nil, set, 0},
		"there was none":                {"", nil, off, 0},
		"none left to the file":         {"", off, nil, 0},
	} {
		o := newOffice()
		o.settings, o.Overrides.UPS = map[string]NodeSettings{"node1": {UPS: c.inEffect}}, c.before
		p := o.protection()

		after := *p.State
		after.Overrides.UPS = c.after

		if got := p.Reductions(&after); len(got) != c.want {
			t.Errorf("%s: expected %d reductions, got %+v", name, c.want, got)
		}
	}
}

package reductions

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// site has the parts of a catalog that protect one volume.
type site struct {
	catalog.State
	volume     catalog.Volume
	snapshot   catalog.Snapshot
	locking    catalog.Schedule
	nightly    catalog.Schedule
	repository catalog.Repository
	receiver   catalog.Receiver
}

func newSite() *site {
	s := &site{State: *catalog.Empty(), volume: catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}}
	s.snapshot = catalog.Snapshot{ID: ids.ID{2}, Volume: s.volume.ID, Name: "clean", Held: true}
	s.locking = catalog.Schedule{ID: ids.ID{3}, Name: "hourly", Volumes: []string{"vm*"}, LockDays: 7}
	s.nightly = catalog.Schedule{ID: ids.ID{4}, Name: "nightly", Volumes: []string{"*"}, BackupTo: ids.ID{5},
		Freeze: true}
	s.repository = catalog.Repository{ID: ids.ID{5}, Wanted: make([]catalog.WantedBackup, 1),
		Name: "nas", LockDays: 30, VerifyData: 10, Limit: 100,
		Secrets: catalog.Secrets{Passphrase: "PASSPHRASE"}}
	s.repository.Wanted[0].Schedule = s.nightly.ID
	s.receiver = catalog.Receiver{Name: "ops", URL: "https://example.com/SECRET", MinLevel: "warning", Weekly: true}

	s.Incidents = []catalog.Incident{{Kind: catalog.UnusualRewrite, Volume: s.volume.ID}}
	s.Rules = catalog.PermissionRules{AdminsPurge: true, LockDays: 30}
	s.Resync.Limit = 100
	s.Heartbeat.URL = "https://example.com/SECRET"
	s.Overrides.Backup = &catalog.BackupCopies{URL: "https://example.com/SECRET"}
	s.Pairing.Primary = &catalog.PrimarySite{}

	return s
}

func (s *site) state() *catalog.State {
	s.Volumes[s.volume.ID] = s.volume
	s.Snapshots = map[ids.Volume][]catalog.Snapshot{s.volume.ID: {s.snapshot}}
	s.Schedules = map[ids.ID]catalog.Schedule{s.locking.ID: s.locking, s.nightly.ID: s.nightly}
	s.Repositories = map[ids.ID]catalog.Repository{s.repository.ID: s.repository}
	s.Receivers = map[string]catalog.Receiver{s.receiver.Name: s.receiver}

	return &s.State
}

func TestEachReductionIsFoundWhateverTheCommand(t *testing.T) {
	for want, changes := range map[event.Case]map[string]func(*site){
		event.OfBackups: {
			"paused resyncs":       func(s *site) { s.Resync.Paused = true },
			"slower resyncs":       func(s *site) { s.Resync.Limit = 1 },
			"a label":              func(s *site) { s.volume.Labels = map[string]string{"backup": "none"} },
			"no freeze":            func(s *site) { s.nightly.Freeze = false },
			"another address":      func(s *site) { s.repository.Address = "/elsewhere" },
			"another key":          func(s *site) { s.repository.Secrets.Key = "SECRET" },
			"slower uploads":       func(s *site) { s.repository.Limit = 1 },
			"fewer checks":         func(s *site) { s.repository.VerifyData = 0 },
			"a discarded backup":   func(s *site) { s.repository.Wanted = nil },
			"no copies":            func(s *site) { s.Overrides.Backup = nil },
			"operators who purge":  func(s *site) { s.Rules.AdminsPurge = false },
			"no primary":           func(s *site) { s.Pairing.Primary = nil },
			"a promotion":          func(s *site) { s.Pairing.Promotion = &catalog.Promotion{} },
			"fewer points":         func(s *site) { s.Pairing.Keep = schedule.Keep{Last: 1} },
			"a slower standby":     func(s *site) { s.Pairing.Limit = 1 },
			"an unreached primary": func(s *site) { s.Pairing.Primary.Peer.Addresses = []string{"elsewhere"} },
		},
		event.OfLocks: {
			"no locks":              func(s *site) { s.locking.LockDays = 0 },
			"shorter locks":         func(s *site) { s.locking.LockDays = 1 },
			"a pause":               func(s *site) { s.locking.Paused = true },
			"other times":           func(s *site) { s.locking.Times.Every = schedule.Day },
			"fewer volumes":         func(s *site) { s.locking.Volumes = []string{"vm1"} },
			"another name":          func(s *site) { s.volume.Name = "db" },
			"a released snapshot":   func(s *site) { s.snapshot.Held = false },
			"shorter object locks":  func(s *site) { s.repository.LockDays = 1 },
			"a rule for less locks": func(s *site) { s.Rules.LockDays = 1 },
		},
		event.OfAlerts: {
			"another address":   func(s *site) { s.receiver.URL += "2" },
			"another mailbox":   func(s *site) { s.receiver.To = "nobody@example.com" },
			"a wrong password":  func(s *site) { s.receiver.Secret = []byte("SECRET") },
			"a higher level":    func(s *site) { s.receiver.MinLevel = "critical" },
			"no weekly report":  func(s *site) { s.receiver.Weekly = false },
			"no heartbeat":      func(s *site) { s.Heartbeat.URL = "" },
			"another heartbeat": func(s *site) { s.Heartbeat.URL += "2" },
			"a removable disk":  func(s *site) { s.repository.Removable = true },
		},
		"": {
			"faster resyncs": func(s *site) { s.Resync.Limit = 0 },
			"longer locks":   func(s *site) { s.locking.LockDays = 8 },
			"more volumes":   func(s *site) { s.locking.Volumes = []string{"*"} },
			"a covered name": func(s *site) { s.volume.Name = "vm2" },
			"a lower level":  func(s *site) { s.receiver.MinLevel = "info" },
			"faster uploads": func(s *site) { s.repository.Limit = 200 },
		},
	} {
		for name, change := range changes {
			after := newSite()
			change(after)

			var got event.Case
			for _, e := range Events("user boss", Of(catalog.AddEvents{}, newSite().state(), after.state())) {
				got += e.Args.Case
				if text := e.Text(); !strings.HasPrefix(text, "user boss ") || strings.Contains(text, "SECRET") {
					t.Errorf("%s: expected a text with the caller and no secret, got %q", name, text)
				}
			}

			if got != want {
				t.Errorf("%s: expected an event of the case %q, got %q", name, want, got)
			}
		}
	}
}

func TestPauseOfResyncsWithoutBackupsReducesNothing(t *testing.T) {
	paused := catalog.Empty()
	paused.Resync.Paused = true

	if got := Of(catalog.SetResync{}, catalog.Empty(), paused); len(got) > 0 {
		t.Errorf("expected no reduction, got %+v", got)
	}
}

package notify

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/protection"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

const byID = "/dev/disk/by-id/ata-Samsung_SSD_870_EVO_2TB_S6PNNS0T512345"

// oneGuest returns a cluster in which node pve1 has the disk of a guest on its disk sdb.
func oneGuest() (*catalog.State, health.Facts) {
	st, at := catalog.Empty(), catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	st.Upgraded = catalog.Version
	st.Nodes[at.Node] = catalog.Node{ID: at.Node, Name: "pve1", API: "192.0.2.1:7443", Version: catalog.Version}
	st.Volumes[ids.Volume{1}] = catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	return st, health.Facts{State: st, Leader: at.Node, Self: at.Node, Leading: true, Votes: 1,
		Nodes: []health.Node{{ID: at.Node, Name: "pve1", State: health.Alive, Votes: true,
			Pools: []health.Pool{{ID: at.Pool, Node: at.Node, Path: byID, State: health.PoolOK, Size: 4 << 40,
				Free: 1 << 40, DaysLeft: new(int64(90))}},
			Machine: &health.Machine{Disks: []health.Disk{{Name: "sdb", Pools: []string{byID},
				Wear: new(int64(12))}}}}},
		Volumes: []health.Volume{{ID: ids.Volume{1}, Name: "vm1", Owner: "guest 101 (web)", State: controller.Serving,
			Replicas: []health.Replica{{Place: at, State: health.InSync}}}}}
}

// explained returns the message about some entries of the event log, while there is no warning.
func explained(st *catalog.State, f health.Facts, isKnown bool, entries ...catalog.Event) Message {
	for at := range entries {
		entries[at].Index = 1
	}
	st.Events = entries
	m := compose(st, catalog.Receiver{MinLevel: "info", Until: 1}, "pve1")
	m.Link = webAddress(st, m.Sender)
	explainer{Words: f, st: st, isKnown: isKnown}.explain(&m)
	return m
}

// TestEveryEventIsExplained: the message about each kind of event has its effect, a next step and links, and the names
// of the headline. That holds for entries without arguments, too, apart from the names.
func TestEveryEventIsExplained(t *testing.T) {
	st, f := oneGuest()
	for _, section := range event.Table() {
		for _, row := range section.Rows {
			e := event.Event{Kind: row.Kind, Node: ids.Node{1}, Volume: ids.Volume{1}, Args: event.Args{Node: "pve1",
				Volume: "vm1", Pool: byID, Name: "pve1", Why: "why"}}
			entry := events.Entry(e, time.Now())
			bare := entry
			bare.Args = ""
			for _, x := range []catalog.Event{entry, bare} {
				m := explained(st, f, true, x)
				text := m.Text()
				for _, want := range []string{"Effect on guests: ", "Next step: ", "It concerns: guest 101 (web)\n",
					"Web interface: https://192.0.2.1:7443/#/events\n",
					"Manual: https://192.0.2.1:7443/manual/EVENTS.html#event-" + string(row.Kind) + "\n"} {
					if !strings.Contains(text, want) || strings.Contains(text, want+"\n") &&
						strings.HasSuffix(want, " ") {
						t.Errorf("%s lacks %q:\n%s", row.Kind, want, text)
					}
				}
				if x.Args != "" && (strings.Contains(m.Title, byID) || strings.Contains(text, "pool "+byID)) ||
					m.Items[0].Text != events.Text(x) {
					t.Errorf("%s has a path, or programs get another text: %s\n%s", row.Kind, m.Title, text)
				}
			}
		}
	}
}

// TestWarningWithoutProblem: each kind of warning is explained also if it has ended before the message is sent, or if
// the present warnings cannot be read. Only in the first case is there nothing to do.
func TestWarningWithoutProblem(t *testing.T) {
	st, f := oneGuest()
	for _, row := range append(warning.Table(), warning.Row{Kind: "of-a-later-release"}) {
		w := warning.Warning{Kind: row.Kind, Subject: warning.Node("pve1"), Text: "text"}
		for _, isKnown := range []bool{false, true} {
			r := explained(st, f, isKnown, eventOf(st, began, w, "Summary.", time.Now())).Reports[0]
			if r.Text != "Summary." || r.Effect == "" || r.Link == "" || !strings.Contains(r.Manual, "#warning") ||
				strings.HasPrefix(r.Todo, "You need not") != (isKnown && row.Means != "") {
				t.Errorf("%s: %+v", row.Kind, r)
			}
		}
	}
}

// TestOthersOfItemRemain: an item about many volumes is not called over because the first of them has recovered.
func TestOthersOfItemRemain(t *testing.T) {
	st, f := oneGuest()
	first := warning.ReplicaMissing.About(warning.Volume("vm1"), warning.Copies{Cause: warning.CopyBehind})
	other := warning.ReplicaMissing.About(warning.Volume("vm2"), warning.Copies{Cause: warning.CopyBehind})
	i := item(st, eventOf(st, began, first, "Summary.", time.Now()))
	x := explainer{Words: f, Warnings: []warning.Warning{other}, st: st, isKnown: true}
	if r := x.report("", i, i); r.Command != "pmsapp status" {
		t.Errorf("%+v", r)
	}
}

// TestSharedEntryNamesAllGuests: the report about an entry for several volumes is not only about the last of them.
func TestSharedEntryNamesAllGuests(t *testing.T) {
	st, f := oneGuest()
	st.Volumes[ids.Volume{2}] = catalog.Volume{ID: ids.Volume{2}, Name: "vm2"}
	for _, kind := range []event.Kind{event.VolumeWaits, event.ResyncFailed, event.DiskError} {
		e := event.Event{Kind: kind, Node: ids.Node{1}, Volume: ids.Volume{2},
			Args: event.Args{Node: "pve1", Volume: "vm2", MoreVolumes: []string{"vm1", "gone"}}}
		r := explained(st, f, true, events.Entry(e, time.Now())).Reports[0]
		if strings.Join(r.Guests, ", ") != "vm2, guest 101 (web), gone" ||
			strings.Count(r.Text, "2 more volumes") != 1 {
			t.Errorf("%s: %+v", kind, r)
		}
	}
}

// TestLossHasNoReassurance: a message about lost data does not go on to say where all data is.
func TestLossHasNoReassurance(t *testing.T) {
	st, f := oneGuest()
	for kind, want := range map[event.Kind]bool{event.Unreadable: false, event.ReplicaRepaired: true} {
		m := explained(st, f, true, events.Entry(event.Event{Kind: kind, Volume: ids.Volume{1}}, time.Now()))
		if strings.Contains(m.Text(), "The cluster now: ") != want {
			t.Error(m.Text())
		}
	}
}

// TestGoodNewsForPrograms: the end of a critical warning is not urgent for people, and programs get the level and the
// text of its beginning.
func TestGoodNewsForPrograms(t *testing.T) {
	st, f := oneGuest()
	w := warning.PoolFull.About(warning.Pool(byID, "pve1"), warning.FreeSpace{})
	m := explained(st, f, true, eventOf(st, over, w, f.GoodNews(w), time.Now()))
	var got Message
	if b, err := json.Marshal(m); err != nil || json.Unmarshal(b, &got) != nil {
		t.Fatal(err)
	}
	if i := got.Items[0]; got.Level != Critical || i.Kind != "warning-over" || i.Warning != "pool-full" ||
		i.Text != w.Text || i.Node != "pve1" {
		t.Errorf("%+v", got)
	}
	if m.urgency() != Info || m.Title != "resolved: disk sdb of pve1 is no longer almost full" ||
		strings.Contains(m.Text(), "critical") {
		t.Errorf("%s\n%s", m.Title, m.Text())
	}
}

// TestWeeklyFigures: the report has space, the last backup, wear and the checklist, and its title does not hide that
// there is no backup.
func TestWeeklyFigures(t *testing.T) {
	st, f := oneGuest()
	now := time.Date(2027, 1, 4, 6, 0, 0, 0, time.UTC)
	backups := &api.BackupStatus{Repositories: []api.Repository{{Name: "nas", LastRun: now.Add(-5 * time.Hour)}}}
	for b, want := range map[*api.BackupStatus][]string{
		nil:     {"is healthy, but has no backup", "There is none"},
		backups: {"is healthy, and its checklist is at 0 of 6", "Repository nas: 2027-01-04 01:00 UTC, 5 hours ago."},
	} {
		m := report(st, weeklyOps(), "pve1", now, Health{Words: f, Status: api.Status{Backups: b,
			Protection: protection.Facts{State: st, Backups: b}.Checklist()}})
		for _, part := range append(want, "Disk sdb of pve1: 75 % full, 1 TiB of 4 TiB free, full in about 90 days.",
			"Disk sdb of pve1: healthy, 12 % of its rated life used.", "Also recommended:\n    [ ] Heartbeat: ",
			"https://192.0.2.1:7443/") {
			if m.Level != Info || !strings.Contains(m.Title+m.Text(), part) {
				t.Errorf("this lacks %q: %s\n%s", part, m.Title, m.Text())
			}
		}
	}
}

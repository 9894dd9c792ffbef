package protection

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// protected returns a cluster that lacks nothing.
func protected() *Facts {
	st, pools, all := catalog.Empty(), make([]catalog.Pool, 1), []string{"*"}
	st.Nodes = map[ids.Node]catalog.Node{{1}: {Name: "a", Pools: pools}, {2}: {Name: "b", Pools: pools},
		{3}: {Name: "c", Witness: true}}
	st.Volumes = map[ids.Volume]catalog.Volume{{1}: {Name: "vm1", Replicas: make([]catalog.Place, 2)},
		{2}: {Name: "swap", Scratch: true}}
	st.Schedules = map[ids.ID]catalog.Schedule{{1}: {Name: "hourly", Volumes: []string{"vm*"}},
		{2}: {Name: "nightly", Volumes: all, BackupTo: ids.ID{9}}}
	return &Facts{st, &api.BackupStatus{Repositories: []api.Repository{{Name: "former", ReadOnly: true},
		{Name: "nas", Confirmed: true, Schedules: []string{"nightly"}, LastRun: time.Unix(1, 0)}}},
		[]api.Receiver{{Name: "ops", State: api.Reached, Weekly: true}}, api.Heartbeat{}, ""}
}

func TestGapInThePathsOfHostsIsOpenAndChangesNoTotal(t *testing.T) {
	without := Facts{State: catalog.Empty()}.Checklist()
	with := Facts{State: catalog.Empty(), PathGap: "If a dies, h loses v."}.Checklist()

	if item := with.Recommended[2]; item.State != api.ItemOpen || item.Text != "If a dies, h loses v." {
		t.Errorf("expected an open item that names the host, got %+v", item)
	}

	if with.Done != without.Done || with.Of != without.Of {
		t.Errorf("expected the totals %d of %d, got %d of %d", without.Done, without.Of, with.Done, with.Of)
	}
}

// TestChecklist takes each protection away, and reads the count and the next steps.
func TestChecklist(t *testing.T) {
	nas := func(f *Facts) *api.Repository { return &f.Backups.Repositories[1] }
	pause := func(f *Facts, id ids.ID) {
		x := f.State.Schedules[id]
		x.Paused = true
		f.State.Schedules[id] = x
	}
	for i, c := range []struct {
		want   string
		change func(*Facts)
	}{
		{"6/6", func(*Facts) {}},
		{"4/6 add-node add-witness", func(f *Facts) { delete(f.State.Nodes, ids.Node{2}) }},
		{"5/6 add-witness", func(f *Facts) { f.State.Former = []ids.Node{{3}} }},
		{"5/6 add-disk b", func(f *Facts) { f.State.Nodes[ids.Node{2}] = catalog.Node{Name: "b"} }},
		{"4/6 add-replica db change-schedule hourly", func(f *Facts) {
			f.State.Volumes[ids.Volume{3}] = catalog.Volume{Name: "db", Replicas: make([]catalog.Place, 1)}
		}},
		{"5/6 create-schedule", func(f *Facts) { delete(f.State.Schedules, ids.ID{1}) }},
		{"5/6 change-schedule hourly", func(f *Facts) { pause(f, ids.ID{1}) }},
		{"5/6 change-schedule nightly", func(f *Facts) { pause(f, ids.ID{2}) }},
		{"5/6 change-schedule nightly", func(f *Facts) { f.Backups.Unprotected = []string{"vm1"} }},
		{"5/6 add-repository", func(f *Facts) { f.Backups = nil }},
		{"5/6 mend-repository former", func(f *Facts) { nas(f).ReadOnly = true }},
		{"5/6 add-repository", func(f *Facts) { nas(f).BesidePool = true }},
		{"5/6 confirm-sheet nas", func(f *Facts) { nas(f).Confirmed = false }},
		{"5/6 confirm-sheet usb", func(f *Facts) { // the working repository gets only other volumes
			f.State.Schedules[ids.ID{3}] = catalog.Schedule{Name: "few", Volumes: []string{"db*"}, BackupTo: ids.ID{8}}
			nas(f).Schedules = []string{"few"}
			f.Backups.Repositories[0] = api.Repository{Name: "usb", Schedules: []string{"nightly"}}
		}},
		{"6/6", func(f *Facts) { f.Backups.Repositories[0] = api.Repository{Schedules: []string{"nightly"}} }},
		{"5/6 schedule-backups nas", func(f *Facts) { nas(f).Schedules = nil }},
		{"5/6 mend-repository nas", func(f *Facts) { nas(f).Trouble = "it is full" }},
		{"5/6 run-schedule nightly", func(f *Facts) { nas(f).LastRun = time.Time{} }},
		{"4/6 add-receiver add-receiver", func(f *Facts) { f.Receivers = nil }},
		{"4/6 test-receiver ops test-receiver ops", func(f *Facts) { f.Receivers[0].State = api.Untried }},
		{"4/6 change-receiver ops change-receiver ops", func(f *Facts) { f.Receivers[0].State = api.Failing }},
		{"5/6 change-receiver ops", func(f *Facts) { f.Receivers[0].Weekly = false }},
		{"5/5", func(f *Facts) { f.Backups, f.State.Declined = nil, []string{"backups", "snapshots", "unknown"} }},
	} {
		f := protected()
		c.change(f)
		list := f.Checklist()
		got := fmt.Sprint(list.Done, "/", list.Of)
		for _, x := range list.Items {
			if x.State == api.ItemOpen {
				got = strings.TrimSpace(got + " " + x.Next + " " + x.Subject)
			}
		}
		if got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}

// TestHeartbeatItem: the item is judged like the others, and never changes the count or the list that scripts read.
func TestHeartbeatItem(t *testing.T) {
	const url = "https://ping.example.com/..."
	for _, c := range []struct {
		heartbeat api.Heartbeat
		declined  []string
		want      string
	}{
		{api.Heartbeat{}, nil, api.ItemOpen},
		{api.Heartbeat{}, []string{"heartbeat"}, api.ItemDeclined},
		{api.Heartbeat{URL: url, Error: "no route to host"}, nil, api.ItemOpen},
		{api.Heartbeat{URL: url}, nil, api.ItemDone},
	} {
		f := protected()
		f.Heartbeat, f.State.Declined = c.heartbeat, c.declined
		if p := f.Checklist(); p.Done != 6 || p.Of != 6 || len(p.Items) != 6 || p.Recommended[0].State != c.want {
			t.Errorf("%+v: %+v", c, p)
		}
	}
}

// TestStandbyItem: the item is done at both sites once there is a whole recovery point, and never changes the count.
func TestStandbyItem(t *testing.T) {
	const incomplete = "open: The first copy"
	primary := func(r catalog.StandbyReport) catalog.Pairing {
		return catalog.Pairing{Invitation: &catalog.Invitation{Token: []byte{1}, Report: r}}
	}
	standby := func(points ...catalog.RecoveryPoint) catalog.Pairing {
		return catalog.Pairing{Primary: &catalog.PrimarySite{}, Points: points}
	}
	at := time.Unix(1, 0)
	for i, c := range []struct {
		pairing catalog.Pairing
		want    string
	}{
		{catalog.Pairing{}, "open: After a fire"},
		{catalog.Pairing{Invitation: &catalog.Invitation{}}, "open: No site has used"},
		{primary(catalog.StandbyReport{Point: at}), incomplete},
		{primary(catalog.StandbyReport{Point: at, Whole: at}), "done: "},
		{primary(catalog.StandbyReport{Whole: at, Promoted: true}), "open: The standby was promoted"},
		{standby(catalog.RecoveryPoint{}), incomplete},
		{standby(catalog.RecoveryPoint{Whole: true, Pinned: catalog.PinnedBeforeFailback}), incomplete},
		{standby(catalog.RecoveryPoint{Whole: true}, catalog.RecoveryPoint{}), "done: "},
	} {
		f := protected()
		f.State.Pairing = c.pairing
		p := f.Checklist()
		if x := p.Recommended[1]; p.Done != 6 || p.Of != 6 || !strings.HasPrefix(x.State+": "+x.Text, c.want) {
			t.Errorf("case %d: %d of %d, %+v", i, p.Done, p.Of, x)
		}
	}
	f := protected()
	f.State.Declined = []string{"standby"}
	if x := f.Checklist().Recommended[1]; x.State != api.ItemDeclined {
		t.Errorf("it cannot be dismissed: %+v", x)
	}
}

func TestStandbyIsAskedForBackupsOnlyOfItsOwnVolumes(t *testing.T) {
	f := protected()
	f.Backups, f.State.Pairing.Primary = nil, &catalog.PrimarySite{}

	for want, v := range map[string]catalog.Volume{
		api.ItemOpen: {Name: "own"},
		api.ItemDone: {Name: "copy", Standby: &catalog.StandbyVolume{}},
	} {
		f.State.Volumes[ids.Volume{1}] = v
		for _, x := range f.Checklist().Items {
			if x.Name == "backups" && x.State != want {
				t.Errorf("with the volume %s the backups are %s, want %s", v.Name, x.State, want)
			}
		}
	}
}

package site

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// fullSite returns a cluster in which each setting has another value than its default.
func fullSite(t *testing.T) place {
	p := newPlace(t, 2)
	epoch, node, from := p.State().Epoch, p.State().NodesByName()[0], sourcesOf([]string{"@g", "192.0.2.8/29"})
	p.SetGroupMember(t.Context(), "", "g", "m", api.NewGroupMember{Addresses: []string{"192.0.2.64/29"},
		Initiator: "iqn.2026-01.test:m"})
	p.Do(catalog.PutHost{Host: catalog.Host{Name: "pve1", IQNs: []string{"iqn.2026-01.test:pve1"}, CHAPUser: "in",
		CHAPSecret: []byte("SECRET in"), MutualUser: "out", MutualSecret: []byte("SECRET out"), From: from}})
	vm1, web := p.Volume("vm1", 1<<30, p.Nodes...), p.Volume("web", 1<<30, p.Nodes[0])
	share := catalog.Volume{ID: files, Lineage: ids.NewLineage(), Name: "files", Size: 1 << 30, Region: 1 << 20,
		Logical: 4096, Share: true, Scratch: true, Replicas: web.Replicas}
	p.Do(catalog.CreateVolume{Epoch: epoch, Volume: share})
	p.Elect(p.Nodes[0])
	epoch++
	p.Do(catalog.MapLUN{Epoch: epoch, Volume: vm1.ID, Map: catalog.Mapping{Host: "pve1", LUN: 5, ReadOnly: true}},
		catalog.SetExport{Epoch: epoch, Export: catalog.Export{Volume: web.ID, Initiators: []string{"iqn.a"},
			CHAPUser: "u", CHAPSecret: []byte("SECRET u"), Paths: catalog.PathsNodes, From: from, ReadOnly: true,
			Hosts: []catalog.ExportHost{{Name: "pve1", ReadOnly: true}}}},
		catalog.ExportShare{Epoch: epoch, Export: catalog.ShareExport{Volume: files, Rules: []catalog.ShareRule{{
			Clients: netip.MustParsePrefix("192.0.2.0/24"), ReadOnly: true, Squash: catalog.SquashAll, AnonUID: 7,
			AnonGID: 8, Secure: true, ManageGIDs: true}}}},
		catalog.PutSchedule{Schedule: catalog.Schedule{ID: ids.ID{7}, Name: "nightly", Volumes: []string{"*"},
			Times: schedule.Times{Every: schedule.Day, At: 150, Zone: "UTC"}, BackupTo: ids.ID{9}, Done: night,
			Keep: schedule.Keep{Last: 1, Hourly: 2, Daily: 3, Weekly: 4, Monthly: 5, Yearly: 6}}})
	for _, row := range settings.Table() {
		if row.OnlyShares {
			p.set("files", row.Name, row.Example)
		} else if row.Command != nil {
			p.set(map[settings.Scope]string{settings.OfVolume: "vm1", settings.OfHost: "pve1"}[row.Scope], row.Name,
				row.Example)
		}
	}
	p.set("web", "server", "leader")
	p.Do(catalog.SetResync{Resync: catalog.ResyncLimits{Paused: true, Limit: p.State().Resync.Limit}},
		catalog.SetReplicaTLS{Encrypt: false}, catalog.SetRules{AdminsPurge: new(false)},
		catalog.SetGuestCompression{On: true},
		catalog.SetCable{Subnet: "10.10.12.0/24", Ends: []catalog.CableEnd{{Node: node.ID, Address: "10.10.12.1/24"}}},
		catalog.SetPoolClass{Pool: node.Pools[0].ID, Class: "fast"},
		catalog.AddHomes{Homes: []catalog.HomeAddress{{Address: netip.MustParseAddr("192.0.2.51"), Node: node.ID}}},
		catalog.PutUser{User: catalog.User{Name: "anna", Role: "operator", Password: "SECRET"}},
		catalog.PutAPIToken{Access: catalog.APIToken{Name: "pve", Role: "plugin", Prefix: "vm-", Digest: make([]byte,
			32),
			Quota: 1 << 40, Hosts: []string{"pve1"}}},
		catalog.DeclineChecklistItem{Item: "backups"},
		catalog.AddConnector{Name: "witness"},
		catalog.SetWebCertificate{Certificate: catalog.WebCertificate{Chain: "chain", Key: "SECRET"}},
		catalog.SetSecondFactor{User: "anna", Factor: catalog.SecondFactor{Key: "SECRET"}},
		catalog.RequireSecondFactor{Required: true},
		catalog.SetClusterName{Name: "Main office"},
		catalog.SetHeartbeat{Heartbeat: catalog.Heartbeat{URL: "https://ping.test/SECRET"}},
		catalog.SetVirtualAddress{Virtual: catalog.VirtualAddress{Portal: netip.MustParseAddrPort("192.0.2.20:3260"),
			Former: netip.MustParseAddr("192.0.2.10"), Interfaces: map[string]string{node.Name: "eth1"},
			FormerInterfaces: map[string]string{node.Name: "eth0"}}},
		catalog.SetUPS{Nodes: []string{node.Name}, UPS: &catalog.UPS{Name: "ups@192.0.2.5", User: "pmsapp",
			Password: "SECRET", Feeds: "node", Wait: 1}},
		catalog.SetBackupCopies{Backup: &catalog.BackupCopies{Directory: "/nas", URL: "https://SECRET.test", CA: "ca"}},
		catalog.SetDiskEncryption{Key: "SECRET", Server: catalog.KeyServer{URL: "http://192.0.2.5"}},
		catalog.PutReceiver{Receiver: catalog.Receiver{Name: "ops", Form: "webhook", URL: "https://SECRET.test",
			Secret: []byte("SECRET"), MinLevel: "info", Weekly: true}},
		catalog.AddRepository{ID: ids.ID{10}, Unique: "other", Settings: catalog.RepositorySettings{Name: "usb",
			Address: "/mnt/usb", Secrets: catalog.Secrets{Passphrase: "SECRET"}, Node: "node1", Removable: true}})
	return p
}

// collect adds the values of all fields of records in v that are not zero, by names such as "Volume.Use".
func collect(v reflect.Value, all map[string][]string) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		collect(v.Elem(), all)
	case v.Kind() == reflect.Map || v.Kind() == reflect.Slice:
		for _, element := range v.Seq2() {
			collect(element, all)
		}
	case isRecord(v.Type()):
		for f, value := range v.Fields() {
			name, inner := v.Type().Name()+"."+f.Name, map[string]bool{}
			if addFields(f.Type, inner); len(inner) > 0 && !value.IsZero() {
				all[name] = append(all[name], "has fields")
			} else if !value.IsZero() {
				all[name] = append(all[name], fmt.Sprint(reflect.Indirect(value)))
			}
			collect(value, all)
		}
	}
}

// fieldsIn returns the values of a state as collect does, with the names of nodes in place of their ids.
func fieldsIn(st *catalog.State) map[string][]string {
	all := map[string][]string{}
	collect(reflect.ValueOf(st), all)
	for _, values := range all {
		for i := range values {
			for id, n := range st.Nodes {
				values[i] = strings.ReplaceAll(values[i], id.String(), n.Name)
			}
		}
		slices.Sort(values)
	}
	return all
}

// wantNotes fails the test unless one note has all these parts.
func wantNotes(t *testing.T, notes []string, parts ...string) {
	t.Helper()
	if !slices.ContainsFunc(notes, func(note string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(note, part) })
	}) {
		t.Errorf("no note has %q:\n%s", parts, strings.Join(notes, "\n"))
	}
}

// TestRoundTrip: each field that is said to come back has the old value in a restored site, and each other setting is
// named with its reason and its command.
func TestRoundTrip(t *testing.T) {
	old, p := fullSite(t), newPlace(t, 2)
	second := catalog.AddRepository{ID: ids.ID{11}, Unique: "second", Settings: catalog.RepositorySettings{
		Name: "second", Address: "s3://h/b", Secrets: catalog.Secrets{Passphrase: "SECRET"}}}
	x := old.State().Schedules[ids.ID{7}]
	x.AlsoTo, x.Freeze = []ids.ID{second.ID}, true
	old.Do(second, catalog.PutSchedule{Schedule: x, Seen: x.Changed})
	old.Do(catalog.PutSchedule{Schedule: catalog.Schedule{ID: ids.ID{12}, Name: "locked", Volumes: x.Volumes,
		Times: x.Times, Keep: x.Keep, Done: x.Done, LockDays: 7}})
	p.Do(second)
	fresh := fieldsIn(p.State())
	out := p.restore(runOf(t, Encode(old.State())))
	back, leftOut := listed(restored), 0
	for _, row := range settings.Table() {
		if row.Restore != settings.LeftOut {
			back = append(back, strings.Fields(row.Fields)...)
			continue
		}
		owners := slices.DeleteFunc(row.Owners(old.State()), func(o settings.Owner) bool {
			return !row.IsSet(o) || o.Name == "nas" || o.Name == "second"
		})
		if len(owners) == 0 {
			t.Errorf("fullSite has to set %s", row.Name)
		}
		for _, o := range owners {
			wantNotes(t, out.Notes, settingTitle(row, o.Name), row.Why, row.Line(p.owner(o.Name), row.Read(o)))
			leftOut++
		}
	}
	was, is := fieldsIn(old.State()), fieldsIn(p.State())
	for _, field := range back {
		if slices.Equal(was[field], fresh[field]) || !slices.Equal(was[field], is[field]) {
			t.Errorf("%s was %q, and is %q", field, was[field], is[field])
		}
	}
	all := strings.Join(out.Notes, "\n")
	if strings.Count(all, "Not restored") != leftOut || strings.Contains(all, "SECRET") {
		t.Errorf("%d settings are left out:\n%s", leftOut, all)
	}
	wantNotes(t, out.Notes, "are purged early", "pmsapp cluster space --trash keeps")
	for _, s := range out.Steps {
		if s.State != api.StepDone {
			t.Errorf("%+v", s)
		}
	}
}

// TestUseBeforeHosts: a plugin makes a disk of unknown use exclusive, so a disk is shared before any host gets it. The
// server has to wait for the data.
func TestUseBeforeHosts(t *testing.T) {
	r, p := runOf(t, Encode(fullSite(t).State())), newPlace(t, 2)
	before := p.State()
	plan := p.site().plan(t.Context(), r, Options{})
	if p.State() != before || !slices.Contains(plan.Steps, api.SiteStep{Kind: "setting", Name: "use of vm1",
		State: api.StepPlanned, Why: "shared"}) {
		t.Errorf("%+v", plan.Steps)
	}
	out, err := p.site().Restore(t.Context(), "request", r, Options{})
	if err != nil || p.value("vm1", "use") != api.UseShared || len(p.State().Maps) > 0 {
		t.Error(err, p.value("vm1", "use"))
	}
	if out.IsFinished || out.HasWork || p.value("vm1", "server") == "node2" {
		t.Errorf("expected the server to wait for the data, got %+v", out.Steps)
	}
}

// TestInterrupted: whichever command is the last one before the leader is lost, the next call brings the rest back.
func TestInterrupted(t *testing.T) {
	old := fullSite(t)
	r := runOf(t, Encode(old.State()))
	for n, isDone := 0, false; !isDone; n++ {
		p, left := newPlace(t, 2), n
		var count func(catalog.Command)
		count = func(catalog.Command) {
			if left--; left >= 0 {
				p.BeforeNext(count)
			} else {
				p.Elect(nil)
			}
		}
		p.BeforeNext(count)
		_, err := p.site().Restore(t.Context(), "request", r, Options{})
		if isDone = left >= 0; isDone != (err == nil) || isDone && n < 10 {
			t.Fatalf("after %d commands: %v", n, err)
		}
		p.BeforeNext(nil)
		p.Elect(p.Nodes[0])
		for _, s := range p.restore(r).Steps {
			if s.State != api.StepDone {
				t.Errorf("after %d commands: %+v", n, s)
			}
		}
	}
}

// TestAdminsSettingsStay: what an admin has set in the new cluster stays, and a note has the old value.
func TestAdminsSettingsStay(t *testing.T) {
	r, p := runOf(t, Encode(fullSite(t).State())), newPlace(t, 2)
	p.Do(catalog.PutHost{Host: catalog.Host{Name: "pve1", IQNs: []string{"iqn.2026-01.test:pve1"}}})
	p.set("", "timeouts", "hosts.noop_interval=20s")
	p.set("pve1", "beside", "none")
	p.restore(r)
	p.set("vm1", "use", api.UseExclusive)
	p.set("vm1", "durability", api.Disk)
	notes := p.restore(r).Notes
	for _, c := range [][4]string{
		{"", "timeouts", "hosts.noop_interval=20s", "pmsapp tune set hosts.noop_interval=17s"},
		{"pve1", "beside", "none", "pmsapp host set pve1 --local-node node2"},
		{"pve1", "paths", "virtual", "pmsapp host set pve1 --paths nodes"},
		{"pve1", "addresses", "", "pmsapp host set pve1 --address @g --address 192.0.2.8/29"},
		{"vm1", "use", "exclusive", "pmsapp volume set vm1 --use shared"},
		{"vm1", "durability", "disk", "pmsapp volume set vm1 --durability memory"},
	} {
		if got := p.value(c[0], c[1]); got != c[2] {
			t.Errorf("%s of %q is %q", c[1], c[0], got)
		}
		wantNotes(t, notes, "Not restored", "which stays", c[3])
	}
	wantNotes(t, notes, "--chap-user in")
}

// TestOwnRun: in the cluster that has made the run, a default is an admin's choice, too.
func TestOwnRun(t *testing.T) {
	p := fullSite(t)
	r := runOf(t, Encode(p.State()))
	p.set("", "trash", api.TrashKeeps)
	p.set("pve1", "beside", "auto")
	p.set("vm1", "server", "auto")
	before := p.State()
	out, err := p.site().Restore(t.Context(), "request", r, Options{})
	if err != nil || p.State() != before || len(out.Notes) != 3 {
		t.Errorf("%v: %q", err, out.Notes)
	}
	wantNotes(t, out.Notes, changedSince, "pmsapp cluster space --trash gives-way")
}

// TestSmallerCluster: what needs a node that the cluster lacks is named, also in a dry run, and nothing fails.
func TestSmallerCluster(t *testing.T) {
	r, p := runOf(t, Encode(fullSite(t).State())), newPlace(t, 1)
	for _, out := range []Outcome{p.site().plan(t.Context(), r, Options{}), p.restore(r)} {
		wantNotes(t, out.Notes, `no node "node2"`, "pmsapp volume set vm1 --server node2")
		wantNotes(t, out.Notes, `no node "node2"`, "pmsapp host set pve1 --local-node node2")
		wantNotes(t, out.Notes, "too few storage nodes", "pmsapp volume replica add vm1")
		if slices.ContainsFunc(out.Steps, func(s api.SiteStep) bool { return s.State == api.StepFailed }) {
			t.Errorf("%+v", out.Steps)
		}
	}
}

// TestForgedSettings: values that no admin could set change nothing, and no note runs or hides anything.
func TestForgedSettings(t *testing.T) {
	r, p := runOf(t, Encode(fullSite(t).State())), newPlace(t, 2)
	r.Site.Settings = nil
	for _, value := range []string{"-1", "NaN", "x; reboot\n\x1b[2J", "hold=0s", "cluster.x=1s"} {
		for _, row := range settings.Table() {
			r.Site.Settings = append(r.Site.Settings, Setting{row.Name, "", value}, Setting{row.Name, "pve1", value},
				Setting{row.Name, "--yes", value}, Setting{"later", value, value})
			r.Site.Volumes[1].Settings[row.Name] = value
		}
		for _, note := range p.restore(r).Notes {
			_, command, _ := strings.Cut(note, "To set it: ")
			bare, _, _ := strings.Cut(command, "'")
			if strings.ContainsFunc(note, unicode.IsControl) || strings.Contains(bare, ";") ||
				strings.Contains(bare, " --yes") {
				t.Errorf("%q", note)
			}
		}
		r.Site.Settings = nil
	}
	for _, row := range settings.Table() {
		of := map[settings.Scope]string{settings.OfVolume: "vm1", settings.OfHost: "pve1"}[row.Scope]
		if row.Restore == settings.ByCommand && row.IsSet(p.owner(of)) {
			t.Errorf("%s is %q", row.Name, p.value(of, row.Name))
		}
	}
}

// TestOlderFile: a run of a release that wrote no settings is restored, and the notes say what it cannot have. That
// release can read a new file, because the format and all of its keys are the same.
func TestOlderFile(t *testing.T) {
	file, err := os.ReadFile("testdata/site-b589b9b2.json")
	if err != nil {
		t.Fatal(err)
	}
	p := newPlace(t, 2)
	out := p.restore(runOf(t, file))
	wantNotes(t, out.Notes, "does not record", "the use", "timeouts", "encryption")
	for line := range bytes.Lines(file) {
		if !bytes.Contains(Encode(p.State()), bytes.TrimRight(line, ",\n")) && !bytes.Contains(line, []byte("false")) {
			t.Errorf("the restored site lacks %s", line)
		}
	}
}

// TestSingleVolume: a volume that is restored by itself gets its use, and the notes name the rest.
func TestSingleVolume(t *testing.T) {
	r := runOf(t, Encode(fullSite(t).State()))
	for _, isCopy := range []bool{false, true} {
		p, old := newPlace(t, 2), r.Site.Volumes[1]
		v := Volume{ID: old.ID, Name: old.Name, Replicas: 2, Class: old.Class, Durability: old.Durability}
		s := SingleVolume{Old: old, New: v, IsCopy: isCopy, DryRun: true, Exports: []string{"pmsapp lun map vm1 pve1"}}
		foretold, _ := p.site().ApplyVolumeSettings(t.Context(), "request", s)
		s.DryRun = false
		p.fill(t.Context(), "", Fill{Volume: v})
		notes, err := p.site().ApplyVolumeSettings(t.Context(), "request", s)
		if err != nil || !slices.Equal(notes, foretold) || (p.value("vm1", "use") == api.UseShared) == isCopy {
			t.Errorf("%v: %q, and not %q", err, notes, foretold)
		}
		for name, value := range old.values(p.State()) {
			if row, _ := settings.Named(name); p.value("vm1", name) != value {
				wantNotes(t, notes, row.Line(p.owner("vm1"), value))
			}
		}
		if !isCopy {
			wantNotes(t, notes, s.Exports[0])
		}
	}
}

// TestSharesGetNFS: NFS is switched on only if the run says that it was. Otherwise a note has the command, unless a
// node listens already.
func TestSharesGetNFS(t *testing.T) {
	old := fullSite(t)
	for _, c := range []struct {
		port    uint16
		address string
		isNoted bool
	}{{2049, "", false}, {0, "", true}, {0, "192.0.2.1:2050", false}} {
		old.Do(catalog.SetNFS{Port: c.port})
		p := newPlace(t, 2)
		n := p.State().NodesByName()[0]
		n.NFS = c.address
		p.Do(catalog.PutNode{Node: n})
		notes := strings.Join(p.restore(runOf(t, Encode(old.State()))).Notes, "\n")
		if port := p.State().Listening.NFS; port != c.port || strings.Contains(notes, "share enable") != c.isNoted {
			t.Errorf("%+v: the port is %d: %s", c, port, notes)
		}
	}
}

package site

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/settings/settingstest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

var (
	db, web, files = ids.Volume{1}, ids.Volume{2}, ids.Volume{3}
	night          = time.Date(2027, 1, 31, 2, 30, 0, 0, time.UTC)
)

// blank returns the catalog of a cluster that has nothing but the repository, under another name.
func blank() *catalog.State {
	return &catalog.State{Volumes: map[ids.Volume]catalog.Volume{}, Hosts: map[string]catalog.Host{},
		Rules: catalog.PermissionRules{AdminsPurge: true, LockDays: 30},
		Repositories: map[ids.ID]catalog.Repository{{9}: {ID: ids.ID{9}, Unique: "kopia",
			RestoreMode:        catalog.RestoreReal,
			RepositorySettings: catalog.RepositorySettings{Name: "found"}}}}
}

// office returns the catalog of the site that is lost.
func office() *catalog.State {
	st := blank()
	st.Volumes = map[ids.Volume]catalog.Volume{db: {ID: db, Name: "db", Labels: map[string]string{"guest": "101"}},
		web: {ID: web, Name: "web"}, files: {ID: files, Name: "files", Share: true}}
	st.Hosts["pve1"] = catalog.Host{Name: "pve1", IQNs: []string{"iqn.2026-01.test:pve1"}}
	st.Maps = map[ids.Volume][]catalog.Mapping{db: {{Host: "pve1", LUN: 5}}}
	st.Exports = map[ids.Volume]catalog.Export{web: {From: catalog.SourceAddresses{Groups: []string{"g"}}}}
	st.Shares = map[ids.Volume]catalog.ShareExport{files: {Rules: []catalog.ShareRule{
		{Clients: netip.MustParsePrefix("192.0.2.0/24")}}}}
	st.Schedules = map[ids.ID]catalog.Schedule{{7}: {ID: ids.ID{7}, Name: "nightly", Volumes: []string{"*"},
		Times: schedule.Times{Every: schedule.Day}, Keep: schedule.Keep{Last: 2}, BackupTo: ids.ID{9}}}
	return st
}

// runOf returns the run that has a file, and a backup of each of its volumes.
func runOf(t testing.TB, file []byte) Run {
	s, err := Parse(file)
	if err != nil {
		t.Fatal(err)
	}
	r := Run{Site: s, Time: night, Origin: Origin{Repository: ids.ID{9}, IsForeign: true}}
	for _, v := range s.Volumes {
		r.Named = append(r.Named, v.Name)
		r.Backups = append(r.Backups, api.Backup{ID: v.Name, Volume: v.Name, VolumeID: v.ID.String(), Time: night,
			Size: 1 << 20, Share: v.Name == "files"})
	}
	return r
}

func officeRun(t testing.TB) Run { return runOf(t, Encode(office())) }

// given is a cluster whose catalog a test writes itself.
type given struct {
	requests.Cluster
	st      *catalog.State
	propose func(catalog.Command)
}

func (g given) State() *catalog.State { return g.st }

func (g given) Propose(_ context.Context, c catalog.Command) (catalog.Result, error) {
	g.propose(c)
	return catalog.Result{}, nil
}

func (g given) site() Cluster {
	return Cluster{Requests: requests.Proposer{Cluster: g, Settle: func(context.Context) {}}, RestoreJobOf: failing,
		Checks: settingstest.Checks{State: g.State}, Fit: func(v Volume) Volume { return v }}
}

func running(_ *catalog.State, v catalog.Volume) *api.BackupJob {
	if v.Restoring == nil {
		return nil
	}
	return &api.BackupJob{State: api.JobRunning}
}

func failing(_ *catalog.State, v catalog.Volume) *api.BackupJob {
	if v.Restoring == nil {
		return nil
	}
	return &api.BackupJob{State: api.JobFailed, Why: "a piece is damaged"}
}

// unusual returns the steps whose state is not simply "planned".
func unusual(steps []api.SiteStep) (all []string) {
	for _, s := range steps {
		if s.State != api.StepPlanned || s.Why != "" {
			all = append(all, strings.TrimSpace(fmt.Sprint(s.Kind, " ", s.Name, ": ", s.State, " ", s.Why)))
		}
	}
	return all
}

// TestPlan: what the cluster has is never touched, and no machine gets a volume that it did not have.
func TestPlan(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*catalog.State, *Run)
		want   []string
	}{
		"a new cluster": {func(*catalog.State, *Run) {}, nil},
		"the name is another volume's": {func(st *catalog.State, _ *Run) {
			st.Volumes[ids.Volume{8}] = catalog.Volume{ID: ids.Volume{8}, Name: "web"}
		}, []string{"volume web: skipped this cluster has another volume of that name: rename that one, and repeat " +
			"the restore", "export web: skipped its volume is not restored"}},
		"the name is another host's": {func(st *catalog.State, _ *Run) {
			st.Hosts["pve1"] = catalog.Host{Name: "pve1", IQNs: []string{"iqn.2026-01.test:stranger"}}
		}, []string{"host pve1: skipped this cluster has a host of that name with other initiators",
			"map db to pve1: skipped its host is not restored"}},
		"the id was deleted": {func(st *catalog.State, _ *Run) { st.Deleted = []ids.Volume{web} },
			[]string{"volume web: planned its serial number is a new one, because this cluster has deleted the old " +
				"volume"}},
		"the run lacks a volume": {func(_ *catalog.State, r *Run) {
			r.Named, r.Backups[0].Time = r.Named[1:], night.Add(-24*time.Hour)
			r.Backups = append(r.Backups, api.Backup{ID: "later", VolumeID: db.String(), Time: night.Add(time.Hour)})
		}, []string{"volume db: planned its backup is older than the run: 2027-01-30 02:30 UTC"}},
		"a volume has no backup": {func(_ *catalog.State, r *Run) { r.Backups = r.Backups[1:] },
			[]string{"volume db: skipped the repository has no backup of it",
				"map db to pve1: skipped its volume is not restored"}},
		"a restore has failed": {func(st *catalog.State, _ *Run) {
			st.Volumes[web] = catalog.Volume{ID: web, Name: "web", Restoring: &catalog.RestoreState{}}
		}, []string{"volume web: failed a piece is damaged", "export web: skipped its volume is not restored"}},
		"the repository is another one": {func(st *catalog.State, r *Run) {
			st.Repositories, r.IsForeign = nil, false
		},
			[]string{"schedule nightly: skipped it made backups to found, which this cluster lacks, or has only as " +
				"it " +
				"was in the past"}},
	} {
		st, r := blank(), officeRun(t)
		c.change(st, &r)
		cluster := given{st: st}.site()
		if diff := cmp.Diff(c.want, unusual(cluster.plan(t.Context(), r, Options{}).Steps)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		for _, s := range cluster.planner(t.Context(), r, Options{}, nil).plan().steps {
			if f, ok := s.do.(Fill); ok && len(f.Maps) > 0 && name == "the name is another host's" {
				t.Errorf("a stranger gets %s", f.Name)
			}
		}
	}
	for _, s := range (given{st: office()}).site().plan(t.Context(), officeRun(t), Options{}).Steps {
		if s.State != api.StepDone {
			t.Errorf("the site itself lacks %+v", s)
		}
	}
}

// TestIDFor: a volume whose id was deleted gets another one, and a repeated restore finds it under that.
func TestIDFor(t *testing.T) {
	st := blank()
	for range 3 {
		id := IDFor(st, db)
		st.Volumes[id] = catalog.Volume{ID: id}
		if slices.Contains(st.Deleted, id) || IDFor(st, db) != id || len(st.Deleted) == 0 && id != db {
			t.Fatalf("%s, after %s were deleted", id, st.Deleted)
		}
		delete(st.Volumes, id)
		st.Deleted = append(st.Deleted, id)
	}
}

// refusing refuses all hosts.
type refusing struct{ Settings }

func (refusing) AddHost(context.Context, string, api.NewHost) (api.Host, error) {
	return api.Host{}, errors.New("refused")
}

// TestRestore: a step that is refused is reported, and stops only what depends on it. No step is carried out twice.
func TestRestore(t *testing.T) {
	st := blank()
	var did []string
	c := given{st: st, propose: func(c catalog.Command) {
		x := c.Body.(catalog.PutSchedule).Schedule
		did, st.Schedules = append(did, fmt.Sprint(x.Name, " ", x.Paused, x.BackupTo == ids.ID{9})),
			map[ids.ID]catalog.Schedule{x.ID: x}
	}}.site()
	c.Settings, c.RestoreJobOf = refusing{}, running
	c.Fill = func(_ context.Context, _ string, f Fill) error {
		did = append(did, fmt.Sprint(f.Name, f.Labels))
		st.Volumes[f.ID] = catalog.Volume{ID: f.ID, Name: f.Name, Restoring: &catalog.RestoreState{}}
		return nil
	}
	for range 2 {
		out, err := c.Restore(t.Context(), "request", officeRun(t), Options{Retry: true})
		want := []string{"host pve1: failed refused", "volume db: restoring",
			"map db to pve1: skipped its host is not restored", "share files: restoring", "volume web: restoring",
			"schedule nightly: done"}
		if diff := cmp.Diff(want, unusual(out.Steps)); err != nil || diff != "" {
			t.Error(err, diff)
		}
	}
	if want := []string{"dbmap[guest:101]", "filesmap[]", "webmap[]", "nightly true true"}; !slices.Equal(did, want) {
		t.Errorf("%q", did)
	}
}

func TestFailedAttemptOfAJobDoesNotFailItsStep(t *testing.T) {
	st := blank()
	st.Volumes[db] = catalog.Volume{ID: db, Name: "db", Restoring: &catalog.RestoreState{}}

	c := given{st: st}.site()
	c.RestoreJobOf = func(_ *catalog.State, v catalog.Volume) *api.BackupJob {
		if v.Restoring == nil {
			return nil
		}

		return &api.BackupJob{State: api.JobWaiting, Retrying: true, Why: "its node does not answer"}
	}

	got := unusual(c.plan(t.Context(), officeRun(t), Options{}).Steps)
	if !slices.Contains(got, "volume db: restoring its node does not answer") {
		t.Errorf("expected that db is still being restored, got %q", got)
	}
}

// FuzzParse: whatever the file has, a plan can be made from it.
func FuzzParse(f *testing.F) {
	f.Add(Encode(office()))
	f.Add([]byte(`{"format":2}`))
	f.Add([]byte(`{"format":1,"settings":[{},{"name":"timeouts","value":"="},{"name":"beside","of":"a"}]}`))
	f.Add([]byte(`{"format":1,"volumes":[{"id":"` + db.String() + `","maps":[{}],"share_rules":[{}],"export":{}}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := officeRun(t)
		var err error
		if r.Site, err = Parse(b); err != nil {
			return
		}
		for _, s := range (given{st: blank()}).site().plan(t.Context(), r, Options{}).Steps {
			if s.State == "" || len(s.Name) > 1600 {
				t.Errorf("%+v", s)
			}
		}
	})
}

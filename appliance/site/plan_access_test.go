package site

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// stepsWith names the steps of an outcome that have this state.
func stepsWith(out Outcome, state string) (all []string) {
	for _, s := range out.Steps {
		if s.State == state {
			all = append(all, s.Kind+" "+s.Name)
		}
	}

	return all
}

// officeWithGroup is office with a member in the group that may reach web, and with NFS switched on.
func officeWithGroup() *catalog.State {
	st := office()
	st.AddressGroups = map[string][]catalog.GroupMember{"g": {{Name: "m"}}}
	st.Listening.NFS = 2049

	return st
}

func TestOnlyNewVolumesGetAccess(t *testing.T) {
	for name, c := range map[string]struct {
		revoke func(*catalog.State)
		want   []string // the steps that need the acceptance
	}{
		"an export":      {func(st *catalog.State) { st.Exports = nil }, []string{"export web"}},
		"a mapping":      {func(st *catalog.State) { st.Maps = nil }, []string{"map db to pve1"}},
		"a share's rule": {func(st *catalog.State) { st.Shares = nil }, []string{"share-rule files to 192.0.2.0/24"}},
		"a host": {func(st *catalog.State) { st.Maps, st.Hosts = nil, nil },
			[]string{"host pve1", "map db to pve1"}},
		"a group's member": {func(st *catalog.State) { st.AddressGroups = nil }, []string{"address-group m in g"}},
	} {
		run, st := runOf(t, Encode(officeWithGroup())), officeWithGroup()
		run.IsForeign = false
		c.revoke(st)
		cluster := given{st: st}.site()

		out := cluster.plan(t.Context(), run, Options{})
		if diff := cmp.Diff(c.want, stepsWith(out, api.StepSkipped)); diff != "" || out.HasWork || out.Failure != "" {
			t.Errorf("%s: expected only a list of the differences, got %+v: %s", name, out, diff)
		}

		out = cluster.plan(t.Context(), run, Options{Widens: true})
		if diff := cmp.Diff(c.want, stepsWith(out, api.StepPlanned)); diff != "" {
			t.Errorf("%s: expected the accepted steps to be planned: %s", name, diff)
		}
	}
}

func TestForeignSiteOpensNothingThatTheClusterHasAlready(t *testing.T) {
	run, st := runOf(t, Encode(officeWithGroup())), officeWithGroup()
	st.AddressGroups, st.Listening.NFS = nil, 0

	out := given{st: st}.site().plan(t.Context(), run, Options{})
	if len(stepsWith(out, api.StepSkipped)) != 2 || out.HasWork {
		t.Errorf("expected the group's member and NFS to be skipped, got %+v", out.Steps)
	}
}

func TestDeletedVolumeComesBackWithItsHost(t *testing.T) {
	run, st := officeRun(t), office()
	run.IsForeign = false
	st.Maps, st.Hosts = nil, nil
	delete(st.Volumes, db)

	got := stepsWith(given{st: st}.site().plan(t.Context(), run, Options{}), api.StepPlanned)
	if diff := cmp.Diff([]string{"host pve1", "volume db", "map db to pve1"}, got); diff != "" {
		t.Errorf("expected the host, the volume and its mapping to be planned (-want +got):\n%s", diff)
	}
}

func TestOnlyASkippedVolumeWithABackupIsAFailure(t *testing.T) {
	run, st := officeRun(t), blank()
	run.Backups = run.Backups[1:]
	if out := (given{st: st}).site().plan(t.Context(), run, Options{}); out.Failure != "" {
		t.Errorf("expected no failure for a volume without a backup, got %q", out.Failure)
	}

	st.Volumes[ids.Volume{8}] = catalog.Volume{ID: ids.Volume{8}, Name: "web"}
	if out := (given{st: st}).site().plan(t.Context(), run, Options{}); !strings.Contains(out.Failure, "web") {
		t.Errorf("expected a failure that names web, got %q", out.Failure)
	}
}

func TestModeDecidesTheIDsAndTheExports(t *testing.T) {
	for mode, want := range map[catalog.RestoreMode]struct{ keepsIDs, isClosed bool }{
		"": {true, true}, catalog.RestoreReal: {true, false}, catalog.RestoreTrial: {false, false},
	} {
		st := blank()
		r := st.Repositories[ids.ID{9}]
		r.RestoreMode = mode
		st.Repositories[r.ID] = r

		p := given{st: st}.site().planner(t.Context(), officeRun(t), Options{}, nil).plan()
		for _, s := range p.steps {
			f, isFill := s.do.(Fill)
			keepsID := slices.Contains([]ids.Volume{db, web, files}, f.ID)
			if isFill && (keepsID != want.keepsIDs || f.HasForeignID != keepsID) {
				t.Errorf("mode %q: expected %+v, got the volume %+v", mode, want, f)
			}
		}

		out := p.outcome()
		if !out.FillsVolumes || out.NeedsMode != want.isClosed || (out.Failure != "") != want.isClosed {
			t.Errorf("mode %q: expected %+v, got %+v", mode, want, out)
		}
	}
}

// begin records a restore as the call does, and returns the options with which a leader goes on.
func (p place) begin(r Run) Options {
	plan := p.site().plan(p.t.Context(), r, Options{})
	p.Do(catalog.BeginSiteRestore{Repository: r.Repository, Attempt: ids.New(), Run: ids.New(), Owed: plan.Owed,
		Done: plan.Done})

	return Continuing(p.State().Repositories[r.Repository].SiteRestore)
}

// The leader is lost before it has recorded any step as done, which is the worst case.
func TestDeletedObjectsStayDeletedWhereverTheLeaderIsLost(t *testing.T) {
	run := runOf(t, Encode(fullSite(t).State()))

	for n, isLast := 0, false; !isLast; n++ {
		p := newPlace(t, 2)
		options := p.begin(run)

		left := n
		var count func(catalog.Command)
		count = func(catalog.Command) {
			left--
			if left >= 0 {
				p.BeforeNext(count)
			} else {
				p.Elect(nil)
			}
		}
		p.BeforeNext(count)
		_, err := p.site().Restore(t.Context(), "attempt", run, options)
		isLast = err == nil
		p.BeforeNext(nil)
		p.Elect(p.Nodes[0])

		st := p.State()
		_, hadHost := st.Hosts["pve1"]
		_, hadSchedule := st.Schedules[ids.ID{7}]
		v, hadVolume := st.VolumeNamed("vm1")
		if hadVolume {
			p.Do(catalog.DeleteVolume{Epoch: st.Epoch, Volume: v.ID, Version: v.Version})
		}
		if hadHost {
			p.Do(catalog.RemoveHost{Name: "pve1"})
		}
		if hadSchedule {
			p.Do(catalog.DropSchedule{Schedule: ids.ID{7}})
		}

		var out Outcome
		for range 2 {
			if out, err = p.site().Restore(t.Context(), "attempt", run, options); err != nil {
				t.Fatal(err)
			}
			p.finish()
		}

		st = p.State()
		_, hasHost := st.Hosts["pve1"]
		_, hasSchedule := st.Schedules[ids.ID{7}]
		_, hasVolume := st.VolumeNamed("vm1")
		if hasHost == hadHost || hasSchedule == hadSchedule || hasVolume == hadVolume {
			t.Errorf("after %d commands: expected all but the deleted objects, got %+v", n, out.Steps)
		}
		if !out.IsFinished || len(st.Shares) != 1 {
			t.Errorf("after %d commands: expected a finished restore with an exported share, got %+v", n, out.Steps)
		}
	}
}

// accessOfNewVolumes names the access with which a plan creates its volumes.
func accessOfNewVolumes(p *planner) (all []string) {
	for _, s := range p.steps {
		f, _ := s.do.(Fill)
		if e := f.ExportIn(p.st); e != nil {
			all = append(all, slices.Concat[[]string](e.Initiators, e.Addresses)...)
		}

		for _, m := range f.Maps {
			all = append(all, m.Host)
		}

		for _, r := range f.Rules {
			all = append(all, r.Client)
		}
	}

	slices.Sort(all)

	return all
}

func TestRevokedAccessDoesNotReturnWithItsVolume(t *testing.T) {
	site := func() *catalog.State {
		st := officeWithGroup()
		st.Exports[web] = catalog.Export{Volume: web, Initiators: []string{"iqn.a", "iqn.b"}, CHAPUser: "u",
			CHAPSecret: []byte("first-secret"), From: catalog.SourceAddresses{Groups: []string{"g"}}}

		return st
	}
	changeExport := func(change func(*catalog.Export)) func(*catalog.State) {
		return func(st *catalog.State) {
			e := st.Exports[web]
			change(&e)
			st.Exports[web] = e
		}
	}

	everything := []string{"192.0.2.0/24", "@g", "iqn.a", "iqn.b", "pve1"}
	ofExport := []string{"@g", "iqn.a", "iqn.b"}

	for name, c := range map[string]struct {
		revoke  func(*catalog.State)
		skipped []string
		lacking []string
	}{
		"nothing":   {func(*catalog.State) {}, nil, nil},
		"an export": {func(st *catalog.State) { st.Exports = nil }, []string{"export web"}, ofExport},
		"an initiator": {changeExport(func(e *catalog.Export) { e.Initiators = e.Initiators[:1] }),
			[]string{"export web to iqn.b"}, []string{"iqn.b"}},
		"the only address": {changeExport(func(e *catalog.Export) { e.From.Groups = []string{"h"} }),
			[]string{"export web"}, ofExport},
		"a secret": {changeExport(func(e *catalog.Export) { e.CHAPSecret = []byte("second-secret") }),
			[]string{"export web"}, ofExport},
		"a mapping": {func(st *catalog.State) { st.Maps = nil }, []string{"map db to pve1"}, []string{"pve1"}},
		"a host": {func(st *catalog.State) { st.Maps, st.Hosts = nil, nil },
			[]string{"host pve1", "map db to pve1"}, []string{"pve1"}},
		"a share's rule": {func(st *catalog.State) { st.Shares = nil },
			[]string{"share-rule files to 192.0.2.0/24"}, []string{"192.0.2.0/24"}},
		"a group's member": {func(st *catalog.State) { st.AddressGroups = nil }, []string{"address-group m in g"}, nil},
	} {
		run, st := runOf(t, Encode(site())), site()
		run.IsForeign = false
		c.revoke(st)

		st.Revocations, _ = grants.Compare(site(), st).Revocations()
		st.Volumes, st.Exports, st.Maps, st.Shares = nil, nil, nil, nil
		cluster := given{st: st}.site()

		p := cluster.planner(t.Context(), run, Options{}, nil).plan()
		if diff := cmp.Diff(c.skipped, stepsWith(p.outcome(), api.StepSkipped)); diff != "" || p.failure() != "" {
			t.Errorf("%s: expected only a list of what stays revoked, got the failure %q: %s", name, p.failure(), diff)
		}

		isLacking := func(s string) bool { return slices.Contains(c.lacking, s) }
		want := slices.DeleteFunc(slices.Clone(everything), isLacking)
		if diff := cmp.Diff(want, accessOfNewVolumes(p)); diff != "" {
			t.Errorf("%s: expected all other access to return (-want +got):\n%s", name, diff)
		}

		// A later leader knows the acceptance only from the record.
		accepted := cluster.plan(t.Context(), run, Options{Widens: true})
		owed := slices.Sorted(slices.Values(accepted.Owed))

		p = cluster.planner(t.Context(), run, Options{Record: &catalog.SiteRestore{Owed: owed}}, nil).plan()
		if diff := cmp.Diff(everything, accessOfNewVolumes(p)); diff != "" {
			t.Errorf("%s: expected all access to return with the acceptance (-want +got):\n%s", name, diff)
		}
	}
}

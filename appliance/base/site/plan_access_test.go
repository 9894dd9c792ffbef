package site

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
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

package health

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestEveryWarningReachesItsSubject(t *testing.T) {
	for _, state := range allStates() {
		f := state.facts()
		all := Warnings(f)
		own := f.WarningsBySubject(all)

		for _, w := range all {
			var want []warning.Subject
			switch s := w.Subject; s.Type {
			case warning.OfVolume:
				want = append(want, warning.Volume(s.Name))
			case warning.OfPool:
				want = append(want, s)
			case warning.OfNode, warning.OfLink:
				want = append(want, warning.Node(s.Name))
			}

			if w.Subject.Node != "" {
				want = append(want, warning.Node(w.Subject.Node))
			}

			for _, s := range want {
				if !slices.ContainsFunc(own[s], func(x warning.Warning) bool { return x.ID == w.ID }) {
					t.Errorf("%s: expected %s to show %q, got %q", state.name, s, w.Text, warning.Texts(own[s]))
				}
			}
		}
	}
}

func TestSubjectsShowWhatConcernsThemWithTheWorstFirst(t *testing.T) {
	s := newSite()
	s.scrubDeadlines(-time.Hour, time.Hour)
	s.volume("elsewhere", InSync)
	s.pool(1).Free = 0
	s.node(1).Machine.Ahead = time.Hour
	s.suspectAttack()
	s.State.Snapshots[s.Volumes[0].ID] = []catalog.Snapshot{
		{Name: "monday", CompleteIn: []ids.Pool{s.pool(0).ID, s.pool(1).ID}},
		{Name: "tuesday", CompleteIn: []ids.Pool{s.pool(0).ID}}}

	f := s.facts()
	got := map[string][]warning.Kind{}
	for subject, own := range f.WarningsBySubject(Warnings(f)) {
		for _, w := range own {
			got[subject.String()] = append(got[subject.String()], w.Kind)
		}
	}

	want := map[string][]warning.Kind{
		"cluster": {"scrub-overdue"},
		"volume vm1": {"unusual-rewrite", "pool-full", "scrub-overdue", "snapshot-copies", "locks-stopped",
			"snapshots-lost"},
		"volume vm2":           {"pool-full"},
		"snapshot vm1@monday":  {"unusual-rewrite", "locks-stopped"},
		"snapshot vm1@tuesday": {"snapshot-copies"},
		"pool /p of node b":    {"pool-full"},
		"node b":               {"pool-full", "clock"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the subjects have other warnings (-want +got):\n%s", diff)
	}
}

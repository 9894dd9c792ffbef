package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// criticalWarnings returns the critical warnings of all states, and fails unless they have every critical kind.
func criticalWarnings(t *testing.T) (all []warning.Warning) {
	for _, state := range allStates() {
		for _, w := range Warnings(state.facts()) {
			if isCritical(w) {
				all = append(all, w)
			}
		}
	}

	for _, row := range warning.Table() {
		hasKind := func(w warning.Warning) bool { return w.Kind == row.Kind }
		if row.Level == warning.Critical && !slices.ContainsFunc(all, hasKind) {
			t.Errorf("expected a state with the critical warning %s, got none", row.Kind)
		}
	}

	return all
}

// Each critical warning is added to sites that would otherwise have good news to tell.
func TestNoGoodNewsAboveACriticalWarning(t *testing.T) {
	sites := map[string]func(*site){
		"no data": func(*site) {},
		"healthy": func(s *site) { s.volume("vm1", InSync, InSync) },
		"a wrong clock": func(s *site) {
			s.volume("vm1", InSync, InSync)
			s.node(1).Machine.Ahead = 1e12
		},
		"a dead witness": func(s *site) {
			s.volume("vm1", InSync, InSync)
			s.node(2).State = Dead
		},
		"missed snapshots": func(s *site) { s.volume("vm1", InSync, InSync).Replicas[1].Missed = 1 },
	}
	goodNews := []string{"nothing stops", "All data is on", "no data yet", "keep running", "does not stop"}

	for _, critical := range criticalWarnings(t) {
		for name, change := range sites {
			s := newSite()
			change(s)
			if critical.Subject.Type == warning.OfPool {
				s.pool(0).Path, s.pool(1).Path = critical.Subject.Name, critical.Subject.Name
			}

			f := s.facts()
			all := append(Warnings(f), critical)
			h := f.Judge(all)

			if h.Safety == Safe || h.Effect == "" || h.Problems[0] != all[len(all)-1].Problem {
				t.Errorf("%s: expected %s to lead the headline, got %q", name, critical.Kind, h.Text)
			}

			text := strings.Join([]string{h.Text, h.Effect, f.Impact(all)}, " ")
			if slices.ContainsFunc(goodNews, func(words string) bool { return strings.Contains(text, words) }) {
				t.Errorf("%s: expected no good news above %s, got %q", name, critical.Kind, text)
			}
		}
	}
}

// suspectAttack gives the first volume the warning unusual-rewrite, and those that follow from it.
func (s *site) suspectAttack() {
	v := s.Volumes[0]
	it, rewrite := warning.Volume(v.Name), warning.Rewrite{Snapshot: "monday", Since: s.Now, Bytes: 40 << 30}

	s.State.Incidents = []catalog.Incident{{Kind: catalog.UnusualRewrite, Volume: v.ID}}
	s.Reported = []warning.Warning{warning.UnusualRewrite.About(it, rewrite), warning.LocksStopped.About(it, rewrite),
		warning.SnapshotsLost.About(it, warning.SnapshotLoss{Count: 1, Snapshot: "sunday"})}
}

func attackedSite(names string) *site {
	s := realSite()
	s.volume("vm1", InSync, InSync)
	s.crowd()

	for name := range strings.FieldsSeq(names) {
		mishaps()[name](s)
	}

	s.suspectAttack()
	return s
}

func TestSuspectedAttackLeadsWithAHarmlessStep(t *testing.T) {
	for name := range mishaps() {
		if name == "leaderless" {
			continue
		}

		h := attackedSite(name).judged(t, name)

		attack := h.Problems[0]
		if strings.HasSuffix(name, "full") && attack.Cause.Kind == warning.PoolFull.Kind { // That has stopped writes.
			attack = h.Problems[1]
		}

		if !strings.Contains(strings.ToLower(h.Text), "ransomware") || attack.Command != "pmsapp volume show vm1" {
			t.Errorf("%s: expected the attack and a look at the volume, got %q and %q", name, h.Text, h.Todo)
		}
	}
}

func TestMissingQuorumLeadsDuringAnAttack(t *testing.T) {
	h := attackedSite("node witness leaderless").judged(t, "no quorum")

	if h.Problems[0].Cause.Kind != warning.NoLeader.Kind || h.Problems[1].Cause.Kind != warning.UnusualRewrite.Kind {
		t.Errorf("expected the quorum and then the attack, got %q and %q", h.Problems[0].Text, h.Problems[1].Text)
	}
}

func TestFullPoolOfAnAttackedVolumeKeepsItsSnapshots(t *testing.T) {
	h := attackedSite("full snapshot").judged(t, "a full pool")

	if len(h.Problems) != 2 || !strings.Contains(h.Problems[0].Do, "a rollback frees space") ||
		!strings.Contains(h.Effect, "can write nothing new") {
		t.Errorf("expected the attack with its effect, and a pool that a rollback frees, got %q and %+v", h.Effect,
			h.Problems[len(h.Problems)-1])
	}
}

func TestAttackIsNotBlamedForWhatAFullPoolStops(t *testing.T) {
	h := attackedSite("full snapshot").judged(t, "a full pool")

	if !strings.HasPrefix(h.Effect, "Hosts can write nothing new") || !strings.Contains(h.Effect, "Ransomware") ||
		h.Problems[1].Cause.Kind != warning.UnusualRewrite.Kind {
		t.Errorf("expected what has stopped, and then the attack, got %q and %q", h.Effect, h.Problems[1].Text)
	}
}

func TestAttackWarningNamesTheRollbackThatFits(t *testing.T) {
	for names, want := range map[string]string{
		"":     "pmsapp snapshot rollback vm1 monday;",
		"full": "pmsapp snapshot rollback vm1 monday --discard-current",
	} {
		if got := Warnings(attackedSite(names).facts())[0].Text; !strings.Contains(got, want) {
			t.Errorf("with %q: expected %q, got %q", names, want, got)
		}
	}
}

func TestSeveralSingleReplicasAreRaisedTogether(t *testing.T) {
	s := newSite()
	s.volume("vm1", InSync)
	s.volume("vm2", InSync)

	if got := s.judged(t, "single replicas").Problems[0].Command; got != "pmsapp volume replica raise" {
		t.Errorf("expected one command for all volumes, got %q", got)
	}
}

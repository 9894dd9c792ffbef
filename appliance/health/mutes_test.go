package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestQuotaOfOnePersonIsNeverTheHeadline(t *testing.T) {
	for name, replicas := range map[string][]ReplicaState{"safe": {InSync, InSync}, "one replica": {InSync}} {
		s := newSite()
		s.fillQuota(s.volume("office", replicas...), 100)

		f := s.facts()
		h := f.Judge(Warnings(f))
		last := h.Problems[len(h.Problems)-1]
		if strings.Contains(h.Text+h.Todo, "quota") || !strings.Contains(last.Text, "refuses the writes of user 0") {
			t.Errorf("%s: expected the quota only as the last problem, got %q and %q", name, h.Text, last.Text)
		}
	}
}

func TestMuteHoldsUntilItEndsOrTheWarningGetsWorse(t *testing.T) {
	for _, c := range []struct {
		name    string
		percent int64
		left    time.Duration
		isMuted bool
	}{
		{"unchanged", 90, time.Hour, true},
		{"worse", 100, time.Hour, false},
		{"expired", 90, -time.Second, false},
		{"the clock was put back", 90, catalog.MaxMute + time.Hour, false},
	} {
		s := newSite()
		s.fillQuota(s.volume("office", InSync, InSync), c.percent)

		f := s.facts()
		all := quotasNear(f)
		f.State.Mutes = map[string]catalog.Mute{all[0].MuteKey(): {Severity: 1, Until: f.Now.Add(c.left)}}

		h := f.Judge(all)
		if len(h.AllProblems) != 1 {
			t.Errorf("%s: expected notifications to get the problem, got %d problems", c.name, len(h.AllProblems))
		}

		if all[0].MutedUntil.IsZero() == c.isMuted || (len(h.Problems) == 0) != c.isMuted {
			t.Errorf("%s: expected muted = %v, got %v and %d problems", c.name, c.isMuted, all[0].MutedUntil,
				len(h.Problems))
		}
	}
}

func TestAllWarningsButTheSeriousOnesMayBeMuted(t *testing.T) {
	never := []warning.Kind{"unusual-rewrite", "protection-reduced", "repository-writer", "receiver"}

	count := 0
	for _, r := range warning.Table() {
		want := r.Level != warning.Critical && !slices.Contains(never, r.Kind)
		if r.Kind.MayBeMuted() != want {
			t.Errorf("%s: expected that it may be muted: %v", r.Kind, want)
		}
		if want {
			count++
		}
	}

	t.Logf("%d of %d kinds may be muted", count, len(warning.Table()))
}

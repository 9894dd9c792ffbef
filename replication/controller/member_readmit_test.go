package controller

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOpenMirrorLearnsOfEligibilityWhenTheUpgradeIsFinished(t *testing.T) {
	s, _ := mirroredVolume(t)
	s.w.view.Features &^= catalog.FeatureEligibility
	s.runAll(leadAndServe + "; work")

	finished := *s.c.view
	finished.Index++
	finished.Features |= catalog.FeatureEligibility
	s.step(ViewChanged{View: &finished})
	s.runAll("wait 2s")

	if strings.Count(s.out.String(), "allow eligibility of v") != 1 {
		t.Errorf("expected the mirror to be told once, got:\n%s", &s.out)
	}
}

func TestEligibilityAddsNoCommitToATakeOver(t *testing.T) {
	countCommits := func(hasEligibility bool) (commits int) {
		s := &script{t: t, w: newWorld(), live: map[ids.Node]uint64{}}
		s.runAll("node a a.1; node b b.1; volume v a.1 b.1; volume w a.1 b.1; served v 5; served w 5")
		if !hasEligibility {
			s.w.view.Features &^= catalog.FeatureEligibility
		}

		s.runAll("core a; lead; commit; open a; fail b; wait 600ms")
		for commits = 1; !strings.Contains(s.out.String(), "open mirror v"); commits++ {
			s.runAll("commit")
		}

		if strings.Contains(s.out.String(), "2 stay eligible") != hasEligibility {
			t.Fatalf("expected eligible replicas: %v; got:\n%s", hasEligibility, &s.out)
		}

		return commits
	}

	if without, with := countCommits(false), countCommits(true); with > without {
		t.Errorf("expected at most %d commits before the volumes are served, got %d", without, with)
	}
}

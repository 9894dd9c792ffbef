package standby

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

func TestBothSitesWarnWhileSharesHaveTooManyFilesToBePromoted(t *testing.T) {
	for want, limits := range map[string]treeSize{
		"the share " + share + " has too many files": {packed: 1, meta: defaultTreeLimits.meta},
		"catalog cannot hold the files":              {packed: defaultTreeLimits.packed, meta: 1},
	} {
		simulate(t, func(t *testing.T, w *world) {
			for _, now := range []treeSize{limits, defaultTreeLimits} {
				isTooLarge := now == limits
				before := w.home.newest().Name

				w.home.leader.m.treeLimits = now
				w.nextRun()
				time.Sleep(checkEvery)

				if err := w.home.leader.m.poll(w.ctx); err != nil {
					t.Fatal(err)
				}

				if point := w.home.newest(); point.Name == before || !point.Whole {
					t.Errorf("expected a new and whole recovery point, got %+v", point)
				}

				for _, s := range []*simSite{w.office, w.home} {
					text := joinObstacles(s.show().Obstacles)
					warns := s.warns(warning.FailoverBlocked.Kind)

					if warns != isTooLarge || strings.Contains(text, want) != isTooLarge {
						t.Errorf("expected a warning of the %s with %q: %v; got %q", s.name, want, isTooLarge, text)
					}
				}
			}
		})
	}
}

// The standby has not measured the share yet, so the demotion finds no obstacle.
func TestPlannedMoveStopsBeforeTheSwitchIfAShareHasTooManyFiles(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.demote(w.office, false)
		w.home.leader.m.treeLimits.packed = 1
		w.beginPromotion(w.home, api.PromoteSite{})
		w.nextRun()

		if got := w.office.show().Role; got != api.SiteDemoted {
			t.Fatalf("expected the office to stay demoted, got the role %s", got)
		}

		if got := w.home.show().Trouble; !strings.Contains(got, "too many files") {
			t.Errorf("expected the promotion to say that the share has too many files, got %q", got)
		}

		w.demote(w.office, true)
		w.until("the end of the promotion", func() bool { return w.home.st.Pairing.Promotion == nil })
		w.catchUp(w.office, w.home)
	})
}

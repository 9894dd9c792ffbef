package standby

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestColdStartWaitsOnlyForAStandbyThatWasPromoted(t *testing.T) {
	promote := func(w *world) { w.promote(w.home, api.PromoteSite{Force: true}) }
	promoteAndReport := func(w *world) {
		promote(w)
		w.tick()
	}
	promoteUnheard := func(w *world) {
		w.beginPromotion(w.home, api.PromoteSite{Force: true})
		_ = w.home.leader.m.step(w.ctx) // The former primary is called only by the next step.
	}

	for name, c := range map[string]struct {
		isRunning, isLineDown bool
		before                func(*world)
		isHeld                bool
		waits                 time.Duration
	}{
		"a promoted standby that calls":      {before: promoteUnheard, isHeld: true, waits: time.Second},
		"a promotion that is known already":  {before: promoteAndReport, isLineDown: true, isHeld: true},
		"a standby that is not promoted":     {waits: time.Second},
		"a broken line":                      {before: promoteUnheard, isLineDown: true, waits: answerWait},
		"a site whose other node still runs": {before: promote, isRunning: true},
	} {
		simulate(t, func(t *testing.T, w *world) {
			if c.before != nil {
				c.before(w)
			}
			w.office.isRunning, w.isLineDown = c.isRunning, c.isLineDown

			began := time.Now()
			w.whilePolled(w.home, func() {
				if err := w.office.leader.m.AskAtStart(w.ctx); err != nil {
					t.Errorf("with %s the start fails: %v", name, err)
				}
			})

			if took := time.Since(began); took > c.waits {
				t.Errorf("with %s the start waits for %v, want at most %v", name, took, c.waits)
			}
			if got := w.office.volume(diskA).Demoted; got != c.isHeld {
				t.Errorf("with %s the volumes are held back: %v, want %v", name, got, c.isHeld)
			}
		})
	}
}

func TestAdminDecidesAfterAColdStart(t *testing.T) {
	for role, decide := range map[string]func(*world){
		api.SiteStandby: func(w *world) { w.pair(w.home, w.office) },
		api.SitePrimary: func(w *world) {
			w.insist("confirm", func(request string) error { return w.office.leader.m.ConfirmPrimary(w.ctx, request) })
		},
	} {
		simulate(t, func(t *testing.T, w *world) {
			w.promote(w.home, api.PromoteSite{Force: true})
			w.tick()
			if err := w.office.leader.m.AskAtStart(w.ctx); err != nil || w.office.show().Role != api.SiteUnconfirmed {
				t.Fatalf("the office is %s with the error %v, want it to be unconfirmed", w.office.show().Role, err)
			}
			w.office.elect()

			decide(w)
			if got := w.office.show().Role; got != role || w.office.st.HasDemotedVolumes() {
				t.Errorf("the office is %s, or still has demoted volumes; want %s", got, role)
			}
		})
	}
}

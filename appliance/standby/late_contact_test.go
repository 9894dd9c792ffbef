package standby

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// startWithoutLine gives the office a cold start in which the standby is silent. The office then serves.
func (w *world) startWithoutLine() {
	if err := w.office.leader.m.AskAtStart(w.ctx); err != nil {
		w.fail("expected a silent standby to block no start, got %v", err)
	}

	w.office.elect()
	w.expectHeld("a start without the standby")
}

// runFor lets running time pass in steps of a second.
func (s *simSite) runFor(d time.Duration) {
	for range d / time.Second {
		s.do(catalog.AdvanceExpiryClock{From: s.st.ExpiryClock, To: s.st.ExpiryClock + 1})
	}
}

// promoteAndCall promotes the home by force, which then calls the office. The office takes no step.
func (w *world) promoteAndCall() {
	w.beginPromotion(w.home, api.PromoteSite{Force: true})
	_ = w.home.leader.m.step(w.ctx) // The tests look at the catalogs instead.
	_ = w.home.leader.m.poll(w.ctx)

	if !w.office.st.Pairing.Invitation.Report.Promoted {
		w.fail("expected the office to hear of the promotion, but it has not")
	}
}

// expectHeld expects that just the named volumes of the office are demoted.
func (w *world) expectHeld(after string, names ...string) {
	want := map[string]bool{}
	for _, name := range names {
		want[name] = true
	}

	for _, v := range w.office.st.Volumes {
		if v.Demoted != want[v.Name] {
			w.fail("after %s: expected %s to be held: %v, got %v", after, v.Name, want[v.Name], v.Demoted)
		}
	}
}

func TestOnlyTheFirstCallAfterAColdStartHoldsTheVolumes(t *testing.T) {
	all := []string{diskA, diskB, share}
	confirm := func(w *world) {
		w.insist("confirm", func(request string) error { return w.office.leader.m.ConfirmPrimary(w.ctx, request) })
	}

	for name, c := range map[string]struct {
		beforeCall, afterCall func(*world)
		held                  []string
	}{
		"a late line":            {held: all},
		"a change of the leader": {beforeCall: func(w *world) { w.office.elect() }, held: all},
		"two hours":              {beforeCall: func(w *world) { w.office.runFor(2 * time.Hour) }, held: all},
		"half an hour before the upgrade is finished": {beforeCall: func(w *world) {
			w.office.st.Upgraded = catalog.LateContactSince
			w.office.runFor(30 * time.Minute)
		}},
		"a call as the standby": {beforeCall: func(w *world) { _ = w.home.leader.m.poll(w.ctx) }},
		"the admin's word":      {beforeCall: confirm},
		"a leader that dies before the hold, and a long pause": {held: all, afterCall: func(w *world) {
			w.office.elect()
			w.office.runFor(31 * time.Minute)
		}},
		"the admin's word after the hold, and further calls": {afterCall: func(w *world) {
			w.tick()
			confirm(w)
			w.home.elect()
		}},
	} {
		simulate(t, func(t *testing.T, w *world) {
			w.startWithoutLine()
			if c.beforeCall != nil {
				c.beforeCall(w)
			}

			w.promoteAndCall()
			if c.afterCall != nil {
				c.afterCall(w)
			}

			w.tick()
			w.tick()
			w.expectHeld(name, c.held...)

			if role := w.office.show().Role; (role == api.SiteUnconfirmed) != (c.held != nil) {
				t.Errorf("after %s: expected the role to be unconfirmed just if volumes are held, got %s", name, role)
			}
		})
	}
}

func TestVolumeWhoseIODoesNotEndDelaysOnlyItsOwnHold(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startWithoutLine()
		w.promoteAndCall()

		w.office.undrainable = w.office.volume(diskA).ID
		w.tick()
		w.expectHeld("a failed drain", diskB, share)

		w.office.undrainable = ids.Volume{}
		w.office.elect()
		w.tick()
		w.expectHeld("the next attempt", diskA, diskB, share)

		if w.office.st.Pairing.MustHold() {
			t.Error("expected the hold to be complete, but it is still due")
		}
	})
}

func TestHoldIsRefusedIfAnotherNodeHasBegunToServe(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startWithoutLine()
		w.promoteAndCall()

		v := w.office.volume(diskA)
		w.office.do(catalog.RecordServed{Epoch: w.office.st.Epoch,
			Volumes: []catalog.VolumeVersion{{Volume: v.ID, Version: v.Version}}})

		_, err := w.office.apply(catalog.Command{Body: catalog.HoldServedVolumes{Epoch: w.office.st.Epoch,
			Volumes: []catalog.ServedVolume{{Volume: v.ID, Serving: v.Servings}}}})
		if err == nil {
			t.Error("expected a refusal, because the hosts were not drained at the new server, but got none")
		}
	})
}

func TestFailbackFollowsALateHold(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startWithoutLine()
		w.promoteAndCall()
		w.tick()

		w.pair(w.home, w.office)
		if got := w.office.show().Role; got != api.SiteStandby {
			t.Errorf("expected the office to become the standby, got %s", got)
		}
	})
}

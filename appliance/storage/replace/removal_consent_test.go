package replace

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// removeWhileBusy begins the removal of the pool of node3, at a moment when no replica can be dropped.
func (w *world) removeWhileBusy(yes bool) {
	w.t.Helper()

	w.isBusy, w.isPaused = true, true
	out, err := w.manager().RemovePool(w.t.Context(), api.NewRequest(), "node3",
		api.RemovePool{Pool: "/pool", Yes: yes, Finish: true})
	if err != nil || !out.Finishes {
		w.t.Fatalf("expected a removal that the leader finishes, got %+v (%v)", out, err)
	}

	w.isBusy = false
}

// takeSpace leaves no other node that can take the replica of vm.
func (w *world) takeSpace() { w.Do(catalog.SetDrain{Node: w.Nodes[0].Self(), On: true}) }

func TestLeaderDropsOnlyWhatTheNewestCallHasGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		begin     func(*world)
		isDropped bool
	}{
		"the call has given the replica up": {func(w *world) {
			w.takeSpace()
			w.removeWhileBusy(true)
		}, true},
		"the call has no consent": {func(w *world) {
			w.takeSpace()
			w.removeWhileBusy(false)
		}, false},
		"the space has gone after the call": {func(w *world) {
			w.removeWhileBusy(true)
			w.takeSpace()
		}, false},
		"a newer call has no consent": {func(w *world) {
			w.takeSpace()
			w.removeWhileBusy(true)
			w.removeWhileBusy(false)
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			c.begin(w)

			w.changeLeader()
			w.pass(time.Minute)

			vm := w.vm()
			isDropped := !catalog.HasNode(vm.Replicas, w.old.Node) || vm.Leaves(w.old.Node)
			if isDropped != c.isDropped {
				t.Errorf("%s: expected the replica to be dropped: %t, got %+v", name, c.isDropped, vm)
			}
		})
	}
}

func TestStoredConsentPurgesOnlyTheDeletionThatItNames(t *testing.T) {
	deleted := func(id byte, since uint64) catalog.TrashedVolume {
		return catalog.TrashedVolume{Volume: catalog.Volume{ID: ids.Volume{id}}, Since: since}
	}

	consent := &catalog.RemovalConsent{}
	call := decommission{purge: true, consent: consent}
	call.noteConsent(evacuation{trash: trashPlan{purges: []catalog.TrashedVolume{deleted(1, 7)}}})

	for name, c := range map[string]struct {
		volume          catalog.TrashedVolume
		isOffline, want bool
	}{
		"the same deletion":     {deleted(1, 7), false, true},
		"a later deletion":      {deleted(1, 8), false, false},
		"another volume":        {deleted(2, 7), false, false},
		"a node that may start": {deleted(1, 7), true, false},
	} {
		step := decommission{consent: consent, isOffline: c.isOffline}
		if got := step.mayPurge(c.volume); got != c.want {
			t.Errorf("%s: expected that it may be purged: %t, got %t", name, c.want, got)
		}
	}
}

func TestStoredConsentLeavesAsManyCopiesAsTheCallWould(t *testing.T) {
	step := decommission{consent: &catalog.RemovalConsent{Drops: map[ids.Volume]int{{1}: 2}}}

	for sound, want := range map[int]bool{1: false, 2: true, 3: true} {
		if got := step.hasConsentToDrop(ids.Volume{1}, sound); got != want {
			t.Errorf("with %d other copies: expected that the replica may be dropped: %t, got %t", sound, want, got)
		}
	}
}

func TestConsentIsNotStoredBeforeTheUpgradeIsFinished(t *testing.T) {
	consent := &catalog.RemovalConsent{Drops: map[ids.Volume]int{{1}: 1}}
	st := &catalog.State{Upgraded: catalog.RemovalConsentSince - 1}

	if got := withConsent(st, catalog.Removal{}, consent); got.Consent != nil {
		t.Errorf("expected a removal without consent, got %+v", got.Consent)
	}
}

package standby

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// story pairs the sites, moves to the home, fails over to the office, and lets the home become the standby again.
func (w *world) story() {
	w.write(w.office)
	w.pair(w.office, w.home)
	w.catchUp(w.office, w.home)
	w.write(w.office)
	w.move(w.office, w.home)
	w.write(w.home)
	w.catchUp(w.home, w.office)
	w.failOver(w.home, w.office)
}

func (w *world) move(from, to *simSite) {
	w.demote(from, false)
	w.promote(to, api.PromoteSite{})
	if from.show().Role != api.SiteStandby || to.show().Role != api.SitePrimary {
		w.fail("after a planned move the sites are %s and %s", from.show().Role, to.show().Role)
	}
}

// failOver promotes the standby by force while the primary goes on writing, and then pairs the sites again.
func (w *world) failOver(from, to *simSite) {
	w.write(from)
	points := to.st.Pairing.Points
	if len(points) == 0 {
		return
	}
	point, _ := to.st.Pairing.NewestWhole()
	w.promote(to, api.PromoteSite{Force: true, Point: point.Name})
	w.write(to)
	w.until("the warning of two primaries", func() bool {
		return from.warns(warning.TwoPrimaries.Kind) && to.warns(warning.TwoPrimaries.Kind)
	})
	w.pair(to, from)
	w.catchUp(to, from)
	if w.wasForced = false; from.warns(warning.TwoPrimaries.Kind) || to.warns(warning.TwoPrimaries.Kind) {
		w.fail("the warning of two primaries stays after the failback")
	}
}

// play runs a scenario in a new world, and returns that world.
func play(t *testing.T, seed uint64, scenario func(*world)) (w *world) {
	synctest.Test(t, func(t *testing.T) {
		w = newWorld(t.Context(), seed)
		scenario(w)
	})
	return w
}

// TestFaultAtEveryStep breaks the line, and kills either leader, at each step of the story.
func TestFaultAtEveryStep(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 7
	}
	for step := 1; ; step += stride {
		for fault := range faultKinds {
			w := play(t, 1, func(w *world) {
				w.faultIn, w.fault = step, fault
				w.story()
			})
			if len(w.failures) > 0 {
				t.Fatalf("fault %d at step %d: %s", fault, step, strings.Join(w.failures, "\n"))
			}
			if w.faultIn > 0 { // the story has ended before the fault
				t.Logf("the story has %d steps", step-w.faultIn)
				return
			}
		}
	}
}

// wander lets random things happen to a pair, with a random fault in each.
func (w *world) wander() {
	primary, standby := w.office, w.home
	w.pair(primary, standby)
	w.catchUp(primary, standby)
	for i := 0; i < 10 && len(w.failures) == 0; i++ {
		w.faultIn, w.fault = 1+w.rand.IntN(40), faultKind(w.rand.IntN(int(faultKinds)))
		w.write(primary)
		switch disk := primary.volume(diskA); w.rand.IntN(10) {
		case 0:
			w.move(primary, standby)
			primary, standby = standby, primary
		case 1:
			w.failOver(primary, standby)
			primary, standby = standby, primary
		case 2:
			primary.force(disk.ID)
		case 3:
			standby.force(disk.ID)
		case 4:
			w.fillPool(standby)
		case 5:
			w.restorePrimary(primary, standby)
		case 6:
			standby.newLineage(catalog.ForcedQuorumState(standby.st, ids.NewLineage(), standby.st.Keys, time.Now()))
		case 7:
			w.lateSwitch(primary, standby)
		case 8: // A full pool at the primary takes a snapshot in the middle of a run.
			time.Sleep(interval)
			w.fault = lineBreaks
			w.tick()
			for _, x := range primary.st.SnapshotsOf(disk.ID) {
				if x.By == catalog.ByStandby && w.rand.IntN(2) == 0 {
					primary.do(catalog.DropSnapshot{Epoch: primary.st.Epoch, Volume: disk.ID, Snapshot: x.ID})
				}
			}
		case 9:
			if err := primary.grow(disk.ID, disk.VisibleSize()+chunkSize*20); err != nil {
				w.fail("growing: %v", err)
			}
			primary.disks[disk.ID].fill(disk.VisibleSize()+chunkSize, 1)
			w.addVolume(primary, fmt.Sprint("new", i), 1<<20)
		}
		w.write(primary)
		w.catchUp(primary, standby)
	}
}

// fillPool leaves the standby's pool at its reserve for some intervals.
func (w *world) fillPool(s *simSite) {
	points := len(s.st.Pairing.Points)
	s.free = poolSize / 100 * reservePercent
	for range 4 {
		time.Sleep(interval)
		w.tick()
	}
	if len(s.st.Pairing.Points) != points || !s.warns(warning.StandbyBehind.Kind) {
		w.fail("invariant 6: with a full pool there are %d points of %d, or no warning", len(s.st.Pairing.Points),
			points)
	}
	s.free = poolSize
}

func (w *world) restorePrimary(primary, standby *simSite) {
	primary.newLineage(catalog.RestoredState(primary.st, ids.NewLineage(), make([]byte, 32), time.Now()))
	if !primary.volume(diskA).Demoted || !primary.warns(warning.SiteSuspended.Kind) {
		w.fail("invariant 4: a restored primary exports its volumes")
	}
	w.insist("confirm", func(request string) error { return primary.leader.m.ConfirmPrimary(w.ctx, request) })
	w.pair(primary, standby)
}

// lateSwitch delays a switch until the primary has resumed, has written, and is demoted again.
func (w *world) lateSwitch(primary, standby *simSite) {
	w.faultIn = 0
	w.demote(primary, false)
	w.beginPromotion(standby, api.PromoteSite{})
	w.until("the last run", func() bool {
		g := *standby.st.Pairing.Promotion
		return standby.leader.m.pullLastCut(w.ctx, standby.st, g) == nil &&
			standby.st.Pairing.Promotion.Stage == catalog.PromotionSwitching
	})
	w.demote(primary, true)
	w.write(primary)
	w.demote(primary, false)
	w.until("the end of the promotion", func() bool { return standby.st.Pairing.Promotion == nil })
	if standby.show().Failure == "" {
		w.fail("invariant 3: a late switch was accepted")
	}
	w.demote(primary, true)
}

func wanderings() uint64 {
	if testing.Short() {
		return 15
	}
	return 30
}

// TestRandomHistories adds full pools, forced volumes, restored catalogs and late switches to the faults.
func TestRandomHistories(t *testing.T) {
	for seed := range wanderings() {
		if w := play(t, seed, (*world).wander); len(w.failures) > 0 {
			t.Fatalf("seed %d: %s", seed, strings.Join(w.failures, "\n"))
		}
	}
}

// TestPlantedFaults shows that the simulation finds the bugs that matter most, each by the check that it violates.
func TestPlantedFaults(t *testing.T) {
	for planted, want := range map[plantedFault]string{pointBeforeFlush: "differs from its cut",
		baseByName: "differs from its cut", pruneForSpace: "invariant 6", earlierDemotion: "has lost a write"} {
		found := false
		for seed := uint64(0); seed < 60 && !found; seed++ {
			w := play(t, seed, func(w *world) {
				w.planted = planted
				w.wander()
			})
			found = strings.Contains(strings.Join(w.failures, "\n"), want)
		}
		if !found {
			t.Errorf("%s is not found", planted)
		}
	}
}

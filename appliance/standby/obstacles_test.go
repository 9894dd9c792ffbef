package standby

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// whilePolled runs a call that waits for a poll of the other site.
func (w *world) whilePolled(by *simSite, call func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		call()
	}()

	synctest.Wait()
	_ = by.leader.m.poll(w.ctx) // The tests look at the result of the call instead.
	<-done
}

func (w *world) tryDemote(s *simSite, d api.DemoteSite) (out api.Demotion, err error) {
	w.whilePolled(w.other(s), func() { out, err = s.leader.m.DemoteSite(w.ctx, api.NewRequest(), d) })
	return out, err
}

func kindsOf(obstacles []api.SiteObstacle) (kinds []string) {
	for _, o := range obstacles {
		kinds = append(kinds, o.Kind)
	}

	return kinds
}

func TestDemoteFindsEachObstacleBeforeTheOutage(t *testing.T) {
	for kind, cause := range map[string]func(*world){
		api.ObstacleNoPoint: func(w *world) {
			w.adminDeletes = true
			w.home.do(catalog.DeletePoints{Points: pointIDs(w.home.st.Pairing.Points)})
		},
		api.ObstacleNameTaken: func(w *world) {
			w.addVolume(w.home, "both", 1<<20)
			w.addVolume(w.office, "both", 1<<20)
		},
		api.ObstacleUnavailable: func(w *world) {
			w.home.do(catalog.TakeOver{Node: w.home.place.Node, Epoch: w.home.st.Epoch + 1})
		},
		api.ObstacleNotCopied: func(w *world) {
			w.forgeCut = func(c *api.Cut) { c.Volumes[1].Size = 4096 }
			w.nextRun()
		},
		api.ObstacleNoSpace: func(w *world) { w.home.free = poolSize / 100 },
	} {
		simulate(t, func(t *testing.T, w *world) {
			cause(w)

			plan, err := w.tryDemote(w.office, api.DemoteSite{DryRun: true})
			if got := kindsOf(plan.Obstacles); err != nil || !slices.Equal(got, []string{kind}) {
				t.Errorf("the preview finds %q with the error %v, want %s", got, err, kind)
			}

			_, err = w.tryDemote(w.office, api.DemoteSite{})
			if err == nil || w.office.st.HasDemotedVolumes() {
				t.Errorf("with the obstacle %s the office is demoted, want a refusal", kind)
			}

			if _, err := w.tryDemote(w.office, api.DemoteSite{Force: true}); err != nil {
				t.Errorf("a forced demotion fails with %v, want it to ignore the obstacle %s", err, kind)
			}
		})
	}
}

func TestDemoteOnlyWarnsIfTheStandbyIsSilent(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.isLineDown = true

		got, err := w.tryDemote(w.office, api.DemoteSite{})
		if err != nil || !got.Unanswered || !w.office.st.HasDemotedVolumes() {
			t.Errorf("the demotion gives %+v and the error %v, want it to succeed without an answer", got, err)
		}
	})
}

func TestBothSitesWarnOnAnOrdinaryDayIfAFailoverWouldNotWork(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		for _, hosts := range [][]string{{"pve1"}, nil} {
			w.home.waiting = hosts
			time.Sleep(checkEvery)
			if err := w.home.leader.m.poll(w.ctx); err != nil {
				t.Fatal(err)
			}

			for _, s := range []*simSite{w.office, w.home} {
				if got, want := s.warns(warning.FailoverBlocked.Kind), len(hosts) > 0; got != want {
					t.Errorf("with the waiting hosts %q the %s warns: %v, want %v", hosts, s.name, got, want)
				}
			}
		}
	})
}

func TestPlannedMoveUsesTheReserve(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.home.free = poolSize / 100 * 10
		w.write(w.office)
		w.nextRun()
		if trouble := w.home.show().Trouble; !strings.Contains(trouble, "15 %") {
			t.Fatalf("the trouble is %q, want the runs to stop at the reserve", trouble)
		}

		if _, err := w.tryDemote(w.office, api.DemoteSite{}); err != nil {
			t.Fatal(err)
		}
		w.promote(w.home, api.PromoteSite{})
	})
}

func TestNewVolumeAvoidsAThirdNodeThatIsFull(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		second := Pool{Node: ids.NewNode(), Pool: ids.NewPool(),
			Size: poolSize, Free: poolSize / 2}
		full := Pool{Node: ids.NewNode(), Pool: ids.NewPool(),
			Size: 100 * poolSize, Free: poolSize}
		w.home.otherPools = []Pool{full, second}
		for name, p := range map[string]Pool{"full": full, "second": second} {
			w.home.do(catalog.PutNode{Node: catalog.Node{ID: p.Node, Name: name, Version: catalog.Version,
				Address: name + ":7460", API: name + ":7443", Portal: name + ":3260", PeerPortal: name + ":3260",
				Pools: []catalog.Pool{{ID: p.Pool, Path: "/pool"}}}})
		}
		w.addVolume(w.office, "new", 1<<20)

		plan, err := w.tryDemote(w.office, api.DemoteSite{DryRun: true})
		if err != nil || plan.Unanswered || len(plan.Obstacles) > 0 {
			t.Errorf("the preview is %+v with the error %v, want an answer without obstacles", plan, err)
		}

		w.catchUp(w.office, w.home)
		if want := []ids.Node{w.home.place.Node, second.Node}; !slices.Equal(w.home.createdOn, want) {
			t.Errorf("the volume is created on the nodes %v, want %v", w.home.createdOn, want)
		}
	})
}

func TestNewVolumeWithoutSpaceStopsNeitherTheOthersNorAMove(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		before := w.home.newest().Name
		w.home.free = poolSize/100*reservePercent + newVolumeCost
		w.addVolume(w.office, "new", 1<<20)
		w.write(w.office)
		w.nextRun()

		if got := troubleOf(w.home.show()); w.home.newest().Name == before || !strings.HasPrefix(got, "new: ") {
			t.Errorf("the newest point is %s, with the trouble %q; want a new point that lacks only the new volume",
				w.home.newest().Name, got)
		}

		if _, err := w.tryDemote(w.office, api.DemoteSite{}); err != nil {
			t.Fatalf("the demotion fails with %v, want it to count on the smaller reserve of a move", err)
		}
		w.promote(w.home, api.PromoteSite{})
	})
}

func TestLowerReserveLetsRunsGoOn(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.home.free = poolSize / 100 * 10
		set := func(percent int) error {
			change := api.SetStandby{ReservePercent: &percent}
			return errorOf(w.home.leader.m.SetStandby(w.ctx, api.NewRequest(), change))
		}

		wantRefusal(t, set(5), "from 6 to 50")
		if err := set(6); err != nil {
			t.Fatal(err)
		}
		w.write(w.office)
		w.catchUp(w.office, w.home)
	})
}

func TestForgottenNFSClientGetsStaleHandlesAndBlocksNothing(t *testing.T) {
	for _, clients := range [][]string{{"192.0.2.7"}, nil} {
		simulate(t, func(t *testing.T, w *world) {
			w.office.exportShare("192.0.2.0/24")
			w.move(w.office, w.home)
			w.catchUp(w.home, w.office)

			w.office.waitingClients = clients
			w.promote(w.office, api.PromoteSite{Force: true})
			if w.office.volume(share).HandleMask == 0 {
				t.Errorf("expected stale handles, also with the waiting clients %q", clients)
			}
		})
	}
}

func TestAdminCanOverruleWaitingHosts(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.export(nil, "pve1")
		w.move(w.office, w.home)

		w.office.waiting = []string{"pve1"}
		wantRefusal(t, errorOf(w.office.tryPromote(api.PromoteSite{Force: true})), "--ignore-waiting-hosts")
		w.promote(w.office, api.PromoteSite{Force: true, IgnoreWaitingHosts: true})
	})
}

func TestAdminCanOverruleAHostThatAppearsDuringAPlannedMove(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.export(nil, "pve1")
		w.move(w.office, w.home)
		w.demote(w.home, false)
		w.beginPromotion(w.office, api.PromoteSite{})

		w.office.waiting = []string{"pve1"}
		w.tick()
		w.promote(w.office, api.PromoteSite{IgnoreWaitingHosts: true})
	})
}

package standby

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
)

// unserve makes a volume one that the leader has not served yet. The method serve undoes that.
func (s *simSite) unserve(name string) {
	st, v := *s.st, s.volume(name)
	v.LastServed--

	st.Volumes = maps.Clone(st.Volumes)
	st.Volumes[v.ID] = v
	s.st = &st
}

func dropNewer(point string) api.PromoteSite {
	return api.PromoteSite{Force: true, Point: point, DropNewer: true}
}

func TestNewerPointsStayUnlessEachVolumeIsKnownToBeReadableAndToFit(t *testing.T) {
	const isUnreadable, isUnknown = "cannot be read", "could not be examined"
	spoil := func(s *simSite) { s.unreadable[s.volume(largeVolume).ID] = block.Extent{Off: 1 << 20, Len: 4096} }

	for name, c := range map[string]struct {
		trouble func(*simSite)
		want    string
	}{
		"a bad block in a rollback in place": {spoil, isUnreadable},
		"a bad block in a quick rollback": {func(s *simSite) {
			s.leader.m.quickBytes = poolSize
			spoil(s)
		}, isUnreadable},
		"a volume that is not served": {func(s *simSite) { s.unserve(largeVolume) }, isUnknown},
		"a pool that does not answer": {func(s *simSite) { s.isPoolSilent = true }, isUnknown},
		"a replica that does not answer": {func(s *simSite) {
			s.w.beforeEstimate = func(context.Context) error { return errDead }
		}, isUnknown},
	} {
		simulate(t, func(t *testing.T, w *world) {
			point := w.damageLargeVolume(overwrite)
			c.trouble(w.home)
			commands := w.home.commands

			_, err := w.home.tryPromote(dropNewer(point))
			if err == nil || w.home.commands != commands {
				t.Fatalf("%s: the promotion has begun, want a refusal that changes nothing", name)
			}
			for _, words := range []string{largeVolume + " " + c.want, "without --drop-newer"} {
				if !strings.Contains(explain(err), words) {
					t.Errorf("%s: the refusal is %q, want it to have %q", name, explain(err), words)
				}
			}

			w.beginPromotion(w.home, api.PromoteSite{Force: true, Point: point})
			w.tick()

			if isStandby(w.home.volume(diskA)) {
				t.Errorf("%s: the way out leads to %+v, want the other volumes served", name, w.home.show())
			}
		})
	}
}

// slowEstimates lets each estimate and each verification take ten minutes.
func (w *world) slowEstimates() {
	w.beforeEstimate = func(ctx context.Context) error {
		await.Sleep(ctx, 10*time.Minute)
		return ctx.Err()
	}
}

func TestRepeatedCallsFinishALongPreflight(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		point := w.damageLargeVolume(overwrite)
		w.slowEstimates()
		w.adminDeletes = true
		commands, began := w.home.commands, time.Now()

		_, err := w.home.tryPromote(dropNewer(point))
		for errors.Is(err, errChecking) && time.Since(began) < time.Hour {
			w.tick()
			if w.home.commands != commands {
				t.Errorf("%T is committed during the preflight, want no run and no deletion", w.home.lastBody)
			}

			_, err = w.home.tryPromote(dropNewer(point))
		}

		if took := time.Since(began); err != nil || took.Round(10*time.Minute) != 20*time.Minute {
			t.Errorf("the calls end with %v after %v, want success after one estimate and one verification", err, took)
		}
		if newest := w.home.newest().Name; newest != point {
			t.Errorf("the newest point is %s, want %s", newest, point)
		}
	})
}

func TestRunsGoOnAfterAnAbandonedPreflight(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		point := w.damageLargeVolume(overwrite)
		w.slowEstimates()

		if _, err := w.home.tryPromote(dropNewer(point)); !errors.Is(err, errChecking) {
			t.Errorf("the call ends with %v, want %v", err, errChecking)
		}

		time.Sleep(preflightTimeout + time.Second)
		if w.home.leader.m.activePreflight() != nil {
			t.Error("the preflight goes on, want it to end when nobody asks for it")
		}

		w.home.leader.m.preflight.work.Wait()
		w.catchUp(w.office, w.home)
	})
}

// fateOf returns what a preview says about a volume.
func fateOf(plan api.PromotionPlan, volume string) string {
	d, _ := find(plan.Differences, func(d api.SiteDifference) bool { return d.Kind == "volume" && d.Name == volume })
	return d.Result
}

func TestDroppingNewerPointsKeepsTheOnlyCopyOfADeletedVolume(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		clean := w.home.newest().Name
		deleted := w.addVolume(w.office, "deleted", 1<<20)
		w.write(w.office)
		w.catchUp(w.office, w.home)
		pinned, data := w.home.newest().Name, w.written[w.office][deleted]

		w.office.trash("deleted")
		w.addVolume(w.office, "later", 1<<20)
		w.catchUp(w.office, w.home)
		newest := w.home.newest().Name

		if needs := w.home.show().Points[0].NeedsSpace; len(needs) > 0 {
			t.Errorf("the list says that %q need space, want none", needs)
		}

		call := dropNewer(clean)
		call.DryRun = true
		plan, err := w.home.tryPromote(call)
		if err != nil || !slices.Equal(plan.Dropped, []string{newest}) ||
			!strings.Contains(fateOf(plan, "deleted"), "kept") ||
			!strings.Contains(fateOf(plan, "later"), "clone create later "+newest) {
			t.Errorf("the preview is %+v with the error %v, want it to name the fate of both volumes", plan, err)
		}

		w.adminDeletes = true
		w.promote(w.home, dropNewer(clean))
		if kept := w.home.newest(); kept.Name != pinned || !slices.Equal(kept.Only, []string{"deleted"}) {
			t.Fatalf("the newest point is %+v, want %s with the deleted volume", kept, pinned)
		}

		w.promote(w.home, api.PromoteSite{Force: true, Point: pinned})
		if v := w.home.volume("deleted"); isStandby(v) || differ(w.home.disks[v.ID].durable, data) {
			t.Errorf("the deleted volume is %+v, want it in service with its last data", v)
		}
	})
}

func TestDroppingNewerPointsFreesAPinnedOneWhoseVolumesAreRestored(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		clean := w.home.newest().Name
		w.catchUp(w.office, w.home)
		w.attack()

		w.adminDeletes = true
		w.promote(w.home, dropNewer(clean))
		if newest := w.home.newest().Name; newest != clean || isStandby(w.home.volume(diskB)) {
			t.Errorf("the site has %+v, want only the point %s, with %s in service", w.home.show(), clean, diskB)
		}
	})
}

package standby

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func namesOfBehind(all []api.VolumeBehind) []string { return behindIn(api.RecoveryPoint{Behind: all}) }

// attack lets ransomware overwrite diskA and delete diskB. It returns the point before that, and what diskA had.
func (w *world) attack() (point string, clean content) {
	disk := w.office.volume(diskA).ID
	point, clean = w.home.newest().Name, w.written[w.office][disk]

	w.noise(w.office, disk, 0, guestChunks)
	w.office.trash(diskB)
	w.addVolume(w.office, "ransom-note", 1<<20)
	w.catchUp(w.office, w.home)

	return point, clean
}

func TestSecondPromotionReportsWhichVolumesKeepTheirData(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		point, _ := w.attack()
		w.promote(w.home, api.PromoteSite{Force: true})

		want := []string{share, diskA}
		plan, err := w.home.tryPromote(api.PromoteSite{Force: true, Point: point, DryRun: true})
		if got := namesOfBehind(plan.NotPromoted); err != nil || !slices.Equal(got, want) {
			t.Errorf("the preview leaves out %q with the error %v, want %q", got, err, want)
		}
		if plan.Primary != "" {
			t.Errorf("the preview calls the former primary %q, want nothing, because it has not asked", plan.Primary)
		}

		w.promote(w.home, api.PromoteSite{Force: true, Point: point})
		if got := namesOfBehind(w.home.show().NotPromoted); !slices.Equal(got, want) {
			t.Errorf("the result leaves out %q, want %q", got, want)
		}

		_, err = w.home.tryPromote(api.PromoteSite{Force: true, Point: point})
		if err == nil || !strings.Contains(explain(err), "--rollback") {
			t.Errorf("a third promotion gives %v, want a refusal with a hint at --rollback", err)
		}
	})
}

// ransomwareStory plays the recovery from ransomware at the office. The admin first promotes the standby site at its
// newest recovery point, which has the attacker's writes, and then rolls it back to the point before the attack. The
// failback goes to a pool that is 90 % full, so the office has to roll the attacked disk back in place; its other
// volumes need no such rollback. The fault strikes at the given step, counted from the first promotion.
func (w *world) ransomwareStory(fault faultKind, step int) {
	w.quickBytes = guestChunks / 2 * chunkSize
	w.office.elect()
	w.home.elect()

	w.write(w.office)
	w.office.export(nil, "pve")
	w.pair(w.office, w.home)
	w.catchUp(w.office, w.home)
	w.office.export(nil, "pve", "intruder")
	point, clean := w.attack()

	w.faultIn, w.fault = step, fault
	w.promote(w.home, api.PromoteSite{Force: true})
	w.home.export(nil, "pve", "intruder", "home")
	w.write(w.home)
	disk := w.home.volume(diskA).ID
	spoilt := w.written[w.home][disk]

	w.promote(w.home, api.PromoteSite{Force: true, Point: point, Rollback: true})
	saved, _ := w.home.st.Pairing.PointNamed("")
	x, _ := w.home.st.SnapshotInGroup(disk, saved.ID)

	switch {
	case differ(w.home.disks[disk].durable, clean) || w.home.volume(diskB).Standby != nil:
		w.fail("after the rollback the site does not have the volumes of the clean point")
	case saved.Pinned != catalog.PinnedBeforeRollback || differ(w.home.frozen[x.ID], spoilt):
		w.fail("the newest point is %+v, want one with the state before the rollback", saved)
	case w.home.volume("ransom-note").Standby == nil || len(w.home.show().NotPromoted) > 0:
		w.fail("the site has %+v, want all of the clean point, and nothing of the later one", w.home.show())
	case w.home.admitted() != "A: home pve":
		w.fail("the home admits %q, want its own host and not the intruder", w.home.admitted())
	}

	w.noise(w.office, disk, 0, guestChunks)
	w.office.free = poolSize / 10
	w.pair(w.home, w.office)
	w.catchUp(w.home, w.office)
	w.move(w.home, w.office)
	if differ(w.office.disks[disk].durable, clean) || w.office.admitted() != "A: pve" {
		w.fail("after the failback the office admits %q, or lacks the clean data", w.office.admitted())
	}
}

// TestRansomwareStoryWithAFaultAtEveryStep cuts the power of either site at each step of the failover, the rollback,
// the pairing, the demotion and the failback. It breaks the line at every other step.
func TestRansomwareStoryWithAFaultAtEveryStep(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 11
	}

	for step := 1; ; step += stride {
		for fault := range faultKinds {
			if fault == lineBreaks && step%2 == 0 {
				continue
			}

			w := play(t, 1, func(w *world) { w.ransomwareStory(fault, step) })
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

func TestRollbackOfASiteIsRefusedWhileItsVolumesAreInUse(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		point, _ := w.attack()
		w.promote(w.home, api.PromoteSite{Force: true})
		w.home.inUse = []string{"pve1 is logged in"}

		wantRefusal(t, errorOf(w.home.tryPromote(api.PromoteSite{Force: true, Rollback: true})), "name the point")
		wantRefusal(t, errorOf(w.home.tryPromote(api.PromoteSite{Force: true, Point: point, Rollback: true})), "pve1")
		if w.home.st.HasDemotedVolumes() {
			t.Error("the refused call has demoted volumes, want it to change nothing")
		}
	})
}

const largeVolume = "a-large-one"

// damageLargeVolume gives the office a volume whose rollback is not quick, and returns the point before the damage.
func (w *world) damageLargeVolume(damage func(d *simDisk, off int64)) (point string) {
	const chunks = 2 * quickRollback / chunkSize
	large := w.office.disks[w.addVolume(w.office, largeVolume, 16<<20)]
	for i := range int64(chunks) {
		large.live.write([]byte{1}, i*chunkSize, 1)
	}
	w.catchUp(w.office, w.home)
	point = w.home.newest().Name

	for i := range int64(chunks) {
		damage(large, i*chunkSize)
	}
	w.catchUp(w.office, w.home)

	return point
}

func overwrite(d *simDisk, off int64) { d.live.write([]byte{2}, off, 1) }

func TestUnchangedVolumesAreServedBeforeALongRollbackBegins(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		point := w.damageLargeVolume(overwrite)
		large := w.home.volume(largeVolume).ID

		w.beforeRollback = func(x catalog.Snapshot) {
			if waiting := len(w.home.st.StandbyVolumes()); x.Volume == large && waiting != 1 {
				t.Errorf("%d volumes are not served when the long rollback begins, want only that one", waiting)
			}
		}
		w.promote(w.home, api.PromoteSite{Force: true, Point: point})
	})
}

func TestNewerPointsAreNotDeletedForARollbackThatDoesNotFit(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		point := w.damageLargeVolume(func(d *simDisk, off int64) { d.live.write(nil, off, chunkSize) })
		w.home.leader.m.quickBytes = poolSize // so that the rollback is not done in place
		w.home.free = quickRollback
		points, call := len(w.home.st.Pairing.Points), api.PromoteSite{Force: true, Point: point, DropNewer: true}

		wantRefusal(t, errorOf(w.home.tryPromote(call)), "nothing was deleted")
		if got := len(w.home.st.Pairing.Points); got != points {
			t.Errorf("%d points are left, want all %d", got, points)
		}

		call.DryRun = true
		plan, err := w.home.tryPromote(call)
		if e := plan.Rollback; err != nil || e.Bytes < 2*quickRollback || e.Lacks < quickRollback || e.Seconds == 0 {
			t.Errorf("the preview has %+v and the error %v, want 8 MiB to write, of which 4 do not fit", e, err)
		}
	})
}

func TestResultNamesARecreatedVolumeThatNeverArrived(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		earlier := w.home.newest().Name
		w.office.trash(share)
		w.office.unserved[w.addVolume(w.office, share, 1<<20)] = true
		w.nextRun()
		w.promote(w.home, api.PromoteSite{Force: true})

		got := w.home.show().NotPromoted
		if len(got) != 1 || !strings.Contains(got[0].Why, "clone create "+share+" "+earlier) {
			t.Errorf("the result leaves out %+v, want %s with a hint at its former copy", got, share)
		}
	})
}

func TestRollbackThatDoesNotFitWaitsAloneUntilTheNewerPointsAreDropped(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		point := w.damageLargeVolume(overwrite)
		w.home.free = quickRollback

		w.beginPromotion(w.home, api.PromoteSite{Force: true, Point: point})
		w.tick()
		if s := w.home.show(); len(s.Pending) != 1 || w.home.free < quickRollback/2 ||
			!strings.Contains(s.Trouble, "--drop-newer") {
			t.Fatalf("the site has %+v and %d free bytes, want one volume to wait without using space", s, w.home.free)
		}

		w.adminDeletes = true
		w.promote(w.home, api.PromoteSite{Force: true, Point: point, DropNewer: true})
	})
}

func TestListReportsWhichPointsNeedSpaceBecauseALaterOneIsCloned(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.catchUp(w.office, w.home)
		x := w.home.st.NewestPointSnapshot(w.home.volume(diskA).ID)
		clone := catalog.Volume{ID: ids.NewVolume(), Name: "test", Logical: 512,
			Source: &catalog.CloneSource{Volume: x.Volume, Snapshot: x.ID, Size: x.Size}}
		if err := w.home.create(clone, x.Size); err != nil {
			t.Fatal(err)
		}

		points := w.home.show().Points
		if !slices.Equal(points[0].NeedsSpace, []string{diskA}) || len(points[1].NeedsSpace) > 0 {
			t.Errorf("the points are %+v, want only the older one to need space, for %s", points, diskA)
		}
	})
}

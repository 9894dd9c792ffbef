package standby

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// leastFree is what even a planned move leaves of a pool.
const leastFree = poolSize / 100 * moveReservePercent

func TestRunsStopBeforeAPoolGivesUpSnapshots(t *testing.T) {
	if moveReservePercent <= poolspace.HostReservePercent {
		t.Errorf("runs may leave %d %% free, want more than the %d %% at which snapshots are deleted for space",
			moveReservePercent, poolspace.HostReservePercent)
	}
}

// failOverWithLargeVolume promotes the home, and returns the disk of a large volume at each site.
func (w *world) failOverWithLargeVolume() (atOffice, atHome *simDisk) {
	w.damageLargeVolume(overwrite)
	w.promote(w.home, api.PromoteSite{Force: true})

	id := w.office.volume("a-large-one").ID
	delete(w.written[w.home], id) // The tests compare the disks themselves.

	return w.office.disks[id], w.home.disks[id]
}

// rewrite changes each chunk that has data.
func (d *simDisk) rewrite() {
	for off := range d.durable {
		d.live.write([]byte{3}, off, 1)
	}
	d.flush()
}

// wantFailbackToWait checks that the office stops above its reserve, and that the home goes on serving.
func (w *world) wantFailbackToWait(t *testing.T) {
	t.Helper()

	for range 3 {
		w.tick()
	}
	if w.office.free < leastFree {
		t.Errorf("the office is %d bytes into its reserve, want it to stop before", leastFree-w.office.free)
	}

	_, err := w.tryDemote(w.home, api.DemoteSite{})
	wantRefusal(t, err, "pmsapp standby delete "+w.office.newest().Name)
	if w.home.st.HasDemotedVolumes() {
		t.Fatal("the home is demoted, want it to serve until the office can take over")
	}
}

func TestFailbackWorksInAPoolThatIs90PercentFull(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.promote(w.home, api.PromoteSite{Force: true})
		w.write(w.office)
		w.write(w.home)

		w.office.free = poolSize / 10
		w.pair(w.home, w.office)
		w.catchUp(w.home, w.office)
		w.write(w.home)

		if _, err := w.tryDemote(w.home, api.DemoteSite{}); err != nil {
			t.Fatalf("the demotion fails with %v, want the office to be ready", err)
		}
		w.promote(w.office, api.PromoteSite{})
	})
}

func TestFailbackWithoutSpaceForTheLostWritesWorksOnceTheyAreGivenUp(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		atOffice, atHome := w.failOverWithLargeVolume()
		atOffice.rewrite()

		w.office.free = leastFree + 7<<20
		w.pair(w.home, w.office)
		w.wantFailbackToWait(t)

		w.adminDeletes = true
		w.office.do(catalog.DeletePoints{Points: []ids.ID{w.office.st.Pairing.Points[0].ID}})
		w.until("a recovery point", func() bool { return !w.office.show().WholePoint.IsZero() })
		w.move(w.home, w.office)

		if n := len(atOffice.durable.differences(atHome.durable)); n > 0 {
			t.Errorf("%d chunks differ after the failback, want none", n)
		}
	})
}

func TestFailbackWithoutSpaceForTheChangesKeepsTheCommonSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		atOffice, atHome := w.failOverWithLargeVolume()
		atHome.rewrite()

		w.office.free = leastFree + 7<<20
		w.pair(w.home, w.office)
		w.wantFailbackToWait(t)

		large := w.office.volume("a-large-one")
		stopped, left := large.Standby.Copy, w.office.st.SnapshotsOf(large.ID)
		if stopped.Offset == 0 || stopped.IsComplete() {
			t.Fatalf("the copy is %+v, want it to have stopped half-way", stopped)
		}
		if len(left) != 2 || left[0].ID != stopped.Reset || left[1].Name != w.office.newest().Name {
			t.Errorf("the office has the snapshots %+v, want only the common one and that of the pinned point", left)
		}

		w.adminDeletes = true
		w.office.do(catalog.DeletePoints{Points: []ids.ID{w.office.st.Pairing.Points[0].ID}})
		w.tick()
		if _, has := w.office.st.SnapshotByID(large.ID, stopped.Reset); !has {
			t.Error("the half overwritten volume has lost the common snapshot, want it to keep a consistent state")
		}

		w.office.free = poolSize
		w.catchUp(w.home, w.office)
		if n := len(atOffice.durable.differences(atHome.durable)); n > 0 {
			t.Errorf("%d chunks differ after the copy has gone on, want none", n)
		}
	})
}

func TestPairChangesNothingWithoutSpaceForItsSnapshots(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.promote(w.home, api.PromoteSite{Force: true})
		w.office.free = leastFree
		call := api.PairStandby{Token: w.invite(w.home), Overwrite: namesOf(w.office.st.VolumesByName())}
		commands := w.office.commands

		wantRefusal(t, errorOf(w.office.leader.m.PairStandby(w.ctx, api.NewRequest(), call)), "pool /pool of office")
		if w.office.commands != commands || w.home.st.Pairing.Invitation.IsClaimed() {
			t.Error("the refused call has changed a site, want it to change nothing")
		}
	})
}

func TestMoveThatDoesNotFitIsRefusedAndCanBeCancelledIfForced(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.damageLargeVolume(overwrite)
		w.office.disks[w.office.volume("a-large-one").ID].rewrite()
		w.home.free = leastFree + 7<<20

		_, err := w.tryDemote(w.office, api.DemoteSite{})
		wantRefusal(t, err, "more in pool /pool of home")

		if _, err := w.tryDemote(w.office, api.DemoteSite{Force: true}); err != nil {
			t.Fatal(err)
		}
		w.beginPromotion(w.home, api.PromoteSite{})
		w.tick()
		if trouble := w.home.show().Trouble; w.home.free < leastFree || !strings.Contains(trouble, "demote --cancel") {
			t.Errorf("the home is %d bytes above its reserve, with the trouble %q; want it to stop there, and to name "+
				"the way out", w.home.free-leastFree, trouble)
		}

		w.demote(w.office, true)
		w.until("the end of the promotion", func() bool { return w.home.show().Role == api.SiteStandby })
	})
}

func TestMoveThatDoesNotFitIsRefusedAfterThePrimaryHasLostTheBase(t *testing.T) {
	for _, hasLaterSnapshot := range []bool{false, true} {
		simulate(t, func(t *testing.T, w *world) {
			w.damageLargeVolume(overwrite)
			large := w.office.volume("a-large-one").ID
			base := w.home.volume("a-large-one").Standby.Copy.Of.ID
			w.office.disks[large].rewrite()
			w.home.free = leastFree + 7<<20

			if hasLaterSnapshot {
				w.nextRun()
			}
			w.office.do(catalog.DropSnapshot{Epoch: w.office.st.Epoch, Volume: large, Snapshot: base})

			_, err := w.tryDemote(w.office, api.DemoteSite{})
			wantRefusal(t, err, "more in pool /pool of home")
		})
	}
}

func TestScatteredWritesStopAtTheReserveOfAWholeDisk(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		const reserve = poolSize / 100 * reservePercent
		thin := w.office.disks[w.addVolume(w.office, "thin", 128<<20)]
		w.catchUp(w.office, w.home)

		for off := int64(0); off < 128<<20; off += allocationUnit {
			thin.fill(off, 1)
		}
		w.home.free, w.home.units = reserve+32<<20, map[int64]bool{}
		w.nextRun()

		if w.home.free < reserve || len(w.home.units) == 0 {
			t.Errorf("the run has taken %d units, and left %d bytes above the reserve; want it to stop there",
				len(w.home.units), w.home.free-reserve)
		}
	})
}

func TestRollbacksThatFitOnlyOneAtATimeTakeTurns(t *testing.T) {
	budget := spaceBudget{ledger: ledger.New(nil, nil, nil)}
	member := snapshot.MemberSpace{Node: ids.NewNode()}
	v := catalog.Volume{InSync: []catalog.Place{{Node: member.Node, Pool: ids.NewPool()}}}
	member.Size, member.Free, member.Needs, member.Growth = 1000, 150, 70, 60
	members := []snapshot.MemberSpace{member}

	release, _, err := budget.setAsideFor(v, members, 0)
	if err != nil {
		t.Fatalf("the first rollback gets %v, want it to fit", err)
	}
	if _, _, err := budget.setAsideFor(v, members, 0); !errors.Is(err, errSpaceBorrowed) {
		t.Errorf("the second rollback gets %v, want it to wait for the first", err)
	}

	release()
	if _, _, err := budget.setAsideFor(v, members, 10); !errors.Is(err, block.ErrNoSpace) {
		t.Errorf("a rollback into the reserve gets %v, want a refusal", err)
	}
	if _, _, err := budget.setAsideFor(v, members, 0); err != nil {
		t.Errorf("a rollback after the first one gets %v, want it to fit", err)
	}
}

func TestCopyWaitsForTheSpaceThatARollbackHasSetAside(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		member := snapshot.MemberSpace{Node: w.home.place.Node}
		member.Size, member.Free, member.Needs = poolSize, poolSize, poolSize/100*90

		v := catalog.Volume{InSync: []catalog.Place{w.home.place}}

		release, _, err := w.home.leader.m.space.setAsideFor(v, []snapshot.MemberSpace{member}, 0)
		if err != nil {
			t.Fatal(err)
		}

		w.write(w.office)
		w.nextRun()
		if trouble := w.home.show().Trouble; !strings.Contains(trouble, errSpaceBorrowed.Error()) {
			t.Errorf("the trouble is %q, want the copy to wait for the rollback", trouble)
		}

		release()
		w.catchUp(w.office, w.home)
	})
}

func TestDemoteIsRefusedUnlessTheLastRunCanEndSoon(t *testing.T) {
	for want, cause := range map[string]func(*world){
		"the primary cannot read all of it": func(w *world) {
			id := w.office.volume(diskA).ID
			w.noise(w.office, id, 0, 1)
			w.office.unreadable[id] = block.Extent{Len: 4096}
			w.nextRun()
		},
		"the first copy of new is not complete": func(w *world) {
			id := w.addVolume(w.office, "new", 1<<20)
			w.noise(w.office, id, 0, guestChunks)
			w.forgeStream = func(q api.ChangesRequest, stream []byte) []byte {
				if q.Volume == id {
					return stream[:len(stream)/2]
				}
				return stream
			}
			w.nextRun()
		},
	} {
		simulate(t, func(t *testing.T, w *world) {
			cause(w)

			plan, err := w.tryDemote(w.office, api.DemoteSite{DryRun: true})
			if !slices.Equal(kindsOf(plan.Obstacles), []string{api.ObstacleNotCopied}) ||
				!strings.Contains(plan.Obstacles[0].Text, want) {
				t.Errorf("the preview finds %+v with the error %v, want %q", plan.Obstacles, err, want)
			}
		})
	}
}

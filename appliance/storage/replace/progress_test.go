package replace

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// repeat makes the calls of a client that waits, at most 20, and returns the last answer.
func (j job) repeat(w *world) (out api.Emptying) {
	w.t.Helper()

	for range 20 {
		w.control()

		var err error
		if out, err = j.call(w.t.Context(), w.manager(), api.NewRequest(), true); err != nil {
			w.t.Fatal(err)
		}
		if out.Done {
			break
		}
	}

	return out
}

// editVolumes changes what the controller reports of each volume.
func (w *world) editVolumes(edit func(*controller.VolumeStatus)) {
	w.editStatus = func(status *controller.Status) {
		for i := range status.Volumes {
			edit(&status.Volumes[i])
		}
	}
}

func TestReplacementIsNotDoneWithoutEvidence(t *testing.T) {
	inState := func(state controller.State) func(*world) {
		return func(w *world) { w.editVolumes(func(s *controller.VolumeStatus) { s.State = state }) }
	}

	for situation, cause := range map[string]func(*world){
		"the controller does not list the volume": func(w *world) {
			w.editStatus = func(status *controller.Status) { status.Volumes = nil }
		},
		"the volume is being taken over": inState(controller.TakingOver),
		"the volume is being opened":     inState(controller.Opening),
		"the volume holds its I/O":       inState(controller.Holding),
		"the volume needs a force":       inState(controller.NeedsForce),
	} {
		eachJob(t, func(t *testing.T, j job) {
			if j.name == "pool remove" { // It makes no claim about the new replicas.
				return
			}

			w, _ := j.begin(t, true)
			cause(w)
			if out := j.repeat(w); out.Done {
				t.Errorf("%s: got %+v, want that the replacement waits", situation, out)
			}

			w.editStatus = nil
			j.repeat(w)
			j.checkDone(w, "when it is no longer true that "+situation)
		})
	}
}

func TestReplacementOfDeadDiskEndsAlthoughBlocksAreUnreadable(t *testing.T) {
	eachJob(t, func(t *testing.T, j job) {
		if !j.isDead && j.pool != "" {
			return
		}

		w := newWorld(t)
		w.hasUnreadableBlocks = true
		w.dead[w.old.Pool] = true

		out := j.repeat(w)
		if !out.Done || w.hasOld() || !slices.Equal(out.OutOfSync, []string{w.vm().Name}) {
			t.Errorf("expected an end, with the volume out of sync, got %+v", out)
		}
	})
}

func TestReplacementWaitsForSnapshotThatIsOutOfReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, w := jobs()[1], newWorld(t)
		v := w.vm()
		other := v.Replicas[1].Pool
		w.Do(catalog.TakeSnapshot{Epoch: w.State().Epoch, Group: ids.New(), Time: time.Now(), Name: "monday",
			By: catalog.ByPerson, Points: []catalog.SettledPoint{{ID: ids.New(), Volume: v.ID, Version: v.Version,
				Settled: []ids.Pool{w.old.Pool, other}}}})

		w.dead[w.old.Pool] = true
		w.editStatus = func(status *controller.Status) {
			for i, n := range status.Nodes {
				status.Nodes[i].Fenced = slices.DeleteFunc(n.Fenced, func(p ids.Pool) bool { return p == other })
			}
		}

		if out := j.repeat(w); out.Done || len(out.Obstacles) != 1 || len(w.vm().InSync) != 2 {
			t.Errorf("got %+v, want one obstacle although the new replica is in sync", out)
		}
	})
}

// The catalog has a replica in its new pool a moment before the controller's view has.
func TestMovedReplicaHasNoBytesLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := jobs()[0]
		w, _ := j.begin(t, true)

		before := w.vm()
		w.used = capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{before.Replicas[1].Node: {
			{Volume: before.ID, Pool: before.Replicas[1].Pool, Data: 111 << 20}}})
		w.editVolumes(func(s *controller.VolumeStatus) { s.InSync = before.InSync })

		if out := j.repeat(w); out.Done || out.BytesLeft != 0 {
			t.Errorf("got %+v, want that it waits for the controller, with no bytes left", out)
		}
	})
}

// renameOld gives the old pool another path, as a restart of its node may.
func (w *world) renameOld(path string, more ...catalog.Pool) {
	pools := slices.Clone(w.State().Nodes[w.old.Node].Pools)
	pools[slices.IndexFunc(pools, func(p catalog.Pool) bool { return p.ID == w.old.Pool })].Path = path

	w.putPools(append(pools, more...))
}

func TestRenamedDiskDoesNotCountAsRemoved(t *testing.T) {
	for _, j := range []job{jobs()[0], jobs()[3]} {
		for _, finish := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w, _ := j.begin(t, finish)
				w.isPaused = true
				w.pass(time.Minute)
				w.renameOld("/renamed")

				if out, err := j.call(t.Context(), w.manager(), api.NewRequest(), finish); err != nil || out.Done ||
					out.Left != 1 {
					t.Errorf("%s: got %+v and %v, want one replica left", j.name, out, err)
				}

				w.isPaused = false
				j.repeat(w)
				w.pass(time.Minute)
				j.checkDone(w, j.name)
			})
		}
	}
}

func TestDiskThatGetsThePathOfAnEmptiedOneIsLeftAlone(t *testing.T) {
	for _, j := range []job{jobs()[0], jobs()[3]} {
		synctest.Test(t, func(t *testing.T) {
			w, _ := j.begin(t, true)
			w.renameOld("/renamed", catalog.Pool{ID: ids.NewPool(), Path: "/pool"})

			out, err := j.call(t.Context(), w.manager(), api.NewRequest(), true)
			if drained := drainedScopes(w.State()); !errors.Is(err, api.ErrConflict) || len(drained) != 1 {
				t.Errorf("%s: got %+v and %v with %d drains, want a conflict and one", j.name, out, err, len(drained))
			}
		})
	}
}

package replace

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure/lastcopy"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// uniqueData gives the pool of node3 something that no other pool has.
type uniqueData struct {
	name string
	kind lastcopy.Kind
	add  func(*world)
}

func (w *world) addSnapshotOnOld(volume string) ids.ID {
	v, _ := w.State().VolumeNamed(volume)
	id := ids.New()
	w.Do(catalog.AddFoundSnapshot{Epoch: w.State().Epoch, Volume: v.ID, Snapshot: id, Size: v.Size, Pool: w.old.Pool})

	return id
}

func (w *world) removeMember(volume string, node int) {
	v, _ := w.State().VolumeNamed(volume)
	w.Do(catalog.RemoveMember{Epoch: w.State().Epoch, Volume: v.ID, Version: v.Version, Node: w.Nodes[node].Self(),
		Reason: "offline"})
}

func (w *world) trash(volume string) {
	v, _ := w.State().VolumeNamed(volume)
	w.Do(catalog.DeleteVolume{Epoch: w.State().Epoch, Volume: v.ID, Version: v.Version, Keep: 86400})
}

func allUniqueData() []uniqueData {
	return []uniqueData{
		{"a volume", lastcopy.Volume, func(w *world) { w.removeMember("vm", 1) }},
		{"a deleted volume", lastcopy.Trash, func(w *world) {
			w.Volume("old", 1<<20, w.Nodes[2], w.Nodes[1])
			w.removeMember("old", 1)
			w.trash("old")
		}},
		{"a snapshot", lastcopy.Snapshots, func(w *world) { w.addSnapshotOnOld("vm") }},
		{"a snapshot of a deleted volume", lastcopy.Snapshots, func(w *world) {
			w.Volume("old", 1<<20, w.Nodes[2], w.Nodes[1])
			w.addSnapshotOnOld("old")
			w.trash("old")
		}},
		{"a snapshot of a replica that was rebuilt", lastcopy.Snapshots, func(w *world) {
			w.addSnapshotOnOld("vm")
			w.removeMember("vm", 2)
			w.Do(catalog.RetireReplica{Epoch: w.State().Epoch, Volume: w.vm().ID, Version: w.vm().Version,
				Node: w.old.Node, Why: catalog.WhyLost})
			w.Do(catalog.DropReplica{Epoch: w.State().Epoch, Volume: w.vm().ID, Version: w.vm().Version,
				Node: w.old.Node})
		}},
		{"the source of a clone", lastcopy.Sources, func(w *world) {
			w.addSnapshotOnOld("vm")
			w.State().Snapshots[w.vm().ID][0].Hidden = true
		}},
		{"rescued writes", lastcopy.Rescued, func(w *world) {
			id := w.addSnapshotOnOld("vm")
			w.Do(catalog.SetSnapshot{Epoch: w.State().Epoch, Volume: w.vm().ID, Snapshot: id,
				Name: new(catalog.RescuedName(id))})
		}},
		{"unreadable blocks", lastcopy.Blocks, func(w *world) {
			w.removeMember("vm", 2)
			w.Do(catalog.RecordCorruption{Epoch: w.State().Epoch, Volume: w.vm().ID,
				Found: catalog.Corruption{Unreadable: []block.Extent{{Off: 4096, Len: 4096}}}})
		}},
	}
}

// wayOut is a command that takes node3, or its pool, out of the cluster.
type wayOut func(ctx context.Context, m *Manager, yes bool, acceptLoss string) (api.Emptying, error)

func waysOut() map[string]wayOut {
	replaceBy := func(path string) wayOut {
		return func(ctx context.Context, m *Manager, yes bool, acceptLoss string) (api.Emptying, error) {
			return m.ReplacePool(ctx, api.NewRequest(), "node3",
				api.ReplacePool{Pool: "/pool", By: path, Yes: yes, AcceptLoss: acceptLoss, Finish: true})
		}
	}

	return map[string]wayOut{
		"pool replace":                  replaceBy("/new"),
		"pool replace at the same path": replaceBy("/pool"),
		"pool replace without a disk":   replaceBy(""),
		"pool remove": func(ctx context.Context, m *Manager, yes bool, acceptLoss string) (api.Emptying, error) {
			return m.RemovePool(ctx, api.NewRequest(), "node3",
				api.RemovePool{Pool: "/pool", Yes: yes, AcceptLoss: acceptLoss, Finish: true})
		},
		"node replace": func(ctx context.Context, m *Manager, yes bool, acceptLoss string) (api.Emptying, error) {
			return m.ReplaceNode(ctx, api.NewRequest(), "node3",
				api.ReplaceNode{By: "node1", Remove: true, Yes: yes, AcceptLoss: acceptLoss, Finish: true})
		},
	}
}

// eachLastCopy runs a test for each way out and each kind of data, in a world whose old pool has died with that data.
func eachLastCopy(t *testing.T, test func(*testing.T, *world, wayOut, api.LastCopy)) {
	for name, way := range waysOut() {
		for _, data := range allUniqueData() {
			t.Run(name+"/"+data.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t)
					data.add(w)
					w.dead[w.old.Pool] = true

					plan := w.preview()
					if len(plan.LastCopies) != 1 || plan.LastCopies[0].Kind != string(data.kind) ||
						!strings.Contains(plan.Warning, plan.LastCopies[0].Text) {
						t.Fatalf("expected the plan to name one last copy of the kind %s, got %+v", data.kind, plan)
					}

					test(t, w, way, plan.LastCopies[0])
				})
			})
		}
	}
}

func (w *world) preview() api.EvacuationPlan {
	plan, err := w.manager().Preview(w.t.Context(), "node3", api.PlanQuery{Pool: w.old.Pool.String()})
	if err != nil {
		w.t.Fatal(err)
	}

	return plan
}

func TestEachKindOfLastCopyIsTried(t *testing.T) {
	for _, kind := range lastcopy.Kinds() {
		if !slices.ContainsFunc(allUniqueData(), func(d uniqueData) bool { return d.kind == kind }) {
			t.Errorf("expected the kind %s in allUniqueData", kind)
		}
	}
}

func TestNoWayOutLosesALastCopy(t *testing.T) {
	eachLastCopy(t, func(t *testing.T, w *world, way wayOut, only api.LastCopy) {
		if only.Kind == string(lastcopy.Volume) {
			w.isPaused = true // The stand-in for the controller would copy from the dead pool.
			_, _ = way(t.Context(), w.manager(), true, only.ID)

			w.pass(time.Minute)
			if !w.hasOld() || !slices.Contains(w.vm().InSync, w.old) {
				t.Fatal("expected no consent to give up the newest data of a volume")
			}

			return
		}

		// --yes has always purged deleted volumes, and consents to nothing else.
		before, yes := w.State(), only.Volume != "old"

		_, err := way(t.Context(), w.manager(), yes, "vm:snapshots:00000000")
		if !lacksConsent(err) || !strings.Contains(err.Error(), only.Text) ||
			!strings.Contains(err.Error(), "--accept-loss "+only.ID) {
			t.Fatalf("expected a refusal that names %q and %s, got %v", only.Text, only.ID, err)
		}

		if w.State() != before {
			t.Error("expected the refused call to change nothing")
		}
	})
}

func TestLeaderFinishesARemovalWhoseLossWasAccepted(t *testing.T) {
	eachLastCopy(t, func(t *testing.T, w *world, way wayOut, only api.LastCopy) {
		if only.Kind == string(lastcopy.Volume) {
			return
		}

		w.rebuildsLost = true
		if _, err := way(t.Context(), w.manager(), false, only.ID); err != nil {
			t.Fatalf("expected the consent to be enough, got %v", err)
		}

		w.changeLeader()
		w.pass(time.Minute)
		if w.hasOld() {
			t.Errorf("expected the next leader to remove the pool, got %+v", w.manager().status.lastStepOf(
				w.State().Removals[0]))
		}

		if isPurged := len(w.State().AllTrash()) == 0; only.Volume == "old" && isPurged != (only.Kind == "trash") {
			t.Errorf("expected only the accepted loss of %s; purged: %t", only.Text, isPurged)
		}
	})
}

func TestRemovalStopsAtALastCopyThatAppearsLater(t *testing.T) {
	for name, way := range waysOut() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.addSnapshotOnOld("vm")
				w.dead[w.old.Pool], w.rebuildsLost = true, true

				accepted := w.preview().AcceptLoss[0]
				if _, err := way(t.Context(), w.manager(), true, accepted); err != nil {
					t.Fatal(err)
				}

				w.addSnapshotOnOld("vm")
				w.pass(time.Minute)
				if !w.hasOld() {
					t.Fatal("expected the consent to one snapshot not to cover a second one")
				}

				if name != "pool replace at the same path" && len(w.vm().InSync) != 2 {
					t.Errorf("expected the live data to be rebuilt meanwhile, got %+v", w.vm())
				}

				if _, err := way(t.Context(), w.manager(), true, accepted); !lacksConsent(err) {
					t.Errorf("expected a refusal for the new loss, got %v", err)
				}
			})
		})
	}
}

func TestRemovalWaitsWhileTheOtherCopyIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, way := newWorld(t), waysOut()["pool replace"]
		other := w.Volume("old", 1<<20, w.Nodes[2], w.Nodes[1]).Replicas[1]
		w.trash("old")

		w.dead[w.old.Pool] = true
		if _, err := way(t.Context(), w.manager(), false, ""); err != nil {
			t.Fatal(err)
		}

		w.dead[other.Pool] = true
		out, err := way(t.Context(), w.manager(), false, "")
		if err != nil || out.Done || !strings.Contains(strings.Join(out.Obstacles, ""), "the deleted volume old") {
			t.Errorf("expected an obstacle that names the volume, got %+v, %v", out, err)
		}

		if strings.Contains(strings.Join(out.Obstacles, ""), "--accept-loss") {
			t.Errorf("expected no advice to give up what another node has, got %q", out.Obstacles)
		}
	})
}

func TestDrainAndSpareDiskDoNotPassOverALastCopy(t *testing.T) {
	w := newWorld(t)
	w.addSnapshotOnOld("vm")
	w.dead[w.old.Pool] = true

	_, err := w.manager().CheckSpares(t.Context(), []api.Spare{{Node: "node3", Pool: "/pool", By: "/new"}})
	if !errors.Is(err, api.ErrConflict) {
		t.Errorf("expected the spare disk to be refused, got %v", err)
	}

	for _, pool := range []string{"/pool", ""} {
		out, err := w.manager().Drain(t.Context(), api.NewRequest(), "node3", api.Drain{Pool: pool})
		if err != nil || !strings.Contains(out.Warning, "the only good copy of the snapshot") {
			t.Errorf("expected the drain of %q to name the snapshot, got %+v, %v", pool, out, err)
		}
	}
}

func TestPlanOffersNoMoveWithoutADestination(t *testing.T) {
	w := newWorld(t)
	all := w.Volume("all", 1<<20, w.Nodes...)

	plan := w.preview()
	expected := "Other nodes have space for the replica of vm. No other node can take the replica of all."
	stays := []api.StayingVolume{{ID: all.ID.String(), Name: "all"}}
	if plan.Evacuation != expected || !slices.Equal(plan.Stays, stays) {
		t.Errorf("expected %q, and that volume in Stays, got %+v", expected, plan)
	}

	_, err := w.manager().Preview(t.Context(), "node1", api.PlanQuery{Volume: "vm"})
	if !errors.Is(err, api.ErrNotFound) {
		t.Errorf("expected no plan for a replica that does not exist, got %v", err)
	}
}

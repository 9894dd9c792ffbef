package capacity

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/replica"
)

func placeOn(node byte) catalog.Place {
	return catalog.Place{Node: ids.Node{node}, Pool: ids.Pool{node}}
}

// twoFullNodes returns nodes with pools of 100 GiB. Volumes of 25 GiB fill the first two, and the others are empty.
func twoFullNodes(nodes byte) *Cluster {
	c := &Cluster{State: catalog.Empty(), Used: Used{}, OverSubscription: 2}
	for n := byte(1); n <= nodes; n++ {
		at := placeOn(n)
		c.State.Nodes[at.Node] = catalog.Node{ID: at.Node, Name: fmt.Sprint("node", n), Version: catalog.Version,
			Pools: []catalog.Pool{{ID: at.Pool, Path: "/dev/sdb"}}}
		c.Pools = append(c.Pools, Pool{Node: at.Node, ID: at.Pool, Path: "/dev/sdb", Size: 100 << 30, Free: 100 << 30})
	}

	for i := byte(1); i <= 4; i++ {
		places := []catalog.Place{placeOn(1), placeOn(2)}
		v := catalog.Volume{ID: ids.Volume{i}, Name: fmt.Sprint("vm", i), Size: 40 << 30, Replicas: places,
			InSync: places}
		c.State.Volumes[v.ID] = v

		for n, at := range places {
			c.Used[replicaIn{v.ID, at.Pool}] = replica.SpaceUsage{Data: 25 << 30}
			c.Pools[n].Free -= 25 << 30
		}
	}

	return c
}

func (c *Cluster) changeVolumes(change func(*catalog.Volume)) {
	for id, v := range c.State.Volumes {
		change(&v)
		c.State.Volumes[id] = v
	}
}

func TestNoMoveIsAdvisedThatItsCommandRefuses(t *testing.T) {
	third := placeOn(3)

	for name, change := range map[string]func(*Cluster){
		"no space":        func(c *Cluster) { c.Pools[2].Free = 29 << 30 },
		"over-subscribed": func(c *Cluster) { c.OverSubscription = 0.3 },
		"not working":     func(c *Cluster) { c.Pools = c.Pools[:2] },
		"not measured":    func(c *Cluster) { c.Used = nil },
		"being emptied":   func(c *Cluster) { c.State.Nodes[third.Node].Pools[0].Draining = true },
		"another class":   func(c *Cluster) { c.changeVolumes(func(v *catalog.Volume) { v.Class = "ssd" }) },
		"not encrypted": func(c *Cluster) {
			c.State.DiskEncryption = catalog.DiskEncryption{Key: "key", NodeStatus: map[ids.Node]catalog.NodeEncryption{
				{1}: {}, {2}: {}, {3}: {UnencryptedPools: []ids.Pool{third.Pool}}}}
		},
		"a former replica": func(c *Cluster) {
			c.changeVolumes(func(v *catalog.Volume) { v.Retired = []catalog.Place{third} })
		},
		"a rollback": func(c *Cluster) {
			c.changeVolumes(func(v *catalog.Volume) { v.Rollback = &catalog.Rollback{} })
		},
		"not served": func(c *Cluster) {
			for id := range c.State.Volumes {
				c.Controller.Volumes = append(c.Controller.Volumes,
					controller.VolumeStatus{Volume: id, State: controller.Waits})
			}
		},
	} {
		c := twoFullNodes(3)
		move := placement.Moves{{Volume: ids.Volume{1}, From: placeOn(1), To: third}}
		if refused := c.Placement().Plan(move).Refused; len(refused) > 0 {
			t.Fatalf("expected that the move is possible at first, got %+v", refused)
		}

		change(c)

		if plan := c.Placement().Plan(move); len(plan.Refused) != 1 || len(plan.Moves) > 0 {
			t.Errorf("%s: expected a refusal, got %+v", name, plan)
		}
		if moves := c.PlanMoves(); len(moves) > 0 {
			t.Errorf("%s: expected no moves, got %+v", name, moves)
		}
	}
}

func TestScarceSpaceRelievesBothFullNodes(t *testing.T) {
	c := twoFullNodes(3)
	advise := c.Advisor()

	for _, p := range c.Pools[:2] {
		if r := advise(p); r.Way != MoveReplicas || len(r.Moves) != 1 {
			t.Errorf("expected one move out of %s, got %+v", c.nodeOf(p), r.Moves)
		}
	}
}

func TestFullPoolsShareTheMovesOfAPlan(t *testing.T) {
	c := twoFullNodes(5)
	like := c.State.Volumes[ids.Volume{1}]
	clear(c.State.Volumes)

	for i := range 4096 {
		like.ID, like.Name, like.Size = ids.Volume{9, byte(i), byte(i >> 8)}, fmt.Sprint("vm", i), 25<<20
		c.State.Volumes[like.ID] = like
		for _, at := range like.Replicas {
			c.Used[replicaIn{like.ID, at.Pool}] = replica.SpaceUsage{Data: like.Size}
		}
	}

	advise := c.Advisor()
	for _, p := range c.Pools[:2] {
		if r := advise(p); r.Way != MoveReplicas || len(r.Moves) != placement.MaxMoves/2 {
			t.Errorf("expected half of the moves for %s, got the way %d and %d", c.nodeOf(p), r.Way, len(r.Moves))
		}
	}
}

func TestReplicasMoveToHardDisksOnlyIfGuestsWouldStop(t *testing.T) {
	c := twoFullNodes(4)
	for i, class := range []string{catalog.SSD, catalog.SSD, catalog.HDD, catalog.HDD} {
		c.Pools[i].Class = class
	}

	if do, _ := c.PlannedMoves().Step(); len(c.PlanMoves()) != 2 || !strings.Contains(do, "slower") {
		t.Errorf("expected one move out of each full pool, and a word about the speed, got %q", do)
	}

	c.Pools[0].Free, c.Pools[1].Free = 14<<30, 14<<30
	if moves := c.PlanMoves(); len(moves) > 0 {
		t.Errorf("expected no moves while guests can write, got %+v", moves)
	}
}

func TestMovesUnderWayAreNotAdvisedAgain(t *testing.T) {
	c := twoFullNodes(5)
	for _, m := range c.PlanMoves() {
		v := c.State.Volumes[m.Volume]
		v.Replicas = append(v.Replicas[:len(v.Replicas):len(v.Replicas)], m.To)
		v.Leaving = append(v.Leaving, catalog.LeavingReplica{Node: m.From.Node, For: m.To.Node})
		c.State.Volumes[v.ID] = v
	}

	if moves, r := c.PlanMoves(), c.Advisor()(c.Pools[0]); len(moves) > 0 || r.Way != AwaitMoves {
		t.Errorf("expected only to wait, got the way %d and the moves %+v", r.Way, moves)
	}
}

func TestParentOfClonesStaysOnItsNode(t *testing.T) {
	c := twoFullNodes(5)
	c.changeVolumes(func(v *catalog.Volume) {
		if v.Name != "vm1" {
			v.Source = &catalog.CloneSource{Volume: ids.Volume{1}}
		}
	})

	moves := c.PlanMoves()
	for _, m := range moves {
		if m.Volume == (ids.Volume{1}) || m.Takes != 40<<30 {
			t.Errorf("expected the move of a clone with its parent's data, got %+v", m)
		}
	}

	if len(moves) == 0 {
		t.Error("expected moves of the clones, got none")
	}
}

func TestRefusalsNameWhatGivesThePoolSpace(t *testing.T) {
	refusals := map[string]func(Cluster, catalog.Volume) string{
		"an import or a flatten": func(c Cluster, v catalog.Volume) string {
			s, _ := c.CopyFills(v, Copy{Needs: 10 << 30, Pools: []ids.Pool{{1}}, Replicas: 1})
			return s.Todo
		},
		"a rollback": func(c Cluster, v catalog.Volume) string {
			s, _ := c.RollbackFills(v, catalog.Snapshot{}, 5<<30)
			return s.Todo
		},
		"a rollback in place": func(c Cluster, v catalog.Volume) string {
			return c.InPlaceShortage(v, catalog.Snapshot{}, ids.Node{1}, 10<<30, nil).Todo
		},
		"a waiting rollback": func(c Cluster, v catalog.Volume) string {
			v.Rollback = &catalog.Rollback{}
			return c.RollbackAdvice(v)
		},
	}

	thin := twoFullNodes(2)
	for i := range thin.Pools {
		thin.Pools[i].IsLimited = true
		thin.Pools[i].Layer = Layer{Name: "pve/data", Title: "thin pool pve/data"}
	}

	for want, c := range map[string]*Cluster{
		"pmsapp pool replace node":                 twoFullNodes(2),
		"pmsapp volume replica move vm2 --from no": twoFullNodes(5),
		"Enlarge the thin pool pve/data on node":   thin,
	} {
		for name, refuse := range refusals {
			if got := refuse(*c, c.State.Volumes[ids.Volume{1}]); !strings.Contains(got, want) {
				t.Errorf("%s: expected the advice %q, got %q", name, want, got)
			}
		}
	}
}

func TestVolumeThatNoEmptyPoolCouldProvisionGetsTheSizeOfADisk(t *testing.T) {
	limits := Provisioning{Ratio: 2, Pools: twoFullNodes(3).Pools}

	for size, want := range map[int64]bool{200 << 30: false, 240 << 30: true} {
		disk, isNeeded := limits.LargerDiskFor(size, 2)
		if isNeeded != want || want && disk != "a disk of at least 300 GiB" {
			t.Errorf("%d GiB: expected %v, and 300 GiB if so, got %v and %q", size>>30, want, isNeeded, disk)
		}
	}

	limits.Ratio = 0.5
	if disk, _ := limits.LargerDiskFor(60<<30, 2); disk != "a disk of at least 140 GiB" {
		t.Errorf("expected a disk that may provision 60 GiB with a ratio of 0.5, got %q", disk)
	}
}

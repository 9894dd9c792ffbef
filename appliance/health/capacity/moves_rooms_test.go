package capacity

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// inRooms returns one empty node for each letter, which is its room. A blank stands for none.
func inRooms(rooms string) *Cluster {
	c := twoFullNodes(byte(len(rooms)))
	clear(c.State.Volumes)
	clear(c.Used)

	for i := range c.Pools {
		c.Pools[i].Free = c.Pools[i].Size

		n := c.State.Nodes[c.Pools[i].Node]
		n.Room = strings.TrimSpace(rooms[i : i+1])
		c.State.Nodes[n.ID] = n
	}

	return c
}

// store adds a volume that is full.
func (c *Cluster) store(gibibytes int64, nodes ...byte) ids.Volume {
	number := len(c.State.Volumes) + 1
	v := catalog.Volume{ID: ids.Volume{byte(number)}, Name: fmt.Sprint("vm", number), Size: gibibytes << 30}

	for _, n := range nodes {
		v.Replicas = append(v.Replicas, placeOn(n))
		c.Used[replicaIn{v.ID, placeOn(n).Pool}] = replica.SpaceUsage{Data: v.Size}
		c.Pools[n-1].Free -= v.Size
	}

	v.InSync = v.Replicas
	c.State.Volumes[v.ID] = v

	return v.ID
}

// carryOut checks moves as the call does, and ends them.
func (c *Cluster) carryOut(t *testing.T, moves []placement.Move) {
	t.Helper()

	if refused := c.Placement().Plan(placement.Moves(moves)).Refused; len(refused) > 0 {
		t.Fatalf("expected that the call accepts the plan, got %+v", refused)
	}

	for _, m := range moves {
		v := c.State.Volumes[m.Volume]
		v.Replicas = append(slices.DeleteFunc(slices.Clone(v.Replicas), func(r catalog.Place) bool {
			return r == m.From
		}), m.To)
		v.InSync = v.Replicas
		c.State.Volumes[v.ID] = v

		c.Used[replicaIn{v.ID, m.To.Pool}] = c.Used[replicaIn{v.ID, m.From.Pool}]
		delete(c.Used, replicaIn{v.ID, m.From.Pool})
		c.Pools[m.From.Node[0]-1].Free += v.Size
		c.Pools[m.To.Node[0]-1].Free -= v.Size
	}
}

// describePlan lists the planned moves, each like "vm1:2>3".
func (c *Cluster) describePlan() string {
	var all []string
	for _, m := range c.PlanMoves() {
		all = append(all, fmt.Sprintf("%s:%d>%d", c.State.Volumes[m.Volume].Name, m.From.Node[0], m.To.Node[0]))
	}

	return strings.Join(all, " ")
}

func TestVolumeIsSpreadOnlyIfAnotherRoomCanTakeIt(t *testing.T) {
	change := func(edit func(*catalog.Volume)) func(*Cluster) {
		return func(c *Cluster) { c.changeVolumes(edit) }
	}

	for name, test := range map[string]struct {
		rooms  string
		change func(*Cluster)
		want   string
	}{
		"another room":          {"aab", func(*Cluster) {}, "vm1:2>3"},
		"a node without a room": {"aa ", func(*Cluster) {}, "vm1:2>3"},
		"a standby volume": {"aab", change(func(v *catalog.Volume) {
			v.Standby = &catalog.StandbyVolume{}
		}), "vm1:2>3"},
		"the second serves":          {"aab", change(func(v *catalog.Volume) { v.Server = ids.Node{2} }), "vm1:1>3"},
		"no rooms":                   {"   ", func(*Cluster) {}, ""},
		"one room":                   {"aaa", func(*Cluster) {}, ""},
		"the other is down":          {"aab", func(c *Cluster) { c.Pools = c.Pools[:2] }, ""},
		"the other would be crowded": {"aab", func(c *Cluster) { c.Pools[2].Free = 35 << 30 }, ""},
		"a replica is stale":         {"aab", change(func(v *catalog.Volume) { v.InSync = v.InSync[1:] }), ""},
		"the other is slower": {"aab", func(c *Cluster) {
			c.Pools[0].Class, c.Pools[1].Class, c.Pools[2].Class = catalog.SSD, catalog.SSD, catalog.HDD
		}, ""},
	} {
		c := inRooms(test.rooms)
		c.store(10, 1, 2)
		test.change(c)

		if got := c.describePlan(); got != test.want {
			t.Errorf("%s: expected the moves %q, got %q", name, test.want, got)
		}
		if got := c.VolumesToSpread(); (len(got) > 0) != (test.want != "") {
			t.Errorf("%s: expected a warning only with a move, got one for %v", name, got)
		}
	}
}

func TestThreeReplicasInTwoRoomsStay(t *testing.T) {
	c := inRooms("aabb")
	c.store(10, 1, 2, 3)

	if got := c.describePlan(); got != "" {
		t.Errorf("expected no moves, got %q", got)
	}
}

func TestClonesFollowTheirParentToAnotherRoom(t *testing.T) {
	c := inRooms("aabb")
	clone, parent := c.store(40, 1, 2), c.store(20, 1, 2)

	v := c.State.Volumes[clone]
	v.Source = &catalog.CloneSource{Volume: parent}
	c.State.Volumes[clone] = v
	for _, r := range v.Replicas {
		c.Used[replicaIn{clone, r.Pool}] = replica.SpaceUsage{Data: 1 << 30}
	}

	if got, want := c.describePlan(), "vm2:2>3 vm1:2>3"; got != want {
		t.Fatalf("expected the moves %q, got %q", want, got)
	}
	if got := c.PlanMoves()[1].Takes; got != 1<<30 {
		t.Errorf("expected that the clone takes only its own 1 GiB, got %d bytes", got)
	}
}

func TestMovesForSpaceJoinRoomsOnlyIfGuestsWouldStop(t *testing.T) {
	for name, test := range map[string]struct {
		rooms     string
		gibibytes int64
		want      string
	}{
		"a place in the same room": {"aabb", 40, "vm1:3>4"},
		"guests can write":         {"aab", 40, ""},
		"guests would stop":        {"aab", 59, "vm1:3>2"},
	} {
		c := inRooms(test.rooms)
		c.store(40, 1, 3)
		c.Pools[2].Free -= test.gibibytes << 30 // Another program has taken it.

		if got := c.describePlan(); got != test.want {
			t.Errorf("%s: expected the moves %q, got %q", name, test.want, got)
		}

		do, _ := c.Advisor()(c.Pools[2]).Step()
		if strings.Contains(do, "share a room") != (name == "guests would stop") {
			t.Errorf("%s: expected a word about the room only if replicas come together, got %q", name, do)
		}
	}
}

func generatedRooms(random *rand.Rand) *Cluster {
	rooms := make([]byte, 3+random.IntN(5))
	for i := range rooms {
		rooms[i] = "aaabbc "[random.IntN(7)]
	}

	c := inRooms(string(rooms))
	for range 5 + random.IntN(25) {
		size, used := 1+random.Int64N(30), 3+random.IntN(len(rooms)-2)

		var nodes []byte
		for _, i := range random.Perm(used)[:2+random.IntN(2)] {
			nodes = append(nodes, byte(i+1))
		}

		if !slices.ContainsFunc(nodes, func(n byte) bool { return c.Pools[n-1].Free < size<<30 }) {
			c.store(size, nodes...)
		}
	}

	return c
}

func TestRepeatedPlansEndAndUndoNothing(t *testing.T) {
	const maxPlans = 6

	byGain := map[int]int{}

	for seed := range uint64(500) {
		c := generatedRooms(rand.New(rand.NewPCG(seed, 0)))
		joined := map[ids.Volume]catalog.Place{} // the pools that the former plan has relieved by joining rooms

		for plans := 0; ; plans++ {
			moves := c.PlanMoves()
			if len(moves) == 0 {
				break
			}
			if plans == maxPlans {
				t.Fatalf("seed %d: expected at most %d plans, got a further one: %s", seed, maxPlans, c.describePlan())
			}

			for _, m := range moves {
				byGain[m.RoomsGained]++

				from := c.Pools[m.From.Node[0]-1]
				if m.RoomsGained < 0 && from.Free >= from.space().WorkingFree() {
					t.Errorf("seed %d: expected rooms to be joined only for a full pool, got %+v", seed, m)
				}
				if m.Reason == placement.ReasonRoom && joined[m.Volume] == m.To {
					t.Errorf("seed %d: expected no move back into the relieved pool, got %+v", seed, m)
				}
			}

			c.carryOut(t, moves)
			clear(joined)

			for _, m := range moves {
				if m.RoomsGained < 0 {
					joined[m.Volume] = m.From
				}
				if m.Reason == placement.ReasonRoom && c.Pools[m.To.Node[0]-1].IsCrowded() {
					t.Errorf("seed %d: expected that no move for a room crowds a pool, got %+v", seed, m)
				}
			}
		}
	}

	if len(byGain) != 3 {
		t.Errorf("expected moves that spread, keep and join rooms, got %v", byGain)
	}
}

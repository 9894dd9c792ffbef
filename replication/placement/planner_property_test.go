package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// goalsToTry returns a generator for each goal that looks for moves.
func goalsToTry() map[string]func(*site, *rand.Rand) Goal {
	return map[string]func(*site, *rand.Rand) Goal{
		"rebalance": func(*site, *rand.Rand) Goal { return Rebalance{} },
		"free bytes": func(s *site, r *rand.Rand) Goal {
			return FreeBytes{Pool: s.places[r.IntN(len(s.places))].Pool, Bytes: 10 * gib}
		},
		"upkeep": func(s *site, _ *rand.Rand) Goal {
			nodes := slices.SortedFunc(maps.Keys(s.st.Nodes), func(a, b ids.Node) int { return int(a[0]) - int(b[0]) })
			return Upkeep{Idle: nodes, Settled: nodes}
		},
		"drain": func(s *site, _ *rand.Rand) Goal {
			n := s.st.Nodes[ids.Node{1}]
			n.Draining = true
			s.st.Nodes[n.ID] = n

			var goal Copies
			for _, v := range s.st.AllVolumes() {
				if catalog.HasNode(v.Replicas, n.ID) {
					goal = append(goal, NewReplicas{Volume: &v, Size: s.CopySize(s.st, v), Instead: n.ID})
				}
			}

			return goal
		},
		"further replicas": func(s *site, _ *rand.Rand) Goal {
			var goal Copies
			for _, v := range s.st.AllVolumes() {
				if len(v.Replicas) == 1 {
					goal = append(goal, NewReplicas{Volume: &v, Size: s.CopySize(s.st, v)})
				}
			}

			return goal
		},
	}
}

func TestEachPlanCanBeCarriedOutAndLeavesNoVolumeWorseProtected(t *testing.T) {
	const seeds = 400

	for name, generate := range goalsToTry() {
		moves := 0

		for seed := range uint64(seeds) {
			r := rand.New(rand.NewPCG(seed, 0))
			s := generateSite(r)

			plan, err := s.planTwice(generate(s, r))
			if err == nil {
				err = s.carryOut(plan)
			}
			if err != nil {
				t.Fatalf("%s, seed %d: %v", name, seed, err)
			}

			moves += len(plan.Moves)
		}

		if moves < seeds/4 {
			t.Errorf("%s: expected that many sites get moves, got %d moves", name, moves)
		}
	}
}

// planTwice plans as for the preview, and again as for the command, whose nodes answer in another order.
func (s *site) planTwice(goal Goal) (Plan, error) {
	c := s.cluster()
	plan := c.Plan(goal)

	slices.Reverse(c.Pools)
	if again := c.Plan(goal); !slices.Equal(again.Places(), plan.Places()) {
		return plan, fmt.Errorf("expected the same plan again, got %v and %v", plan.Places(), again.Places())
	}

	if copies, isCopies := goal.(Copies); isCopies {
		if len(plan.Moves)+len(plan.Unplaced) != len(copies) {
			return plan, fmt.Errorf("expected a move or a reason for each of %d volumes, got %+v", len(copies), plan)
		}
	} else if refused := c.Plan(Moves(plan.Moves)).Refused; len(refused) > 0 {
		return plan, fmt.Errorf("expected that the command accepts the moves, got %+v", refused)
	}

	return plan, nil
}

// carryOut has the catalog judge the moves, checks them by the true bytes, and ends them.
func (s *site) carryOut(plan Plan) error {
	var commands []catalog.Body
	incoming, changes := map[ids.Pool]int64{}, map[ids.Volume]uint64{}

	for _, m := range plan.Moves {
		incoming[m.To.Pool] += s.data[m.Volume]
		if incoming[m.To.Pool] > s.free(m.To.Pool) {
			return fmt.Errorf("expected that all copies fit at once, got %+v", m)
		}

		if m.IsWithinNode() {
			commands = append(commands,
				catalog.MoveToPool{Volume: m.Volume, From: m.From.Pool, To: m.To.Pool, Why: catalog.WhyAsked})

			continue
		}

		commands = append(commands, catalog.AddReplica{Epoch: s.st.Epoch, Volume: m.Volume, Place: m.To,
			Version: 1 + changes[m.Volume], Instead: m.From.Node, Why: catalog.WhyAsked})
		changes[m.Volume]++
	}

	if len(commands) > 0 {
		if err := s.st.DryRun(time.Time{}, commands...); err != nil {
			return fmt.Errorf("expected that the catalog accepts the moves, got: %w", err)
		}
	}

	before := s.cluster()
	for _, m := range plan.Moves {
		if harm := s.harmOf(m, before); harm != "" {
			return fmt.Errorf("expected a harmless move, but %s: %+v", harm, m)
		}

		s.finish(m)
	}

	return nil
}

// harmOf says how a move weakens its volume, or returns "". The cluster has the figures from before the plan.
func (s *site) harmOf(m Move, before Cluster) string {
	v, rooms, plain := s.st.Volumes[m.Volume], s.st.Rooms(), s.st.UnencryptedPools()
	others := slices.DeleteFunc(slices.Clone(v.Replicas), func(p catalog.Place) bool { return p == m.From })
	works := !m.From.Pool.IsZero() && !s.dead[m.From.Pool]

	// Rooms are joined only to keep guests running, or for what an admin has demanded: a class, or a drain.
	isFull := works && before.Pools[before.index(m.From.Pool)].Free < s.sizes[m.From.Pool]/40*3
	mayJoinRooms := isFull || m.Reason == catalog.WhyClass || m.Reason == ""

	switch {
	case s.dead[m.To.Pool] || s.st.Nodes[m.To.Node].Draining || s.st.InMaintenance(m.To.Node):
		return "its pool is out of service"
	case catalog.HasNode(others, m.To.Node):
		return "its node has a replica"
	case !v.AllowsClass(s.st.ClassOf(m.To.Pool)):
		return "its pool has another class"
	case works && !slices.Contains(plain, m.From.Pool) && slices.Contains(plain, m.To.Pool):
		return "its data is no longer encrypted"
	case rooms.Count(append(others, m.To)) < rooms.Count(v.Replicas) && !mayJoinRooms:
		return "it is in fewer rooms"
	}

	return ""
}

func TestNewVolumesBreakNoPromiseWhileAPoolCanKeepIt(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := generateSite(r)
		s.st.DiskEncryption = catalog.DiskEncryption{} // It counts more than promises.

		for range 20 {
			size, c := (1+r.Int64N(200))*gib, s.cluster()
			canKeep := map[ids.Pool]bool{}
			for _, p := range c.PoolsWithPromises() {
				if p.Size-p.Reserved-p.Promised >= size && !s.st.InMaintenance(p.Node) {
					canKeep[p.Pool] = true
				}
			}

			places := c.Plan(newVolume(size, 1)).Places()
			if len(canKeep) > 0 && (len(places) == 0 || !canKeep[places[0].Pool]) {
				t.Fatalf("seed %d: expected one of the pools %v for %d GiB, got %v", seed, canKeep, size/gib, places)
			}

			s.addVolume(size, 0, "", places...)
		}
	}
}

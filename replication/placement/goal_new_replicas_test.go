package placement

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// at returns the place with a name such as "a1", whose letter is the node.
func at(name string) catalog.Place {
	return catalog.Place{Node: ids.Node{name[0]}, Pool: ids.Pool{name[0], name[1]}}
}

// clusterOf returns a cluster whose pools have the given names, in the order of the pools.
func clusterOf(names string, pools ...PoolSpace) Cluster {
	c := Cluster{View: &catalog.View{Classes: map[ids.Pool]catalog.PoolClass{}}, Pools: slices.Clone(pools)}

	for i, name := range strings.Fields(names) {
		p := at(name)
		c.Pools[i].Node, c.Pools[i].Pool = p.Node, p.Pool
		c.View.Classes[p.Pool] = catalog.PoolClass{Class: pools[i].Class}

		if i == 0 || c.Pools[i-1].Node != p.Node {
			c.View.Nodes = append(c.View.Nodes, catalog.NodeView{ID: p.Node, Name: name[:1]})
		}

		n := &c.View.Nodes[len(c.View.Nodes)-1]
		n.Pools = append(n.Pools, p.Pool)
	}

	return c
}

// chosen returns the names of the pools that a plan fills.
func chosen(plan Plan) string {
	var names []string
	for _, p := range plan.Places() {
		names = append(names, string(p.Pool[:2]))
	}

	return strings.Join(names, " ")
}

func newVolume(size int64, count int) NewReplicas {
	return NewReplicas{Volume: &catalog.Volume{Size: size}, Count: count, Fit: NotFull}
}

func TestBestPoolsOfDifferentNodesAreChosenAndTheOthersHaveAReason(t *testing.T) {
	type pools = []PoolSpace

	for name, test := range map[string]struct {
		names   string
		pools   pools
		count   int
		need    int64
		want    string
		refused []Refusal
	}{
		"most space first":    {"a1 b1 c1", pools{{Free: 5}, {Free: 9}, {Free: 7}}, 2, 0, "b1 c1", nil},
		"of equals the first": {"a1 b1", pools{{Free: 5}, {Free: 5}}, 1, 0, "a1", nil},
		"one for each node":   {"a1 a2 b1", pools{{Free: 9}, {Free: 8}, {Free: 1}}, 3, 0, "a1 b1", nil},
		"a doubtful one last": {"a1 b1", pools{{Free: 9, Discouraged: true}, {Free: 1}}, 2, 0, "b1 a1", nil},
		"just enough":         {"a1", pools{{Free: 5}}, 1, 5, "a1", nil},
		"too little": {"a1", pools{{Free: 6, Reserved: 1}}, 1, 6, "",
			[]Refusal{{Place: at("a1"), Why: PoolTooFull, Free: 5, Need: 6}}},
		"a kept replica in a tight pool only as the last resort": {"k1 l1",
			pools{{Free: 5}, {Free: 9, Discouraged: true}}, 2, 6, "l1 k1", nil},
		"provisioned too much": {"a1 a2", pools{{Free: 5, Overprovisioned: true}, {Free: 1}}, 1, 0, "a2",
			[]Refusal{{Place: at("a1"), Why: PoolOverprovisioned, Free: 5}}},
		"an obstacle counts before space": {"r1", pools{{}}, 1, 1, "",
			[]Refusal{{Place: at("r1"), Why: NodeHasReplica, Need: 1}}},
	} {
		c := clusterOf(test.names, test.pools...)
		c.Report = func(_ *catalog.Volume, n ids.Node) (r NodeReport) {
			if n == at("k1").Node {
				r.Reusable = at("k1").Pool
			}

			return r
		}

		v := &catalog.Volume{Size: 100, Replicas: []catalog.Place{at("r1")}}
		plan := c.Plan(NewReplicas{Volume: v, Count: test.count, Size: CopySize{Full: test.need}})

		if diff := cmp.Diff(test.refused, plan.Refused); chosen(plan) != test.want || diff != "" {
			t.Errorf("%s: expected the pools %q, got %q\n%s", name, test.want, chosen(plan), diff)
		}
	}
}

func TestPredictionWaitsForWhatPassesByItself(t *testing.T) {
	c := clusterOf("a1", PoolSpace{Free: 5})
	goal := NewReplicas{Volume: &catalog.Volume{Size: 5, Retired: []catalog.Place{at("a1")}}, Size: CopySize{Full: 5}}

	if refused := c.Plan(goal).Refused; len(refused) != 1 || refused[0].Why != NodeHasRemains {
		t.Errorf("expected that the former replica is in the way now, got %+v", refused)
	}
	if got := c.Predict(goal); len(got.Eligible) != 1 {
		t.Errorf("expected that the node is eligible soon, got %+v", got)
	}

	c.View.Nodes[0].Maintenance = true
	if got := c.Predict(goal); len(got.Unavailable) != 1 {
		t.Errorf("expected to wait for the end of the maintenance, got %+v", got)
	}

	c.View.Nodes[0].Maintenance, c.Pools = false, nil
	if got := c.Predict(goal); len(got.Unavailable) != 1 {
		t.Errorf("expected to wait for the pool that does not answer, got %+v", got)
	}
}

func TestCopiesGetOnlyTheSpaceThatEarlierOnesLeave(t *testing.T) {
	s := newSite()
	old, small := s.addPool(1, "ssd", 1000*gib), s.addPool(2, "ssd", 100*gib)

	var goal Copies
	for range 3 {
		v := s.addVolume(40*gib, 40*gib, "", old)
		goal = append(goal, NewReplicas{Volume: &v, Size: CopySize{Full: v.Size}, Instead: old.Node})
	}

	plan := s.cluster().Plan(goal)
	if full := plan.Unplaced[goal[2].Volume.ID].Full; len(plan.Moves) != 2 || !slices.Contains(full, small.Node) {
		t.Errorf("expected two moves, and that the node is full for the third, got %+v", plan)
	}
}

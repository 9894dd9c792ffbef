package admin

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// TestTooMuch: a pool may promise up to its size times the ratio. A ratio of 0 means no limit.
func TestTooMuch(t *testing.T) {
	for _, c := range []struct {
		promised, size int64
		ratio          float64
		much           bool
	}{{200, 100, 2, false}, {201, 100, 2, true}, {151, 101, 1.5, false}, {152, 101, 1.5, true}, {1 << 50, 1, 0, false},
		{5, -1, 2, false}} {
		if got := tooMuch(c.promised, c.size, c.ratio); got != c.much {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// TestBeingEmptied: who finds no place for a replica learns which pool is being evacuated, and how to end that.
func TestBeingEmptied(t *testing.T) {
	pool := catalog.Pool{ID: ids.Pool{1}, Path: "/p"}
	emptied := pool
	emptied.Draining = true
	for _, c := range []struct {
		node catalog.Node
		why  controller.Obstacle
		want []string
	}{
		{catalog.Node{Pools: []catalog.Pool{emptied}}, controller.PoolEmptied,
			[]string{"pool /p of a is being evacuated", "pmsapp pool evacuate a /p --cancel"}},
		{catalog.Node{Pools: []catalog.Pool{pool}, Draining: true}, controller.PoolEmptied,
			[]string{"node a is being drained", "pmsapp node drain a --cancel"}},
		{catalog.Node{Pools: []catalog.Pool{emptied}}, controller.PoolAway, nil},
	} {
		c.node.Name = "a"
		r := controller.Refusal{Place: catalog.Place{Pool: pool.ID}, Why: c.why}
		st := &catalog.State{Nodes: map[ids.Node]catalog.Node{{}: c.node}}
		what, end := beingEmptied(st, []controller.Refusal{r, r})
		if got := slices.Concat(what, end); !slices.Equal(got, c.want) {
			t.Errorf("%q instead of %q", got, c.want)
		}
	}
}

// TestLargestNew: who asks for too large a volume learns which size all of its replicas could have.
func TestLargestNew(t *testing.T) {
	const gib = 1 << 30
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{}, Volumes: map[ids.Volume]catalog.Volume{
		{1}: {Size: 15 * gib, Replicas: []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}}}}}}
	pools := map[ids.Node][]api.Pool{}
	for i, size := range []int64{20 * gib, 30 * gib, 4*gib + 5000} { // they may promise 25, 60 and a little over 8 GiB
		n, p := ids.Node{byte(i + 1)}, ids.Pool{byte(i + 1)}
		st.Nodes[n] = catalog.Node{ID: n, Pools: []catalog.Pool{{ID: p}}}
		pools[n] = []api.Pool{{ID: p.String(), State: "ok", Size: size, Free: 1}}
	}
	for _, c := range []struct {
		replicas int
		on       []ids.Node
		want     int64
	}{{1, nil, 60 * gib}, {2, nil, 25 * gib}, {3, nil, 8 * gib}, {4, nil, 0}, {1, []ids.Node{{1}}, 25 * gib}} {
		req := controller.CreateVolume{Replicas: c.replicas, On: c.on}
		if got := (promises{st, 2, pools, st.Promised()}).largestNew(req); got != c.want {
			t.Errorf("%d replicas on %v: %d, not %d", c.replicas, c.on, got, c.want)
		}
	}
	pools[ids.Node{2}][0].State = "failed"
	if got := (promises{st, 2, pools, st.Promised()}).largestNew(controller.CreateVolume{Replicas: 2}); got != 8*gib {
		t.Error("a pool that has failed counts:", got)
	}
}

// TestLargestGrown: who wants too much for a volume learns how large it can become in the pools that it has.
func TestLargestGrown(t *testing.T) {
	const gib = 1 << 30
	v := catalog.Volume{Size: 15 * gib, Replicas: []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}},
		{Node: ids.Node{2}, Pool: ids.Pool{2}}, {Node: ids.Node{3}, Pool: ids.Pool{3}}}}
	st := &catalog.State{Volumes: map[ids.Volume]catalog.Volume{{1}: v, {2}: {Size: 4*gib + 5000,
		Replicas: v.Replicas[1:2]}}}
	pools := map[ids.Node][]api.Pool{{1}: {{ID: ids.Pool{1}.String(), Size: 20 * gib}},
		{2}: {{ID: ids.Pool{2}.String(), Size: 18 * gib}}} // the node of the third replica does not answer
	if got := (promises{st, 2, pools, st.Promised()}).largestGrown(v); got != 31*gib {
		t.Errorf("%d", got)
	}
	if got := (promises{st, 1, pools, st.Promised()}).largestGrown(v); got > v.Size {
		t.Errorf("%d, although the second pool has promised too much already", got)
	}
}

// TestInOtherPool: a node has one replica of a volume, so who asks for another one in another pool learns how to move
// the first.
func TestInOtherPool(t *testing.T) {
	n, v := ids.Node{1}, catalog.Volume{Name: "vm1", Replicas: []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}}}}
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{n: {ID: n, Name: "a", Pools: []catalog.Pool{
		{ID: ids.Pool{1}, Path: "/p"}, {ID: ids.Pool{2}, Path: "/q"}}}}}
	if err := inOtherPool(st, v, n, ids.Pool{2}); !errors.Is(err, api.ErrConflict) ||
		!strings.Contains(err.Error(), "a has a replica of vm1 in its pool /p already") ||
		!strings.Contains(err.Error(), "pmsapp volume replica add vm1 --node a --pool /q") {
		t.Error(err)
	}
	for _, p := range []ids.Pool{{}, {1}} { // the command may be repeated
		if err := inOtherPool(st, v, n, p); err != nil {
			t.Error(err)
		}
	}
	if err := inOtherPool(st, v, ids.Node{2}, ids.Pool{3}); err != nil {
		t.Error(err)
	}
}

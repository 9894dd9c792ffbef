package replace

import (
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// TestPlanCopies: the replicas that a node takes over are spread over its pools, and fill none of them.
func TestPlanCopies(t *testing.T) {
	old := catalog.Node{ID: ids.Node{1}, Name: "old", Pools: []catalog.Pool{{ID: ids.Pool{1}}}}
	by := catalog.Node{ID: ids.Node{2}, Name: "new", Pools: []catalog.Pool{{ID: ids.Pool{21}}, {ID: ids.Pool{22}},
		{ID: ids.Pool{23}, Draining: true}}}
	for _, c := range []struct {
		free   [2]int64
		copied int // how many of the 4 volumes of 10 bytes are being copied to the first pool
		want   string
	}{
		{free: [2]int64{25, 20}, want: "2 2 later 0"},
		{free: [2]int64{100, 5}, want: "4 0 later 0"},
		{free: [2]int64{15, 10}, want: "1 1 later 2"},
		{free: [2]int64{15, 9}, copied: 1, want: "0 0 later 3"},
		{free: [2]int64{9, 9}, want: "no room"},
	} {
		st := catalog.Empty()
		st.Nodes[old.ID], st.Nodes[by.ID] = old, by
		for i := range 4 {
			id := ids.Volume{byte(i + 1)}
			at := catalog.Place{Node: old.ID, Pool: ids.Pool{1}}
			v := catalog.Volume{ID: id, Name: fmt.Sprint(i), Size: 10, Replicas: []catalog.Place{at},
				InSync: []catalog.Place{at}}
			if i < c.copied {
				v.Replicas = append(v.Replicas, catalog.Place{Node: by.ID, Pool: ids.Pool{21}})
				v.Leaving = []catalog.LeavingReplica{{Node: old.ID, For: by.ID}}
			}
			st.Volumes[id] = v
		}
		space := []controller.Space{{Node: by.ID, Pool: ids.Pool{21}, Free: c.free[0]},
			{Node: by.ID, Pool: ids.Pool{22}, Free: c.free[1]}, {Node: by.ID, Pool: ids.Pool{23}, Free: 1000},
			{Node: old.ID, Pool: ids.Pool{1}, Free: 1000}}
		wanted := volumesWhere(st, func(v catalog.Volume) bool { return len(v.Leaving) == 0 })
		plan := planCopies(st, decommission{node: old, space: space}, scope{node: by}, wanted)
		in := map[ids.Pool]int{}
		for _, x := range plan.now {
			in[x.pool]++
		}
		got := fmt.Sprintf("%d %d later %d", in[ids.Pool{21}], in[ids.Pool{22}], plan.later)
		if len(plan.noSpace) > 0 {
			got = "no room"
		}
		if got != c.want || in[ids.Pool{23}] > 0 {
			t.Errorf("%v free, %d being copied: %s; want %s", c.free, c.copied, got, c.want)
		}
	}
}

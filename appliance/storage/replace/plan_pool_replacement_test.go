package replace

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestPoolReplacement: the replicas of a pool that works move, and those of a dead one leave. What cannot be finished
// is refused.
func TestPoolReplacement(t *testing.T) {
	for _, c := range []struct {
		what, by       string
		on             []byte
		dead, recorded bool
		takes          int64
		want           string
	}{
		{what: "it works", by: "/9", on: []byte{1, 2}, want: "[catalog.SetDrain catalog.MoveToPool]"},
		{what: "it has the only copy", by: "/9", on: []byte{1}, want: "[catalog.SetDrain catalog.MoveToPool]"},
		{what: "the data does not fit", by: "/9", on: []byte{1, 2}, takes: 101, want: "refused"},
		{what: "no new pool is named", on: []byte{1, 2}, want: "refused"},
		{what: "it replaces itself", by: "/1", on: []byte{1, 2}, want: "refused"},
		{what: "a new disk has its path by now", by: "/1", on: []byte{1, 2}, recorded: true, want: "gone"},
		{what: "it is dead", by: "/9", on: []byte{1, 2}, dead: true, want: "[catalog.SetDrain catalog.RetireReplica]"},
		{what: "it is dead, and the node has room", on: []byte{1, 2}, dead: true,
			want: "[catalog.SetDrain catalog.RetireReplica]"},
		{what: "it is dead, and a new disk has its path", by: "/1", on: []byte{1, 2}, dead: true, recorded: true,
			want: "[catalog.SetDrain catalog.RetireReplica]"},
		{what: "it is dead, with the only copy", by: "/9", on: []byte{1}, dead: true, want: "refused"},
	} {
		st, g := threeNodes()
		v := volume(1, "v", c.on...)
		st.Volumes[v.ID], g.broken[g.pool] = v, c.dead
		g.used = capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{
			{2}: {{Volume: v.ID, Pool: ids.Pool{2}, Data: c.takes}}})
		s, err := newPoolReplacement(st, g, c.by, c.recorded)
		got := "gone"
		if err == nil && !s.isGone() {
			err = s.mayEmpty(st)
			plan, _ := planEvacuation(st, s.decommission)
			var kinds []string
			for _, command := range append(plan.commands(st, s.scope), s.commands(st)...) {
				kinds = append(kinds, fmt.Sprintf("%T", command))
			}
			got = fmt.Sprint(kinds)
		}
		if err != nil {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%s: %s, %v; want %s", c.what, got, err, c.want)
		}
	}
}

// TestCloneFollowsParent: a clone gets its replica after its parent, and in the same pool, so that it stays thin.
func TestCloneFollowsParent(t *testing.T) {
	st, g := threeNodes()
	g.scope, g.space[0].Free = scope{node: st.Nodes[ids.Node{3}]}, 50
	to := scope{node: st.Nodes[ids.Node{1}]}
	clone, parent := volume(1, "clone", 2), volume(2, "parent", 2)
	clone.Source = &catalog.CloneSource{Volume: parent.ID}
	st.Volumes[clone.ID], st.Volumes[parent.ID] = clone, parent
	c := planCopies(st, g, to, []catalog.Volume{clone, parent})
	if len(c.now) != 1 || c.now[0].volume.Name != "parent" || c.later != 1 {
		t.Fatalf("%+v", c)
	}
	parent.Replicas = append(slices.Clone(parent.Replicas), at(1)) // not the pool with the most free space
	st.Volumes[parent.ID] = parent
	if c = planCopies(st, g, to, []catalog.Volume{clone}); len(c.now) != 1 || c.now[0].pool != at(1).Pool {
		t.Fatalf("%+v", c)
	}
}

package replace

import (
	"errors"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// at returns the pool of the node n. Node 1 has a second pool, 9.
func at(n byte) catalog.Place { return catalog.Place{Node: ids.Node{n}, Pool: ids.Pool{n}} }

// threeNodes returns a cluster whose upgrade is finished, and the conditions for decommissioning the pool /1 of node 1.
// Only the second pool of that node has space.
func threeNodes() (*catalog.State, decommission) {
	st := catalog.Empty()
	st.Upgraded, st.Epoch, st.Trash = catalog.Version, 1, map[ids.Volume]catalog.TrashedVolume{}
	g := decommission{broken: map[ids.Pool]bool{}, mayRetire: always}
	for n := byte(1); n <= 3; n++ {
		st.Nodes[ids.Node{n}] = catalog.Node{ID: ids.Node{n}, Name: fmt.Sprint("node", n), Version: catalog.Version,
			Pools: []catalog.Pool{{ID: ids.Pool{n}, Path: fmt.Sprint("/", n)}}}
		g.space = append(g.space, controller.Space{Node: ids.Node{n}, Pool: ids.Pool{n}})
	}
	first := st.Nodes[ids.Node{1}]
	first.Pools = append(first.Pools, catalog.Pool{ID: ids.Pool{9}, Path: "/9"})
	st.Nodes[first.ID] = first
	g.scope, g.space = scope{first, ids.Pool{1}}, append(g.space, controller.Space{Node: first.ID, Pool: ids.Pool{9},
		Free: 100})
	return st, g
}

// volume returns a volume of 10 bytes that is in sync on these nodes.
func volume(id byte, name string, nodes ...byte) catalog.Volume {
	v := catalog.Volume{ID: ids.Volume{id}, Name: name, Size: 10, Wanted: len(nodes), LastServed: 1}
	for _, n := range nodes {
		v.Replicas, v.InSync = append(v.Replicas, at(n)), append(v.InSync, at(n))
	}
	return v
}

// TestPlanTrash: a deleted volume moves if it can, and otherwise loses its replica. Only its last copy needs consent.
func TestPlanTrash(t *testing.T) {
	for _, c := range []struct {
		what                  string
		on                    []byte
		broken                byte
		hasSpace, awake, snap bool
		yes                   bool
		want                  string
	}{
		{what: "another node has room", on: []byte{1, 2}, hasSpace: true, want: "wakes"},
		{what: "it is moving", on: []byte{1, 2}, hasSpace: true, awake: true, want: "waits"},
		{what: "nobody has room", on: []byte{1, 2}, want: "nothing"},
		{what: "nobody has room any more", on: []byte{1, 2}, awake: true, want: "drops"},
		{what: "its disk is dead", on: []byte{1, 2}, hasSpace: true, broken: 1, want: "nothing"},
		{what: "the only copy moves", on: []byte{1}, hasSpace: true, yes: true, want: "wakes"},
		{what: "the only copy cannot move", on: []byte{1}, want: "refused"},
		{what: "the other copy is on a dead disk", on: []byte{1, 2}, broken: 2, want: "refused"},
		{what: "only this copy has a snapshot", on: []byte{1, 2}, snap: true, want: "refused"},
		{what: "the only copy is dead, and may go", on: []byte{1}, broken: 1, yes: true, want: "purges"},
	} {
		st, g := threeNodes()
		v := volume(1, "old", c.on...)
		if c.awake {
			v.Hidden = &catalog.HiddenVolume{Since: 1}
			st.Volumes[v.ID] = v
		} else {
			st.Trash[v.ID] = catalog.TrashedVolume{Volume: v, Since: 1}
		}
		if c.snap {
			st.Snapshots = map[ids.Volume][]catalog.Snapshot{v.ID: {{CompleteIn: []ids.Pool{{1}}}}}
		}
		if c.hasSpace {
			g.space[2].Free = 100
		}
		g.broken[ids.Pool{c.broken}], g.purge = true, c.yes
		plan, err := planEvacuation(st, g)
		got := "nothing"
		switch p := plan.trash; {
		case err != nil:
			got = "refused"
		case len(p.wakes) > 0:
			got = "wakes"
		case len(p.drops) > 0:
			got = "drops"
		case len(p.purges) > 0:
			got = "purges"
		case plan.left > 0:
			got = "waits"
		}
		if got != c.want {
			t.Errorf("%s: %s, %v; want %s", c.what, got, err, c.want)
		}
	}
}

// TestSnapshotsRefuseAll: if the last of several replicas has the only copy of a snapshot, there is no plan to drop the
// others (invariant 27).
func TestSnapshotsRefuseAll(t *testing.T) {
	st, g := threeNodes()
	for _, v := range []catalog.Volume{volume(1, "a", 1, 2), volume(2, "b", 1, 2)} {
		st.Volumes[v.ID] = v
	}
	g.dropNow = true
	if plan, err := planEvacuation(st, g); err != nil || len(plan.commands(st, g.scope)) != 3 {
		t.Fatalf("%+v, %v", plan, err)
	}
	g.mayRetire = func(v ids.Volume) error { return map[ids.Volume]error{{2}: controller.ErrOnlyCopy}[v] }
	if _, err := planEvacuation(st, g); !errors.Is(err, controller.ErrOnlyCopy) {
		t.Error(err)
	}
}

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

// TestMayLeave: a node is not drained if one of its replicas could never leave it, and the error says why.
func TestMayLeave(t *testing.T) {
	node := func(n byte) ids.Node { return ids.Node{15: n} }
	pool := func(n byte) ids.Pool { return ids.Pool{15: n} }
	at := func(n byte) catalog.Place { return catalog.Place{Node: node(n), Pool: pool(n)} }
	make4 := func() *catalog.State {
		st := catalog.Empty()
		for i, name := range []string{"", "a", "b", "c", "w"} {
			if i > 0 {
				x := catalog.Node{ID: node(byte(i)), Name: name, Witness: name == "w"}
				if !x.Witness {
					x.Pools = []catalog.Pool{{ID: pool(byte(i)), Path: "/p"}}
				}
				st.Nodes[x.ID] = x
			}
		}
		id := ids.Volume{15: 1}
		st.Volumes[id] = catalog.Volume{ID: id, Name: "v", Size: 1 << 30, Replicas: []catalog.Place{at(1), at(2)}}
		return st
	}
	free := func(n byte, bytes int64) controller.Space {
		return controller.Space{Node: node(n), Pool: pool(n), Free: bytes}
	}
	for _, c := range []struct {
		what   string
		change func(*catalog.State)
		drain  byte
		space  []controller.Space
		waits  []string
		says   string // part of the error; empty: there is none
	}{
		{"there is room", nil, 1, []controller.Space{free(2, 1), free(3, 1<<30)}, nil, ""},
		{"it has nothing", nil, 3, nil, nil, ""},
		{"no room", nil, 1, []controller.Space{free(2, 1<<40), free(3, 1<<29)}, nil,
			"no other node has 1.0 GiB free for its replica of v"},
		{"the one that might take it is away", nil, 1, []controller.Space{free(2, 1<<40)}, []string{"c"}, ""},
		{"all have a replica", func(st *catalog.State) {
			delete(st.Nodes, node(3))
		}, 1, []controller.Space{free(2, 1<<40)},
			nil, "has one, or is being drained"},
		{"the other is drained", func(st *catalog.State) {
			x := st.Nodes[node(3)]
			x.Draining = true
			st.Nodes[x.ID] = x
		}, 1, []controller.Space{free(2, 1<<40), free(3, 1<<40)}, nil, "has one, or is being drained"},
	} {
		st := make4()
		if c.change != nil {
			c.change(st)
		}
		waits, err := mayLeave(st, giveUp{node: st.Nodes[node(c.drain)], space: c.space})
		if (err == nil) != (c.says == "") || err != nil && (!errors.Is(err, api.ErrConflict) ||
			!strings.Contains(err.Error(), c.says)) || !slices.Equal(waits, c.waits) {
			t.Errorf("%s: %v, %v", c.what, waits, err)
		}
	}
}

// TestMakesRoom: it is worth waiting for a former replica that is about to be deleted, but not for one on a disk that
// is lost.
func TestMakesRoom(t *testing.T) {
	a, b := catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}, catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2}}
	both := []controller.Space{{Node: a.Node, Pool: a.Pool}, {Node: b.Node, Pool: b.Pool}}
	leaving := catalog.Volume{Replicas: []catalog.Place{a, b}, Leaving: []catalog.Leave{{Node: b.Node}}}
	moving := catalog.Volume{Replicas: []catalog.Place{a, b}, Leaving: []catalog.Leave{{Node: b.Node, For: a.Node}}}
	gone := catalog.Volume{Replicas: []catalog.Place{a}, Gone: []catalog.Place{b}}
	for what, c := range map[string]struct {
		v     catalog.Volume
		n     ids.Node
		space []controller.Space
		want  bool
	}{
		"it leaves":                         {leaving, ids.Node{}, both, true},
		"it leaves the node that is meant":  {leaving, b.Node, both, true},
		"it leaves another node":            {leaving, a.Node, both, false},
		"it leaves when another is in sync": {moving, ids.Node{}, both, false},
		"its data is deleted":               {gone, ids.Node{}, both, true},
		"its disk is lost":                  {gone, ids.Node{}, both[:1], false},
		"nothing leaves":                    {catalog.Volume{Replicas: []catalog.Place{a, b}}, ids.Node{}, both, false},
	} {
		if got := makesRoom(c.v, c.n, c.space); got != c.want {
			t.Errorf("%s: %t", what, got)
		}
	}
}

// TestHasReplica: who removes a replica from a node that has none learns which nodes have one. A removal that is
// repeated while the data is still being deleted succeeds.
func TestHasReplica(t *testing.T) {
	st := catalog.Empty()
	for i, name := range []string{"a", "b", "c"} {
		id := ids.Node{byte(i + 1)}
		st.Nodes[id] = catalog.Node{ID: id, Name: name}
	}
	v := catalog.Volume{Name: "v", Replicas: []catalog.Place{{Node: ids.Node{1}}},
		Gone: []catalog.Place{{Node: ids.Node{2}}}}
	for node, want := range map[byte]string{1: "", 2: "",
		3: "no such replica: c has none of v (the replicas of v are on a)"} {
		got := ""
		if err := hasReplica(st, v, st.Nodes[ids.Node{node}]); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%d: %q", node, got)
		}
	}
}

package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestMayLoseVote: a node cannot be removed from the cluster if no node could lead without it.
func TestMayLoseVote(t *testing.T) {
	known := map[string]health.NodeState{"alive": health.Alive, "suspect": health.Suspect, "dead": health.Dead}
	nodes := func(states ...string) (s health.Facts) {
		for i, state := range states {
			role := health.Storage
			if i > 1 {
				role = health.Witness
			}
			s.Nodes = append(s.Nodes, health.Node{ID: ids.Node{byte('a' + i)}, Name: string(rune('a' + i)), Role: role,
				State: known[state], Votes: true})
		}
		return s
	}
	faulty := nodes("alive", "alive", "alive")
	faulty.Nodes[1].Machine = &health.Machine{Full: true}
	for _, c := range []struct {
		what, remove string
		s            health.Facts
		says         string // part of the error; empty: there is none
	}{
		{"all are there", "c", nodes("alive", "alive", "alive"), ""},
		{"the one that is away goes", "a", nodes("dead", "alive", "alive"), ""},
		{"the witness, while a node is away", "c", nodes("dead", "alive", "alive"),
			"c is needed while a is away: without it 1 of 2 votes would be there"},
		{"the witness, which is slow, while a node is away", "c", nodes("dead", "alive", "suspect"), "c is needed"},
		{"the witness, while a state directory is full", "c", faulty,
			"c is needed while the state directory of b does not work"},
		{"the node with that state directory", "b", faulty, ""},
		{"one of two", "b", nodes("alive", "alive"), ""},
		{"one of five, while two are away", "e", nodes("alive", "alive", "dead", "dead", "alive"),
			"start c and d first; one that never comes back can be removed instead: pmsapp node remove c"},
		{"one of five, while one is away", "e", nodes("alive", "alive", "dead", "alive", "alive"), ""},
	} {
		err := mayLoseVote(c.s, ids.Node{c.remove[0]})
		said := ""
		if e, ok := err.(*api.Error); ok {
			said = e.Message + "; " + e.Hint
		}
		if (err == nil) != (c.says == "") || !strings.Contains(said, c.says) {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}

// TestReplicasLeave: an admin removes the replicas of a node, and then the node. The second command waits until they
// have left the in-sync sets. It does not wait for replicas that move, or that stay.
func TestReplicasLeave(t *testing.T) {
	n, other := ids.Node{1}, ids.Node{2}
	for name, c := range map[string]struct {
		leaving []catalog.Leave
		inSync  ids.Node
		want    bool
	}{
		"it leaves":        {[]catalog.Leave{{Node: n}}, n, true},
		"it has left":      {[]catalog.Leave{{Node: n}}, other, false},
		"it moves":         {[]catalog.Leave{{Node: n, For: other}}, n, false},
		"it stays":         {nil, n, false},
		"another's leaves": {[]catalog.Leave{{Node: other}}, n, false},
	} {
		st := catalog.Empty()
		st.Volumes = map[ids.Volume]catalog.Volume{{1}: {ID: ids.Volume{1}, Leaving: c.leaving,
			InSync: []catalog.Place{{Node: c.inSync}}}}
		if got := replicasLeave(st, n); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// TestStaysLeader: the leadership does not go to a node that is being drained, and would hand it on at once.
func TestStaysLeader(t *testing.T) {
	a, b, c, w := ids.Node{1}, ids.Node{2}, ids.Node{3}, ids.Node{4}
	for name, x := range map[string]struct {
		drained []ids.Node
		off     ids.Node
		refused bool
	}{
		"it is not drained":               {nil, ids.Node{}, false},
		"the leader is drained":           {[]ids.Node{a}, ids.Node{}, false},
		"it is drained":                   {[]ids.Node{b}, ids.Node{}, true},
		"a third node would take over":    {[]ids.Node{a, b}, ids.Node{}, true},
		"the third node does not run":     {[]ids.Node{a, b}, c, false},
		"all storage nodes are drained":   {[]ids.Node{a, b, c}, ids.Node{}, false},
		"the leader itself takes it back": {[]ids.Node{b}, c, true},
	} {
		st, opinions := catalog.Empty(), map[ids.Node]cluster.Liveness{}
		st.Nodes = map[ids.Node]catalog.Node{}
		for _, id := range []ids.Node{a, b, c, w} {
			st.Nodes[id] = catalog.Node{ID: id, Name: "n" + id.String()[:2], Witness: id == w,
				Draining: slices.Contains(x.drained, id)}
			if id != a && id != x.off { // nobody has an opinion of itself
				opinions[id] = cluster.Alive
			}
		}
		err := staysLeader(st, st.Nodes[b], a, opinions)
		if (err != nil) != x.refused || err != nil && !strings.Contains(err.Error(), "pmsapp node drain n02 --cancel") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

package whatif

import (
	"reflect"
	"testing"
)

// TestOutcomes checks the rules about which parts of a cluster are served, each with an example.
func TestOutcomes(t *testing.T) {
	storage := func(name string) Node { return Node{Name: name, Alive: true, Votes: true, Serves: true} }
	witness := Node{Name: "w", Alive: true, Votes: true}
	on := func(nodes ...string) (v Volume) {
		for _, n := range nodes {
			v.Replicas = append(v.Replicas, Replica{Node: n, Good: true})
		}
		v.Name = "v"
		return v
	}
	with := func(nodes []Node, v Volume) Cluster { return Cluster{Nodes: nodes, Volumes: []Volume{v}} }
	stale := on("a", "b")
	stale.Replicas[1].Good = false
	full := on("a", "b")
	full.Replicas[1].Full = true
	two := []Node{storage("a"), storage("b"), witness}
	for _, c := range []struct {
		what string
		c    Cluster
		want Outcome
	}{
		{"all is well", with(two, on("a", "b")), Outcome{Copies: map[string]int{"v": 2}}},
		{"one node is dead", with(two, on("a", "b")).AfterFailure("a"), Outcome{Copies: map[string]int{"v": 1}}},
		{"so is the witness", with(two, on("a", "b")).AfterFailure("a").AfterFailure("w"),
			Outcome{Leaderless: true, Stopped: []string{"v"}, Copies: map[string]int{"v": 1}}},
		{"the witness was removed first", with(two, on("a", "b")).AfterRemoval("w").AfterFailure("a"),
			Outcome{Leaderless: true, Stopped: []string{"v"}, Copies: map[string]int{"v": 1}}},
		{"the dead node was removed", with(two, on("a", "b")).AfterFailure("a").AfterRemoval("a"),
			Outcome{Copies: map[string]int{"v": 1}}},
		{"witnesses alone", with([]Node{storage("a"), witness, {Name: "x", Alive: true, Votes: true}},
			on("a")).AfterFailure("a"), Outcome{Leaderless: true, Stopped: []string{"v"}, Copies: map[string]int{}}},
		{"the good copy is dead", with(two, stale).AfterFailure("a"),
			Outcome{Stopped: []string{"v"}, Copies: map[string]int{}}},
		{"a pool is full", with(two, full),
			Outcome{Failing: []string{"v"}, Copies: map[string]int{"v": 2}}},
		{"its node is dead", with(two, full).AfterFailure("b"), Outcome{Copies: map[string]int{"v": 1}}},
	} {
		if got := c.c.Evaluate(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, not %+v", c.what, got, c.want)
		}
	}
	for _, c := range []struct {
		what string
		c    Cluster
		want []FailureImpact
	}{
		{"any one may die", with(two, on("a", "b")), nil},
		{"each vote counts", with(two, on("a", "b")).AfterFailure("w"),
			[]FailureImpact{{Node: "a", Everything: true}, {Node: "b", Everything: true}}},
		{"one has all", with(two, stale), []FailureImpact{{Node: "a", Volumes: []string{"v"}}}},
	} {
		if got := c.c.FailureImpacts(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, not %+v", c.what, got, c.want)
		}
	}
}

// TestPartitioned: while two nodes have no link, everything depends on the third one.
func TestPartitioned(t *testing.T) {
	c := Cluster{Partitioned: [][2]string{{"a", "b"}}, Nodes: nodesOf("a b w")}
	if d := c.FailureImpacts(); c.Evaluate().Leaderless || len(d) != 1 || d[0].Node != "w" || !d[0].Everything {
		t.Errorf("the deaths are %+v", d)
	}
}

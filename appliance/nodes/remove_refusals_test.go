package nodes

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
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
		wantText     string // part of the error; empty: there is none
	}{
		{"all are there", "c", nodes("alive", "alive", "alive"), ""},
		{"the one that is away goes", "a", nodes("dead", "alive", "alive"), ""},
		{"the witness, while a node is away", "c", nodes("dead", "alive", "alive"),
			"c is needed while a is offline: without it 1 of 2 votes would be there"},
		{"the witness, which is slow, while a node is away", "c", nodes("dead", "alive", "suspect"), "c is needed"},
		{"the witness, while a state directory is full", "c", faulty,
			"c is needed while the state directory of b does not work"},
		{"the node with that state directory", "b", faulty, ""},
		{"one of two", "b", nodes("alive", "alive"), ""},
		{"one of five, while two are away", "e", nodes("alive", "alive", "dead", "dead", "alive"),
			"start c and d first; one that never comes back can be removed instead: pmsapp node remove c"},
		{"one of five, while one is away", "e", nodes("alive", "alive", "dead", "alive", "alive"), ""},
	} {
		c.s.State = catalog.Empty()
		err := mayLoseVote(c.s, ids.Node{c.remove[0]})
		text := ""
		if e, ok := err.(*api.Error); ok {
			text = e.Message + "; " + e.Hint
		}
		if (err == nil) != (c.wantText == "") || !strings.Contains(text, c.wantText) {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}

// TestNeeded: if a node has the only in-sync replica of a volume, or the cluster needs its vote, the hint does not say
// that the node has to be stopped, but what helps.
func TestNeeded(t *testing.T) {
	n, o := ids.Node{1}, ids.Node{2}
	m := catalog.Node{ID: n, Name: "n1"}
	vol := func(nodes ...ids.Node) catalog.Volume {
		v := catalog.Volume{ID: ids.Volume{1}, Name: "v"}
		for _, x := range nodes {
			v.InSync = append(v.InSync, catalog.Place{Node: x})
		}
		v.Replicas = v.InSync
		return v
	}
	voters := func(names ...string) (s health.Facts) {
		s.State = catalog.Empty()
		for i, name := range names {
			s.Nodes = append(s.Nodes, health.Node{ID: ids.Node{byte(i + 1)}, Name: name, State: health.Alive,
				Votes: true})
		}
		return s
	}
	three := voters("n1", "n2", "n3")
	served := func(v catalog.Volume) *catalog.State {
		return &catalog.State{Volumes: map[ids.Volume]catalog.Volume{v.ID: v}}
	}
	for _, c := range []struct {
		st   *catalog.State
		s    health.Facts
		want string
	}{
		{served(vol(n, o)), three, "stop pmsapp there first"},
		{served(vol(n, o)), voters("n1", "n2"), "do not stop n1: without its vote there would be no quorum, and all " +
			"I/O would pause. While it runs, type pmsapp volume replica remove v --node n1, then pmsapp node " +
			"remove n1."},
		{served(vol(n)), three, "pmsapp volume delete v --purge"},
		{&catalog.State{Trash: map[ids.Volume]catalog.TrashedVolume{{1}: {Volume: vol(n)}}}, three,
			"pmsapp volume purge v"},
	} {
		if got := removalHint(c.st, c.s, m); !strings.Contains(got, c.want) {
			t.Errorf("%q, not %q", got, c.want)
		}
	}
	// While the node is being drained, its replicas may be the only copies.
	m.Draining = true
	for want, st := range map[string]*catalog.State{
		"wait, and let n1 run: it is being drained, and 1 replica is left there": served(vol(n)),
		"stop pmsapp there first": served(vol(o)),
		"pmsapp cluster wait":     served(vol(n)),
	} {
		if got := removalHint(st, three, m); !strings.Contains(got, want) {
			t.Errorf("draining: %q, not %q", got, want)
		}
	}
}

// TestKeptIsNamedByID: another volume may have the name of one that is kept for its clones. So the advice names the
// latter by its id.
func TestKeptIsNamedByID(t *testing.T) {
	st, m, o := catalog.Empty(), catalog.Node{ID: ids.Node{1}, Name: "n1"}, ids.Node{2}
	st.Volumes = map[ids.Volume]catalog.Volume{}
	text := func(f health.Facts, want string) {
		t.Helper()
		f.State = st
		if got := removalHint(st, f, m); !strings.Contains(got, want) {
			t.Errorf("%q, not %q", got, want)
		}
	}
	gold := catalog.Volume{ID: ids.Volume{1}, Name: "gold", Hidden: &catalog.HiddenVolume{Since: 7, Purged: true}}
	gold.Replicas = []catalog.Place{{Node: m.ID}, {Node: o}}
	gold.InSync = gold.Replicas
	st.Volumes[gold.ID] = gold
	two := health.Facts{Nodes: []health.Node{{ID: m.ID, Name: "n1", State: health.Alive, Votes: true},
		{ID: o, Name: "n2", State: health.Alive, Votes: true}}}
	text(two,
		"type pmsapp volume replica remove "+gold.ID.String()+" --node n1, then pmsapp node remove n1")
	for i := range byte(3) {
		v := catalog.Volume{ID: ids.Volume{40 + i}, Name: "vm" + string('1'+rune(i)), Replicas: gold.Replicas,
			InSync: gold.InSync}
		st.Volumes[v.ID] = v
	}
	text(two, gold.ID.String()+" is the id of volume gold, "+
		"which is deleted and kept for its clones")
	text(two, "type pmsapp volume replica remove V --node n1 for each "+
		"volume V of "+gold.ID.String()+" vm1 vm2 vm3, then pmsapp node remove n1")
	for i := range byte(3) {
		delete(st.Volumes, ids.Volume{40 + i})
	}
	gold.InSync = []catalog.Place{{Node: m.ID, Pool: ids.Pool{1}}}
	st.Volumes[gold.ID] = gold
	text(two, "pmsapp volume purge "+gold.ID.String()+" --flatten")
}

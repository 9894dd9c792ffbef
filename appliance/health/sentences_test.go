package health

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

var rewrite = flag.Bool("rewrite-sentences", false, "write testdata/sentences.txt anew")

// TestSentences compares the headline of many situations, and what an admin is told before some commands, with
// testdata/sentences.txt.
func TestSentences(t *testing.T) {
	var got strings.Builder
	line := func(what string, text any) {
		if s := fmt.Sprint(text); s != "" && s != "[]" {
			fmt.Fprintf(&got, "%s: %s\n", what, s)
		}
	}
	for _, c := range situations() {
		f, x, b := c.facts(), ids.Volume{1}, firstPool("b")
		fmt.Fprintf(&got, "\n# %s\n", c.name)
		h := f.Judge(Warnings(f))
		line(map[Safety]string{Safe: "good", AtRisk: "warn", Stopped: "bad"}[h.Safety], h.Text)
		line("to do", h.Todo)
		line("deaths", h.Deaths)
		for _, name := range []string{"a", "b", "w"} {
			if n, ok := f.Node(nodeOf(name)); ok {
				line("remove "+name, f.WithoutNode(n.ID).Text)
			}
		}
		line("remove x from b", f.WithoutReplica(x, b.Node).Text)
		line("unreadable on b", f.OnlyCopies(b.Node, b.Pool))
		_, text := f.Space().LockFills([]catalog.Volume{f.State.Volumes[x]}, f.Now.AddDate(0, 1, 0))
		line("lock x", text)
	}
	const file = "testdata/sentences.txt"
	if *rewrite {
		if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got.String()); d != "" {
		t.Errorf("if this is intended, run the test with -rewrite-sentences:\n%s", d)
	}
}

// TestEffectFacts: a program learns what is left without reading the sentence.
func TestEffectFacts(t *testing.T) {
	f := sceneOf("a b c w x").volume("v", "a b").volume("u", "a b c").volume("t", "a c").are("x", Dead).facts()
	e := f.WithoutNode(nodeOf("b"))
	if d := cmp.Diff(map[string]int{"v": 1, "u": 2}, e.Copies); d != "" || e.Votes != 4 || e.VotesAlive != 3 ||
		!failureStopsAll(e.Deaths) {
		t.Errorf("%+v", e)
	}
	e = f.WithoutReplica(f.Volumes[0].ID, nodeOf("b"))
	if len(e.Copies) != 1 || e.Copies["v"] != 1 || e.Votes != 5 || len(e.Deaths) != 1 || e.Deaths[0].Node != "a" {
		t.Errorf("%+v", e)
	}
}

// TestNodesWithSpace: nobody is promised a copy on a node where the controller will not make one.
func TestNodesWithSpace(t *testing.T) {
	f := sceneOf("a b c d e").volume("v", "a").free("c", 1).are("d", Dead).node("e", func(n *Node) {
		n.Pools[0].State = PoolUnknown
	}).facts()
	if d := cmp.Diff([]string{"b", "e"}, f.NodesWithSpace(f.Volumes[0])); d != "" {
		t.Error(d)
	}
	f.Controller.Leftovers = []controller.LeftoverStatus{{Node: nodeOf("b"), Volume: f.Volumes[0].ID, Whole: true,
		Spec: peer.Spec{Lineage: ids.Lineage{9}}}}
	if d := cmp.Diff([]string{"e"}, f.NodesWithSpace(f.Volumes[0])); d != "" {
		t.Error(d)
	}
}

// TestWaitsForSpace: if the rollback of a volume waits for space, the headline says how to free some.
func TestWaitsForSpace(t *testing.T) {
	f := sceneOf("a b w").volume("v", "a b").free("b", 0).that(func(v *Volume) {
		v.PauseReason, v.WaitsForSpace = "it goes back", true
	}).facts()
	if h := f.Judge(Warnings(f)); !strings.HasPrefix(h.Problems[0].Details,
		"v is being rolled back to a snapshot, and continues when pool /1 of node b") {
		t.Errorf("%+v", h)
	}
}

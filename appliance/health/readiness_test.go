package health

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/unattended"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The table of states for all commands is TestReadiness in package cli.

// TestEachObstacleIsWeighed: a kind without weights would be ignored by all commands. Scripts need it in the manual.
func TestEachObstacleIsWeighed(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "readiness.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	manual, err := os.ReadFile("../../docs/dev/CLIENTS.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for n := range ast.Preorder(file) {
		if c, ok := n.(*ast.ValueSpec); ok && c.Type != nil && c.Type.(*ast.Ident).Name == "ObstacleKind" {
			found++
			kind := strings.Trim(c.Values[0].(*ast.BasicLit).Value, `"`)
			row, hasWeights := weights[ObstacleKind(kind)]
			delaysRestarts := row[Restart] == warn && unattended.Rules[kind] != nil
			if !hasWeights || !slices.Contains(row[:], refuse) && !delaysRestarts {
				t.Errorf("%s stops nothing, want it to refuse a purpose or to delay unattended restarts", kind)
			}
			if !strings.Contains(string(manual), "`"+kind+"`") {
				t.Errorf("CLIENTS.md lacks %s", kind)
			}
		}
	}
	if found != len(weights) {
		t.Errorf("there are %d kinds, and %d rows", found, len(weights))
	}
}

// fourNodes returns the storage nodes a, b and c, and the witness w. Node a leads.
func fourNodes() Facts {
	f := Facts{State: catalog.Empty(), Self: ids.Node{'a'}, Leader: ids.Node{'a'}, Leading: true, Votes: 4}
	for _, name := range []byte("abcw") {
		f.Nodes = append(f.Nodes, Node{ID: ids.Node{name}, Name: string(name), State: Alive, Votes: true,
			Machine: &Machine{}, Virtual: &VirtualView{Portal: "192.0.2.100:3260"}})
	}
	f.Nodes[3].Role = Witness
	return f
}

// TestStaysLeader: the leadership does not go to a node that is being drained, and would hand it on at once.
func TestStaysLeader(t *testing.T) {
	for name, x := range map[string]struct {
		drained, off string
		refused      bool
	}{
		"it is not drained":               {"", "", false},
		"the leader is drained":           {"a", "", false},
		"it is drained":                   {"b", "", true},
		"a third node would take over":    {"ab", "", true},
		"the third node does not run":     {"ab", "c", false},
		"all storage nodes are drained":   {"abc", "", false},
		"the leader itself takes it back": {"b", "c", true},
	} {
		f := fourNodes()
		for i, n := range f.Nodes {
			if f.Nodes[i].Draining = strings.Contains(x.drained, n.Name); n.Name == x.off {
				f.Nodes[i].State = Dead
			}
		}
		why := Readiness(f, ids.Node{'b'}, Lead).Refusals
		if (why != nil) != x.refused || why != nil && !strings.Contains(why[0].Todo, "pmsapp node drain b --cancel") {
			t.Errorf("%s: %+v", name, why)
		}
	}
}

// TestWhoMayFollow: a node with another virtual address is an obstacle only if it can become the leader. After a
// failure every storage node can, but a leader that hands over passes over one that is being drained.
func TestWhoMayFollow(t *testing.T) {
	f := fourNodes()
	f.Nodes[2].Virtual.Portal, f.Nodes[2].Draining = "", true
	a, b := f.Nodes[0].ID, f.Nodes[1].ID
	if v := Readiness(f, a, Fail); len(v.Refusals) != 1 || v.Refusals[0].Kind != AddressLost {
		t.Errorf("%+v", v)
	}
	for _, v := range []Verdict{Readiness(f, a, TryHandOver), Readiness(f, b, Lead), Readiness(f, b, Maintain)} {
		if v.Refusals != nil {
			t.Errorf("%+v", v)
		}
	}
}

// TestRestartOfAbsentNode: a node that is offline may be started with a new program, but no other node may.
func TestRestartOfAbsentNode(t *testing.T) {
	f := fourNodes()
	f.Nodes[1].State = Dead
	for node, ready := range map[ids.Node]bool{{'b'}: true, {'c'}: false, {}: false} {
		if v := Readiness(f, node, Restart); (v.Refusals == nil) != ready {
			t.Errorf("%s: %+v", f.NodeName(node), v)
		}
	}
}

// TestEachCautionIsDecided: an unattended restart waits at all refusals, and has a rule for exactly the cautions.
func TestEachCautionIsDecided(t *testing.T) {
	cautions := 0
	for kind, row := range weights {
		if _, has := unattended.Rules[string(kind)]; has != (row[Restart] == warn) {
			t.Errorf("%s: package unattended has a rule: %t", kind, has)
		} else if has {
			cautions++
		}
	}
	if cautions != len(unattended.Rules) {
		t.Errorf("there are %d cautions, and %d rules", cautions, len(unattended.Rules))
	}
	// The columns are: one node; two nodes; one storage node and two witnesses; single replicas; full redundancy.
	sites := []unattended.Redundancy{{Voters: 1, Replicas: 1}, {Voters: 2, OtherStorage: 1, Replicas: 2},
		{Voters: 3, Replicas: 1}, {Voters: 3, OtherStorage: 1, Replicas: 1}, {Voters: 3, OtherStorage: 1, Replicas: 2}}
	for kind, want := range map[ObstacleKind]string{InMaintenance: "WWWWW", AddressLost: "WWWWW", NoQuorum: "...WW",
		NoSuccessor: ".W.WW", OnlyCopy: ".W..W", ReplicaMissing: ".....", StaysLocked: ".....", "later": "....."} {
		for i, site := range sites {
			if waits := unattended.Waits(string(kind), site); waits != (want[i] == 'W') {
				t.Errorf("%s with %+v: it waits: %t", kind, site, waits)
			}
		}
	}
}

func makeOdd(f Facts, n Node) {
	w := warning.CatalogDiffers.About(warning.Node(n.Name), warning.None{})
	alarm := warning.MatchAlarms([]warning.Warning{w}, f.State)[0].Next
	f.State.Alarms, f.State.Nodes[n.ID] = map[string]catalog.Alarm{alarm.Key(): alarm}, catalog.Node{Name: n.Name}
}

func TestOnlyAnAdminTakesTheLeadershipFromAnOddLeader(t *testing.T) {
	f := fourNodes()
	leader, other := f.Nodes[0].ID, f.Nodes[1].ID
	makeOdd(f, f.Nodes[0])

	isOddLeader := func(o Obstacle) bool { return o.Kind == OddLeader }

	for p, node := range map[Purpose]ids.Node{LeadAutomatically: other, Fail: leader, TryHandOver: leader} {
		if v := Readiness(f, node, p); !slices.ContainsFunc(v.Refusals, isOddLeader) {
			t.Errorf("purpose %v: expected a refusal, got %+v", p, v)
		}
	}

	for p, node := range map[Purpose]ids.Node{Lead: other, HandOver: leader, Maintain: leader, Restart: leader} {
		if v := Readiness(f, node, p); !slices.ContainsFunc(v.Cautions, isOddLeader) {
			t.Errorf("purpose %v: expected a caution, got %+v", p, v)
		}
	}
}

func TestTheLeadershipIsNotPlannedToGoToAnOddNode(t *testing.T) {
	f := fourNodes()
	a, b, c := f.Nodes[0].ID, f.Nodes[1].ID, f.Nodes[2].ID

	makeOdd(f, f.Nodes[1])

	expect := func(node ids.Node, p Purpose, want bool) {
		t.Helper()

		why := Readiness(f, node, p).Refusals
		if got := slices.ContainsFunc(why, func(o Obstacle) bool { return o.Kind == OddSuccessor }); got != want {
			t.Errorf("purpose %v of %s: expected a refusal: %v, got %+v", p, f.NodeName(node), want, why)
		}
	}

	expect(b, Lead, true)
	expect(b, LeadAutomatically, true)
	expect(c, Lead, false)
	expect(a, Maintain, false)

	f.Nodes[2].State = Dead
	expect(a, Maintain, true)
	expect(a, Fail, true)
	expect(b, Maintain, false)
}

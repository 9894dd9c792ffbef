package nodes

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestKeysChangeAfterARemovalOnceAllNodesAreThereAndNoJoinIsOpen(t *testing.T) {
	now, node := time.Now(), ids.Node{1}
	token := func(used ids.Node, valid time.Duration) func(*catalog.State) {
		return func(st *catalog.State) { st.JoinTokens = []catalog.JoinToken{{Used: used, Expires: now.Add(valid)}} }
	}

	for name, c := range map[string]struct {
		change func(*catalog.State)
		isDue  bool
	}{
		"a token has expired":     {token(ids.Node{}, -time.Hour), true},
		"a token has made a node": {token(node, time.Hour), true},
		"a token is unused":       {token(ids.Node{}, time.Hour), false},
		"a machine is joining":    {token(ids.Node{2}, time.Hour), false},
		"nobody was removed":      {func(st *catalog.State) { st.Keys.Exposed = nil }, false},
		"the keys are changing":   {func(st *catalog.State) { st.Keys.Change = &catalog.KeyChange{} }, false},
		"a node is away":          {func(st *catalog.State) { st.Nodes[ids.Node{2}] = catalog.Node{Name: "b"} }, false},
	} {
		st := catalog.Empty()
		st.Nodes, st.Keys.Exposed = map[ids.Node]catalog.Node{node: {ID: node, Name: "a"}}, []string{"gone"}
		c.change(st)

		got := isRekeyDue(st, map[ids.Node]cluster.Liveness{node: cluster.Alive}, map[ids.Node]bool{node: true}, now)
		if got != c.isDue {
			t.Errorf("%s: expected a change of keys to be due: %t", name, c.isDue)
		}
	}
}

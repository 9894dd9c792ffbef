package nodes

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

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

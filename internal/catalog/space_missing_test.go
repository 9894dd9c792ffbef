package catalog

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestMissingReplicasAreProvisionedAfterTheUpgrade(t *testing.T) {
	a, b := Place{Node: ids.Node{1}, Pool: ids.Pool{1}}, Place{Node: ids.Node{2}, Pool: ids.Pool{2}}

	st := Empty()
	st.Nodes[a.Node] = Node{ID: a.Node, Name: "a", Pools: []Pool{{ID: a.Pool}}}
	st.Nodes[b.Node] = Node{ID: b.Node, Name: "b", Pools: []Pool{{ID: b.Pool}}}
	st.Volumes[ids.Volume{1}] = Volume{ID: ids.Volume{1}, Size: 100, Wanted: 3, Replicas: []Place{a}}
	st.Volumes[ids.Volume{2}] = Volume{ID: ids.Volume{2}, Size: 10, Wanted: 1, Replicas: []Place{a}}

	for version, want := range map[int]int64{DegradedCreationSince - 1: 0, DegradedCreationSince: 100} {
		st.Upgraded = version

		if got := st.Provisioned(); got[a.Pool].All != 110 || got[b.Pool].All != want {
			t.Errorf("version %d: expected 110 and %d bytes, got %v", version, want, got)
		}
	}
}

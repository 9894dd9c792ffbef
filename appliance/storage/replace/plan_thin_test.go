package replace

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

func TestDrainNeedsSpaceOnlyForAllocatedData(t *testing.T) {
	w := newWorld(t)
	st, _, g := w.manager().gatherFacts(t.Context(), scope{node: w.State().Nodes[w.old.Node]}, false)
	for i := range g.space {
		g.space[i].Free = 8192
	}

	for allocated, want := range map[int64]bool{8192: true, 8193: false} {
		g.used = capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{
			w.old.Node: {{Volume: w.vm().ID, Pool: w.old.Pool, Data: allocated}}})

		if _, err := mayLeave(st, g); (err == nil) != want {
			t.Errorf("with %d bytes allocated: got %v, want the drain accepted: %v", allocated, err, want)
		}
	}
}

package replace

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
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

func TestDrainAndItsPreviewCountAllReplicasTogether(t *testing.T) {
	at := func(n byte) catalog.Place { return catalog.Place{Node: ids.Node{n}, Pool: ids.Pool{n}} }

	st := catalog.Empty()
	for i, name := range []string{"a", "b", "c"} {
		p := at(byte(i + 1))
		st.Nodes[p.Node] = catalog.Node{ID: p.Node, Name: name, Pools: []catalog.Pool{{ID: p.Pool}}}
	}
	for i, name := range []string{"first", "second"} {
		id, places := ids.Volume{byte(i + 1)}, []catalog.Place{at(1), at(2)}
		st.Volumes[id] = catalog.Volume{ID: id, Name: name, Size: 10 << 30, Replicas: places, InSync: places}
	}

	g := decommission{node: st.Nodes[at(1).Node], mayRetire: always,
		space: []controller.Space{{Node: at(3).Node, Pool: at(3).Pool, Free: 15 << 30}}}

	if _, err := mayLeave(st, g); err == nil || !strings.Contains(err.Error(), "second, beside the other replicas") {
		t.Errorf("expected a refusal for the second volume, got %v", err)
	}

	p := preview{decommission: g, now: health.Facts{State: st}, volumes: st.AllVolumes()}
	if _, stays := p.describeEvacuation(); len(stays) != 1 || stays[0].Name != "second" {
		t.Errorf("expected that the second volume stays, got %v", stays)
	}

	g.dropNow = true
	if plan, err := planEvacuation(st, g); err != nil || len(plan.drops) > 0 {
		t.Errorf("expected that no replica is dropped on an estimate, got %v and %v", volumeNames(plan.drops), err)
	}
}

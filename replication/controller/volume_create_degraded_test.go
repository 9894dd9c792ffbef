package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

func TestVolumeBeginsDegradedOnlyForAbsentNodes(t *testing.T) {
	on := func(node byte, why placing.Obstacle) placing.Refusal {
		return placing.Refusal{Place: catalog.Place{Node: ids.Node{node}, Pool: ids.Pool{node}}, Why: why}
	}
	const away = placing.NodeInMaintenance

	for _, x := range []struct {
		name    string
		refused []placing.Refusal
		wanted  int
		want    bool
	}{
		{"one node is away", []placing.Refusal{on(2, away)}, 2, true},
		{"a further pool is full", []placing.Refusal{on(2, away), on(1, placing.PoolTooFull)}, 2, true},
		{"the cluster is too small", []placing.Refusal{on(2, away)}, 3, false},
		{"a third node is full", []placing.Refusal{on(2, away), on(3, placing.PoolTooFull)}, 2, false},
		{"the other node is drained", []placing.Refusal{on(2, placing.PoolDraining)}, 2, false},
	} {
		got := (&Core{}).lacksOnlyAbsentNodes([]catalog.Place{on(1, "").Place}, x.refused, x.wanted)
		if got != x.want {
			t.Errorf("%s: got %v, want %v", x.name, got, x.want)
		}
	}
}

func TestVolumeDoesNotBeginDegradedIfNothingWouldMakeItWhole(t *testing.T) {
	other := catalog.NodeView{ID: ids.Node{3}, Pools: []ids.Pool{{3}}}

	for want, x := range map[string]struct {
		isUpgraded   bool
		replaceAfter time.Duration
		on           []ids.Node
	}{
		"":              {true, time.Minute, nil},
		"upgrade":       {false, time.Minute, nil},
		"replace_after": {true, 0, nil},
		"not named":     {true, time.Minute, []ids.Node{{1}, {2}}},
	} {
		c := NewCore(Config{ReplaceAfter: x.replaceAfter}, ids.Node{1})
		c.view = &catalog.View{MayCreateDegraded: x.isUpgraded, Nodes: []catalog.NodeView{other}}

		got := c.whyNotDegraded(&CreateVolume{On: x.on})
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("expected a reason with %q, got %q", want, got)
		}
	}
}

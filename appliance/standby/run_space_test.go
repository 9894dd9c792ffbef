package standby

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestStandbyVolumesGoToDifferentRoomsIfTheyFit(t *testing.T) {
	var pools []Pool
	for i, free := range []int64{90, 80, 40, 5} { // The last one is down to its reserve.
		place := catalog.Place{Node: ids.Node{byte(i + 1)}, Pool: ids.Pool{byte(i + 1)}}
		pools = append(pools, Pool{Place: place, Size: 100 << 30, Free: free << 30})
	}

	rooms := catalog.Rooms{{1}: "a", {2}: "a", {3}: "b", {4}: "b"}

	for name, test := range map[string]struct {
		rooms catalog.Rooms
		bytes int64
		want  []ids.Node
	}{
		"no rooms":                     {nil, 1 << 30, []ids.Node{{1}, {2}}},
		"two rooms":                    {rooms, 1 << 30, []ids.Node{{1}, {3}}},
		"too large for the other room": {rooms, 30 << 30, []ids.Node{{1}, {2}}},
	} {
		view := &catalog.View{Rooms: test.rooms}
		for _, p := range pools {
			view.Nodes = append(view.Nodes, catalog.NodeView{ID: p.Node, Pools: []ids.Pool{p.Pool}})
		}

		if got := nodesFor(pools, view, reservePercent, test.bytes); !slices.Equal(got, test.want) {
			t.Errorf("%s: expected the nodes %v, got %v", name, test.want, got)
		}
	}
}

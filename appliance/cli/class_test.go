package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestPoolOfASlowNodeIsNotCalledOffline(t *testing.T) {
	for _, c := range []struct{ node, pool, want string }{
		{api.NodeAlive, api.PoolUnknown, "until all nodes have reported their pools"},
		{api.NodeAlive, api.PoolAbsent, "while a pool is offline"},
		{api.NodeAlive, "input/output error", "while a pool is offline"},
		{api.NodeDead, api.PoolUnknown, "while a pool is offline"},
	} {
		var out strings.Builder
		showCapacities(&out, api.Status{
			Nodes:   []api.Node{{State: c.node, Pools: []api.Pool{{State: c.pool}}}},
			Classes: []api.Capacity{{Class: "hdd", Nodes: 2, Replicas: 2}},
		})

		if !strings.Contains(out.String(), c.want) {
			t.Errorf("node %s, pool %s: got %q, want %q", c.node, c.pool, &out, c.want)
		}
	}
}

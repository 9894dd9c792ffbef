package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// works tells whether a pool works. A pool of which the state is not known counts as working.
func works(p api.Pool) bool { return p.State == "ok" || p.State == "unknown" }

// on returns the pool and the node of a replica, as the status describes them. What the status does not have is empty.
func on(nodes []api.Node, r api.Replica) (p api.Pool, node api.Node) {
	i := slices.IndexFunc(nodes, func(n api.Node) bool { return n.Name == r.Node })
	if i < 0 {
		return p, node
	}
	node = nodes[i]
	if i = slices.IndexFunc(node.Pools, func(q api.Pool) bool { return q.Path == r.Pool }); i >= 0 {
		p = node.Pools[i]
	}
	return p, node
}

// standsStill says why the I/O of a volume waits, or will wait as soon as a host sends any. It returns "" if the
// volume works.
func standsStill(s api.Status, v api.Volume) string {
	switch controller.State(v.State) {
	case controller.Waits, controller.NeedsForce:
		return fmt.Sprintf("volume %s is not served: %s", v.Name, v.Reason)
	}
	if v.Holding != "" {
		return fmt.Sprintf("volume %s holds its I/O: %s", v.Name, v.Holding)
	}
	if away := outOfReach(s, v); away != "" {
		return fmt.Sprintf("volume %s: its I/O will wait: %s (%s)", v.Name, health.NoReplica, away)
	}
	return ""
}

// outOfReach names the nodes and pools that have the in-sync replicas of a served volume, if none of these can be
// reached. Otherwise it returns "".
func outOfReach(s api.Status, v api.Volume) string {
	if s.Leader == "" || !v.Served {
		return ""
	}
	var away []string
	for _, r := range v.Replicas {
		if r.State != "in sync" {
			continue
		}
		switch p, node := on(s.Nodes, r); {
		case node.State == "dead":
			away = append(away, r.Node)
		case p.Path != "" && !works(p):
			away = append(away, "pool "+r.Pool+" of "+r.Node)
		default:
			return ""
		}
	}
	return strings.Join(away, ", ")
}

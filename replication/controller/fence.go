package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// fence is the state of fencing: what the storage nodes have answered in the sessions of one epoch. It says which pools
// obey only this leader, and which replicas are in them (invariants 7 and 8). All decisions about replicas are based on
// this state. The code in fence_nodes.go updates it.
type fence struct {
	*common
	epoch peer.Epoch
	began time.Duration // when the take-over was applied here; the sessions were opened then
	nodes map[ids.Node]*node
	order []*node // the same nodes, sorted by id

	// What this node knows of other nodes, whether it leads or not. Core owns these maps.
	suspected  map[ids.Node]bool
	distrusted map[ids.Pool][]peer.Epoch

	generations map[ids.Volume]generation // volume_generation.go
}

// fencedPool returns the pool at a place if it is fenced: the session with its node is up, and no command of a lower
// epoch may touch the pool. Otherwise it returns nil.
func (f *fence) fencedPool(p catalog.Place) *pool {
	n := f.nodes[p.Node]
	if n == nil || !n.up || n.pools[p.Pool] == nil || n.pools[p.Pool].Busy {
		return nil
	}
	return n.pools[p.Pool]
}

// fenceDeadline returns the time after which a volume's member on a node may be removed from the in-sync set if it is
// still not fenced (invariant 7).
func (f *fence) fenceDeadline(v ids.Volume, id ids.Node) time.Duration {
	since, refuses, isWorking := f.began, false, false
	if n := f.nodes[id]; n != nil {
		since, refuses, isWorking = n.since, n.refuses, n.isWorking(v)
	}
	since = max(since, f.generations[v].since)
	if isWorking {
		return since + max(workingGrace, f.cfg.Grace)
	}
	if refuses || f.suspected[id] || f.generations[v].lost == id {
		return since + f.cfg.SuspectGrace
	}
	return since + f.cfg.Grace
}

// workingGrace is how long the leader waits, instead of the shorter Config.Grace, to fence a node whose disk is still
// executing queued commands of a former leader or server. The longer wait is justified because the node's replicas are
// healthy, and hosts would have waited for these commands anyway.
const workingGrace = 15 * time.Second

// isWorking tells whether the node has last reported that one of its disks is still executing commands of a former
// leader or server. Until these finish, the node cannot be fenced, or cannot confirm the new generation of the volume.
func (n *node) isWorking(v ids.Volume) bool {
	return n.up && (n.working[v] || slices.ContainsFunc(n.listed,
		func(p ids.Pool) bool { return n.pools[p].Progressing }))
}

func (c *Core) fencedPool(p catalog.Place) *pool { return c.current.fencedPool(p) }

func (c *Core) assessReplica(v *catalog.Volume, p catalog.Place) (verdict, peer.FencedReplica, string) {
	return c.current.assessReplica(v, p)
}

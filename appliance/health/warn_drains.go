package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the rules for warnings about nodes and pools that are being drained, removed or replaced.

// draining returns a warning for each node or pool that is being drained or removed. The warning says how many replicas
// are left there, and what they wait for.
func draining(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		if _, isRemoved := f.State.RemovalOf(n.ID, ids.Pool{}); n.Draining || isRemoved {
			n.Draining = true // a node that is replaced is drained only when all its replicas have successors
			out = append(out, warning.Draining.About(warning.Node(n.Name), f.drain(n, ids.Pool{})))
			continue
		}
		for _, p := range n.Pools {
			if p.Draining {
				out = append(out, warning.Draining.About(f.subjectOf(p), f.drain(n, p.ID)))
			}
		}
	}
	for _, r := range f.State.Removals {
		if _, isThere := f.State.Nodes[r.Node].PoolWithID(r.Pool); !r.Pool.IsZero() && !isThere {
			at := catalog.Place{Node: r.Node, Pool: r.Pool}
			out = append(out, warning.Draining.About(warning.Pool(r.Path, f.NodeName(r.Node)), warning.Drain{
				Finishes: true, IsGone: true, HeldUp: f.RemovalObstacles[at], IsReplaced: r.Replace,
				Percent: f.DrainProgress[at]}))
		}
	}
	return out
}

// drain returns the arguments of the warning Draining: how many replicas still have to leave node n, and what blocks
// them. If the parameter pool is not zero, only the replicas in that pool are checked for a destination with space.
// Volumes in the trash are listed in Drain.Trash until the leader opens them in order to move them.
func (f Facts) drain(n Node, pool ids.Pool) (d warning.Drain) {
	mustLeave := func(r catalog.Place) bool {
		p, _ := f.On(r)
		return r.Node == n.ID && (n.Draining || p.Draining)
	}
	for v := range f.State.EachVolume() {
		i := slices.IndexFunc(v.Replicas, mustLeave)
		if i < 0 {
			continue
		}
		d.Left++
		if (pool.IsZero() || v.Replicas[i].Pool == pool) && f.hasNowhereToGo(v, v.Replicas[i]) {
			d.NoSpace, d.Largest = append(d.NoSpace, v.Name), max(d.Largest, f.Used.CopySize(f.State, v).Full)
		}
	}
	for _, t := range f.State.Trash {
		if slices.ContainsFunc(t.Volume.Replicas, mustLeave) {
			d.Trash = append(d.Trash, t.Volume.Name)
		}
	}
	slices.Sort(d.Trash)
	at := catalog.Place{Node: n.ID, Pool: pool}
	d.Percent = f.DrainProgress[at]
	if r, isOrdered := f.State.RemovalOf(n.ID, pool); isOrdered && !r.Keep {
		d.Finishes, d.IsReplaced, d.HeldUp = true, r.Replace || !r.By.IsZero(), f.RemovalObstacles[at]
		// The check above sees only the other nodes' free space, while the leader's removal plan knows further
		// destinations. So report a lack of space only if the plan is really blocked, and the admin has not named a
		// replacement pool or node.
		if len(d.HeldUp) == 0 || r.NewPath != "" || !r.By.IsZero() {
			d.NoSpace, d.Largest = nil, 0
		}
	}
	return d
}

// hasNowhereToGo tells whether a volume's replica has to stay where it is, because no other place has space for it.
func (f Facts) hasNowhereToGo(c catalog.Volume, at catalog.Place) bool {
	_, leaves := c.LeaveOf(at.Node) // a leaving replica already has a destination, or needs none
	return !leaves && !catalog.MovesOutOf(f.State.PoolMoves, c.ID, at.Pool) &&
		len(f.NodesWithSpace(Volume{ID: c.ID})) == 0
}

// rebuildsOn returns the id of a Draining warning for each pool of node n whose replacement is in its last stage: the
// old pool is already removed, and its replicas are being rebuilt.
func (f Facts) rebuildsOn(n ids.Node) (all []warning.ID) {
	for _, r := range f.State.Removals {
		if _, isThere := f.State.Nodes[n].PoolWithID(r.Pool); r.Node == n && r.Replace && !isThere {
			all = append(all, warning.Draining.ID(warning.Pool(r.Path, f.NodeName(n))))
		}
	}
	return all
}

// hasStandIn tells whether it is harmless that the replica of v on the node successor lacks data. Two conditions must
// hold. First, that replica is the destination of a move, and the old replica is still reachable, is in sync and has
// all snapshots. Second, the volume's replicas that take no part in a move are in sync.
func (f Facts) hasStandIn(v Volume, successor ids.Node) bool {
	leaving := f.State.Volumes[v.ID].Leaving
	for _, r := range v.Replicas {
		isSuccessor := slices.ContainsFunc(leaving, func(l catalog.LeavingReplica) bool { return l.For == r.Node })
		if r.Plan == Stays && !isSuccessor && !f.isGood(r) {
			return false
		}
	}
	return slices.ContainsFunc(leaving, func(l catalog.LeavingReplica) bool {
		old, has := v.replicaOn(l.Node)
		p, n := f.On(old.Place)
		return l.For == successor && has && old.State == InSync && old.Missed == 0 && p.Works() && n.State == Alive
	})
}

package rebalance

import (
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

const (
	// retryAfter is how long a move that has failed is left in the catalog before it is planned again.
	retryAfter = 10 * time.Minute
	// spaceFreeingDelay is how long the free space figures of a node's pools are not trusted after a move: the old pool
	// frees the space in the background.
	spaceFreeingDelay = 15 * time.Second
)

// Planner decides which replicas move between pools. Between calls it remembers when moves have failed, and when each
// node last had a move. Its zero value is ready.
type Planner struct {
	failed map[uint64]time.Time   // since when each move is known to have failed, by PoolMove.Since
	busy   map[ids.Node]time.Time // when each node last had a move
}

// Plan is what the leader is to do now.
type Plan struct {
	Commands []catalog.Body // to be proposed, each by itself
	// CrossNode is a replica that has to go to another node, because its own has no pool of the volume's class; nil:
	// none.
	CrossNode *CrossNodeMove
}

// CrossNodeMove names a replica that has to move to another node, by its volume and its present node.
type CrossNodeMove struct {
	Volume ids.Volume
	Node   ids.Node
}

// VolumesToMeasure returns the volumes whose current space usage Decide needs. In most clusters there are none.
func VolumesToMeasure(c capacity.Cluster) (out []catalog.Volume) {
	var view *catalog.View
	for _, p := range c.Pools {
		if hasMove(c.State, p.Node) || !mayNeedMove(c, p) {
			continue
		}
		if view == nil {
			view = c.State.View()
		}
		for _, v := range slices.Concat(view.Families(p.ID)...) {
			out = append(out, *v)
		}
	}
	return out
}

// mayNeedMove reports whether a replica may have to leave a pool for another one of its node, as far as the catalog and
// the free space tell.
func mayNeedMove(c capacity.Cluster, from capacity.Pool) bool {
	return slices.ContainsFunc(siblingTargets(c, from), func(to capacity.Pool) bool {
		class := c.State.ClassOf(to.ID)
		if class == c.State.ClassOf(from.ID) {
			return isAboveHighWatermark(from) && percentFull(to, 0) < maxTargetFill
		}
		for _, v := range c.State.Volumes {
			if class != "" && v.Class == class && v.HasReplicaIn(from.ID) {
				return true
			}
		}
		return false
	})
}

// Decide returns the moves of replicas that the leader should begin or cancel now. It plans one move per node at a
// time, and none on a node where a move that an admin has requested is pending.
func (p *Planner) Decide(c capacity.Cluster) (plan Plan) {
	st := c.State
	plan.Commands = p.cancelObsoleteMoves(c)
	view := st.View()
	for _, n := range st.NodesByName() {
		if hasMove(st, n.ID) {
			p.busy[n.ID] = c.Now
			continue
		}
		if n.Draining || st.InMaintenance(n.ID) {
			continue
		}
		m, found := catalog.MoveToPool{}, false
		if c.Now.Sub(p.busy[n.ID]) >= spaceFreeingDelay {
			m, found = moveForFreeSpace(c, view, n.ID)
		}
		if !found {
			m, found = moveForClass(c, view, n.ID)
		}
		if found {
			plan.Commands = append(plan.Commands, m)
		}
	}
	plan.CrossNode = moveToOtherNode(c)
	return plan
}

// cancelObsoleteMoves cancels the planner's own moves that have failed some time ago, or whose reason is gone.
func (p *Planner) cancelObsoleteMoves(c capacity.Cluster) (out []catalog.Body) {
	st := c.State
	if p.failed == nil {
		p.failed, p.busy = map[uint64]time.Time{}, map[ids.Node]time.Time{}
	}
	maps.DeleteFunc(p.failed, func(since uint64, _ time.Time) bool {
		return !slices.ContainsFunc(st.PoolMoves, func(m catalog.PoolMove) bool { return m.Since == since })
	})
	for _, m := range st.PoolMoves {
		if m.Cancelled || m.Why != catalog.WhyClass && m.Why != catalog.WhyFull {
			continue
		}
		if _, isKnown := p.failed[m.Since]; m.Failed != "" && !isKnown {
			p.failed[m.Since] = c.Now
		}
		v, isUsed := st.Volumes[m.Volume]
		isVain := !v.AllowsClass(st.ClassOf(m.To)) || m.Why == catalog.WhyClass && (!isUsed || v.Class == "")
		if isVain || m.Failed != "" && c.Now.Sub(p.failed[m.Since]) >= retryAfter {
			out = append(out, catalog.CancelPoolMove{Volume: m.Volume, From: m.From})
		}
	}
	return out
}

// hasMove reports whether a pool move is pending or running on a node.
func hasMove(st *catalog.State, n ids.Node) bool {
	return slices.ContainsFunc(st.PoolMoves, func(m catalog.PoolMove) bool {
		isFrom := func(p catalog.Pool) bool { return p.ID == m.From }
		return m.IsWanted() && slices.ContainsFunc(st.Nodes[n].Pools, isFrom)
	})
}

// hasFailed reports whether the catalog records a failed move of one of these volumes between the two given pools.
func hasFailed(view *catalog.View, from, to ids.Pool, volumes []*catalog.Volume) bool {
	return slices.ContainsFunc(view.PoolMoves, func(m catalog.PoolMove) bool {
		return m.Failed != "" && m.From == from && m.To == to &&
			slices.ContainsFunc(volumes, func(v *catalog.Volume) bool { return v.ID == m.Volume })
	})
}

// siblingTargets returns the other pools of the same node to which replicas may move out of the given pool. Encrypted
// ones come first, and among equals the emptiest.
func siblingTargets(c capacity.Cluster, from capacity.Pool) []capacity.Pool {
	return targetPools(c, from.Node, from.ID)
}

// targetPools returns the pools of a node to which a replica may move out of a pool. Encrypted ones come first, and
// among equals the emptiest.
func targetPools(c capacity.Cluster, n ids.Node, from ids.Pool) []capacity.Pool {
	rule := placement.EncryptionRule{Unencrypted: c.State.UnencryptedPools(), From: from}
	all := slices.DeleteFunc(usablePools(c, n), func(p capacity.Pool) bool {
		return p.ID == from ||
			rule.Forbids(p.ID)
	})
	slices.SortStableFunc(all, func(a, b capacity.Pool) int { return rule.Compare(a.ID, b.ID) })
	return all
}

// usablePools returns the pools of a node that work and are not being emptied, the emptiest first.
func usablePools(c capacity.Cluster, n ids.Node) (out []capacity.Pool) {
	for _, x := range c.State.Nodes[n].Pools {
		i := slices.IndexFunc(c.Pools, func(p capacity.Pool) bool { return p.ID == x.ID })
		if i >= 0 && !x.Draining && c.Pools[i].Size > 0 && c.Pools[i].Free >= 0 {
			out = append(out, c.Pools[i])
		}
	}
	slices.SortStableFunc(out, func(a, b capacity.Pool) int { return int(percentFull(a, 0) - percentFull(b, 0)) })
	return out
}

// percentFull returns how full, in percent, a pool would be if its usage changed by the number of bytes in the
// parameter more.
func percentFull(p capacity.Pool, more int64) int64 {
	return int64(100 * float64(p.Size-p.Free+more) / float64(p.Size))
}

// bytesUsed returns how many bytes the replicas of some volumes use in a pool. For a clone, that includes the data of
// its parent volumes in the same pool.
func bytesUsed(c capacity.Cluster, pool ids.Pool, volumes []*catalog.Volume) (bytes int64, isKnown bool) {
	counted := map[ids.Volume]bool{}
	for _, v := range volumes {
		if _, isKnown := c.Used.At(v.ID, pool); !isKnown {
			return 0, false
		}
		for id := v.ID; !counted[id]; {
			t, _ := c.Used.At(id, pool)
			bytes, counted[id] = bytes+t.Data+t.Undo, true
			if source := c.State.Volumes[id].Source; source != nil {
				id = source.Volume
			}
		}
	}
	return bytes, true
}

// MayApply is a cheap pre-check that uses only the catalog. If it is false, no replica has to move, and the leader need
// not ask the nodes for their pools.
func MayApply(st *catalog.State) bool {
	for _, n := range st.Nodes {
		if len(n.Pools) > 1 {
			return true
		}
	}
	for _, v := range st.Volumes {
		if len(st.ReplicasOutsideClass(v)) > 0 {
			return true
		}
	}
	return false
}

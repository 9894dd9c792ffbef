package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// After a SealMove a node has two equal copies of each volume of the move, and executes no command on either. The
// catalog says which one is the replica. The other is called the second copy. It is the copy in the old pool if
// SwitchPool was applied, and the copy in the new pool if SwitchPool never will be. The node is first told to ignore
// the second copy (Supersede), which takes no time, and then to delete it.

// secondCopies is what the leader has done about the second copies on a node in its present session.
type secondCopies struct {
	superseded  map[replicaKey]bool // the second copies that the node has agreed to ignore
	superseding retryTask           // the command Supersede
	deleting    retryTask           // the command Delete
}

// isSecondCopy tells whether the place q holds a second copy of a volume: the surplus copy that a move between two
// pools of a node leaves behind.
func (c *Core) isSecondCopy(tv *catalog.Volume, q catalog.Place) bool {
	inMove := func(w catalog.PoolMove) bool { return w.From == q.Pool || w.To == q.Pool }
	if tv == nil || tv.Foreign || !slices.ContainsFunc(c.view.PoolMoves, inMove) {
		return false
	}
	p := placeOf(tv, q.Node)
	second, isFound := c.current.replicaAt(q, tv.ID)
	if p == q || p.Pool.IsZero() || !isFound || slices.Contains(tv.Retired, q) || c.isMisplaced(tv, p) {
		return false
	}
	return second.Foreign || tv.Owns(p.Pool, second.Spec.Lineage) || c.current.sameLineage(p, tv.ID, second)
}

// sameLineage tells whether the replica of a volume at a place has the lineage of another replica.
func (f *fence) sameLineage(p catalog.Place, v ids.Volume, other peer.FencedReplica) bool {
	rep, isFound := f.replicaAt(p, v)
	return isFound && rep.Spec.Lineage == other.Spec.Lineage
}

// secondCopiesIn finds the second copies in a pool that may be deleted, and returns their volumes.
func (c *Core) secondCopiesIn(q catalog.Place) (out []*catalog.Volume) {
	pl := c.fencedPool(q)
	if pl == nil {
		return nil
	}
	for _, id := range pl.order {
		tv := c.anyVolume(id)
		if c.isSecondCopy(tv, q) && !c.isSwitching(id) && c.isSecondCopyUnneeded(tv, q.Node) {
			out = append(out, tv)
		}
	}
	return out
}

// isSecondCopyUnneeded tells whether the second copy of a volume on a node can be deleted safely. If the listed replica
// on that node is corrupt, the second copy may be the last intact data. It is then kept until the volume is served by
// other members.
func (c *Core) isSecondCopyUnneeded(tv *catalog.Volume, n ids.Node) bool {
	rep, isFound := c.current.replicaAt(placeOf(tv, n), tv.ID)
	v := c.current.vols[tv.ID]
	return isFound && (!rep.Foreign || !hasPlaceOn(tv.InSync, n) && (v == nil || v.stage == open))
}

// awaitsSupersede tells whether the node of a member still refuses commands because it has a second copy. A node that
// has failed to answer Supersede is not waited for.
func (c *Core) awaitsSupersede(tv *catalog.Volume) bool {
	if len(c.view.PoolMoves) == 0 {
		return false
	}
	for _, p := range tv.InSync {
		n := c.current.nodes[p.Node]
		if n == nil || n.secondCopies.superseding.pause != (backoff{}) {
			continue
		}
		for _, id := range n.listed {
			q := catalog.Place{Node: n.id, Pool: id}
			if c.isSecondCopy(tv, q) && !n.secondCopies.superseded[replicaKey{tv.ID, q}] {
				return true
			}
		}
	}
	return false
}

// dropSecondCopies removes the surplus copies that moves between pools have left behind. It first tells each node to
// ignore them, and then deletes them, one at a time per node.
func (c *Core) dropSecondCopies() {
	for _, n := range c.current.order {
		for _, id := range n.listed {
			q := catalog.Place{Node: n.id, Pool: id}
			all := c.secondCopiesIn(q)
			c.supersede(n, q, all)
			c.deleteSecondCopy(n, q, all)
		}
	}
}

// supersede tells a node to ignore the second copies (left by a move between pools) in the pool q. A Supersede command
// names a single pair of pools, so one call covers only volumes whose valid replicas share one pool.
func (c *Core) supersede(n *node, q catalog.Place, all []*catalog.Volume) {
	m := &peer.Move{From: q.Pool}
	for _, tv := range all {
		to := placeOf(tv, n.id).Pool
		if !n.secondCopies.superseded[replicaKey{tv.ID, q}] && (m.To.IsZero() || m.To == to) {
			m.To, m.Volumes = to, append(m.Volumes, tv.ID)
		}
	}
	s := n.secondCopies
	if len(m.Volumes) == 0 || !s.superseding.due(c.now, c.current.poolMoves.dueBy) {
		return
	}
	c.sendAttempt(&s.superseding, q, peer.Command{Kind: peer.Supersede, Move: m}, func(ev CommandDone) {
		for _, v := range m.Volumes {
			s.superseded[replicaKey{v, q}] = ev.Err == nil
		}
		c.recheckAll()
	})
}

// deleteSecondCopy deletes one of the second copies in a pool. It skips a volume that is still being reopened, because
// the reopening would have to wait for the deletion. The copies of clones are deleted before those of their parents;
// otherwise the pool would briefly have to retain the parent's copy for the clones.
func (c *Core) deleteSecondCopy(n *node, q catalog.Place, all []*catalog.Volume) {
	s := n.secondCopies
	isDue := func(tv *catalog.Volume) bool {
		v := c.current.vols[tv.ID]
		return (v == nil || v.stage != closing) && (s.superseded[replicaKey{tv.ID, q}] ||
			s.superseding.pause != backoff{})
	}
	isRead := func(tv *catalog.Volume) bool {
		return slices.ContainsFunc(all, func(x *catalog.Volume) bool {
			return x.Source != nil && x.Source.Volume == tv.ID
		})
	}
	i := slices.IndexFunc(all, func(tv *catalog.Volume) bool { return isDue(tv) && !isRead(tv) })
	if i < 0 || !s.deleting.due(c.now, c.current.poolMoves.dueBy) {
		return
	}
	key := replicaKey{all[i].ID, q}
	c.eraseAttempt(&s.deleting, surplusAt(q, key.volume), func(ev CommandDone) {
		if ev.Err == nil {
			delete(s.superseded, key)
		}
		c.current.poolMoves.dueNow()
	})
}

// endPoolMoves removes a move from the catalog once it is finished and has left no second copy.
func (c *Core) endPoolMoves() {
	p := &c.current.poolMoves
	i := slices.IndexFunc(c.view.PoolMoves, c.isPoolMoveOver)
	if i >= 0 && p.ending.due(c.now, p.dueBy) {
		c.proposeAttempt(&p.ending, catalog.EndPoolMove{Epoch: c.current.epoch, Since: c.view.PoolMoves[i].Since},
			func(Decided) { p.dueNow() })
	}
}

// isPoolMoveOver tells whether the catalog's entry for a move between pools can be deleted: the move is finished or
// cancelled, and has left no second copy in either pool. The result is also true if one of the pools was removed.
func (c *Core) isPoolMoveOver(w catalog.PoolMove) bool {
	if slices.ContainsFunc(c.current.poolMoves.active, func(m *poolMove) bool { return m.Since == w.Since }) {
		return false
	}
	n := c.current.nodes[c.nodeWith(w.From)]
	if n == nil || c.nodeWith(w.To) != n.id { // a pool was removed
		return true
	}
	isClean := func(id ids.Pool) bool {
		q := catalog.Place{Node: n.id, Pool: id}
		pl := c.fencedPool(q)
		return pl != nil && !slices.ContainsFunc(pl.order, func(v ids.Volume) bool {
			return c.isSecondCopy(c.anyVolume(v), q)
		})
	}
	return (w.Cancelled || len(c.view.MovingWith(w)) == 0) && n.lastAnswered > n.sealed && isClean(w.From) &&
		isClean(w.To)
}

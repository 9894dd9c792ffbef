package controller

import (
	"maps"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file removes a node from the cluster. The catalog protects live data: it rejects the removal if the node has a
// replica in sync. The leader protects snapshots, because some may exist only on that node. It checks for such
// snapshots before the catalog command that removes the node is proposed. Until this command is decided, the node gets
// no new replica. Nor does the node count as holding a copy of a snapshot, when the leader checks whether another
// replica may be removed (DESIGN.md, "Changing the places").

// removeNode answers whether a node can be removed from the cluster now. If so, the node counts as being removed
// until the NodeRemoved event.
func (c *Core) removeNode(ev RemoveNode) {
	err := c.snapshots.mayRemoveNode(ev.Node)
	if err == nil {
		c.removing[ev.Node]++
	}
	c.emit(Reply{Request: ev.Request, Err: err})
}

// nodeRemoved is called when the command that removes a node has ended. If its outcome is unknown, it may still be
// applied, and the node continues to count as being removed until a later proposal is decided. removeUnfenced makes
// such a proposal.
func (c *Core) nodeRemoved(ev NodeRemoved) {
	if c.removing[ev.Node]--; c.removing[ev.Node] == 0 {
		delete(c.removing, ev.Node)
	}
	if !ev.Decided {
		c.maybeRemoved[ev.Node] = c.lastID
	}
	c.recheckAll()
}

// settleNodeRemovals is called when the proposal with the given id is decided. Raft decides in order, so the view now
// shows the outcome of each removal that had ended before this proposal was made. A removal that ended later may follow
// the proposal in Raft's log.
func (c *Core) settleNodeRemovals(proposal uint64) {
	maps.DeleteFunc(c.maybeRemoved, func(_ ids.Node, lastID uint64) bool { return lastID < proposal })
}

// isRemoving tells whether a node is being removed from the cluster.
func (c *Core) isRemoving(n ids.Node) bool {
	_, isUndecided := c.maybeRemoved[n]
	return isUndecided || c.removing[n] > 0
}

// isGivenUp tells whether a pool is being drained, or its node is being removed.
func (c *Core) isGivenUp(p catalog.Place) bool { return c.isPoolDraining(p) || c.isRemoving(p.Node) }

// refusesNewReplicas tells whether the leader may not choose a pool for a new replica, because it is given up, or its
// node is in maintenance.
func (c *Core) refusesNewReplicas(p catalog.Place) bool {
	return c.isGivenUp(p) || c.nodeView(p.Node).Maintenance
}

// RemoveNode calls the function remove, which removes a node from the cluster. But if the node has the only copy of
// some snapshots, RemoveNode returns an ErrOnlyCopy with their names, and does not call remove. A node that has been
// out of reach for so long that it counts as lost can be removed all the same. The function remove returns whether the
// outcome of the command is known; if not, the command may still take effect.
func (r *Controller) RemoveNode(n ids.Node, remove func() (decided bool, err error)) error {
	_, err := r.submitRequest(r.ctx, func(id uint64) Event { return RemoveNode{Request: id, Node: n} })
	if err != nil {
		return err
	}
	decided := false
	defer func() { r.step(NodeRemoved{Node: n, Decided: decided}) }()
	decided, err = remove()
	return err
}

package replace

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// scope is what an operation applies to: a whole node, or one pool of it.
type scope struct {
	node catalog.Node
	pool ids.Pool // zero: all pools of the node
}

// contains reports whether a place belongs to the scope.
func (s scope) contains(p catalog.Place) bool {
	return p.Node == s.node.ID && (s.pool.IsZero() || p.Pool == s.pool)
}

// hasReplicaOf reports whether a volume has a replica in the scope.
func (s scope) hasReplicaOf(v catalog.Volume) bool {
	return slices.ContainsFunc(v.Replicas, s.contains)
}

// isDrained reports whether the catalog keeps new replicas away from the scope, and moves the existing ones out.
func (s scope) isDrained(st *catalog.State) bool {
	n := st.Nodes[s.node.ID]
	return s.pool.IsZero() && n.Draining || slices.ContainsFunc(n.Pools, func(p catalog.Pool) bool {
		return p.ID == s.pool && p.Draining
	})
}

// decommission describes the node or pool that is taken out of service, and has the facts and permissions that the
// plans need.
type decommission struct {
	scope
	// The field by is the successor: the node that replaces the decommissioned one, or zero if there is no such node.
	// The successor takes over each replica, unless it already has a replica of the same volume.
	by ids.Node
	// withinNode says that another pool of the same node replaces the pool, and takes over all its replicas.
	withinNode bool
	// takesTrash says that the replacing node or pool has space for the volumes in the trash, too.
	takesTrash bool

	space            []controller.Space // the free space of pools that answer and work
	pools            []capacity.Pool    // the same pools, for advice
	used             capacity.Used      // what replicas take; it may be empty
	overSubscription float64            // as in health.Facts
	controllerStatus controller.Status  // what the controller knows of the nodes
	broken           map[ids.Pool]bool  // pools that do not work or whose nodes are dead; a slow answer is no reason
	isOffline        bool               // the node is dead; its replicas are of use again when it comes back
	dropNow          bool               // an admin lets good replicas be dropped before they are replaced
	purge            bool               // an admin has allowed to purge deleted volumes whose last copy cannot be saved
	autoReplaces     bool               // the controller makes missing replicas by itself (timeouts.replace_after)
	// poolClass is the class that the pool classedPool is about to get, if any.
	poolClass   string
	classedPool ids.Pool
	// unplaced has the volumes for which the other nodes have no space left (withDrainPlan).
	unplaced map[ids.Volume]placement.Prediction
	// consent has what an earlier call has given up. A call notes there what it gives up itself. It may be nil.
	consent *catalog.RemovalConsent
	// losses is set only for a step that ends in the removal of the node or the pool.
	losses losses
	// isLastCall means that the client might not call again. Steps that need the admin's consent are then taken now,
	// and not postponed to a later call.
	isLastCall bool
	// mayRetire returns an error if a volume's replica on the node must not be dropped now, for example because a
	// snapshot would be lost (Controller.MayRetire).
	mayRetire func(ids.Volume) error
}

// hasWorkingReplica reports whether a volume has a replica in the scope (the node or pool that is decommissioned) whose
// pool works.
func (g decommission) hasWorkingReplica(v catalog.Volume) bool {
	return slices.ContainsFunc(v.Replicas, func(p catalog.Place) bool { return g.contains(p) && !g.broken[p.Pool] })
}

// countOtherReplicas counts a volume's in-sync replicas that are outside the decommissioned node or pool, and are not
// leaving. The result sound counts those of them whose pools work.
func (g decommission) countOtherReplicas(v catalog.Volume) (all, sound int) {
	for _, p := range v.InSync {
		if !g.contains(p) && !v.Leaves(p.Node) {
			all++
			if !g.broken[p.Pool] {
				sound++
			}
		}
	}
	return all, sound
}

// describeCopySize formats the space that a new replica of a volume needs. It never says "0.0 GiB".
func (g decommission) describeCopySize(st *catalog.State, v catalog.Volume) string {
	return humanize.GiB(max(g.used.CopySize(st, v).Full, 100<<20))
}

// goesToSuccessor reports whether the node that replaces the scope takes over the replica of a volume.
func (g decommission) goesToSuccessor(v catalog.Volume) bool {
	return !g.by.IsZero() && !catalog.HasNode(v.Replicas, g.by)
}

// MayDropReplica returns an error if the replica on node n works, and all other good replicas of the volume are
// unreachable. Dropping it would make the volume unavailable. The parameter broken lists the pools that do not work.
func MayDropReplica(v catalog.Volume, n catalog.Node, broken map[ids.Pool]bool) error {
	return decommission{node: n, broken: broken}.mayDropReplica(v)
}

func (g decommission) mayDropReplica(v catalog.Volume) error {
	if all, sound := g.countOtherReplicas(v); !g.hasWorkingReplica(v) || all == 0 || sound > 0 {
		return nil // if no other replica is good, the controller refuses
	}
	return api.Errorf(api.ErrConflict, "start the nodes and fix the pools that are offline; pmsapp volume show "+
		v.Argument()+" shows which",
		"only the replica of %s on %s can be reached now: hosts would wait without it", v.Name, g.node.Name)
}

// lastReplicaError returns the error for a volume whose last good replica would be dropped. If the volume has other
// replicas, the hint says how these become good again. Nobody should delete a volume because a node is off.
func (g decommission) lastReplicaError(st *catalog.State, v catalog.Volume) error {
	var away, coming []string
	for _, p := range v.Replicas {
		switch {
		case g.contains(p) || v.Leaves(p.Node):
		case g.broken[p.Pool]:
			away = append(away, st.Nodes[p.Node].Name)
		default:
			coming = append(coming, st.Nodes[p.Node].Name)
		}
	}
	why := api.Errorf(api.ErrConflict, "", "the last good replica of %s is there, and no other node has space for it",
		v.Name)
	statusHint := "; pmsapp volume show " + v.Argument() + " shows how far it is"
	switch {
	case len(away) > 0:
		why.Hint = fmt.Sprintf("start %s first, or fix its pool, and wait until the replica there is in sync",
			humanize.Listed(away, "or")) + statusHint
	case len(coming) > 0:
		why.Hint = fmt.Sprintf("wait until the replica on %s is in sync", humanize.Listed(coming, "or")) + statusHint
	case v.Hidden != nil:
		why.Hint = fmt.Sprintf("%s; or flatten what needs it (%s), and then: pmsapp volume purge %s",
			g.addDiskElsewhereHint(st, v), humanize.Names(cloneNamesOf(st, v.ID)), v.ID)
	default:
		why.Hint = g.addDiskElsewhereHint(st, v) + "; if nobody needs the volume any more: pmsapp volume delete " +
			v.Name
	}
	return why
}

// unreadableError returns the error for a volume whose last good replica is in a pool that does not work.
func unreadableError(v catalog.Volume) error {
	hint := fmt.Sprintf("give the data up (pmsapp volume force-unexport %[1]s, if it is exported, and "+
		"pmsapp volume delete %[1]s --purge --yes)", v.Name)
	if v.Hidden != nil {
		hint = fmt.Sprintf("give the data up (pmsapp volume purge %s --flatten)", v.ID)
	}
	if len(v.Replicas) > 1 {
		hint = fmt.Sprintf("go on with an older copy (pmsapp volume force %s) or %s", v.Argument(), hint)
	}
	return api.Errorf(api.ErrConflict, "if the disk never works again, "+hint,
		"the last good replica of %s is there, and nobody can read it now", v.Name)
}

// movesWithinNode reports whether the controller moves a volume's replica to another pool of the same node. A node can
// have only one replica of a volume, so the old replica is dropped before the new one is built. That is allowed only if
// two other good replicas exist in the meantime.
func (g decommission) movesWithinNode(st *catalog.State, v catalog.Volume, sound int) bool {
	return sound >= 2 && g.hasSpaceInSiblingPool(st, v)
}

// hasSpaceInSiblingPool reports whether the controller rebuilds a volume's replica in another pool of the same node,
// after it has left the pool that is decommissioned.
func (g decommission) hasSpaceInSiblingPool(st *catalog.State, v catalog.Volume) bool {
	if !g.autoReplaces || g.pool.IsZero() || v.Wanted == 0 {
		return false
	}

	goal := g.moveOut(st, &v)
	goal.Nodes, goal.MayStay = []ids.Node{g.node.ID}, true

	return len(g.planner(st).Predict(goal).Eligible) > 0
}

// isLeavingAlready reports whether a volume's replica on a node is already leaving.
func isLeavingAlready(v catalog.Volume, n ids.Node) bool {
	_, leaves := v.LeaveOf(n)
	return leaves
}

// cloneNamesOf returns the names of the clones that share data of a volume.
func cloneNamesOf(st *catalog.State, v ids.Volume) (names []string) {
	for _, list := range st.Clones() {
		for _, c := range list {
			if c.Source.Volume == v {
				names = append(names, c.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

func volumeNames(all []catalog.Volume) (names []string) {
	for _, v := range all {
		names = append(names, v.Name)
	}
	return names
}

// appendNodeNames adds the names of nodes to a list, unless it has them already.
func appendNodeNames(list []string, st *catalog.State, nodes []ids.Node) []string {
	for _, n := range nodes {
		if name := st.Nodes[n].Name; !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

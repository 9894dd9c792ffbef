package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file predicts the effect of removing a node or a replica, so that the admin can be asked for confirmation. It
// judges by the same rules as the headline (WhatIfCluster).

// Effect describes the redundancy that is left after a command removes replicas or a vote.
type Effect struct {
	// Text describes the effect in full sentences. It is empty if the removal needs no confirmation.
	Text string
	// Locks is the part of Text that says how encrypted disks are unlocked after the removal. It is empty if the
	// removal does not change how they are unlocked.
	Locks string
	// Copies maps each volume that loses a replica to the number of its good, reachable replicas after the removal.
	Copies            map[string]int
	Votes, VotesAlive int                    // the number of voters after the removal, and of the reachable ones
	Deaths            []whatif.FailureImpact // the nodes whose death would stop I/O after the removal
	Losses            []whatif.PathLoss      // the hosts that depend on one node's address; only for WithoutNode
}

// effectOfRemoval returns the Effect of a change in which each of the volumes loses a replica. The parameter named
// after is the cluster as it would be with that change.
func effectOfRemoval(after whatif.Cluster, volumes []Volume) Effect {
	e := Effect{Copies: map[string]int{}, Deaths: after.FailureImpacts()}
	e.Votes, e.VotesAlive = after.Votes()
	copies := after.Evaluate().Copies
	for _, v := range volumes {
		e.Copies[v.Name] = copies[v.Name]
	}
	return e
}

// volumesOn returns the volumes that have a replica on a node. If pool is not zero, only replicas in that pool count.
func (f Facts) volumesOn(node ids.Node, pool ids.Pool) []Volume {
	return slices.DeleteFunc(slices.Clone(f.Volumes), func(v Volume) bool {
		r, has := v.replicaOn(node)
		return !has || !pool.IsZero() && r.Pool != pool
	})
}

// WithoutNode predicts the effect of removing a node: how many replicas remain of each volume that it stores, how many
// votes remain, and what would stop if another node then died. Effect.Text is never empty.
func (f Facts) WithoutNode(id ids.Node) Effect {
	node := f.NodeName(id)
	after := f.WhatIfCluster().AfterRemoval(node)
	e := effectOfRemoval(after, f.volumesOn(id, ids.Pool{}))
	e.Losses = whatif.LossesBeyond(e.Deaths, exceptFaultsOfNodes(after.PathLosses()))

	volumes := map[int][]string{}
	for _, name := range slices.Sorted(maps.Keys(e.Copies)) {
		volumes[e.Copies[name]] = append(volumes[e.Copies[name]], name)
	}
	var left []string
	for _, n := range slices.Sorted(maps.Keys(volumes)) {
		left = append(left, formatCopies(n)+" left of "+humanize.Names(volumes[n]))
	}
	votes := fmt.Sprintf("the cluster has %d votes", e.Votes)
	if e.Votes == 1 {
		votes = "the cluster has one vote"
	}
	if e.VotesAlive < e.Votes {
		votes += fmt.Sprintf(", of which %d can be reached", e.VotesAlive)
	}
	e.Text = fmt.Sprintf("Without %s, %s. %s", node, humanize.Listed(append(left, votes), "and"), f.risksWithout(id, e))
	even := warning.DescribeEvenVotes(e.Votes)
	if even != "" && e.VotesAlive == e.Votes {
		e.Text += " " + even
	}
	if e.Locks = f.unlockRisksWithout(node); e.Locks != "" {
		e.Text += " " + e.Locks
	}
	var served []string
	for _, v := range f.Volumes {
		if v.Server == id {
			served = append(served, v.Name)
		}
	}
	if len(served) > 0 {
		e.Text += fmt.Sprintf(" The leader serves %s then, which %s was to serve.", humanize.Names(served), node)
	}
	return e
}

// risksWithout says what would stop if another node died after the removal of the node with the given id.
func (f Facts) risksWithout(id ids.Node, e Effect) string {
	lost := cmp.Or(f.sharesLostWithout(id), f.describeLosses(e.Losses, ""))
	if text := ifAnyDies(e.Deaths, "", lost); text != "" {
		return text
	}
	if f.virtualAddressUnverified(id) {
		return "Any one node may die, and the others serve all volumes. But hosts may lose the virtual address then: " +
			"pmsapp status shows why."
	}
	return "Any one node may die, and nothing stops."
}

// sharesLostWithout predicts whether, after the removal of a node, the death of the leader would cut hosts off from
// their shares. If so, it returns the sentence with which the status would begin after the removal. If the node to be
// removed is the leader, each remaining storage node is checked as the next leader.
func (f Facts) sharesLostWithout(id ids.Node) string {
	left := slices.DeleteFunc(f.liveStorageNodes(), func(n Node) bool { return n.ID == id })
	for i := range left {
		left[i].Virtual = nil // virtualAddressUnverified covers the virtual address
	}
	for _, next := range left {
		if text := f.lostWithAnyLeader(next, left); text != "" && (next.ID == f.Leader || id == f.Leader) {
			return text
		}
	}
	return ""
}

// virtualAddressUnverified tells whether the virtual address might fail to move to a new leader. It ignores a fault
// that the given node (the parameter except) reports with that address.
func (f Facts) virtualAddressUnverified(except ids.Node) bool {
	portals := map[string]bool{}
	for _, n := range f.Nodes {
		if n.Virtual == nil {
			continue
		}
		if portals[n.Virtual.Portal] = true; n.Virtual.Fault != "" && n.ID != except {
			return true
		}
	}
	return len(portals) > 1 || f.Unbound
}

// WithoutReplica predicts the effect of removing a volume's replica from a node. Effect.Text is empty if at least two
// replicas remain, because the volume then still survives the death of one node. It is also empty if the removal will
// be refused anyway: the node has no replica of the volume, or its replica is the only reachable one.
func (f Facts) WithoutReplica(volume ids.Volume, id ids.Node) Effect {
	losing := slices.DeleteFunc(f.volumesOn(id, ids.Pool{}), func(v Volume) bool { return v.ID != volume })
	e := f.withoutReplicasOn(losing, id)
	if len(losing) > 0 && e.Copies[losing[0].Name] == 1 {
		e.Text = fmt.Sprintf("Without the replica on %s, %s left of %s. If the node that has it dies, hosts wait; if "+
			"its disk is lost, so is the data.", f.NodeName(id), formatCopies(1), losing[0].Name)
	}
	return e
}

// withoutReplicasOn returns the Effect of removing the replicas of the given volumes from a node.
func (f Facts) withoutReplicasOn(volumes []Volume, id ids.Node) Effect {
	node := f.NodeName(id)
	return effectOfRemoval(f.WhatIfCluster().WithoutReplicas(func(name string, r whatif.Replica) bool {
		return r.Node == node && slices.ContainsFunc(volumes, func(v Volume) bool { return v.Name == name })
	}), volumes)
}

// OnlyCopies names the volumes that have a replica on a node, but no good, reachable replica anywhere in the cluster.
// Such a replica cannot be moved off the node until its volume works again. If pool is not zero, only replicas in that
// pool count.
func (f Facts) OnlyCopies(node ids.Node, pool ids.Pool) (volumes []string) {
	copies := f.WhatIfCluster().Evaluate().Copies
	for _, v := range f.volumesOn(node, pool) {
		if copies[v.Name] == 0 {
			volumes = append(volumes, v.Name)
		}
	}
	return volumes
}

// formatCopies returns a number of copies with the matching verb, as in "one copy is" or "2 copies are".
func formatCopies(n int) string {
	switch n {
	case 0:
		return "no copy is"
	case 1:
		return "one copy is"
	}
	return fmt.Sprintf("%d copies are", n)
}

package health

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file finds the obstacles of Readiness that the command itself would cause: what stops without a node, and what
// hosts lose when another node leads.

// stopsWithout returns the obstacles that arise if node n goes offline: a lost quorum, or volumes whose only good
// replica is on n. Other nodes that have not answered the leader's latest queries are treated as dead, because gossip
// takes seconds to notice a death. If spareVote is set and the cluster has two voters, n is assumed to give up its vote
// first.
func (f Facts) stopsWithout(n Node, spareVote bool) []Obstacle {
	f.Nodes = slices.Clone(f.Nodes)
	for i, o := range f.Nodes {
		switch {
		case o.ID == n.ID:
			f.Nodes[i].Votes = o.Votes && !(spareVote && f.Votes == 2)
		case !o.Answers():
			f.Nodes[i].State = Dead
		}
	}
	return f.stopsIn(f.WhatIfCluster(), n)
}

// stopsIn words what stops in a cluster without the node n.
func (f Facts) stopsIn(now whatif.Cluster, n Node) []Obstacle {
	var silent []string
	for _, o := range now.Nodes {
		if o.Name != n.Name && (!o.Alive || o.Faulty) {
			silent = append(silent, o.Name)
		}
	}

	then := now.AfterFailure(n.Name)
	if then.Evaluate().Leaderless {
		return []Obstacle{f.quorumLossWithout(n, silent)}
	}
	stops := now.Stops(then)
	if len(stops) == 0 {
		return nil
	}
	return []Obstacle{onlyCopyOn(n.Name, stops)}
}

func onlyCopyOn(node string, volumes []string) Obstacle {
	return Obstacle{Kind: OnlyCopy, Node: node, Volumes: volumes,
		Text: fmt.Sprintf("%s has the only good copy of %s, whose hosts would wait", node, humanize.Names(volumes)),
		Todo: "pmsapp cluster wait ends when the other copies are in sync; a volume with one replica needs another: " +
			"pmsapp volume replica add " + humanize.Word(volumes[0])}
}

// stopsForHosts narrows the result of stopsIn to the volumes that some host may use. Those that are meant to have one
// replica get an obstacle of their own, which is acceptable, because waiting would not end it.
func (f Facts) stopsForHosts(stops []Obstacle) (all []Obstacle) {
	if len(stops) == 0 || stops[0].Kind != OnlyCopy {
		return stops
	}

	var degraded, single []string
	for _, name := range stops[0].Volumes {
		switch v := f.volumeNamed(name); {
		case !f.hasAccess(v):
		case v.Wanted <= 1 && len(v.Replicas) == 1:
			single = append(single, name)
		default:
			degraded = append(degraded, name)
		}
	}

	if len(degraded) > 0 {
		all = append(all, onlyCopyOn(stops[0].Node, degraded))
	}
	if len(single) > 0 {
		o := onlyCopyOn(stops[0].Node, single)
		o.IsAcceptable = true
		o.Todo = "to avoid that, add a replica: pmsapp volume replica add " + humanize.Word(single[0])
		all = append(all, o)
	}

	return all
}

// hasAccess tells whether any host may use a volume, or one of its snapshots.
func (f Facts) hasAccess(v Volume) bool {
	st := f.State
	_, isExported := st.Exports[v.ID]

	return isExported || len(st.Maps[v.ID]) > 0 || len(st.Shares[v.ID].Rules) > 0 ||
		slices.ContainsFunc(st.Snapshots[v.ID], func(x catalog.Snapshot) bool { return x.Export != nil })
}

// quorumLossWithout returns the obstacle that the cluster would lose its quorum without n. The parameter silent names
// the other nodes whose votes cannot be counted on.
func (f Facts) quorumLossWithout(n Node, silent []string) Obstacle {
	o := Obstacle{Kind: NoQuorum, Node: n.Name,
		Text: fmt.Sprintf("without %s there would be no quorum, and all I/O would pause", n.Name)}
	switch {
	case len(silent) > 0:
		o.Text += ": the cluster cannot count on " + humanize.Names(silent)
		o.Todo = "pmsapp status shows what is wrong; pmsapp cluster wait ends when all nodes are there"
	case len(f.Partitions) > 0:
		o.Text += ": " + f.describePartition()
		o.Todo = "repair the network first; pmsapp status names the links that are down"
	case f.StorageNodes() > 1:
		o.Todo = "add a witness: pmsapp join --witness"
	default:
		o.Todo = "join another storage node (pmsapp node token), or stop the guests and type pmsapp cluster shutdown"
	}
	return o
}

// successors returns the storage nodes that may become the next leader. An election can pick any of them. Set the
// parameter chosen for a hand-over, in which the leader picks its successor: nodes that are being drained or are in
// maintenance are then left out.
func (f Facts) successors(chosen bool) []Node {
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool {
		return n.ID == f.Leader || n.Role != Storage || chosen && (n.Draining || f.State.InMaintenance(n.ID))
	})
}

// successorObstacles finds what would go wrong if one of the successors took over from the leader.
func (f Facts) successorObstacles(leader Node, successors []Node) (all []Obstacle) {
	canLead := func(n Node) bool { return n.Answers() && n.Votes && !n.Faulty() && !n.stepsDown() }
	if !slices.ContainsFunc(successors, canLead) {
		o := Obstacle{Kind: NoSuccessor, Node: leader.Name, Text: "no other storage node could take over",
			Todo: "pmsapp status shows how the nodes are"}
		for _, n := range successors {
			if n.Answers() && n.stepsDown() {
				o.Text += fmt.Sprintf(", and %s steps down because of a fault in its network", n.Name)
			}
		}
		all = append(all, o)
	}
	all = append(all, f.oddSuccessors(slices.DeleteFunc(slices.Clone(successors),
		func(n Node) bool { return !canLead(n) }))...)
	all = append(all, f.oddLeader(leader)...)
	for _, next := range successors {
		all = append(all, f.addressObstacles(leader, next)...)
		if leader.Virtual != nil && leader.Virtual.Portal != "" && next.Role == Storage && next.Virtual == nil {
			all = append(all, Obstacle{Kind: AddressUnknown, Node: next.Name,
				Text: next.Name + " does not answer, so it is not known whether hosts would find their storage there",
				Todo: "pmsapp status shows how it is"})
		}
	}
	return all
}

// AddressObstacles returns an obstacle for each node that may lead after one of the steps, and at which hosts would not
// find their storage.
func (f Facts) AddressObstacles(steps ...whatif.Step) (all []Obstacle) {
	c := f.WhatIfCluster()
	leader, _ := f.Node(f.Leader)

	for _, s := range steps {
		next := c.NextServers(s)

		for i, n := range f.Nodes {
			if c.MovesLeader(s) && slices.Contains(next, c.Nodes[i]) {
				all = append(all, f.addressObstacles(leader, n)...)
			}
		}
	}

	return all
}

func (f Facts) addressObstacles(leader, next Node) []Obstacle {
	why := whyUnfitToLead(leader, next, len(f.State.Shares) > 0)
	if why == "" || (next.State != Alive && next.Virtual == nil) {
		return nil
	}

	return []Obstacle{{Kind: AddressLost, Node: leader.Name, Cause: why,
		Text: fmt.Sprintf("hosts would lose their storage if %s led: %s", next.Name, why),
		Todo: "fix that in pmsapp.toml, and restart the node that was changed"}}
}

// oddCatalogAdvice says what helps against an obstacle that a difference of the catalogs causes.
const oddCatalogAdvice = `pmsapp catalog compare shows where; see "The catalogs differ" in the manual`

// oddLeader returns an obstacle if the leader is odd. Only an admin may decide that another catalog is to serve.
func (f Facts) oddLeader(leader Node) []Obstacle {
	if !warning.HasOddCatalog(f.State, leader.ID) {
		return nil
	}

	return []Obstacle{{Kind: OddLeader, Node: leader.Name, Todo: oddCatalogAdvice,
		Text: "the catalog of the leader " + leader.Name + " differs from that of other nodes, so guests may get " +
			"other files or older data from its successor"}}
}

// oddSuccessors returns an obstacle if some nodes could take over, but all of them have another catalog.
func (f Facts) oddSuccessors(able []Node) []Obstacle {
	if len(able) == 0 || slices.ContainsFunc(able, func(n Node) bool { return !warning.HasOddCatalog(f.State, n.ID) }) {
		return nil
	}

	return []Obstacle{{Kind: OddSuccessor, Node: able[0].Name,
		Text: able[0].Name + " would have to lead, but its catalog differs from that of other nodes",
		Todo: oddCatalogAdvice}}
}

// wrongSuccessor returns an obstacle if a node should not be named as the next leader: it is a witness, or it would
// hand the leadership on at once because it is in maintenance or being drained. A drained node is accepted if all other
// live storage nodes are being drained too, because it then keeps the leadership.
func (f Facts) wrongSuccessor(next Node) []Obstacle {
	takesIt := func(n Node) bool { return n.ID != next.ID && n.Role == Storage && !n.Draining && n.State == Alive }
	o := Obstacle{Kind: WrongSuccessor, Node: next.Name}
	switch {
	case next.Role == Witness:
		o.Text = next.Name + " is a witness: it never serves"
		o.Todo = "name a storage node: pmsapp node list shows them"
	case next.Draining && slices.ContainsFunc(f.Nodes, takesIt):
		o.Text = next.Name + " is being drained, so it would hand the leadership on at once, and hosts would wait twice"
		o.Todo = fmt.Sprintf("pmsapp node drain %s --cancel ends that", next.Name)
	case f.State.InMaintenance(next.ID):
		o.Text = next.Name + " is in maintenance, so it would hand the leadership on at once"
		o.Todo = fmt.Sprintf("pmsapp node maintenance %s --end ends that", next.Name)
	default:
		return nil
	}
	return []Obstacle{o}
}

// Package whatif answers one question about a cluster: what happens if I do this now?
//
// A Cluster describes what is known at one moment. Its methods AfterFailure, AfterRemoval and WithoutReplicas return
// the Cluster that would exist after a change. Evaluate says for any Cluster which volumes work in it. So the rules for
// this are in one place. DESIGN.md says who reads them, and why they are right.
//
// The package has no clock and does no I/O.
package whatif

import "slices"

// Cluster has everything that decides whether hosts are served. Nodes and volumes are identified by their names.
type Cluster struct {
	Nodes   []Node
	Volumes []Volume
	Leader  string // empty: no node leads
	Paths   []Path
	// Partitioned has each pair of nodes between which no link works. They can reach each other only through a third
	// node that is alive.
	Partitioned [][2]string
	// Locks maps the name of each node with encrypted disks to what it needs to unlock them.
	Locks map[string]UnlockNeeds
}

// Node describes one node of the cluster.
type Node struct {
	Name   string
	Alive  bool
	Votes  bool // it has a vote in elections
	Serves bool // it can become the leader and serve volumes; a witness never can (invariant 19)
	// Room is its failure domain. Empty: it shares one with no other node.
	Room string

	Faulty       bool // its replicas work, but it can neither vote nor lead
	Yields       bool // it is drained or in maintenance, and leads only if no other node can
	LacksAddress bool // it could not take over the virtual address
	LacksNFS     bool // it does not serve shares, although the leader does
}

func (n Node) canVote() bool { return n.Alive && n.Votes && !n.Faulty }

// Volume is a volume with its replicas.
type Volume struct {
	Name     string
	Replicas []Replica
}

// Replica is the copy of a volume on one node.
type Replica struct {
	Node string
	// Good means that the replica is in the in-sync set, so that it has every acknowledged write, and that its pool
	// can be read.
	Good bool
	// Full means that its pool has no space for new data.
	Full bool
}

// Outcome says what works in a Cluster.
type Outcome struct {
	// Leaderless means that no node can lead, and so no volume is served: either the nodes that are alive are no
	// quorum, or none of these nodes can serve volumes.
	Leaderless bool
	// Stopped has the volumes that no node can serve, because no good replica is on a living node. If Leaderless is
	// set, these are all volumes.
	Stopped []string
	// Failing has the volumes that are served but cannot accept new data. A write needs space in the pools of all
	// in-sync replicas (invariant 16).
	Failing []string
	// Copies is the number of good replicas on living nodes, by volume.
	Copies map[string]int
}

// Evaluate returns what works in the cluster.
func (c Cluster) Evaluate() Outcome {
	out := Outcome{Leaderless: !c.canElect(), Copies: make(map[string]int, len(c.Volumes))}
	for _, v := range c.Volumes {
		full := false
		for _, r := range v.Replicas {
			if r.Good && c.isAlive(r.Node) {
				out.Copies[v.Name]++
				full = full || r.Full
			}
		}
		switch {
		case out.Leaderless || out.Copies[v.Name] == 0:
			out.Stopped = append(out.Stopped, v.Name)
		case full:
			out.Failing = append(out.Failing, v.Name)
		}
	}
	return out
}

// Votes returns the number of all votes, and of those that can be cast.
func (c Cluster) Votes() (all, alive int) {
	for _, n := range c.Nodes {
		if n.Votes {
			all++
			if n.canVote() {
				alive++
			}
		}
	}
	return all, alive
}

// canElect reports whether a living node that can serve volumes has links to a quorum of the voters.
func (c Cluster) canElect() bool {
	all, _ := c.Votes()
	return slices.ContainsFunc(c.Nodes, func(n Node) bool {
		votes := 0
		for _, o := range c.Nodes {
			if o.canVote() && !slices.Contains(c.Partitioned, [2]string{n.Name, o.Name}) &&
				!slices.Contains(c.Partitioned, [2]string{o.Name, n.Name}) {
				votes++
			}
		}
		return n.canVote() && n.Serves && votes > all/2
	})
}

func (c Cluster) isAlive(node string) bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Name == node && n.Alive })
}

// AfterFailure returns the cluster after a node has failed. The node keeps its vote and its replicas.
func (c Cluster) AfterFailure(node string) Cluster {
	c.Nodes = slices.Clone(c.Nodes)
	for i := range c.Nodes {
		c.Nodes[i].Alive = c.Nodes[i].Alive && c.Nodes[i].Name != node
	}
	return c
}

// AfterRemoval returns the cluster after a node was removed, together with its vote and its replicas.
func (c Cluster) AfterRemoval(node string) Cluster {
	c.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return n.Name == node })
	return c.WithoutReplicas(func(_ string, r Replica) bool { return r.Node == node })
}

// WithoutReplicas returns the cluster after all replicas were removed for which gone returns true.
func (c Cluster) WithoutReplicas(gone func(volume string, r Replica) bool) Cluster {
	c.Volumes = slices.Clone(c.Volumes)
	for i, v := range c.Volumes {
		c.Volumes[i].Replicas = slices.DeleteFunc(slices.Clone(v.Replicas), func(r Replica) bool {
			return gone(v.Name, r)
		})
	}
	return c
}

// FailureImpact says what stops if a node fails now.
type FailureImpact struct {
	Node       string
	Everything bool     // no volume is served until the node is back
	Volumes    []string // otherwise: the volumes that no other node can serve
}

// FailureImpacts returns the living nodes whose failure would stop something that works now, in the order of Nodes.
func (c Cluster) FailureImpacts() (all []FailureImpact) {
	now := c.Evaluate()
	for _, n := range c.Nodes {
		if !n.Alive {
			continue
		}
		then := c.AfterFailure(n.Name).Evaluate()
		d := FailureImpact{Node: n.Name, Everything: then.Leaderless}
		if !d.Everything {
			d.Volumes = added(then.Stopped, now.Stopped)
		}
		if d.Everything || len(d.Volumes) > 0 {
			all = append(all, d)
		}
	}
	return all
}

// SurvivesMoreThan tells whether the failure of some node would stop something in another cluster, but not in c.
func (c Cluster) SurvivesMoreThan(other Cluster) bool {
	return slices.ContainsFunc(other.FailureImpacts(), func(d FailureImpact) bool {
		now := c.AfterFailure(d.Node).Evaluate()

		return !now.Leaderless && (d.Everything || len(added(d.Volumes, now.Stopped)) > 0)
	})
}

// LosesSpareVote tells whether the cluster survives fewer failures with the votes that a replacement leaves. That
// happens if the successor is no new node. One that has just joined counts with the vote that it is going to get.
func (c Cluster) LosesSpareVote(node, successor string) bool {
	c.Volumes = nil // The successor gets the replicas.

	after := c.AfterRemoval(node)
	for i, n := range after.Nodes {
		if n.Name == successor {
			after.Nodes[i].Alive, after.Nodes[i].Votes = true, true
		}
	}

	return len(c.FailureImpacts()) == 0 && len(after.FailureImpacts()) > 0
}

// Stops returns the volumes that are served in c, but would not be served in the changed cluster that is passed as the
// parameter.
func (c Cluster) Stops(after Cluster) []string {
	return added(after.Evaluate().Stopped, c.Evaluate().Stopped)
}

// added returns the names that are in the first list but not in the second.
func added(then, now []string) (out []string) {
	isOld := make(map[string]bool, len(now))
	for _, v := range now {
		isOld[v] = true
	}

	for _, v := range then {
		if !isOld[v] {
			out = append(out, v)
		}
	}
	return out
}

package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// WhatIfCluster converts the facts for package whatif, by which all promises and refusals are decided.
func (f Facts) WhatIfCluster() whatif.Cluster {
	c := f.currentWhatIfCluster()
	c.Leader, c.Paths, c.Partitioned, c.Locks = f.NodeName(f.Leader), f.HostPaths, f.Partitions, f.unlockFacts()

	leader, _ := f.Node(f.Leader)

	for i, n := range f.Nodes {
		to := &c.Nodes[i]
		to.Faulty, to.Yields = n.Faulty() || n.IsSilent, n.Draining || f.State.InMaintenance(n.ID)
		to.LacksAddress, to.LacksNFS = whyUnfitToLead(leader, n, false) != "", leader.NFS != "" && n.NFS == ""
	}

	return c
}

// poolFacts tells package whatif which pools are in memory.
type poolFacts struct {
	whatif.NoFacts
	inMemory map[ids.Pool]bool
}

func (p poolFacts) IsInMemory(pool ids.Pool) bool { return p.inMemory[pool] }

// protection returns the model that counts durable copies.
func (f Facts) protection() whatif.Protection {
	facts := poolFacts{inMemory: map[ids.Pool]bool{}}
	for _, p := range f.Pools() {
		facts.inMemory[p.ID] = p.IsInMemory
	}

	return whatif.Protection{State: f.State, Facts: facts}
}

// currentWhatIfCluster converts the nodes and volumes for package whatif, to evaluate what works under the current
// leader. Unlike WhatIfCluster, it ignores faulty state directories, because they stop nothing until the next election.
func (f Facts) currentWhatIfCluster() (c whatif.Cluster) {
	for _, n := range f.Nodes {
		c.Nodes = append(c.Nodes, whatif.Node{Name: n.Name, Alive: n.State == Alive, Votes: n.Votes,
			Serves: n.Role == Storage, Room: n.Room})
	}
	for _, v := range f.Volumes {
		x := whatif.Volume{Name: v.Name}
		for _, r := range v.Replicas {
			// A replica in a pool that does not work is of no use, although it stays in the in-sync set while no host
			// writes.
			p, node := f.On(r.Place)
			x.Replicas = append(x.Replicas, whatif.Replica{Node: node.Name, Full: p.isFull(),
				Good: r.State == InSync && p.Works()})
		}
		c.Volumes = append(c.Volumes, x)
	}
	return c
}

// FaultyNodes names the nodes that are alive, but cannot lead or vote because their state directory is full, failing or
// gone.
func (f Facts) FaultyNodes() (names []string) {
	for _, n := range f.Nodes {
		if n.State == Alive && n.Faulty() {
			names = append(names, n.Name)
		}
	}
	return names
}

// OfflineVoters names the nodes that have a vote, and are not known to be alive.
func (f Facts) OfflineVoters() (names []string) {
	for _, n := range f.Nodes {
		if n.Votes && n.State != Alive {
			names = append(names, n.Name)
		}
	}
	return names
}

// poolsWith returns the pools that have a replica which matches the predicate, without duplicates.
func (f Facts) poolsWith(which func(Volume, Replica, Pool) bool) (pools []Pool) {
	for _, v := range f.Volumes {
		for _, r := range v.Replicas {
			p, _ := f.On(r.Place)
			if which(v, r, p) && !slices.ContainsFunc(pools, func(q Pool) bool { return q.ID == p.ID }) {
				pools = append(pools, p)
			}
		}
	}
	return pools
}

// describePartition says which nodes have no link to each other. It is empty if all have one.
func (f Facts) describePartition() string {
	var all []string
	for _, pair := range f.Partitions {
		all = append(all, "between "+pair[0]+" and "+pair[1])
	}
	if len(all) == 0 {
		return ""
	}
	return "no link works " + humanize.Listed(all, "or")
}

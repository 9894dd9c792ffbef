package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// catalogDiskState is an earlier state of a node's catalog disk.
type catalogDiskState struct {
	disk     *raftDisk
	epoch    peer.Epoch
	recorded map[ids.Pool]bool
}

func (n *node) saveDiskState() {
	n.earlierDisk = &catalogDiskState{n.disk.clone(), n.epoch, maps.Clone(n.recorded)}
}

// checkCatalogReverted asks the other nodes for up to 2 s which Raft term and index they have seen from this node's
// identity. Then it starts the node. If the catalog disk was lost or reverted to an earlier state, the node gets a new
// identity (invariant 9).
func (n *node) checkCatalogReverted() {
	id, proc := n.id(), n.proc
	answers := map[int]peerProgress{}
	var sent []entry // the most entries that a peer has returned
	done := false
	decide := func() {
		if done {
			return
		}
		done = true
		bad := n.disk.conf() == nil || n.poolsProveRevert(n.disk)
		for _, k := range answers {
			bad = bad || k.provesRevert(n.disk)
		}
		if !bad && n.recoverSentEntries(sent) {
			n.reverting = false
		}
		n.revertedCommit = 0
		switch {
		case bad && n.disk.conf() != nil && !n.reverting:
			n.c.fail("invariant 9: node %d gives up its identity, and its catalog is whole", n.host)
			return
		case !bad && n.reverting: // the node with the evidence was spared by all faults, so it must have answered
			n.c.fail("invariant 9: node %d votes with a catalog that was reverted", n.host)
			return
		}
		if bad {
			n.former = n.id()
			n.disk = &raftDisk{id: ids.Node(n.c.w.Rand.ID())}
			n.epoch, n.recorded, n.earlierDisk = 0, nil, nil
			n.c.trace(n.host, "node: its catalog was lost or reverted; it comes back under a new identity")
			n.c.stats["new identities"]++
		}
		n.launch()
	}
	tries := 0
	var ask func()
	ask = func() {
		if done {
			return
		}
		for _, o := range n.c.nodes {
			if o == n || o.proc == nil {
				continue
			}
			n.c.net.Datagram(n.host, o.host, o.proc, func() {
				if o.raft == nil {
					return
				}
				k, entries := o.raft.known[id], o.raft.sentEntries(n.disk)
				n.c.net.Datagram(o.host, n.host, proc, func() {
					answers[o.host] = k
					if len(entries) > len(sent) {
						sent = entries
					}
					if len(answers) == len(n.c.nodes)-1 {
						decide()
					}
				})
			})
		}
		if tries++; tries <= 10 {
			proc.After(200*time.Millisecond, ask)
		} else {
			decide()
		}
	}
	ask()
}

// poolsProveRevert tells whether a pool of the node proves that the catalog disk d was reverted: the pool has recorded
// a higher count of catalog writes than d has.
func (n *node) poolsProveRevert(d *raftDisk) bool {
	if n.c.isPlanted(BreakPoolsForget) {
		return false
	}
	if n.c.isPlanted(BreakPoolsEpoch) {
		return n.poolEpoch() > d.logEpoch(n.c)
	}
	return slices.ContainsFunc(n.pools, func(p *simPool) bool {
		return p.written.id == d.id && p.written.count > d.written
	})
}

// join asks the leader repeatedly to admit this node, as long as the node is not a voter.
func (n *node) join() {
	r := n.raft
	if n.c.isRemoved(n.id()) { // the process ends, and an admin makes the machine join again
		n.stop(false)
		n.c.w.After(time.Second, func() {
			if !n.proc.Alive() {
				n.start()
			}
		})
		return
	}
	if !r.isVoter(n.id()) {
		id, applied := n.id(), r.applied
		for _, o := range n.c.nodes {
			if o != n {
				n.c.net.Datagram(n.host, o.host, o.proc, func() {
					if o.raft != nil && o.raft.role == leader {
						o.admitNode(n, id, applied)
					}
				})
			}
		}
	}
	n.proc.After(300*time.Millisecond, n.join)
}

func hasNodeID(id ids.Node) func(catalog.NodeView) bool {
	return func(n catalog.NodeView) bool { return n.ID == id }
}

func (l *node) proposeNode(n *node, id ids.Node) {
	var pools []ids.Pool
	for _, p := range n.pools {
		pools = append(pools, p.id)
	}

	// A node may have given up an identity that the catalog never got.
	name, former := l.c.hostName(n.host), n.former
	if listed := formerIdentity(l.stateMachine.state, name); !former.IsZero() && !listed.IsZero() {
		former = listed
	}

	l.propose(nodeCommand(id, former, name, n.witness, pools), func(catalog.Result, error) {})
}

// maxVoterLag is how many entries a node may lack when it becomes a voter.
const maxVoterLag = 64

// admitNode is the leader's part of a join, as in package cluster. One step is taken with each call: the catalog gets
// the node, its former identity leaves Raft's configuration, the node becomes a non-voter, and finally a voter when it
// has caught up.
func (l *node) admitNode(n *node, id ids.Node, applied uint64) {
	r := l.raft
	conf := r.d.conf()
	if !slices.ContainsFunc(l.view().Nodes, hasNodeID(id)) {
		l.proposeNode(n, id)
		return
	}
	for i, p := range conf {
		if p.host == n.host && p.id != id {
			r.reconfigure(slices.Delete(slices.Clone(conf), i, i+1))
			return
		}
	}
	at := slices.IndexFunc(conf, func(p raftPeer) bool { return p.id == id })
	switch {
	case at < 0:
		r.reconfigure(append(slices.Clone(conf), raftPeer{id: id, host: n.host}))
	case !conf[at].voter && applied+maxVoterLag >= r.applied && applied > 0:
		next := slices.Clone(conf)
		next[at].voter = true
		if r.reconfigure(next) {
			l.c.trace(n.host, "raft: becomes a voter")
		}
	}
}

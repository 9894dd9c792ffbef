package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file has the rules for warnings about nodes and their machines.

// nodeWarnings applies the rules of this file.
func nodeWarnings(f Facts) []warning.Warning {
	return f.applyRules(twoVoters, noLeader, nodesOffline, stateDisks, clockSkew, powerFaults, loopsFailing)
}

func twoVoters(f Facts) []warning.Warning {
	if f.Votes != 2 {
		return nil
	}
	return singleWarning(warning.TwoVoters.About(warning.Cluster(), warning.Voters{StorageNodes: f.StorageNodes()}))
}

func noLeader(f Facts) []warning.Warning {
	if !f.Leader.IsZero() {
		return nil
	}
	e := warning.Election{Voters: f.Votes, Lacking: f.Votes/2 + 1, PeerAddresses: f.PeerAddresses,
		NoCatalog: f.State.Cluster.IsZero(), Recovery: f.Recovery()}
	for _, n := range f.Nodes {
		if n.Votes && n.State == Dead {
			e.Offline = append(e.Offline, n.Name)
		} else if n.Votes {
			e.Lacking = max(e.Lacking-1, 0)
		}
		if n.Faulty() && n.Role == Storage {
			e.Unfit = append(e.Unfit, warning.Unfit{Node: n.Name, Error: n.Fault()})
		}
	}
	me, _ := f.Node(f.Self)
	e.LastSurvivor = me.Role == Storage && len(e.PeerAddresses) > 0 && len(f.Nodes) > 2 &&
		len(e.Offline) == len(f.Nodes)-1 &&
		len(e.Offline) >= e.Voters-1
	return singleWarning(warning.NoLeader.About(warning.Cluster(), e))
}

func nodesOffline(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		// Gossip calls a node alive for a moment whenever that node connects to it.
		if n.State == Dead || n.State == NotJoined || n.UnreachableAt != "" && !n.Votes {
			out = append(out, warning.NodeOffline.About(warning.Node(n.Name),
				warning.Absence{NotJoined: n.State == NotJoined, CanRejoin: f.canNotifyFormer(n.ID),
					QuorumForced: n.State == NotJoined && f.State.IsQuorumForced(),
					WitnessSince: witnessSince(f, n), HasOnlyInSync: f.hasOnlyInSyncReplica(n.ID),
					UnreachableAt: n.UnreachableAt, NoQuorum: f.Recovery().Procedure != "",
					ClusterFull: len(f.Nodes) >= catalog.MaxNodes}))
		}
	}
	return out
}

// witnessGracePeriod is how long a witness may be offline before the warning advises to replace or remove it.
const witnessGracePeriod = 24 * time.Hour

// witnessSince returns when node n went offline, if it is a witness among three voters and has been offline for at
// least witnessGracePeriod. Otherwise it returns zero. It also returns zero while there is no leader: a nonzero time
// makes the warning advise to reinstall or remove the witness, which is impossible without a leader.
func witnessSince(f Facts, n Node) time.Time {
	since := warning.NodeOffline.Since(warning.Node(n.Name), f.State)
	if n.Role != Witness || !n.Votes || f.Votes != 3 || f.Leader.IsZero() || f.Now.Sub(since) < witnessGracePeriod {
		return time.Time{}
	}
	return since
}

// nodesThatReported returns the nodes that have reported the state of their machines.
func (f Facts) nodesThatReported() []Node {
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool { return n.Machine == nil })
}

// StateNearlyFull tells whether a state directory may soon have no space for the catalog.
func StateNearlyFull(size, free int64) bool { return free < poolspace.StateReserve(size) }

func stateDisks(f Facts) (out []warning.Warning) {
	for _, n := range f.nodesThatReported() {
		m := n.Machine
		d := warning.StateDirectory{Path: m.State, Free: m.Free, Error: m.Fault, Since: m.Since}
		switch {
		case m.Gone:
			d.Cause = warning.StateGone
		case m.Full:
			d.Cause = warning.StateFull
		case m.Stalled:
			d.Cause = warning.StateStalls
		case m.Fault != "":
			d.Cause = warning.StateFails
		case StateNearlyFull(m.Size, m.Free):
			d.Cause = warning.StateLow
		default:
			continue
		}
		out = append(out, warning.StateDisk.About(warning.Node(n.Name), d))
	}
	return out
}

// maxClockSkew is by how much clocks may differ without a warning. It is above both the error of NTP and the round-trip
// time of the query that reads a node's clock.
const maxClockSkew = 10 * time.Second

// clockSkew warns of nodes whose clocks differ from the median clock by more than maxClockSkew. With only two nodes it
// is not known which clock is wrong, so the warning is about the node whose clock is ahead, and names the other node.
func clockSkew(f Facts) (out []warning.Warning) {
	nodes := f.nodesThatReported()
	slices.SortStableFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Machine.Ahead, b.Machine.Ahead) })
	for _, n := range nodes {
		middle := nodes[(len(nodes)-1)/2]
		d := n.Machine.Ahead - middle.Machine.Ahead
		if d.Abs() <= maxClockSkew {
			continue
		}
		offset := warning.ClockOffset{Seconds: int64(d.Round(time.Second) / time.Second)}
		if len(nodes) == 2 {
			offset.Of = middle.Name
		}
		out = append(out, warning.Clock.About(warning.Node(n.Name), offset))
	}
	return out
}

func powerFaults(f Facts) (out []warning.Warning) {
	for _, n := range f.nodesThatReported() {
		for _, fault := range n.Machine.UPS {
			out = append(out, warning.Power.About(warning.Node(n.Name), fault))
		}
	}
	return out
}

// loopsFailing finds nodes on which a background loop has panicked lately.
func loopsFailing(f Facts) (out []warning.Warning) {
	for _, n := range f.nodesThatReported() {
		if names := n.Machine.PanickedLoops; len(names) > 0 {
			out = append(out, warning.LoopFails.About(warning.Node(n.Name), warning.Loops{Names: names}))
		}
	}
	return out
}

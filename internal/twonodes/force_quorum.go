package twonodes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// PlanForceQuorum returns these errors, each with a text of its own.
var (
	// ErrNotTwo is returned when the cluster does not consist of a storage node and one other node.
	ErrNotTwo = fault.New(fault.Conflict, "this is no storage node of a cluster of two",
		"start the nodes that are missing; if they are gone for good, see \"Most catalogs are lost\" in the manual")
	// ErrUnfinished is returned when the cluster's upgrade was not finished. An older release may then still have to
	// read the Raft log, and would not understand a forced quorum.
	ErrUnfinished = fault.New(fault.Conflict, "the upgrade was not finished",
		"start the other node; if it is gone for good, see \"Most catalogs are lost\" in the manual")
	// ErrOtherAlive is returned when the other node is not dead.
	ErrOtherAlive = fault.New(fault.Conflict, "the other node answers",
		"pmsapp status shows whether a node leads; if none does, repair the network between the two, or switch the "+
			"other node off")
	// ErrBehind is returned when the other node may have committed commands that this one does not have.
	ErrBehind = fault.New(fault.Conflict, "the other node may have gone on without this one",
		"start that node; if it is gone for good, see \"Most catalogs are lost\" in the manual")
	// ErrSuperseded is returned when a newer lineage has superseded the node's cluster.
	ErrSuperseded = fault.New(fault.Conflict, "this node is superseded",
		"pmsapp status shows how it rejoins; to go on with its data instead, see \"A split brain\" in the manual")
	// ErrMissingWrites is returned when this node lacks acknowledged writes of some volumes.
	ErrMissingWrites = fault.New(fault.Conflict, "this node lacks acknowledged writes",
		"start the other node, or serve the other volumes and let these wait for it: --partial")
)

// Survivor is what a node knows when an admin wants to force the quorum on it.
type Survivor struct {
	Self ids.Node
	// State is the catalog after applying all entries of the node's Raft log, including those that the node does not
	// know to be committed.
	State   *catalog.State
	Servers Servers // the newest configuration in that log
	// NotifiedQuorums is the highest count of forced quorums (Votes.ForcedQuorums) that a leader has reported to this
	// node. A leader sends that count when it has forced the quorum without this node.
	NotifiedQuorums uint64
	// ReachableAt is an address at which the other node answers. It is empty if that node cannot be reached.
	ReachableAt string
	// Replica describes the node's replica of a volume in a pool.
	Replica func(v *catalog.Volume, pool ids.Pool) Replica
	// Partly allows forcing the quorum although the node lacks writes of some volumes. Those volumes are not served.
	Partly bool
	// Superseded says that a newer lineage has superseded the node's cluster.
	Superseded bool
}

// Replica is the state of a volume's replica, as the surviving node finds it in its own pool.
type Replica struct {
	// Sound is false if the replica is missing, corrupt or foreign, or if its pool has failed or was reverted to an
	// earlier state.
	Sound       bool
	Incarnation ids.ID
}

// Plan describes a forced quorum on one of two nodes.
type Plan struct {
	Without catalog.Node    // the other node
	Already bool            // this node has the only vote, so nothing has to be done
	Waiting []WaitingVolume // the volumes that this node cannot serve, sorted by name
}

// WaitingVolume names a volume that the survivor cannot serve, because its replica may lack acknowledged writes.
type WaitingVolume struct {
	Volume string
	Why    Reason
}

// Reason says why a node may lack writes.
type Reason string

// The reasons.
const (
	NoReplica Reason = "no-replica"
	OutOfSync Reason = "out-of-sync"
	Unsound   Reason = "unsound"
	Restarted Reason = "restarted"
)

// String returns the volume's name and the reason, for people.
func (l WaitingVolume) String() string {
	return l.Volume + map[Reason]string{
		NoReplica:  " (it has no replica here)",
		OutOfSync:  " (its replica here is not in sync)",
		Unsound:    " (its replica here is missing or corrupt, or its disk went back in time)",
		Restarted:  " (it had writes in memory only, and this node has lost them since)",
		Unfinished: " (it was being restored from a backup, or put back to a snapshot)",
		Restored:   " (it waits for volume force)",
	}[l.Why]
}

// Other returns the other node of a cluster of two, or false if the catalog does not list exactly two nodes, of which
// one has the id self.
func Other(st *catalog.State, self ids.Node) (catalog.Node, bool) {
	if _, known := st.Nodes[self]; known && len(st.Nodes) == 2 {
		for id, n := range st.Nodes {
			if id != self {
				return n, true
			}
		}
	}
	return catalog.Node{}, false
}

// PlanForceQuorum decides whether the quorum may be forced on one of two nodes.
func PlanForceQuorum(s Survivor) (Plan, error) {
	st := s.State
	other, isTwo := Other(st, s.Self)
	switch {
	case s.Superseded:
		return Plan{}, fault.Because(ErrSuperseded, "this node cannot go on in its cluster, because that is superseded")
	case len(st.Nodes) > 2 && !st.Nodes[s.Self].Witness:
		return Plan{}, fault.Because(ErrMoreThanTwo, "only one of two nodes can force quorum without a loss, and "+
			"this node knows of %d", len(st.Nodes))
	case !isTwo:
		return Plan{}, fault.Because(ErrNotTwo, "only one of two nodes can force quorum, and this node knows of %d",
			len(st.Nodes))
	case st.Nodes[s.Self].Witness:
		return Plan{}, fault.Because(ErrNotTwo, "a witness cannot force quorum, because it has no data")
	}
	p := Plan{Without: other, Already: s.Servers[s.Self] && s.Servers.voters() == 1, Waiting: s.waitingVolumes()}
	switch {
	case p.Already:
		return p, nil
	case s.ReachableAt != "":
		return Plan{}, fault.Because(ErrOtherAlive, "%s is not dead: something answers at %s", other.Name,
			s.ReachableAt)
	case st.Votes.Sole == other.ID, s.NotifiedQuorums > st.Votes.ForcedQuorums, !s.Servers[s.Self]:
		return Plan{}, fault.Because(ErrBehind, "%s had the only vote when this node last heard of it, so it may "+
			"have acknowledged writes that this node lacks", other.Name)
	case s.Servers.Partner(s.Self) != other.ID:
		return Plan{}, fault.Because(ErrNotTwo, "a node that was being removed still votes, so it may have gone on "+
			"with %s", other.Name)
	case st.MayWrite(catalog.MaintenanceSince) != nil, !st.IsAtFloor() && other.Version < catalog.Floor:
		return Plan{}, fault.Because(ErrUnfinished, "the upgrade from an older release would still wait for %s: do "+
			"what \"If a node is dead\" in /usr/share/doc/pmsapp/UPGRADE.md says", other.Name)
	case len(p.Waiting) > 0 && !s.Partly:
		return Plan{}, fault.Because(ErrMissingWrites, "only %s may have all acknowledged writes of %s", other.Name,
			formatWaiting(p.Waiting))
	}
	return p, nil
}

// waitingVolumes returns the volumes whose acknowledged writes the node may not have.
func (s Survivor) waitingVolumes() (all []WaitingVolume) {
	for _, v := range s.State.VolumesByName() {
		// Two kinds of volume are not reported. No host uses a hidden volume. A volume with the flag Foreign needs
		// `volume force` anyway, whichever node survives.
		if why := s.waitReason(&v); why != "" && v.Hidden == nil && !v.Foreign {
			all = append(all, WaitingVolume{v.Name, why})
		}
	}
	return all
}

func (s Survivor) waitReason(v *catalog.Volume) Reason {
	here := func(p catalog.Place) bool { return p.Node == s.Self }
	i := slices.IndexFunc(v.InSync, here)
	switch {
	case !slices.ContainsFunc(v.Replicas, here):
		return NoReplica
	case i < 0:
		return OutOfSync
	case len(v.InSync) == 1 && !v.HasEligibleReplica(): // no other replica can have newer writes
		return ""
	}
	pool := v.InSync[i].Pool
	r := s.Replica(v, pool)
	switch {
	case !r.Sound:
		return Unsound
	case slices.ContainsFunc(v.Volatile, func(x catalog.VolatileMember) bool {
		return x.Pool == pool && x.Incarnation != r.Incarnation
	}):
		return Restarted
	}
	return ""
}

// maxNamed is the maximum number of volumes that an error message lists by name.
const maxNamed = 10

func formatWaiting(all []WaitingVolume) string {
	var names []string
	for _, l := range all[:min(len(all), maxNamed)] {
		names = append(names, l.String())
	}
	if len(all) > maxNamed {
		names = append(names, fmt.Sprintf("and %d more", len(all)-maxNamed))
	}
	return strings.Join(names, ", ")
}

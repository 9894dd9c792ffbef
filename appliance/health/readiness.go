package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file decides whether a node may fail, restart or hand over the leadership now. readiness_obstacles.go finds the
// obstacles, in the same way for every CLI command. The table in the variable weights says, for each command, which
// obstacles refuse it and which only cause a warning.

// Purpose is what somebody wants to do with a node.
type Purpose uint8

// These are the purposes. The CLI commands that use each one are in parentheses.
const (
	// Maintain means that the node hands over all its duties, and is then shut down (node maintenance). If only two
	// nodes vote, it also gives up its vote.
	Maintain Purpose = iota
	// Restart means that the node is restarted without preparation (cluster wait, upgrade check). With the zero node
	// id, the question is whether any one node may restart. Package unattended decides which cautions delay
	// `node restart`.
	Restart
	// Fail means that the leader fails on purpose, for a failover test (drill).
	Fail
	// TryHandOver means that the leader hands over for a failover test (drill --kind hand-over).
	TryHandOver
	// HandOver means that the leader hands over to the node that can serve the most volumes (leader transfer).
	HandOver
	// Lead means that the node becomes the leader, because an admin has named it as the successor (leader transfer
	// NODE).
	Lead
	// LeadAutomatically means that the node takes over from the leader without a command, for leader affinity (leader
	// beside).
	LeadAutomatically

	purposes = iota
)

// ObstacleKind classifies a reason against a Purpose. The API shows these values, so they never change.
type ObstacleKind string

// These are the kinds of obstacles. A successor is a node that would lead in the place of the present leader.
const (
	NoLeader        ObstacleKind = "no-leader"        // the facts are not those of a leader
	InMaintenance   ObstacleKind = "maintenance"      // another node is in maintenance, and may stop at any moment
	Restarting      ObstacleKind = "restarting"       // a node holds the restart lock, and may stop at any moment
	WrongSuccessor  ObstacleKind = "wrong-successor"  // the named node never leads, or would hand over again at once
	NodeOffline     ObstacleKind = "node-away"        // a node with a vote does not answer
	NodeFault       ObstacleKind = "node-fault"       // the state directory of a node does not work
	NoVote          ObstacleKind = "no-vote"          // a node is still joining, or has handed its vote over
	Emptying        ObstacleKind = "emptying"         // a node or a pool is being drained
	MixedReleases   ObstacleKind = "mixed-releases"   // an upgrade is under way
	NoSuccessor     ObstacleKind = "no-successor"     // no successor could lead at once
	OddSuccessor    ObstacleKind = "odd-successor"    // the only successors that could lead have another catalog
	OddLeader       ObstacleKind = "odd-leader"       // the leader has another catalog, which may be the right one
	NoQuorum        ObstacleKind = "no-majority"      // without the node nobody could be elected
	ReplicaBehind   ObstacleKind = "replica-behind"   // a replica is not in sync, or its pool does not work
	SnapshotsBehind ObstacleKind = "snapshots-behind" // an in-sync replica lacks snapshots
	ReplicaMissing  ObstacleKind = "replica-missing"  // a volume has fewer replicas than it is to have
	VolumeStopped   ObstacleKind = "volume-stopped"   // a volume is not served
	VolumePaused    ObstacleKind = "volume-holds"     // a volume is served, but its I/O waits
	OnlyCopy        ObstacleKind = "only-copy"        // the node has the only good replica of some volumes
	AddressLost     ObstacleKind = "address-lost"     // hosts would not find their storage at a successor
	AddressUnknown  ObstacleKind = "address-unknown"  // a successor has not reported its virtual address
	PathLost        ObstacleKind = "path-lost"        // a connected host has no path to a successor
	KeyMissing      ObstacleKind = "key-missing"      // such a path lacks the host's SCSI key, or its new secret
	LongWork        ObstacleKind = "long-work"        // a task is under way, or the tasks are not known
	StaysLocked     ObstacleKind = "stays-locked"     // encrypted disks may not open when a machine starts
)

// obstacleWeight says what an obstacle means for a purpose.
type obstacleWeight uint8

const (
	ignore obstacleWeight = iota
	warn                  // the obstacle is reported, and the command proceeds
	refuse
)

// weights says how each kind of obstacle affects each purpose. The purposes differ only by this table. DESIGN.md gives
// the reasons for its entries.
var weights = map[ObstacleKind][purposes]obstacleWeight{
	// The columns are Maintain, Restart, Fail, TryHandOver, HandOver, Lead and LeadAutomatically.
	NoLeader:        {refuse, refuse, refuse, refuse, refuse, refuse, refuse},
	InMaintenance:   {refuse, warn, refuse, warn, ignore, ignore, refuse},
	Restarting:      {refuse, ignore, refuse, refuse, ignore, ignore, refuse},
	WrongSuccessor:  {ignore, ignore, ignore, ignore, ignore, refuse, refuse},
	NodeOffline:     {warn, refuse, refuse, refuse, ignore, ignore, refuse},
	NodeFault:       {warn, refuse, refuse, refuse, ignore, ignore, refuse},
	NoVote:          {ignore, refuse, ignore, ignore, ignore, ignore, refuse},
	Emptying:        {ignore, ignore, ignore, ignore, ignore, ignore, refuse},
	MixedReleases:   {ignore, ignore, ignore, ignore, ignore, ignore, refuse},
	NoSuccessor:     {warn, warn, refuse, refuse, warn, warn, refuse},
	OddSuccessor:    {refuse, warn, refuse, refuse, warn, refuse, refuse},
	OddLeader:       {warn, warn, refuse, refuse, warn, warn, refuse},
	NoQuorum:        {refuse, warn, refuse, ignore, ignore, ignore, ignore},
	ReplicaBehind:   {warn, refuse, refuse, refuse, ignore, ignore, refuse},
	SnapshotsBehind: {warn, refuse, ignore, ignore, ignore, ignore, refuse},
	ReplicaMissing:  {warn, warn, refuse, refuse, ignore, ignore, ignore},
	VolumeStopped:   {ignore, refuse, refuse, refuse, ignore, ignore, refuse},
	VolumePaused:    {ignore, ignore, ignore, ignore, ignore, ignore, refuse},
	OnlyCopy:        {refuse, warn, refuse, ignore, ignore, ignore, ignore},
	AddressLost:     {refuse, warn, refuse, refuse, warn, refuse, refuse},
	AddressUnknown:  {ignore, ignore, ignore, ignore, ignore, refuse, ignore},
	PathLost:        {warn, warn, warn, warn, warn, warn, refuse},
	KeyMissing:      {ignore, warn, ignore, ignore, ignore, ignore, ignore},
	StaysLocked:     {warn, warn, refuse, ignore, ignore, ignore, ignore},
	LongWork:        {ignore, ignore, ignore, ignore, ignore, ignore, refuse},
}

// Obstacle is one reason not to carry out a Purpose now.
type Obstacle struct {
	Kind    ObstacleKind
	Node    string   // the name of the node that it is about; empty: none
	Volumes []string // the names of the volumes that it is about
	Hosts   []string // for PathLost and KeyMissing: the hosts that would lose them
	Text    string   // the finding, as a clause without a full stop
	Cause   string   // for AddressLost: the part of Text that says what differs
	Todo    string   // what helps; it may be empty
	// IsAcceptable says that an admin may accept it as the harm cuts-host. What runs unattended never does.
	IsAcceptable bool
}

// Verdict is the result of Readiness: the obstacles that forbid an operation, and those that only need a warning.
type Verdict struct {
	Refusals []Obstacle // why it must not be done now, the most fundamental reason first; empty: it may be done
	Cautions []Obstacle // what is good to know, but does not forbid it
}

// ForAdmin returns the verdict for a call that asks for consent, in which the acceptable refusals are cautions.
func (v Verdict) ForAdmin() Verdict {
	out := Verdict{Cautions: v.Cautions}
	for _, o := range v.Refusals {
		if o.IsAcceptable {
			out.Cautions = append(out.Cautions, o)
		} else {
			out.Refusals = append(out.Refusals, o)
		}
	}

	return out
}

// Readiness says whether a node may fail, restart or hand over now. For Fail, TryHandOver and HandOver the node is the
// leader. The facts should contain fresh responses from the nodes, and for LeadAutomatically also Facts.Work.
func Readiness(f Facts, node ids.Node, p Purpose) (v Verdict) {
	for _, o := range f.obstacles(node, p) {
		switch weights[o.Kind][p] {
		case refuse:
			v.Refusals = append(v.Refusals, o)
		case warn:
			v.Cautions = append(v.Cautions, o)
		}
	}
	return v
}

// stepOf returns what a purpose does with a node.
func (p Purpose) stepOf(n Node) whatif.Step {
	if p == HandOver || p == TryHandOver {
		return whatif.HandOver(n.Name, "")
	}

	return whatif.Stop(n.Name)
}

// obstacles returns all obstacles to a purpose, regardless of their weights.
func (f Facts) obstacles(node ids.Node, p Purpose) []Obstacle {
	leader, known := f.Node(f.Leader)
	if !known || !f.Leading {
		return []Obstacle{{Kind: NoLeader, Text: "there is no leader", Todo: "pmsapp status shows what is missing"}}
	}
	n, _ := f.Node(node)
	going := []Node{n}
	switch {
	case p == Lead || p == LeadAutomatically:
		if n.ID == leader.ID {
			return nil // nothing changes
		}
		return slices.Concat(f.wrongSuccessor(n), f.otherMaintenance(n), f.unhealthyNodes(), f.unhealthyVolumes(),
			f.restartInProgress(), f.successorObstacles(leader, []Node{n}),
			f.PathObstacles(whatif.HandOver(leader.Name, n.Name)), f.runningTasks())
	case p == Restart && node.IsZero():
		going = f.Nodes
	case p == Restart && n.State != Alive:
		return nil // the node is offline already, so its restart does no further harm
	}
	all := slices.Concat(f.otherMaintenance(n), f.unhealthyNodes(), f.unhealthyVolumes(), f.restartInProgress())
	if p == Restart && f.State.InMaintenance(node) { // it gave up its vote in order to restart
		all = slices.DeleteFunc(all, func(o Obstacle) bool { return o.Kind == NoVote && o.Node == n.Name })
	}
	for _, n := range going {
		stops := f.stopsWithout(n, p == Maintain)
		if p == Maintain {
			stops = f.stopsForHosts(stops)
		}

		all = append(all, stops...)
		all = append(all, f.LockRisks(n)...)
		all = append(all, f.PathObstacles(p.stepOf(n))...)
		all = append(all, f.MissingKeys(n)...)
		if n.ID == leader.ID {
			all = append(all, f.successorObstacles(leader, f.successors(p == HandOver || p == TryHandOver))...)
		}
	}
	return all
}

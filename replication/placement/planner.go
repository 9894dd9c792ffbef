package placement

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Cluster has the facts from which the planner works. The goal NewReplicas needs only View and Pools.
type Cluster struct {
	View *catalog.View // its volumes are not read, so a NodesView will do
	// Pools has the pools that answer and work. If it is nil, no pool is ruled out for being absent from it.
	Pools []PoolSpace
	// Report returns what the leader knows of a node with regard to a volume. It may be nil.
	Report func(*catalog.Volume, ids.Node) NodeReport
	// Works tells whether the leader can use a pool now. If it is nil, those in Pools work.
	Works func(catalog.Place) bool

	// With a State, a plan counts the promises of all volumes, and the copies that are under way.
	State *catalog.State
	Used  Usage
	// IsUnserved tells whether no node serves a volume now. It may be nil.
	IsUnserved func(ids.Volume) bool
	// WouldExceed tells whether a pool may not provision so many more bytes. If it is nil, there is no limit.
	WouldExceed func(pool ids.Pool, bytes int64) bool
}

// NodeReport is what the leader knows of a node, with regard to one volume.
type NodeReport struct {
	Up         bool       // the leader has a session with the node
	Reported   []ids.Pool // the pools that the node has reported in that session
	IsRemoved  bool       // the node is being removed from the cluster
	HasForeign bool       // it has a replica of the volume of another lineage
	// Reusable is the pool with a former replica that is kept, and that can become the node's new one. Then no other
	// pool of the node can get one. It is zero if there is no such replica.
	Reusable ids.Pool
}

// Usage has what the nodes have measured, in bytes.
type Usage interface {
	// WrittenIn returns the data of a replica without its snapshots, and AllocatedIn with them.
	WrittenIn(ids.Volume, ids.Pool) (bytes int64, isKnown bool)
	AllocatedIn(ids.Volume, ids.Pool) int64
	// CopySize returns what a new replica of a volume needs.
	CopySize(*catalog.State, catalog.Volume) CopySize
	// Incoming returns what the replicas that are not in sync will still take of each pool.
	Incoming(*catalog.State) map[ids.Pool]int64
}

// Goal is what a plan is to achieve. The files goal_*.go have all goals.
type Goal interface{ plan(*planner) }

// Plan says how a goal is reached. Its moves can all run at the same time.
type Plan struct {
	Moves   []Move
	Refused []Refusal
	// Unplaced has the volumes for which the goal Copies has found no pool.
	Unplaced map[ids.Volume]Prediction
}

// Places returns the targets of the moves.
func (p Plan) Places() (places []catalog.Place) {
	for _, m := range p.Moves {
		places = append(places, m.To)
	}

	return places
}

// Move is a new replica, which replaces the one at From unless that is zero. Within a node, the volume's clones and
// parents move along.
type Move struct {
	Volume   ids.Volume
	From, To catalog.Place
	Reason   string // ReasonSpace or ReasonRoom; for Upkeep, catalog.WhyFull or catalog.WhyClass
	Takes    int64  // bytes in the new pool
	Frees    int64  // bytes in the old pool
	// RoomsGained is by how many rooms the volume is spread wider afterwards: 1, 0 or -1.
	RoomsGained int
	SlowsDown   bool // it leads from a fast disk to a slow one

	volumes  []*catalog.Volume // those that move, as they were before
	promises int64             // the sum of their sizes
	written  int64             // how much of that they have filled
}

// IsWithinNode tells whether the replica stays on its node.
func (m Move) IsWithinNode() bool { return m.From.Node == m.To.Node }

// isAutomatic tells whether the leader begins the move by itself.
func (m Move) isAutomatic() bool { return m.Reason == catalog.WhyFull || m.Reason == catalog.WhyClass }

// Refusal says why one pool cannot get a replica of a volume.
type Refusal struct {
	Volume     ids.Volume
	Place      catalog.Place
	Why        Obstacle
	Free, Need int64 // bytes beyond the reserve for hosts, and those of the replica
}

// Plan returns the moves that reach a goal, or the reasons why there are none. It changes nothing.
func (c Cluster) Plan(goal Goal) Plan {
	p := c.project()
	goal.plan(p)

	return p.result
}

// index returns the position of a pool in c.Pools, or -1.
func (c *Cluster) index(pool ids.Pool) int {
	return slices.IndexFunc(c.Pools, func(s PoolSpace) bool { return s.Pool == pool })
}

func (c *Cluster) works(at catalog.Place) bool {
	if c.Works != nil {
		return c.Works(at)
	}

	return c.index(at.Pool) >= 0
}

func (c *Cluster) report(v *catalog.Volume, n ids.Node) NodeReport {
	if c.Report == nil {
		return NodeReport{}
	}

	return c.Report(v, n)
}

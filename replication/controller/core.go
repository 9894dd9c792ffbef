package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// ErrUnusable is returned when, according to the newest fence of its node, a replica cannot be used.
var ErrUnusable = fault.New(fault.Conflict, "the replica is not usable",
	"pmsapp volume show shows where the replicas are")

// Core makes the leader's decisions. It is not safe for concurrent use.
type Core struct {
	*common
	snapshots *snapshotManager // decides everything about snapshots; never nil

	// The leadership.

	leading      bool
	highestEpoch peer.Epoch // the highest epoch that this node has heard of, from wherever
	// current is the state of the present epoch. It is nil unless a take-over is under way or done.
	current         *epochState
	takeOverBackoff backoff // the pause before the next take-over
	takeOverTries   int     // the number of take-overs since the last long-lived epoch
	witness         witnessState
	yield           yieldState

	// What this node knows of other nodes, whether it leads or not.

	suspected map[ids.Node]bool // the nodes that gossip suspects to be dead
	reports   map[ids.Node]timedReport
	// distrusted lists, for each pool whose disk was reverted to an earlier state, the epochs that the pool had
	// accepted and then forgotten. If the pool reports such an epoch again later, that is no proof that it has the
	// writes of the epoch.
	distrusted map[ids.Pool][]peer.Epoch

	// What is kept from one epoch to the next, as long as this node is Raft's leader.

	endings map[ids.Volume][]time.Duration // when the mirrors of a volume ended by themselves
	// writeThrough contains the volumes for which a flush has failed on some disk. From then on each write to these
	// volumes must be durable before it is acknowledged.
	writeThrough map[ids.Volume]bool
	autoMoves    autoMoveState
	// coldUntil is the end of the grace period for other nodes after a cold start of the cluster. It is 0 if the
	// cluster was running.
	coldUntil time.Duration
	// The map removing contains the nodes that are being removed from the cluster. The value counts the running calls
	// of Controller.RemoveNode for the node.
	removing map[ids.Node]int
	// maybeRemoved contains the nodes whose removal has ended with an unknown outcome, each with the value that lastID
	// had then. They count as being removed, too.
	maybeRemoved map[ids.Node]uint64
}

// NewCore makes a Core for the node self. cfg must be valid.
func NewCore(cfg Config, self ids.Node) *Core {
	c := &Core{
		common: &common{cfg: cfg, self: self, wake: never, view: &catalog.View{},
			byID: make(map[ids.Volume]*catalog.Volume)},
		suspected: make(map[ids.Node]bool), reports: make(map[ids.Node]timedReport),
		distrusted: make(map[ids.Pool][]peer.Epoch),
		removing:   make(map[ids.Node]int), maybeRemoved: make(map[ids.Node]uint64),
	}
	c.snapshots = newSnapshots(c)
	return c
}

// Step tells Core that ev has happened at the time now, and returns the effects to begin, in order. now is the time
// since any fixed moment; it never goes back.
func (c *Core) Step(now time.Duration, ev Event) []Effect {
	c.now = max(c.now, now)
	c.out = nil
	ev.apply(c)
	c.wake = never
	if c.leading {
		c.drive()
	}
	return c.out
}

// Next returns when the next Tick is due; false if none is.
func (c *Core) Next() (time.Duration, bool) { return c.wake, c.wake != never }

// becomeLeader begins a leadership of this node. Nothing is kept from an earlier leadership: the first step is a
// take-over.
func (c *Core) becomeLeader(ev Leading) {
	c.endEpoch("the leadership was gained again")
	c.leading, c.takeOverBackoff, c.takeOverTries, c.witness = true, backoff{}, 0, witnessState{}
	c.endings, c.writeThrough = make(map[ids.Volume][]time.Duration), make(map[ids.Volume]bool)
	c.autoMoves, c.coldUntil = newAutoMoveState(), 0
	if ev.IsFirst {
		c.coldUntil = c.now + coldStartGrace
	}
	c.setView(ev.View)
}

// becomeFollower ends the leadership of this node.
func (c *Core) becomeFollower() {
	c.leading = false
	c.endEpoch("this node does not lead any more")
}

// tune applies an admin's new values of Config.ReplaceAfter and Config.SnapshotHold.
func (c *Core) tune(ev Tuned) {
	c.cfg.ReplaceAfter = ev.ReplaceAfter
	if ev.SnapshotHold != 0 {
		c.cfg.SnapshotHold = ev.SnapshotHold
	}
	c.recheckAll()
}

// drive starts all work that the present state allows. Step calls it after it has applied each event.
func (c *Core) drive() {
	if c.isWitness() {
		c.driveWitness()
		return
	}
	c.driveTakeOver()
	if c.current == nil || !c.current.applied {
		return
	}
	c.driveEnded()
	if c.current != nil {
		c.driveAdmin()
	}
	if c.current != nil {
		c.driveNodes()
		c.driveVolumes()
	}
	if c.current != nil {
		c.driveGenerations()
	}
	if c.current == nil { // one of these steps has ended the epoch, for example because a volume is tried again
		c.driveTakeOver()
		return
	}
	c.driveReplicas()
	c.drivePoolMoves()
	c.driveResyncs()
	c.driveClones()
	c.snapshots.drive()
	c.resumeServerMoves()
	c.driveYield()
}

// setView makes v the state of the catalog that Core works with, unless v is older than the present one.
func (c *Core) setView(v *catalog.View) {
	if v == nil || v == c.view || v.Index < c.view.Index {
		return
	}
	was := c.view
	c.view = v
	clear(c.byID)
	for i := range v.Volumes {
		c.byID[v.Volumes[i].ID] = &v.Volumes[i]
	}
	c.cloneSources = cloneSourceIDs(v)
	c.highestEpoch = max(c.highestEpoch, v.Epoch)
	switch {
	case c.current == nil:
	case !c.current.applied:
		c.checkApplied()
	case v.Epoch != c.current.epoch:
		c.endEpoch("another epoch is current")
	case c.adoptReplicaChanges(was):
	default:
		c.adoptView()
		c.snapshots.viewChanged(was)
	}
}

// adoptView updates what Core knows of nodes and volumes from the catalog.
func (c *Core) adoptView() {
	if c.snapshots.epoch == 0 {
		c.inheritReads()
	}
	c.snapshots.epoch = c.current.epoch
	c.adoptNodes()
	if why := c.adoptVolumes(); why != "" {
		c.endEpoch(why)
	} else {
		c.sweepDeleted()
	}
	c.recheckAll()
}

// isWitness tells whether this node never serves volumes, and therefore never takes over itself. A node that the
// catalog does not list counts as a witness, too.
func (c *Core) isWitness() bool {
	for i := range c.view.Nodes {
		if x := &c.view.Nodes[i]; x.ID == c.self {
			return x.Witness
		}
	}
	return true
}

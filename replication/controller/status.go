package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// State is the state of a volume at this leader, as it is shown to admins.
type State string

const (
	// NotLeading: this node does not lead, or has not taken over yet.
	NotLeading State = "standby"
	// TakingOver: the leader is finding out which replicas can serve the volume.
	TakingOver State = "taking over"
	// Waits: no in-sync replica can be reached. The reason names the nodes.
	Waits State = "waiting"
	// NeedsForce: all in-sync replicas can be reached, but none of them is usable. Either a lost disk comes back, or
	// an admin uses volume force.
	NeedsForce State = "needs volume force"
	// Opening: the mirror is being opened.
	Opening State = "opening"
	// Serving: the mirror answers I/O.
	Serving State = "serving"
	// Holding: the mirror is open, but makes I/O wait. The reason says what it waits for.
	Holding State = "holding"
	// Draining: new I/O waits, because the volume is about to be handed over or deleted.
	Draining State = "draining"
)

// Status is what a leader knows at one moment. It is shown to admins and programs.
type Status struct {
	Leading bool
	Epoch   peer.Epoch // the epoch under which this node leads; 0 before its take-over is applied
	Volumes []VolumeStatus
	Nodes   []NodeStatus
	// Leftovers has the replicas whose volumes the catalog does not list. Replicas of deleted volumes are not among
	// them, because they are being deleted.
	Leftovers []LeftoverStatus
	// PoolMoves has those moves between the pools of a node on which the leader works at present.
	PoolMoves []PoolMoveStatus
	// SlowPools has the pools whose disks keep hosts waiting, but have not lost their replicas. Controller fills it in.
	SlowPools []ids.Pool
}

// VolumeStatus is the state of one volume.
type VolumeStatus struct {
	Volume ids.Volume
	State  State
	Reason string // why the volume is in that state
	InSync []catalog.Place
	// Server is the node that serves the volume, or that is to serve it; zero: that is not decided. NotPreferred says
	// why Server is not the volume's preferred server. It is empty if the two are the same, or if there is no preferred
	// server.
	Server       ids.Node
	NotPreferred string
	Resyncs      []ResyncStatus   // one for each replica that is not in sync
	SyncProblems []SyncProblem    // one for each node on which a replica keeps failing to get in sync
	Missed       []MissedStatus   // one for each member that lacks snapshots
	PoolMoves    []PoolMoveStatus // one for each replica that is being copied to another pool of its node
	// Flatten is the progress of the clone's flatten; nil: no flatten is running or requested.
	Flatten    *mirror.FlattenStatus
	FlattenErr string // why the last flatten has failed; empty: it has not, or another one has begun

	CorruptSnapshots map[ids.ID][]ids.Pool // by snapshot, the pools that cannot send it to another replica
	Kept             []catalog.Place       // the retired replicas that stay, because they may have a last copy
	Reusable         []catalog.Place       // those of Kept that can become the new replicas of their nodes
}

// ResyncStatus is the progress of a replica that is being brought back into the in-sync set.
type ResyncStatus struct {
	Node        ids.Node
	State       string // "queued", "running", "failed", "unreachable"
	Err         string // why the last attempt failed, or what a queued one waits for
	Done, Total int64  // bytes; Controller fills them in while the resync runs
	ETASeconds  int64  // -1: unknown
}

// NodeStatus is what this leader knows of a storage node.
type NodeStatus struct {
	Node      ids.Node
	Reachable bool       // there is an open session with the node
	Suspected bool       // gossip suspects that the node is dead
	Fenced    []ids.Pool // pools that can be used
	Busy      []ids.Pool // pools that still execute commands of a former leader
	Absent    []ids.Pool // pools that the catalog lists, but the node does not have
	Err       string     // why the last session, or the attempt to open one, has ended
}

// LeftoverStatus is a replica of a volume that the catalog does not list.
type LeftoverStatus struct {
	Node   ids.Node
	Pool   ids.Pool
	Volume ids.Volume
	Spec   peer.Spec
	Whole  bool // the replica's superblock, with Spec, could be read
}

// Status returns what this leader knows at present.
func (c *Core) Status() Status {
	st := Status{Leading: c.leading}
	cur := c.current
	if cur != nil && cur.applied {
		st.Epoch = cur.epoch
	}
	st.Volumes = slices.Grow(st.Volumes, len(c.view.Volumes))
	for i := range c.view.Volumes {
		st.Volumes = append(st.Volumes, c.volumeStatus(&c.view.Volumes[i]))
	}
	if st.Epoch == 0 {
		return st
	}
	st.PoolMoves, st.Nodes = c.poolMoveStatus(ids.Volume{}), c.nodeStatuses()
	for _, n := range cur.order {
		c.eachLeftover(n, func(p catalog.Place, v ids.Volume, deleted bool) {
			if deleted {
				return
			}
			rep := n.pools[p.Pool].replicas[v]
			st.Leftovers = append(st.Leftovers, LeftoverStatus{Node: p.Node, Pool: p.Pool, Volume: v, Spec: rep.Spec,
				Whole: !rep.Foreign})
		})
	}
	return st
}

// volumeStatus returns the entry of one volume in Status.Volumes.
func (c *Core) volumeStatus(tv *catalog.Volume) VolumeStatus {
	vs := VolumeStatus{Volume: tv.ID, State: NotLeading, Reason: "another node leads", InSync: tv.InSync}
	if c.leading {
		vs.State, vs.Reason = TakingOver, "the take-over is not committed yet"
	}
	if c.current == nil || !c.current.applied || c.current.vols[tv.ID] == nil {
		return vs
	}
	v := c.current.vols[tv.ID]
	vs.State, vs.Reason = v.state, v.reason
	vs.Server, vs.NotPreferred = v.server, v.notPreferred
	if why := c.lostSource(v, tv); why != "" {
		vs.State, vs.Reason = Waits, why
	}
	vs.Missed, vs.SyncProblems = c.snapshots.missedStatus(tv), c.syncProblems(v, tv)
	vs.PoolMoves = c.poolMoveStatus(tv.ID)
	vs.CorruptSnapshots, vs.Kept = c.snapshots.corruptPools(tv), c.keptReplicas(tv)
	vs.Reusable = c.reusableReplicas(tv)
	vs.Flatten, vs.FlattenErr = c.flattenStatus(v, tv)
	for _, p := range tv.Replicas {
		if !hasPlaceOn(tv.InSync, p.Node) {
			vs.Resyncs = append(vs.Resyncs, c.resyncStatus(v, p))
		}
	}
	return vs
}

// nodeStatuses returns Status.Nodes.
func (c *Core) nodeStatuses() (out []NodeStatus) {
	if c.current == nil || !c.current.applied {
		return nil
	}
	for _, n := range c.current.order {
		out = append(out, c.nodeStatus(n))
	}
	return out
}

// lostSource returns a status text if no in-sync replica of a hidden volume can be reached, and "" otherwise. The text
// names their nodes and pools. A hidden volume is a deleted one that is kept for its clones. Its mirror does not notice
// the outage, because no host sends it I/O. But new replicas of its clones need the volume, so admins have to know.
func (c *Core) lostSource(v *vol, tv *catalog.Volume) string {
	if tv.Hidden == nil || v.stage != open || !c.allMembersUnreachable(tv) {
		return ""
	}
	var j memberVerdicts
	c.current.judgeMembers(tv, &j)
	return "waits for " + c.current.describeUnfenced(&j)
}

func (c *Core) resyncStatus(v *vol, p catalog.Place) ResyncStatus {
	out := ResyncStatus{Node: p.Node, State: "queued", ETASeconds: -1}
	rs := v.resyncOf(p.Node)
	switch {
	case rs != nil && rs.running:
		out.State = "running"
	case c.fencedPool(p) == nil:
		out.State = "unreachable"
	case rs != nil && c.awaitsOwnWork(v, rs, p):
		out.Err = rs.err
	case rs != nil && rs.err != "":
		out.State, out.Err = "failed", rs.err
	case rs != nil:
		out.Err = rs.source.text
	}
	return out
}

// awaitsOwnWork tells whether a resync only waits for a rescue or a transfer of snapshots that has not failed.
func (c *Core) awaitsOwnWork(v *vol, rs *resync, p catalog.Place) bool {
	switch rs.obstacle.cause {
	case CauseRescue:
		i := c.snapshots.inventories[replicaKey{v.id, p}]
		return i != nil && i.rescuePause.wait == 0 && len(c.unrescuedOnSameNode(c.byID[v.id], p)) == 0
	case CauseSnapshots:
		t := c.snapshots.transfers[v.id]
		return t != nil && t.state != transfersIdle && t.err == ""
	}

	return false
}

func (c *Core) nodeStatus(n *node) NodeStatus {
	ns := NodeStatus{Node: n.id, Reachable: n.up, Suspected: c.suspected[n.id], Err: n.err}
	if !n.up {
		ns.Absent = n.expect
		return ns
	}
	for _, id := range n.listed {
		if n.pools[id].Busy {
			ns.Busy = append(ns.Busy, id)
		} else {
			ns.Fenced = append(ns.Fenced, id)
		}
	}
	for _, id := range n.expect {
		if n.pools[id] == nil {
			ns.Absent = append(ns.Absent, id)
		}
	}
	return ns
}

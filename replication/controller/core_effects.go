package controller

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// An Effect is an action that Core asks Controller to perform, such as a Raft proposal or opening a mirror. Controller
// starts the effects of one Core.Step in order, and does not wait for them to finish.
type Effect interface {
	// carryOut performs the action. If the action may block, it starts a goroutine for it. The lock of the Controller
	// is held.
	carryOut(*Controller)
}

type (
	// Propose proposes P to this node's Raft. The outcome comes as a Decided event with this ID.
	Propose struct {
		ID uint64
		P  catalog.Body
	}

	// OpenSession opens a session with Node under Epoch. The outcome comes as a SessionOpened or a SessionFailed event
	// with this Attempt.
	OpenSession struct {
		Attempt uint64
		Node    ids.Node
		Epoch   peer.Epoch
	}
	// CloseSession closes the session of Attempt, or cancels the attempt to open one. No event about it follows.
	CloseSession struct {
		Attempt uint64
		Node    ids.Node
	}
	// Poll asks a node with an open session (that of Attempt) again which replicas and pools it has, as the fence asked
	// when the session was opened. The answer comes as a Polled event.
	Poll struct {
		Attempt uint64
		Node    ids.Node
	}
	// Command sends C to the session with Node. The answer comes as a CommandDone event. The kind of C is Create,
	// Reset, Grow, Delete, ReadIntents, Extents, or one about snapshot points.
	Command struct {
		ID   uint64
		Node ids.Node
		C    peer.Command
	}

	// OpenMirror opens the mirror of a volume, which serves the hosts. The outcome comes as a MirrorOpened or a
	// MirrorEnded event. Core returns this effect only when RecordServed is committed, and every member is fenced and
	// not stale. The mirror uses the newest session with each node. If a session was lost, Core opens a new one under
	// the same epoch. Then Core.UsableMember decides whether the node still has the same replica
	// (mirror.Core.Reconnected) or not (mirror.Core.Unreachable).
	OpenMirror struct {
		Epoch   peer.Epoch
		Volume  catalog.Volume
		Members []Member // in the order of Volume.InSync
		// Prior is the last earlier epoch under which the volume was served; 0 if it never was.
		Prior peer.Epoch
		// Server is the node on which the mirror is opened, and Generation the number under which it serves the volume.
		// Both are zero if that is this node.
		Server     ids.Node
		Generation uint32
	}
	// DrainMirror makes a mirror finish all I/O, clear the write-intent bits of all active regions (those that may
	// differ between replicas), and hold new I/O. The end comes as a MirrorDrained event.
	DrainMirror struct{ Volume ids.Volume }
	// CloseMirror ends a mirror. I/O that it holds ends with block.ErrEnded. No event about the mirror follows.
	CloseMirror struct {
		Volume ids.Volume
		Cause  string
	}
	// StartResync makes an open mirror bring a replica into the in-sync set. The end comes as a ResyncEnded event.
	StartResync struct {
		Volume ids.Volume
		Member Member
		// Empty says that the replica reads as zeros, has no active regions and was never written: holes need no
		// copy.
		Empty bool
		// Accepted has the epochs that the replica's pool has recorded. The mirror uses them to decide whether a
		// partial resync, of only the missed regions, is enough. The list is empty if the pool's disk was found to be
		// reverted to an earlier state, because the pool's list of epochs then proves nothing.
		Accepted []peer.EpochRange
		// Ahead says that the replica has writes that the members have lost, so everything has to be compared.
		Ahead   bool
		Rejoins bool // catalog.StaleReplica.Rejoins
		// Unpruned says that the replica has missed a rollback in place, and has given up its last state.
		Unpruned bool
		// These fields are those of mirror.Joiner.
		MayPoison  bool
		KeptIn     []mirror.KeptSnapshot
		BadSectors []block.Extent
		IsNew      bool
	}
	// StopResync ends a resync. A ResyncEnded event follows, unless the mirror has already proposed to add the replica
	// to the in-sync set.
	StopResync struct {
		Volume ids.Volume
		Node   ids.Node
	}
	// ResizeMirror tells an open mirror that its volume has a new size, which all members already have.
	ResizeMirror struct{ Volume catalog.Volume }
	// SetDurability tells an open mirror whether it may acknowledge writes from memory (Memory), and whether it reports
	// a volatile write cache to the hosts (Volatile).
	SetDurability struct {
		Volume           catalog.Volume
		Memory, Volatile bool
	}
	// RetireMember makes an open mirror remove Node from the in-sync set, provided that the set is still equal to
	// Set.
	RetireMember struct {
		Volume ids.Volume
		Node   ids.Node
		Set    []ids.Node
	}
	// StepSnapshotPoint asks an open mirror for the next step of a snapshot point. The answer comes as a PointStepDone
	// event.
	StepSnapshotPoint struct {
		Volume  ids.Volume
		Epoch   peer.Epoch
		Request mirror.PointRequest
		Files   bool // the volume is a share, and its file tree is to be in the snapshot
	}
	// Flatten makes an open mirror begin to copy what the replicas of a clone read from its source, or stop that. The
	// end comes as a FlattenEnded event.
	Flatten struct {
		Volume ids.Volume
		Epoch  peer.Epoch
		Stop   bool
	}
	// ScrubWhole names the nodes on which scrubs of a clone also read the data that it shares with its source.
	ScrubWhole struct {
		Volume ids.Volume
		Nodes  []ids.Node
	}
	// SpaceReclaimed answers a mirror that has no space for a write: it says whether space was freed in the pool of
	// Node.
	SpaceReclaimed struct {
		Volume    ids.Volume
		Node      ids.Node
		Reclaimed bool
	}
	// TransferSnapshot sends a snapshot that the replica on To has missed. The end comes as a SnapshotTransferred
	// event.
	TransferSnapshot struct {
		Epoch    peer.Epoch
		Snapshot catalog.Snapshot
		// Base is the base of the incremental transfer: only what differs from it is sent. It is a snapshot point that
		// is complete on To and, if possible, also on a node in From.
		Base  ids.ID
		From  []ids.Node // nodes that have the snapshot complete and intact, the best first
		To    ids.Node
		Older ids.ID // the newest earlier snapshot that To has, or zero
	}

	// QuerySpace asks for the free space of all pools. The answer comes as a SpaceReported event.
	QuerySpace struct {
		Measure []ids.Volume // the volumes whose CopySizes are wanted, too
	}
	// QueryReports asks nodes for their Report. Each node that answers causes a Reported event.
	QueryReports struct{ Nodes []ids.Node }
	// TransferLeadership brings the Raft log of To up to date, and then makes To the leader.
	TransferLeadership struct{ To ids.Node }
	// Reply answers the request with the number Request.
	Reply struct {
		Request   uint64
		Err       error
		Volume    catalog.Volume     // to CreateVolume: the volume as it was proposed
		Snapshots []catalog.Snapshot // to Snapshot: those that exist
	}
	// LogEvent writes an entry to the event log.
	LogEvent struct{ event.Event }
)

// Member is an in-sync member, or a replica that is to become one, as its node described it when it was fenced.
type Member struct {
	Place   catalog.Place
	Replica peer.FencedReplica
}

// Joiner returns what the mirror has to know about the replica.
func (e StartResync) Joiner() mirror.Joiner {
	return mirror.Joiner{Place: e.Member.Place, Empty: e.Empty, Linked: !e.Member.Replica.Spec.Source.IsZero(),
		Accepted: e.Accepted, Durable: e.Member.Replica.Durable, Ahead: e.Ahead, Rejoins: e.Rejoins,
		Unpruned: e.Unpruned, MayPoison: e.MayPoison, KeptIn: e.KeptIn, BadSectors: e.BadSectors, IsNew: e.IsNew}
}

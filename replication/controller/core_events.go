package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// An Event is an input to Core, such as an admin's request, the answer of a node, or the expiry of a timer. The caller
// of Core.Step passes each event once, in the order in which the events became known.
type Event interface {
	// apply updates Core's state. The effects that follow from the event are decided later in the same step, by
	// drive.
	apply(*Core)
}

type (
	// Leading says that this node has become Raft's leader, and that everything committed before is applied here.
	// View is the newest state of the catalog, read after Raft's barrier. IsFirst says that no leader has reached this
	// node since its process started.
	Leading struct {
		View    *catalog.View
		IsFirst bool
	}
	// Following says that this node is not Raft's leader any more.
	Following struct{}
	// ViewChanged brings a newer state of the catalog. If View is older than what Core has, it is ignored.
	ViewChanged struct{ View *catalog.View }
	// Decided is the outcome of the Propose effect with this ID. View is the newest state of the catalog, read after
	// the proposal ended. Err is nil, catalog.ErrRejected (a *catalog.Rejection if the reason is known), or
	// catalog.ErrUnknown.
	Decided struct {
		ID      uint64
		Outcome catalog.Result
		Err     error
		View    *catalog.View
	}

	// SessionOpened says that the session of an OpenSession is open. Fenced is the node's answer to the fence.
	SessionOpened struct {
		Attempt uint64
		Fenced  peer.FenceReport
	}
	// SessionFailed says that an OpenSession has failed. If Err is a *peer.EpochError, the node has accepted a higher
	// epoch.
	SessionFailed struct {
		Attempt uint64
		Err     error
	}
	// SessionLost says that an open session has died.
	SessionLost struct {
		Attempt uint64
		Err     error
	}
	// Polled is a node's answer to a Poll effect: the pools and replicas that the node has now.
	Polled struct {
		Attempt uint64
		Fenced  peer.FenceReport
		Err     error
	}
	// Suspected says that gossip takes a node for dead; Alive says that gossip sees the node again. These events only
	// shorten the time for which Core waits for the node.
	Suspected struct{ Node ids.Node }
	Alive     struct{ Node ids.Node }
	// Tick says that the time that Core.Next returned has come. A Tick at any other time does no harm.
	Tick struct{}

	// MirrorOpened says that a mirror was opened as OpenMirror asked, and answers I/O.
	MirrorOpened struct {
		Volume ids.Volume
		Epoch  peer.Epoch
	}
	// MirrorDrained says that a DrainMirror has ended. If Err is nil, no I/O is under way, all members are equal and
	// have no active region, and new I/O waits. A drained mirror never resumes I/O: it is closed, by the next take-over
	// at the latest.
	MirrorDrained struct {
		Volume ids.Volume
		Epoch  peer.Epoch
		Err    error
	}
	// MirrorEnded says that a mirror could not be opened, or has ended without a CloseMirror.
	MirrorEnded struct {
		Volume ids.Volume
		Epoch  peer.Epoch
		Err    error
	}
	// MirrorClosed says that a mirror has ended completely, after a CloseMirror or a MirrorEnded: all of its commands
	// have been answered, and it sends no more. A mirror on another node is an exception: it may keep running there
	// until a higher generation fences it off from the members.
	MirrorClosed struct {
		Volume ids.Volume
		Epoch  peer.Epoch
	}
	// MirrorHolds says that a mirror has paused the hosts' I/O for the reason Why. An empty Why says that I/O has
	// resumed.
	MirrorHolds struct {
		Volume ids.Volume
		Epoch  peer.Epoch
		Why    string
	}
	// MemberChanged says whether a mirror, from now on, counts the replica on Node as a member of the in-sync set.
	MemberChanged struct {
		Volume ids.Volume
		Node   ids.Node
		Epoch  peer.Epoch
		Member bool
	}
	// MemberSlow says that a mirror is about to remove a member whose writes take far longer than those of the others.
	MemberSlow struct {
		Volume ids.Volume
		Node   ids.Node
		Epoch  peer.Epoch
	}
	// ResyncEnded says that the resync of a StartResync has ended. If Err is nil, the replica is in the in-sync set.
	ResyncEnded struct {
		Volume ids.Volume
		Node   ids.Node
		Epoch  peer.Epoch
		Status mirror.ResyncStatus // its state at the end; zero if the resync did not begin
		Now    time.Time           // the time of the wall clock; Controller sets it
		Err    error
	}
	// CommandDone is the answer to a Command.
	CommandDone struct {
		ID     uint64
		Err    error
		Answer peer.Response // for commands that return something
		Now    time.Time     // the wall clock; zero: unknown
	}
	// Reported is a node's answer to QueryReports.
	Reported struct {
		Node   ids.Node
		Report Report
	}
	// SpaceReported is the answer to QuerySpace: the free space of the pools that could be asked.
	SpaceReported struct {
		Space []Space
		Sizes CopySizes // of QuerySpace.Measure; nil if volumes cannot be measured
	}
	// TransferFailed says that this node still leads after a TransferLeadership. If the transfer succeeds, Following
	// comes instead.
	TransferFailed struct{ Err error }
	// Tuned changes Config.ReplaceAfter and Config.SnapshotHold at run time. If SnapshotHold is 0, that setting stays
	// as it is.
	Tuned struct{ ReplaceAfter, SnapshotHold time.Duration }

	// CreateVolume creates a volume. Like all events with a Request, it is answered by one Reply.
	CreateVolume struct {
		Request uint64
		// Volume has all fields except Replicas, InSync, Version and LastServed. The caller makes ID and Lineage once
		// for each volume that it wants, and uses the same ones if it repeats the request.
		Volume catalog.Volume
		// Settings are commands about the volume that are committed together with its creation.
		Settings []catalog.Body
		// Replicas is how many replicas the volume gets, 1 to 3.
		Replicas int
		// MayBeDegraded lets the volume begin with fewer replicas, if the nodes or pools for the others are away.
		MayBeDegraded bool
		// On lists the nodes for the replicas. If it is empty, Core chooses the nodes with the most free space.
		On []ids.Node
		// Space has the free space of the pools at present. A pool that is not listed is not chosen.
		Space []Space
		// Limits says how much space each pool may provision. The limits are checked when the command is applied. So if
		// two requests are both within the limits when they are made, the second one may still be refused.
		Limits []catalog.ProvisionLimit
	}
	// DeleteVolume deletes a volume, or puts it into the trash.
	DeleteVolume struct {
		Request uint64
		Volume  ids.Volume
		Now     time.Time     // the time of the wall clock; Controller sets it
		Keep    time.Duration // how long the volume stays in the trash, in whole seconds; 0: it is deleted for good
	}
	// HandOver finishes the I/O of all volumes, and gives the leadership to To, or to the best node if To is zero.
	HandOver struct {
		Request uint64
		To      ids.Node
	}
	// RestartResync starts a failed resync again at once.
	RestartResync struct {
		Request uint64
		Volume  ids.Volume
		Node    ids.Node
	}
	// ForceVolume makes an unavailable volume available again with the content of its replica on Node. It accepts the
	// loss of any writes that this replica lacks. The volume gets the new lineage Lineage. The caller generates that id
	// once, and uses the same one if it repeats the request.
	ForceVolume struct {
		Request uint64
		Volume  ids.Volume
		Node    ids.Node
		Pool    ids.Pool // needed if the node has several replicas of the volume; otherwise it may be zero
		Lineage ids.Lineage
		// Incomplete allows an inconsistent replica, whose blocks may date from different moments: one that was never
		// in sync, one whose resync has begun and not finished, or one that would stay half rolled back. After a
		// restore of the catalog it also allows a replica that another replica has recorded as out of sync.
		Incomplete bool
		// KeepContent gives up the rollback or restore that was under way when the quorum was forced.
		KeepContent bool
		// OnlyIfAgreed refuses the request with ErrUnusable unless AgreedReplica has no objection.
		OnlyIfAgreed bool
		// Proof and Tree are passed on in catalog.ForceVolume.
		Proof filetree.Proof
		Tree  catalog.StagedTreeRef
	}
	// AddReplica adds a replica to a volume that is served here. If Instead is set, the replica on that node is
	// removed when the new one is in sync. The Reply comes when the catalog lists the new replica. The data is copied
	// after that, even if the leader changes.
	AddReplica struct {
		Request uint64
		Volume  ids.Volume
		Node    ids.Node // zero: Core chooses the node, as for CreateVolume
		Pool    ids.Pool // zero: Core chooses the pool
		Instead ids.Node
		Why     string // why the replica on Instead is removed: catalog.WhyAsked or a similar constant
		// If Replicas is above 0, it is how many replicas the volume is to have in the end. If it has as many
		// already, nothing is done.
		Replicas int
		Space    []Space
		Limits   []catalog.ProvisionLimit // as for CreateVolume
		// Size is what the replica will take, if that is known. A pool of another room is preferred only if it fits.
		Size CopySize
	}
	// RemoveReplica removes the replica on Node from the volume. The Reply comes when the catalog has recorded the
	// removal; it may be carried out later.
	RemoveReplica struct {
		Request uint64
		Volume  ids.Volume
		Node    ids.Node
		Why     string // as for AddReplica
	}
	// ResizeVolume makes a volume that is served here larger. The Reply comes when the catalog has the new size.
	ResizeVolume struct {
		Request uint64
		Volume  ids.Volume
		Size    int64                    // the bytes that hosts are to see
		Limits  []catalog.ProvisionLimit // as for CreateVolume
	}
	// RemoveNode asks whether a node may be removed from the cluster. If the answer is yes, the removal has begun,
	// and a NodeRemoved event tells when it has ended.
	RemoveNode struct {
		Request uint64
		Node    ids.Node
	}
	NodeRemoved struct {
		Node    ids.Node
		Decided bool // false: the outcome is unknown, and the node may still be removed
	}

	// Snapshot makes snapshots of volumes that are served here, all at the same instant. The Reply comes when they
	// exist.
	Snapshot struct {
		Request uint64
		Volumes []ids.Volume
		Now     time.Time // the date of the snapshots; if it is zero, Controller reads the wall clock
		// Template is the catalog command that records the snapshots, with Epoch, Time and Points left empty. The
		// caller generates Template.Group once, which makes the request idempotent: if it is repeated with the same
		// Group, at any leader, the Reply contains the snapshots that were made the first time.
		Template catalog.TakeSnapshot
		// IsNameChosen says that the cluster has chosen Template.Name. If that is taken, it gets a number.
		IsNameChosen bool
	}
	// DropSnapshot deletes a snapshot. The Reply comes when the catalog does not list it any more. The space is freed
	// later.
	DropSnapshot struct {
		Request  uint64
		Volume   ids.Volume
		Snapshot ids.ID
		Expired  bool // delete the snapshot only if it has expired
	}
	// PointStepDone says that a mirror has finished the step that a StepSnapshotPoint asked for, or that the step has
	// failed.
	PointStepDone struct {
		Volume ids.Volume
		Epoch  peer.Epoch
		Report mirror.PointReport
		// Files says where the snapshot point of a share has its file tree. It is set after PointSettle.
		Files *catalog.TreeImageLocation
		// Refused says that the error is permanent until an admin removes its cause, so a retry would fail, too.
		Refused bool
	}
	// SpaceNeeded says that a pool is full, and that writes of Volume wait until the mirror gets a SpaceReclaimed. If
	// Volume is zero, the pool is only almost full, and no write waits.
	SpaceNeeded struct {
		Volume ids.Volume
		Node   ids.Node
		Pool   ids.Pool // zero: the pool of Volume's replica on Node
		Epoch  peer.Epoch
		Now    time.Time // the time of the wall clock; Controller sets it
	}
	// SnapshotsCorrupt says that a scrub has found corrupt snapshot data on a replica of Volume.
	SnapshotsCorrupt struct {
		Volume ids.Volume
		Epoch  peer.Epoch
	}
	// SnapshotTransferred says that sending a missed snapshot to a replica (the effect TransferSnapshot) has finished
	// or failed.
	SnapshotTransferred struct {
		Volume ids.Volume
		Epoch  peer.Epoch
		Bytes  int64 // about how much had to be sent in all; 0: unknown
		Err    error
	}
)

// Report is what a node says about itself when a leader wants to know whether it could hand over to that node.
type Report struct {
	// Electable says that the node is a voter, that its catalog disk works, and that it is not shutting down.
	Electable bool `json:"Electable"`
	// LastIndex is the last index in its Raft log.
	LastIndex uint64 `json:"LastIndex"`
	// Reaches lists the nodes to which the node has a connection now. It includes the node itself if its pools work.
	Reaches []ids.Node `json:"Reaches"`
}

func (ev Leading) apply(c *Core)     { c.becomeLeader(ev) }
func (ev Following) apply(c *Core)   { c.becomeFollower() }
func (ev ViewChanged) apply(c *Core) { c.setView(ev.View) }
func (ev Decided) apply(c *Core) {
	c.setView(ev.View)
	c.decided(ev)
}
func (ev SessionOpened) apply(c *Core) { c.sessionOpened(ev) }
func (ev SessionFailed) apply(c *Core) { c.sessionFailed(ev) }
func (ev SessionLost) apply(c *Core)   { c.sessionLost(ev) }
func (ev Polled) apply(c *Core)        { c.polled(ev) }
func (ev Suspected) apply(c *Core) {
	c.suspected[ev.Node] = true
	c.recheckAll()
}
func (ev Alive) apply(c *Core) {
	delete(c.suspected, ev.Node)
	c.nodeAlive(ev.Node)
}
func (Tick) apply(*Core)                {}
func (ev MirrorOpened) apply(c *Core)   { c.mirrorOpened(ev) }
func (ev MirrorDrained) apply(c *Core)  { c.mirrorDrained(ev) }
func (ev MirrorEnded) apply(c *Core)    { c.mirrorEnded(ev) }
func (ev MirrorClosed) apply(c *Core)   { c.mirrorClosed(ev) }
func (ev MirrorHolds) apply(c *Core)    { c.mirrorHolds(ev) }
func (ev MemberChanged) apply(c *Core)  { c.memberChanged(ev) }
func (ev MemberSlow) apply(c *Core)     { c.memberSlow(ev) }
func (ev ResyncEnded) apply(c *Core)    { c.resyncEnded(ev) }
func (ev CommandDone) apply(c *Core)    { c.commandDone(ev) }
func (ev Reported) apply(c *Core)       { c.storeReport(ev) }
func (ev TransferFailed) apply(c *Core) { c.transferFailed(ev) }
func (ev CreateVolume) apply(c *Core)   { c.createVolume(ev) }
func (ev DeleteVolume) apply(c *Core)   { c.deleteVolume(ev) }
func (ev HandOver) apply(c *Core)       { c.beginHandOver(ev) }
func (ev RestartResync) apply(c *Core)  { c.restartResync(ev) }
func (ev AddReplica) apply(c *Core)     { c.addReplica(ev) }
func (ev SpaceReported) apply(c *Core)  { c.spaceReported(ev) }
func (ev Tuned) apply(c *Core)          { c.tune(ev) }
func (ev ResizeVolume) apply(c *Core)   { c.resizeVolume(ev) }
func (ev ForceVolume) apply(c *Core)    { c.forceVolume(ev) }
func (ev RemoveReplica) apply(c *Core)  { c.removeReplica(ev) }
func (ev RemoveNode) apply(c *Core)     { c.removeNode(ev) }
func (ev NodeRemoved) apply(c *Core)    { c.nodeRemoved(ev) }
func (ev Snapshot) apply(c *Core)       { c.snapshots.queueSnapshot(ev) }
func (ev DropSnapshot) apply(c *Core)   { c.snapshots.deleteSnapshot(ev) }
func (ev PointStepDone) apply(c *Core)  { c.snapshots.pointStepDone(ev) }
func (ev SpaceNeeded) apply(c *Core)    { c.snapshots.spaceNeeded(ev) }
func (ev SnapshotsCorrupt) apply(c *Core) {
	if c.snapshots.epoch == ev.Epoch {
		c.snapshots.refreshVolume(ev.Volume) // asks the replicas which snapshots are corrupt; these are sent again
	}
}
func (ev SnapshotTransferred) apply(c *Core) { c.snapshots.transferEnded(ev) }

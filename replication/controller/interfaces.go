package controller

import (
	"context"
	"log/slog"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Errors of admin requests.
var (
	// ErrNotLeading is returned when this node does not lead, or lost the leadership before the request was finished.
	// In the latter case the outcome may be unknown. The request may be repeated at the new leader with the same ids.
	ErrNotLeading = fault.New(fault.NoLeader, "this node does not lead", "repeat the command in a few seconds")
	// ErrNotServed is returned when a volume cannot be changed or deleted because it is not served (invariant 17).
	ErrNotServed = fault.Named(fault.NotServed, fault.Conflict, "the volume is not served",
		"pmsapp status shows what it waits for")
	// ErrNoPlace is returned when there are not enough pools for new replicas. The error may be a PlaceError, which
	// gives the reason why each pool was rejected.
	ErrNoPlace = fault.Named(fault.NoPlace, fault.Conflict, "not enough storage nodes with free space",
		"add a pool or a node, or name fewer replicas; pmsapp pool list shows the free space")
	// ErrBusy is returned when a hand-over, or a request about the same volume, is under way. That passes within
	// seconds.
	ErrBusy = fault.Named(fault.Busy, fault.Conflict, "another request is under way",
		"repeat the command in a few seconds")
	// ErrInProgress is returned when a replica of the volume has to leave first, which can take hours.
	ErrInProgress = fault.Named(fault.InProgress, fault.Conflict, "another request is under way",
		"wait until pmsapp volume show no longer lists that replica")
	// ErrNoTarget is returned when there is no electable storage node to hand over to.
	ErrNoTarget = fault.New(fault.Conflict, "no node to hand over to", "")
	// ErrUnknownVolume is returned when the catalog has no such volume, or no such replica of it.
	ErrUnknownVolume = fault.New(fault.NotFound, "no such volume or replica",
		"pmsapp status and pmsapp volume show list what there is")
	// ErrServed is returned when a volume is to be forced, but is served already, or is about to be.
	ErrServed = fault.New(fault.Conflict, "the volume is served: there is nothing to force", "")
	// ErrEarly is returned when a volume is to be forced, but its take-over is not finished, so it may still be served
	// without a force.
	ErrEarly = fault.Named(fault.Busy, fault.Conflict, "the volume is being taken over",
		"repeat the command in a few seconds")
	// ErrOverProvisioned is returned when there are enough pools for the replicas, but these have provisioned too much
	// space already.
	ErrOverProvisioned = fault.Named(fault.OverSubscribed, fault.Conflict, "the pools are over-provisioned", "")
	// ErrIncomplete is returned when volume force names a replica that was never in sync, or whose resync has begun and
	// not finished.
	ErrIncomplete = fault.New(fault.Conflict, "the replica is an incomplete copy",
		"if there is no better one, --incomplete accepts it")
	// ErrUnsure is returned when the outcome of a deletion is not known, and the volume has changed since. The deletion
	// is not retried, because it may have succeeded, and an admin may have restored the volume from the trash since.
	ErrUnsure = fault.New(fault.Conflict,
		"it is not known whether the volume was deleted, because it has changed since",
		"if it is still there and nobody has restored it, repeat the command")
	// ErrTimeout is returned when a mirror did not finish its I/O in time. Nothing has changed.
	ErrTimeout = fault.Named(fault.InProgress, fault.Conflict, "the drain took too long",
		"repeat the command when pmsapp status shows no I/O that waits")
	// ErrLast is returned when the removal of a replica would leave the volume without a replica in sync.
	ErrLast = fault.New(fault.Conflict, "the last in-sync replica of a volume stays",
		"start the nodes that are off, and wait until another replica is in sync; if the volume has no other, pmsapp "+
			"volume replica add makes one")
	// ErrNoSnapshot is returned when no attempt to make a snapshot has succeeded in time. The failure does not stop the
	// volumes' I/O.
	ErrNoSnapshot = fault.New(fault.Conflict, "no snapshot could be made",
		"pmsapp status shows what the volumes wait for")
	// ErrInvalid is returned for an invalid request.
	ErrInvalid = fault.New(fault.Invalid, "invalid request", "")
	// ErrClosed is returned after Close.
	ErrClosed = fault.New(fault.NoLeader, "closed", "repeat the command in a few seconds")
)

// Cluster lets Controller query the other nodes and transfer Raft's leadership. Raft proposals go through Deps.Catalog
// instead.
type Cluster interface {
	// TransferLeadership returns nil when To leads, or is about to.
	TransferLeadership(ctx context.Context, to ids.Node) error
	// Report asks a node for its Report. For this node no message is sent.
	Report(ctx context.Context, node ids.Node) (Report, error)
	// Space asks the nodes that are up for the free space of their pools. It returns within a bounded time. Nodes
	// that have not answered by then are missing from the result.
	Space(ctx context.Context) []Space
}

// Observer notifies package appliance when a volume begins or ceases to be served, and of entries for the event log.
// Its methods are called one at a time, in order, and must not block.
type Observer interface {
	// Serving says that dev answers the I/O of v from now on, so the logical units of v have to use it. It is called
	// again when the size or the durability of v has changed. If dev comes from Deps.OpenAt, another node serves v.
	Serving(v catalog.Volume, dev block.Device)
	// NotServing says that the mirror of v is closed. Commands of hosts that have ended with block.ErrEnded must not be
	// passed on to the next mirror (invariant 8).
	NotServing(v ids.Volume, cause string)
	// Event writes an entry to the event log.
	Event(e LogEvent)
}

// Mirror is an open volume. It is implemented by *mirror.Mirror.
type Mirror interface {
	block.Device
	StartResync(ctx context.Context, j mirror.Joiner) error
	StopResync(node ids.Node)
	Retire(node ids.Node, set []ids.Node)
	Resize(size, padding int64)
	SetDurability(memory, volatile bool)
	StepSnapshotPoint(o mirror.PointRequest)
	SpaceReclaimed(node ids.Node, made bool)
	StartScrub(o mirror.ScrubRequest) error
	StopScrub()
	ScrubWhole(nodes []ids.Node)
	Verify(ranges []block.Extent)
	ReplaceUnreadable(ctx context.Context, off int64, data []byte) error
	StartFlatten() error
	StopFlatten()
	Drain(ctx context.Context) error
	Done() <-chan struct{}
	Err() error
	Close(cause error)
	Status() mirror.Status
}

// Files saves the file trees of shares in their volumes, just before their snapshot points are made. So the snapshot of
// a share has its files. A snapshot point is named by its id, and belongs to one volume. SaveTree and Freeze may wait
// for disks and other nodes.
type Files interface {
	// SaveTree saves the file tree without pausing NFS clients. An error of the kind fault.Conflict persists until an
	// admin removes its cause.
	SaveTree(ctx context.Context, v ids.Volume, point ids.ID) error
	// Freeze pauses the share's I/O, and saves what has changed since SaveTree. The share's I/O resumes when Thaw or
	// EndPoint is called, or when the timeout in the parameter within expires.
	Freeze(v ids.Volume, point ids.ID, within time.Duration) error
	// Thaw resumes the share's I/O. It returns where the file tree was saved, or an error if the tree has changed since
	// Freeze.
	Thaw(v ids.Volume, point ids.ID) (*catalog.TreeImageLocation, error)
	// EndPoint thaws the share if it is still frozen, and frees the space that the saved tree takes in the volume.
	EndPoint(v ids.Volume, point ids.ID)
}

// Deps has what a Controller needs from other packages.
type Deps struct {
	Self     ids.Node
	Catalog  catalog.Proposer
	Dialer   peer.Dialer // opens sessions with all nodes, this one included
	Cluster  Cluster
	Observer Observer
	Files    Files // nil: there are no shares
	Log      *slog.Logger
	// Physical, Tunables and Budget are passed on to each mirror.
	Physical int
	Tunables mirror.Tunables
	Budget   mirror.Budget
	// OpenMirror opens a mirror; nil means mirror.Open.
	OpenMirror func(ctx context.Context, c mirror.Config) (Mirror, error)
	// OpenAt opens a mirror on another node, which serves the volume from then on (package delegation). Params.Self is
	// that node, and Params.Generation is set. Nil: the leader serves all volumes.
	OpenAt func(ctx context.Context, c mirror.Config) (Mirror, error)
	// SuspectServer is called when the session with a node has ended by itself: mirrors on that node may have ended,
	// too. It must not block, and may be nil.
	SuspectServer func(n ids.Node)
	// ReclaimTrash purges volumes in the trash to free space in a pool that is almost full. It returns true if space is
	// being freed in the pool, or may be; the controller then postpones deleting snapshots for space. The call takes a
	// bounded time. If repeated calls purge nothing, the result becomes false after a bounded time, so that snapshots
	// are not spared for ever. If it is nil, the trash is never reclaimed.
	ReclaimTrash func(ctx context.Context, p catalog.Place) bool
	// MeasureSnapshots returns what the snapshots of some volumes take in a pool, in a bounded time. If it is nil, the
	// oldest snapshots of a full pool are deleted first, whoever has filled it. It may have snapshots held, which the
	// catalog then refuses to delete.
	MeasureSnapshots func(ctx context.Context, p catalog.Place, volumes []ids.Volume) SnapshotUsage
	// CopySizes measures some volumes, in a bounded time. Nil: each volume counts with its full size.
	CopySizes func(ctx context.Context, volumes []ids.Volume) CopySizes
	// HostsWithoutSession names the hosts that use a volume and have no session with a node. Nil: there are none.
	HostsWithoutSession func(ctx context.Context, v ids.Volume, n ids.Node) []string
}

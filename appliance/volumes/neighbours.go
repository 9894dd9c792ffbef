package volumes

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file declares what volumes need of the node and of the other subjects. appliance/subject_volumes.go provides
// it.

// Node is the running node.
type Node interface {
	Tunables() config.Reloadable
	ApplyExports() error
	Mirrors() map[ids.Volume]controller.Mirror
	MirrorOf(v ids.Volume) controller.Mirror
}

// Status describes volumes as the status of the cluster does.
type Status interface {
	ShowVolume(st *catalog.State, v catalog.Volume, r controller.VolumeStatus, open controller.Mirror) api.Volume
	ShowDeletedReplica(st *catalog.State, v catalog.Volume, at catalog.Place) api.Replica
	// RecentAlerts returns the warnings by the id of their subject.
	RecentAlerts(ctx context.Context) map[string][]api.AlertSummary
	Facts(ctx context.Context) health.Facts
	BrokenPools(ctx context.Context) map[ids.Pool]bool
}

// Storage knows the pools.
type Storage interface {
	Space
	Provisioning
	Placement
}

// Space says how full the pools are, and what fills them.
type Space interface {
	SpaceNow(ctx context.Context) capacity.Cluster
	RecentSpace(ctx context.Context, st *catalog.State) capacity.Cluster
	UsedSpace() capacity.Used
	SizeRemark(ctx context.Context, v api.Volume) string
	Measure(ctx context.Context, volumes []catalog.Volume) capacity.Used
}

// Provisioning limits how far pools are over-subscribed.
type Provisioning interface {
	OverSubscription() float64
	ProvisioningNow(ctx context.Context, back ids.Volume) capacity.Provisioning
	ProvisioningWithAbsent(ctx context.Context) capacity.Provisioning
	Unlimited(ctx context.Context, over bool) bool
	LimitsNow(ctx context.Context, over bool) []catalog.ProvisionLimit
}

// Placement finds the places of replicas.
type Placement interface {
	SpaceFor(ctx context.Context, size int64, over bool) []controller.Space
	ClassFor(ctx context.Context, word string, replicas int, on []ids.Node) (string, error)
	StorageNode(name string) (catalog.Node, error)
	PoolOf(n catalog.Node, name string) (ids.Pool, error)
	MoveToPool(ctx context.Context, request string, v catalog.Volume, w api.NewReplica) error
	MayDropReplica(v catalog.Volume, n catalog.Node, broken map[ids.Pool]bool) error
}

// Access says what a caller may do.
type Access interface {
	IsAdmin(who api.Caller) bool
	MayLock(rules catalog.PermissionRules, who api.Caller, until, now time.Time) error
}

// Schedules keeps callers below the role admin from taking what schedules, backups and rollbacks need.
type Schedules interface {
	// MayLock returns an error if the caller may not lock snapshots. One without an ID is about to be taken.
	MayLock(ctx context.Context, snapshots []catalog.Snapshot) error
	// AdmitSnapshots returns an error if the caller may not keep another snapshot of each of the volumes.
	AdmitSnapshots(ctx context.Context, volumes []ids.Volume) (release func(), err error)
	// AdmitVolume returns an error if the caller may not bring a volume, as it will be, into the schedules.
	AdmitVolume(ctx context.Context, v catalog.Volume) (release func(), err error)
}

// Hosts knows the floating addresses at which hosts reach volumes.
type Hosts interface {
	HasVirtualAddress() bool
	FollowWait(id ids.Volume) time.Duration
}

// LUNs gives volumes to iSCSI hosts.
type LUNs interface {
	Exports
	Sessions
}

// Exports changes and describes the exports and mappings of volumes.
type Exports interface {
	ChangedExport(st *catalog.State, v ids.Volume, w api.NewLUN) (catalog.Export, error)
	// ExportLike returns the request for an export that admits the same hosts as e.
	ExportLike(e catalog.Export) *api.NewExport
	Export(ctx context.Context, request string, w api.NewLUN) (api.LUN, error)
	Unexport(ctx context.Context, request, name string) error

	HarmsOfNewExport(ctx context.Context, volume string, e catalog.Export) []api.Harm
	MayNameHosts(ctx context.Context, v catalog.Volume, e catalog.Export) error
	MayAddWriters(ctx context.Context, st *catalog.State, v catalog.Volume, e *catalog.Export, hosts ...string) error
	MayMap(st *catalog.State, v catalog.Volume, w api.NewMap) error
	MapLUNSameNumber(ctx context.Context, request string, w api.NewMap, next []string) (api.Map, error)
	UnmapLUN(ctx context.Context, request, volume, host string) error

	TargetName(volume string) string
	ShowSnapshotLUN(st *catalog.State, x catalog.Snapshot) *api.SnapshotLUN
}

// Sessions lists the sessions of hosts, and keeps hosts out while a volume changes.
type Sessions interface {
	ClusterSessions(ctx context.Context, st *catalog.State, limit time.Duration) api.Sessions
	CountingSessions(st *catalog.State, v ids.Volume, sessions []api.Session) []api.Session
	AddSessions(ctx context.Context, volumes []api.Volume)
	LockOutIdleHosts(ctx context.Context, v catalog.Volume, s lookup.Service) (undo func(), err error)
	CloseTargetForRename(ctx context.Context, st *catalog.State, v catalog.Volume, to string) (undo func(), err error)
}

// Shares gives volumes to NFS clients.
type Shares interface {
	Share(ctx context.Context, name string) (api.Share, error)
	ShowShare(st *catalog.State, v catalog.Volume) (api.Share, error)
	SetShareOwner(ctx context.Context, request, name string, o api.ShareOwner) (api.Share, error)
	UnexportShare(ctx context.Context, request, name, client string) error
	AwaitShareOpen(ctx context.Context, name string)
	AwaitShareSize(ctx context.Context, v catalog.Volume, size int64) error
}

// Files reads and restores the files in the snapshot of a share.
type Files interface {
	OpenSnapshotFile(ctx context.Context, share, snapshot, path string) (api.SnapshotData, error)
	RestoreSnapshotFiles(ctx context.Context, request string, v catalog.Volume, x catalog.Snapshot,
		g api.RollbackRequest) (api.RollbackResult, error)
}

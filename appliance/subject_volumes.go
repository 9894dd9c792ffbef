package appliance

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/accounts"
	"github.com/pmsapp/pmsapp/appliance/access/users"
	"github.com/pmsapp/pmsapp/appliance/admin/filerestore"
	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/recovery"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/appliance/uploads"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/corruption"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file gives package volumes what it needs of the node and of the other subjects.

func (n *node) connectVolumes() {
	n.corruption = corruption.New(corruption.Config{Cluster: n.cluster, Replication: checkedVolumes{n}})
	n.uploads = uploads.New(uploads.Config{State: n.cluster.State, Propose: n.requests.Propose,
		Volumes: uploadTargets{n}, Shares: uploadTargets{n}})
	n.fileRestore = filerestore.New(filerestore.Config{Finder: n.finder, Requests: n.requests, NFS: n.shares,
		Jobs: n.jobs, EventLog: n.events, Log: n.log, ShareAdmin: n.shareAdmin, Backup: n.backup, Volumes: n.volumes})

	n.volumes.Config = volumes.Config{
		Finder:     n.finder,
		Requests:   n.requests,
		Settings:   n.settings,
		Corruption: n.corruption,
		Ledger:     n.ledger,
		Replicas:   n.replicas,
		EventLog:   n.events,
		Time:       n.clusterTime,
		Log:        n.log,

		Node:    n,
		Admin:   n.admin,
		Storage: volumeStorage{n.storage},
		Access:  volumeAccess{},
		Hosts:   volumeHosts{n},
		LUNs:    volumeLUNs{n.luns},
		Shares:  n.shareAdmin,
		Files:   n.fileRestore,
		Imports: n.uploads,
		Standby: volumeStandby{n.standby},

		Schedules: n.schedules,
	}
}

func (n *node) recoveryCalls() *recovery.Backend {
	return &recovery.Backend{Finder: n.finder, Requests: n.requests, EventLog: n.events, LUNs: n.luns,
		ShareAdmin: n.shareAdmin, Volumes: n.volumes, Storage: n.storage}
}

// uploadTargets implements uploads.Volumes and uploads.Shares.
type uploadTargets struct{ *node }

func (n uploadTargets) VolumeNamed(name string) (catalog.Volume, error) {
	return n.finder.VolumeNamed(name)
}

func (n uploadTargets) AdmitUpload(ctx context.Context, v catalog.Volume, bytes int64) error {
	return n.volumes.AdmitUpload(ctx, v, bytes)
}

func (n uploadTargets) GuardReserve(v ids.Volume) func(context.Context, int64) error {
	return n.jobs.GuardReserve(v)
}

func (n uploadTargets) Files(ctx context.Context, v ids.Volume) restore.Files {
	n.finder.AwaitServed(ctx, v)

	return n.ownShare(v)
}

func (n uploadTargets) IsLocked(v ids.Volume, f nfs.Ref) bool {
	return shares.IsLocked(n.cluster.State(), v, f)
}

func (n uploadTargets) Now() time.Time { return n.shares.Now() }

// checkedVolumes implements corruption.Replication.
type checkedVolumes struct{ *node }

func (n checkedVolumes) TakeFindings() []controller.Finding { return n.controller.TakeFindings() }

func (n checkedVolumes) OpenSnapshot(x catalog.Snapshot) (corruption.Snapshot, error) {
	return n.controller.OpenSnapshotForCheck(x)
}

// volumeStorage implements volumes.Storage.
type volumeStorage struct{ *storage.Manager }

func (volumeStorage) PoolOf(n catalog.Node, name string) (ids.Pool, error) {
	return replace.PoolOf(n, name)
}

func (volumeStorage) MayDropReplica(v catalog.Volume, n catalog.Node, broken map[ids.Pool]bool) error {
	return replace.MayDropReplica(v, n, broken)
}

// volumeAccess implements volumes.Access and schedules.Access.
type volumeAccess struct{}

func (volumeAccess) IsAdmin(who api.Caller) bool { return who.Role == users.Admin }

func (volumeAccess) MayLock(rules catalog.PermissionRules, who api.Caller, until, now time.Time) error {
	return accounts.MayLock(rules, who, until, now)
}

// volumeHosts implements volumes.Hosts.
type volumeHosts struct{ *node }

func (h volumeHosts) HasVirtualAddress() bool { return h.hasVirtualAddress() }

func (h volumeHosts) FollowWait(id ids.Volume) time.Duration { return h.homes.FollowWait(id) }

// volumeLUNs implements volumes.LUNs.
type volumeLUNs struct{ *luns.Backend }

func (volumeLUNs) ChangedExport(st *catalog.State, v ids.Volume, w api.NewLUN) (catalog.Export, error) {
	return luns.ChangedExport(st, v, w)
}

func (volumeLUNs) ExportLike(e catalog.Export) *api.NewExport {
	return &api.NewExport{Initiators: e.Initiators, CHAPUser: e.CHAPUser, CHAPSecret: string(e.CHAPSecret),
		Paths: luns.PathsOf(e.Paths), Addresses: luns.AddressesOf(e.From), ReadOnly: &e.ReadOnly}
}

func (volumeLUNs) MayMap(st *catalog.State, v catalog.Volume, w api.NewMap) error {
	return luns.MayMap(st, v, w)
}

func (volumeLUNs) TargetName(volume string) string { return targets.TargetName(volume) }

// volumeStandby implements volumes.Standby.
type volumeStandby struct{ *standby.Manager }

func (volumeStandby) SnapshotAt(st *catalog.State, volume, point string) (catalog.Snapshot, error) {
	return standby.SnapshotAt(st, volume, point)
}

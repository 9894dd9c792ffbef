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
	"github.com/pmsapp/pmsapp/appliance/hosts/homeaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/corruption"
	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file gives package volumes what it needs of the node and of the other subjects.

func (n *node) connectVolumes() {
	n.corruption = corruption.New(corruption.Config{Cluster: n.cluster,
		Replication: checkedVolumes{n.controller, n.Mirrors}})
	n.trees = sharetree.New(sharetree.Config{Cluster: n.cluster, Log: n.log,
		Open: func(ctx context.Context, x catalog.Snapshot) (sharetree.Snapshot, error) {
			return volumes.OpenWhenServed(ctx, n.controller.OpenSnapshot, x)
		}})
	n.fileRestore = filerestore.New(filerestore.Config{Finder: n.finder, Requests: n.requests, NFS: n.shares,
		EventLog: n.events, Log: n.log, ShareAdmin: n.shareAdmin, Volumes: n.volumes})

	n.volumes.Config = volumes.Config{
		Finder:     n.finder,
		Requests:   n.requests,
		Settings:   n.settings,
		Corruption: n.corruption,
		Ledger:     n.ledger,
		Trees:      n.trees,
		Replicas:   n.replicas,
		EventLog:   n.events,
		Time:       n.clusterTime,
		Log:        n.log,

		Node:    n,
		Admin:   n.admin,
		Storage: volumeStorage{n.storage},
		Access:  volumeAccess{},
		Hosts:   volumeHosts{n.homes, n.hasVirtualAddress},
		LUNs:    volumeLUNs{n.luns},
		Shares:  n.shareAdmin,
		Files:   n.fileRestore,

		Schedules: n.schedules,
	}
}

func (n *node) recoveryCalls() *recovery.Backend {
	return &recovery.Backend{Finder: n.finder, Requests: n.requests, EventLog: n.events, LUNs: n.luns,
		ShareAdmin: n.shareAdmin, Volumes: n.volumes, Storage: n.storage, Log: n.log,
		MetadataDirs: n.replicas.MetadataDirs, CatchUp: n.catchUpWithLeader}
}

// checkedVolumes implements corruption.Replication.
type checkedVolumes struct {
	controller *controller.Controller
	mirrors    func() map[ids.Volume]controller.Mirror
}

func (a checkedVolumes) Mirrors() map[ids.Volume]controller.Mirror { return a.mirrors() }

func (a checkedVolumes) TakeFindings() []controller.Finding { return a.controller.TakeFindings() }

func (a checkedVolumes) OpenSnapshot(x catalog.Snapshot) (corruption.Snapshot, error) {
	return a.controller.OpenSnapshotForCheck(x)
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
type volumeHosts struct {
	homes             *homeaddress.Manager
	hasVirtualAddress func() bool
}

func (a volumeHosts) HasVirtualAddress() bool { return a.hasVirtualAddress() }

func (a volumeHosts) FollowWait(id ids.Volume) time.Duration { return a.homes.FollowWait(id) }

// volumeLUNs implements volumes.LUNs.
type volumeLUNs struct{ *luns.Backend }

func (volumeLUNs) ChangedExport(st *catalog.State, v ids.Volume, w api.NewLUN) (catalog.Export, error) {
	return luns.ChangedExport(st, v, w)
}

func (volumeLUNs) ExportLike(e catalog.Export) *api.NewExport {
	like := site.ExportOf(e)
	like.Everybody = e.AdmitsAnyName()

	return like
}

func (volumeLUNs) MayAddWriters(ctx context.Context, st *catalog.State, v catalog.Volume, e *catalog.Export,
	hosts ...string) error {
	return luns.MayAddWriters(ctx, st, v, e, hosts...)
}

func (volumeLUNs) MayMap(st *catalog.State, v catalog.Volume, w api.NewMap) error {
	return luns.MayMap(st, v, w)
}

func (volumeLUNs) TargetName(volume string) string { return targets.TargetName(volume) }

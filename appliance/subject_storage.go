package appliance

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/admin/recovery"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file gives package storage what it needs of the node and of the other subjects.

func (n *node) connectStorage() {
	own := storageNode{Store: n.replicas, tunables: n.Tunables, mirrors: n.Mirrors}
	others := storageAdmin{finder: n.finder, admin: n.admin, volumes: n.volumes, removeNode: n.removeNode}
	n.storage = storage.New(storage.Config{Name: n.cfg.Name, File: n.cfg, Node: own,
		Admin: others, Cluster: n.cluster, Controller: n.controller, Pools: n.pools, Targets: n.targets,
		Budget: n.throttle, Requests: n.requests, EventLog: n.events, Log: n.log})

	n.ledger = ledger.New(n.cluster, n.storage, n.volumes)
	n.diskEncryption = n.newDiskEncryption()
}

func (n *node) newDiskEncryption() *diskencryption.Manager {
	return diskencryption.New(diskencryption.Config{
		Cluster:   n.cluster,
		Requests:  n.requests,
		EventLog:  n.events,
		Local:     n.encryption,
		IsCurrent: n.views.IsCurrent,
		Pools:     func() []diskencryption.Pool { return diskencryption.DescribePools(n.pools.Open()) },
		Restart:   n.Restart,

		Status:   n.admin,
		Homes:    n.homes,
		Backup:   encryptionBackup{n.cluster, n.catalogBackups, &n.hooks},
		Replacer: n.storage,

		RestoredHeaders: luks.NewMachine(n.cfg.State).RestoredHeaders,
		TryServer:       luks.TryServer,
		FetchKey:        luks.FetchKey,
		IsOnThisMachine: luks.IsOnThisMachine,
		SourceFor:       luks.SourceFor,
	})
}

// encryptionBackup implements diskencryption.Backup.
type encryptionBackup struct {
	cluster        *cluster.Cluster
	catalogBackups *catalogbackup.Manager // nil on a witness
	hooks          *Hooks
}

func (a encryptionBackup) CopyCatalog(ctx context.Context, since time.Time) error {
	if a.catalogBackups == nil {
		return nil
	}

	return a.catalogBackups.Renew(ctx, since)
}

func (a encryptionBackup) Repositories(key recoverykey.Key) (lines []string) {
	for _, linesOf := range a.hooks.RecoverySheet {
		lines = append(lines, linesOf(a.cluster.State(), key)...)
	}

	return lines
}

// storageNode implements storage.Node. It gives package storage access to this node's process and to its replicas.
type storageNode struct {
	*replica.Store
	tunables func() config.Reloadable
	mirrors  func() map[ids.Volume]controller.Mirror
}

func (a storageNode) Tunables() config.Reloadable { return a.tunables() }

func (a storageNode) Mirrors() map[ids.Volume]controller.Mirror { return a.mirrors() }

// storageAdmin implements storage.Admin. It lets package storage look up and describe nodes, pools and volumes, and add
// replicas.
type storageAdmin struct {
	finder     lookup.Finder
	admin      *admin.Backend
	volumes    *volumes.Backend
	removeNode func(ctx context.Context, request, name string) error
}

func (a storageAdmin) Named(name string) (catalog.Node, error)     { return a.finder.NodeNamed(name) }
func (a storageAdmin) Elsewhere(v ids.Volume) (ids.Node, bool)     { return a.finder.RemoteServer(v) }
func (a storageAdmin) Gather(ctx context.Context) health.Facts     { return a.admin.Facts(ctx) }
func (a storageAdmin) ShowVolume(v ids.Volume) (api.Volume, error) { return a.volumes.VolumeByID(v) }

func (a storageAdmin) Served(ctx context.Context, name string) (catalog.Volume, error) {
	return a.finder.ServedVolumeNamed(ctx, name)
}

func (a storageAdmin) VolumeNamed(name string) (catalog.Volume, error) {
	return a.finder.VolumeNamed(name)
}

func (a storageAdmin) ShowPools(ctx context.Context, id ids.Node) []api.Pool {
	return a.admin.ShowPools(ctx, id)
}

func (a storageAdmin) RecentPools(ctx context.Context, st *catalog.State) map[ids.Node][]api.Pool {
	return a.admin.RecentPools(ctx, st)
}

func (a storageAdmin) RemoveNode(ctx context.Context, request, name string) error {
	return a.removeNode(ctx, request, name)
}

func (a storageAdmin) AddReplica(ctx context.Context, req controller.AddReplica) error {
	return a.volumes.PlaceReplica(ctx, req, false)
}

func (a storageAdmin) MayGiveUp(n catalog.Node, pool ids.Pool) (isKnown bool, err error) {
	st, r := a.finder.Cluster.State(), a.finder.Controller.Status() // both checks use the same status
	return recovery.IsPoolScanned(st, r, n.ID, pool), recovery.MayGiveUp(recovery.FindStrays(st, r,
		a.finder.Controller.ForceCandidates), n, pool)
}

package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/appliance/nodes/maintenance"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// This file has the parts of the status for which the subjects ask.

// ServedVolumes returns the volumes whose I/O the cluster carries out now.
func (b *Backend) ServedVolumes() map[ids.Volume]bool {
	st := b.Cluster.State()
	states, mirrors := volumes.StatusByVolume(b.Controller.Status()), b.Node.Mirrors()

	served := map[ids.Volume]bool{}
	for id, v := range st.Volumes {
		now := b.gatherVolume(st, v, states[id], mirrors[id])
		served[id] = now.Served() && now.PauseReason == ""
	}

	return served
}

// ShowSettings describes a volume as far as the catalog knows it, with its exports and mappings.
func (b *Backend) ShowSettings(st *catalog.State, v catalog.Volume) api.Volume {
	return b.ShowVolume(st, v, controller.VolumeStatus{}, nil)
}

// VolumesInUse asks the nodes for their sessions, and returns the volumes that a logged-in host can use.
func (b *Backend) VolumesInUse(ctx context.Context, st *catalog.State) map[ids.Volume]bool {
	sessions := b.LUNs.ClusterSessions(ctx, st, time.Second).Sessions

	inUse := map[ids.Volume]bool{}
	for id, v := range st.Volumes {
		inUse[id] = len(b.ShowSettings(st, v).SessionsIn(sessions)) > 0
	}

	return inUse
}

// VolumeProgress returns what the list of tasks needs of each volume that may have a task, apart from the restores of
// its files.
func (b *Backend) VolumeProgress(st *catalog.State) (all []monitor.Volume) {
	mirrors, rollbacks := b.Node.Mirrors(), b.Controller.Rollbacks()

	for v := range st.EachVolume() {
		r := b.Controller.VolumeStatus(v.ID)
		if !mayHaveTask(st, &v, r, mirrors[v.ID]) {
			continue
		}

		now := b.gatherVolume(st, v, r, mirrors[v.ID])
		all = append(all, monitor.Volume{Volume: v, Shown: b.showVolume(st, v, r, now), Now: now.Replicas,
			Missed: r.Missed, RollbackProgress: rollbacks[v.ID], Mirror: now.Mirror,
			Data: b.Storage.UsedSpace().Data(st, v)})
	}

	return all
}

// mayHaveTask is false for a volume at rest, which need not be described. Its mirror may be nil.
func mayHaveTask(st *catalog.State, v *catalog.Volume, r controller.VolumeStatus, open controller.Mirror) bool {
	isCopying := len(v.InSync) != len(v.Replicas) || len(r.Missed) > 0 || len(st.PoolMoves) > 0
	isRewriting := v.Flatten || r.Flatten != nil || v.Rollback != nil || v.Share
	isScrubbing := v.Cursors.Scrub != nil || (open != nil && open.Status().Scrub != nil)

	return isCopying || isRewriting || isScrubbing
}

// ShowDeletedReplica describes a replica of a volume in the trash.
func (*Backend) ShowDeletedReplica(st *catalog.State, v catalog.Volume, at catalog.Place) api.Replica {
	r := gatherReplica(st, catalog.Volume{InSync: v.InSync}, at, controller.VolumeStatus{}, mirror.Status{})

	return showReplica(st, r)
}

// BrokenPools returns the pools that have failed or are absent.
func (b *Backend) BrokenPools(ctx context.Context) map[ids.Pool]bool {
	return b.Facts(ctx).BrokenPools()
}

// ShowPools describes the pools of a node.
func (b *Backend) ShowPools(ctx context.Context, id ids.Node) []api.Pool {
	f := b.Facts(ctx)
	n, _ := f.Node(id)

	return showNode(f, n).Pools
}

// RecentPools returns what the nodes have lately reported of their pools.
func (b *Backend) RecentPools(ctx context.Context, st *catalog.State) map[ids.Node][]api.Pool {
	return b.reports.recent(st, func() nodeReports { return b.queryNodes(ctx) }).pools
}

// ShowMaintenance returns the progress of the present maintenance, or nil.
func (b *Backend) ShowMaintenance(f health.Facts) *api.Maintenance {
	return maintenance.Show(f, b.Cluster.CanSpareVote)
}

// OwnDisks implements metrics.Source.
func (b *Backend) OwnDisks() []api.NodeDisk { return b.Storage.OwnDisks() }

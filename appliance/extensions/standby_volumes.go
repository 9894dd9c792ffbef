package extensions

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// standbyVolumes makes, reads and deletes volumes and snapshots for the standby.
type standbyVolumes struct {
	cluster     *cluster.Cluster
	controller  *controller.Controller
	clusterTime *clustertime.Time
	shares      *shares.Server
	volumes     *volumes.Backend
	ownMirror   func(ids.Volume) block.Device
}

func (a standbyVolumes) Snapshot(ctx context.Context, volumes []ids.Volume, t catalog.TakeSnapshot) error {
	ctx, cancel := context.WithTimeout(ctx, controller.SnapshotWithin(len(volumes)))
	defer cancel()
	_, err := a.controller.Snapshot(ctx, controller.Snapshot{Volumes: volumes, Template: t, Now: a.clusterTime.Date()})
	return err
}

func (a standbyVolumes) OpenSnapshot(ctx context.Context, x catalog.Snapshot) (standby.Snapshot, error) {
	return volumes.OpenWhenServed(ctx, a.controller.OpenSnapshot, x)
}

func (a standbyVolumes) EstimateRollback(ctx context.Context, x catalog.Snapshot, discarded []catalog.Snapshot,
	verify bool) ([]snapshot.MemberSpace, error) {
	return a.controller.CheckRollbackInPlace(ctx, x, discarded, verify)
}

func (a standbyVolumes) RollBackInPlace(ctx context.Context, x catalog.Snapshot) error {
	return a.controller.RollBackInPlace(ctx, x, snapshot.RollbackOptions{})
}

func (a standbyVolumes) Device(ctx context.Context, v ids.Volume) (dev block.Device, err error) {
	if !await.Within(ctx, 10*time.Second, func() bool {
		dev = a.ownMirror(v)
		return dev != nil && !a.shares.Uses(v)
	}) {
		return nil, api.NotServed("pmsapp status shows what it waits for", catalog.StandbyName(v))
	}
	return dev, nil
}

// CreateVolume may exceed the limit of over-subscription, as the primary may have. Runs watch the free space instead.
func (a standbyVolumes) CreateVolume(ctx context.Context, v catalog.Volume, size int64, on []ids.Node) error {
	var names []string
	storage := 0
	for _, m := range a.cluster.State().Nodes {
		storage += min(len(m.Pools), 1)
		if slices.Contains(on, m.ID) {
			names = append(names, m.Name)
		}
	}

	replicas := max(min(storage, standby.Replicas), 1)
	if v.Source != nil {
		return a.volumes.CreateStandbyClone(ctx, v, size, replicas)
	}

	_, err := a.volumes.CreateUnexported(ctx, v.Name, api.NewVolume{Name: v.Name, Size: size, Logical: v.Logical,
		Replicas: replicas, Nodes: names, OverSubscribe: true}, v)
	return err
}

func (a standbyVolumes) GrowVolume(ctx context.Context, v ids.Volume, size int64) error {
	return a.controller.ResizeVolume(ctx, controller.ResizeVolume{Volume: v, Size: size})
}

func (a standbyVolumes) PurgeVolume(ctx context.Context, v ids.Volume) error {
	return a.controller.DeleteVolume(ctx, controller.DeleteVolume{Volume: v})
}

package main

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// hourlySnapshots gives a disk of each side the snapshot that pmsApp's default schedule makes.
type hourlySnapshots struct {
	ceph   *ceph
	image  string
	ours   load.HourlySnapshot
	exists bool
}

// renew replaces both snapshots by new ones, unless the flag -snapshot is false.
func (s *hourlySnapshots) renew(ctx context.Context) error {
	if !*hourly {
		return nil
	}

	name := "bench/" + s.image + "@hourly"
	if s.exists {
		if err := s.ceph.do(ctx, []string{"rbd", "snap", "rm", name}); err != nil {
			return err
		}
	}

	if err := s.ceph.do(ctx, []string{"rbd", "snap", "create", name}); err != nil {
		return err
	}
	s.exists = true

	return s.ours.Renew(ctx)
}

// newDataJob writes to large, empty disks. Each run begins at a random place, so it hardly ever meets an earlier one.
var newDataJob = job{"64k-sequential-new-data-qd1", load.Case{Write: true, Bytes: 64 << 10, Depth: 1}}

func compareNewData(ctx context.Context, c *ceph, cluster *local.Cluster) error {
	const name = "empty"

	lun, err := load.NewForGuest(ctx, cluster, name, load.ColdSize)
	if err != nil {
		return err
	}
	image, err := c.createImage(ctx, name, load.ColdSize)
	if err != nil {
		return err
	}

	snapshots := hourlySnapshots{ceph: c, image: name, ours: load.HourlySnapshot{Cluster: cluster, Volume: name}}
	if err := snapshots.renew(ctx); err != nil {
		return err
	}

	return compare(ctx, newDataJob, []side{
		{"Ceph", &load.QEMU{Image: image, Size: load.ColdSize}},
		{"pmsapp", &load.QEMU{Image: lun.URL(), Size: load.ColdSize}},
	})
}

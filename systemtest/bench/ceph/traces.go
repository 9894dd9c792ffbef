package main

import (
	"context"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/trace"
)

// traceCase is the name of the case that compareTraces measures. It needs consumer disks, because they count.
const traceCase = "traces"

// compareTraces replays each trace on both sides, and prints the flushes and bytes for each of the guest's.
func compareTraces(ctx context.Context, c *ceph, cluster *local.Cluster, osdDisks, poolDisks load.ConsumerDisks) error {
	for _, name := range trace.Names {
		theirs, err := replayOnCeph(ctx, name, c, osdDisks)
		if err != nil {
			return fmt.Errorf("the trace %s on Ceph: %w", name, err)
		}

		ours, err := replayOnLUN(ctx, name, cluster, poolDisks)
		if err != nil {
			return fmt.Errorf("the trace %s: %w", name, err)
		}

		const row = "  %-14s %9.2f flushes, %.2f times the bytes\n"
		fmt.Println("trace-" + name)
		fmt.Printf(row, "Ceph", theirs.Flushes, theirs.Bytes)
		fmt.Printf(row, "pmsapp", ours.Flushes, ours.Bytes)
	}

	return nil
}

func replayOnCeph(ctx context.Context, name string, c *ceph, disks load.ConsumerDisks) (load.Cost, error) {
	image, err := c.createImage(ctx, name, load.ColdSize)
	if err != nil {
		return load.Cost{}, err
	}

	snapshot := func() error { return c.do(ctx, []string{"rbd", "snap", "create", "bench/" + name + "@hourly"}) }

	cost, err := trace.Replay(ctx, name, trace.Side{Play: trace.ByQEMU(image), Snapshot: snapshot, Disks: disks})

	return cost.Cost, err
}

func replayOnLUN(ctx context.Context, name string, c *local.Cluster, disks load.ConsumerDisks) (load.Cost, error) {
	lun, err := load.NewForGuest(ctx, c, name, load.ColdSize)
	if err != nil {
		return load.Cost{}, err
	}

	snapshot := func() error {
		_, err := c.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{name}})
		return err
	}

	cost, err := trace.Replay(ctx, name, trace.Side{Play: trace.ByQEMU(lun.URL()), Snapshot: snapshot, Disks: disks})

	return cost.Cost, err
}

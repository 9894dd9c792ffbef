package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

const (
	snapshotVolumes = 20
	snapshotsOfEach = 24 + 7 + 4 // hourly, daily and weekly ones
)

// snapshots measures what the usual number of snapshots costs in takeover time, memory and file descriptors. Each
// volume is written before and after each snapshot, so that each snapshot has its own log on two nodes.
func snapshots(ctx context.Context) error {
	without, err := withSnapshots(ctx, false)
	if err != nil {
		return err
	}
	with, err := withSnapshots(ctx, true)
	if err != nil {
		return err
	}
	a, b := median(without), median(with)
	fmt.Printf("from the leader's death until %d volumes are served: without snapshots %v, median %v; with %d of each "+
		"%v, median %v: %v more (target: under 0.5 s)\n", snapshotVolumes, without, a, snapshotsOfEach, with, b, b-a)
	return nil
}

// withSnapshots starts a cluster whose volumes have snapshots if any is set, and returns the takeover times.
func withSnapshots(ctx context.Context, any bool) ([]time.Duration, error) {
	c, stop, err := start(ctx)
	if err != nil {
		return nil, err
	}
	defer stop()
	if err := create(ctx, c, 0, snapshotVolumes); err != nil {
		return nil, err
	}
	var names []string
	var luns []api.LUN
	for i := range snapshotVolumes {
		names = append(names, fmt.Sprintf("volume%d", i))
		lun, err := c.Client().Export(ctx, api.NewLUN{Volume: names[i], Everybody: true})
		if err != nil {
			return nil, err
		}
		luns = append(luns, lun)
	}
	for i := range snapshotsOfEach {
		errs := make([]error, len(luns))
		var work sync.WaitGroup
		for i, lun := range luns {
			work.Go(func() { errs[i] = writeRandomly(ctx, c, lun, 64<<20, 64) })
		}
		work.Wait()
		if any {
			_, err = c.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: names, Name: fmt.Sprint("s", i)})
		}
		if err := errors.Join(append(errs, err)...); err != nil {
			return nil, err
		}
	}
	select { // meanwhile the nodes close the files that they have read, and finish postponed work
	case <-time.After(15 * time.Second):
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	// This is measured before the first takeover, after which replicas are compared. That takes memory with and
	// without snapshots.
	fmt.Printf("%d volumes, snapshots: %v (target: under 64 MiB more with %d of each)\n", snapshotVolumes, any,
		snapshotsOfEach)
	for _, n := range c.Nodes {
		files, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID()))
		fmt.Printf("  %s: %.0f MiB resident, %d descriptors\n", n.Name, status(n.PID(), "VmRSS"), len(files))
	}
	return kill(ctx, c, nil)
}

package main

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// countDiscard discards data that a snapshot holds, and counts how much the disks write during each write of another
// guest. The volume must then read as zeros, and the snapshot as before.
func countDiscard(ctx context.Context, s *site) error {
	const size = 128 * mib

	// The disks have to lack their command for zeroing when the undo log is made, or it is not scrambled.
	neighbour, err := s.newLUN(ctx, "neighbour", size)
	if err != nil {
		return err
	}
	if err := s.slowDown(neighbour); err != nil {
		return err
	}

	// The steps of an undo log grow with the volume, so that has the size of a real guest's disk.
	lun, err := s.newLUN(ctx, "guest", load.ColdSize)
	if err != nil {
		return err
	}

	lun.Size = size
	lun.Content = make([]byte, size)
	_, _ = contents.Read(lun.Content)
	_, err = lun.Run(ctx, load.Case{Write: true, Bytes: mib, Depth: 4}, 0)
	hourly := load.HourlySnapshot{Cluster: s.cluster, Volume: "guest"}
	if err := errors.Join(err, hourly.Renew(ctx)); err != nil {
		return err
	}

	var behind float64
	cost, err := s.disks.Count(func() (err error) {
		behind, err = s.bytesBehind(neighbour, func() error { return lun.Unmap(0, size) })
		return err
	})
	if err != nil {
		return err
	}
	report("bytes written for each byte of a discard under a snapshot", cost.Bytes/size, 1.2)
	report("MiB that a write waits for beside a discard under a snapshot", behind/mib, 1.25)

	clone := api.NewClone{Source: "guest", Snapshot: "hourly", Name: "former", OverSubscribe: true}
	if _, err := s.cluster.Client().CreateClone(ctx, clone); err != nil {
		return err
	}
	former, err := s.connect(ctx, "former", size)
	if err != nil {
		return err
	}

	return errors.Join(expectContent(lun, make([]byte, size)), expectContent(former, lun.Content))
}

// bytesBehind writes one block of a LUN again and again while some work runs. It returns how many bytes a disk has
// written during each of these writes on average.
func (s *site) bytesBehind(lun *load.Disk, work func() error) (float64, error) {
	ended := make(chan error, 1)
	go func() { ended <- work() }()

	var bytes, writes float64
	for writes == 0 || len(ended) == 0 {
		cost, err := s.disks.Count(func() error {
			_, err := lun.WriteAt(content[:block], lun.Size-block)
			return err
		})
		if err != nil {
			return 0, errors.Join(err, <-ended)
		}

		bytes += cost.Bytes
		writes++
	}

	return bytes / writes, <-ended
}

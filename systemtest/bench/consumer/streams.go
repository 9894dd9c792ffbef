package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// streamRow describes streams that begin together. One write is in flight at a time.
type streamRow struct {
	what                  string
	size, writes, streams int
	isMemory              bool
	isClone, hasSnapshot  bool
	isOverwrite           bool
	target                float64 // of flushes for each write
}

// deviceStreams and directoryStreams begin with the row to whose rate the others are compared.
var (
	deviceStreams = []streamRow{
		{what: "new data", size: 64 << 10, writes: 384, streams: 1, target: 1.1},
		{what: "after a snapshot", size: 64 << 10, writes: 384, streams: 1, hasSnapshot: true, target: 1.1},
		{what: "an overwrite after it", size: 64 << 10, writes: 384, streams: 1, hasSnapshot: true, isOverwrite: true,
			target: 1.1},
		{what: "four streams after it", size: 64 << 10, writes: 192, streams: 4, hasSnapshot: true, target: 1.1},
		{what: "in a clone", size: 64 << 10, writes: 384, streams: 1, isClone: true, target: 1.1},
		{what: "memory, with a snapshot", size: 64 << 10, writes: 384, streams: 1, isMemory: true, hasSnapshot: true,
			target: 0.1},
		{what: "the same, longer", size: 64 << 10, writes: 1536, streams: 1, isMemory: true, hasSnapshot: true,
			target: 0.1},
	}
	directoryStreams = []streamRow{
		{what: "new data", size: 64 << 10, writes: 384, streams: 1, target: 1.3},
		{what: "after a snapshot", size: 64 << 10, writes: 384, streams: 1, hasSnapshot: true, target: 1.3},
		{what: "in a clone with a snapshot", size: 64 << 10, writes: 384, streams: 1, isClone: true, hasSnapshot: true,
			target: 1.3},
		{what: "a log", size: 8 << 10, writes: 768, streams: 1, target: 1.3},
	}
)

// countStreams returns the case that counts the flushes of sequential writes, and compares their rates.
func countStreams(rows []streamRow) func(context.Context, *site) error {
	return func(ctx context.Context, s *site) error {
		var firstRate float64

		for i, row := range rows {
			lun, err := row.prepare(ctx, s, fmt.Sprint("guest", i))
			if err != nil {
				return err
			}

			began := time.Now()
			cost, err := s.disks.Count(func() error { return row.write(lun) })
			if err != nil {
				return err
			}

			writes := float64(row.writes * row.streams)
			rate := writes / time.Since(began).Seconds()
			if i == 0 {
				firstRate = rate
			}

			report(fmt.Sprintf("flushes for %d KiB in order: %s (%.2f x)", row.size>>10, row.what, rate/firstRate),
				cost.Flushes/writes, row.target)
		}

		return nil
	}
}

func (row streamRow) write(lun *load.Disk) error {
	const apart = 1 << 30

	for i := range row.writes * row.streams {
		off := int64(i%row.streams)*apart + int64(i/row.streams*row.size)
		if _, err := lun.WriteAt(content[:row.size], off); err != nil {
			return err
		}
	}

	return nil
}

// prepare makes the LUN of a row.
func (row streamRow) prepare(ctx context.Context, s *site, name string) (*load.Disk, error) {
	volume := api.NewVolume{Name: name, Size: load.ColdSize, Replicas: len(s.disks), OverSubscribe: true}
	if row.isMemory {
		volume.Durability = "memory"
	}

	_, err := s.cluster.Client().CreateVolume(ctx, volume)
	if err == nil && row.isClone {
		name += "-clone"
		err = s.snapshot(ctx, volume.Name)
		if err == nil {
			clone := api.NewClone{Source: volume.Name, Name: name, OverSubscribe: true}
			_, err = s.cluster.Client().CreateClone(ctx, clone)
		}
	}
	if err != nil {
		return nil, err
	}

	lun, err := s.connect(ctx, name, load.ColdSize)
	if err != nil {
		return nil, err
	}

	err = s.slowDown(lun)
	if row.isOverwrite {
		err = errors.Join(err, row.write(lun))
	}
	if row.hasSnapshot {
		err = errors.Join(err, s.snapshot(ctx, name))
	}

	// The next undo log and the first checksums are not part of the count.
	return lun, errors.Join(err, load.SleepUntil(ctx, time.Now().Add(time.Second)))
}

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
)

const (
	// floodRun is how long the large writes of one run last, and floodDepth how many of them are in flight.
	floodRun, floodDepth = 2 * time.Second, 32
	// smallPause is the time between the end of a small write and the next one.
	smallPause = 20 * time.Millisecond
)

// sharedDisks are slow enough that two processors keep them busy.
var sharedDisks = []struct {
	name  string
	speed powerdisk.Speed
}{
	{"hard disk", powerdisk.Speed{Bytes: 150e6, Flush: 15 * time.Millisecond, NoZeroing: true}},
	{"consumer SSD", powerdisk.Speed{Bytes: 300e6, Flush: 5 * time.Millisecond, NoZeroing: true}},
}

// neighbours are two filled volumes whose only replicas share a disk.
type neighbours struct {
	*site
	large, small *load.Disk
}

// measureNeighbours measures what a guest's large writes and another guest's small ones cost each other. The sites take
// turns, and the first one is compared with the second.
func measureNeighbours(ctx context.Context, sites ...*site) error {
	for i, disk := range sharedDisks {
		var sides []neighbours
		for _, s := range sites {
			side, err := newNeighbours(ctx, s, i, disk.speed)
			if err != nil {
				return err
			}
			sides = append(sides, side)
		}

		fmt.Println(disk.name)
		if err := compareNeighbours(ctx, sides); err != nil {
			return err
		}
	}

	return nil
}

func newNeighbours(ctx context.Context, s *site, number int, speed powerdisk.Speed) (neighbours, error) {
	nodes, err := load.NodesLeaderFirst(ctx, s.cluster)
	if err != nil {
		return neighbours{}, err
	}

	var luns []*load.Disk
	for _, name := range []string{"small", "large"} {
		lun, err := load.New(ctx, s.cluster, fmt.Sprint(name, number), smallSize, nodes[:1])
		if err != nil {
			return neighbours{}, err
		}
		s.luns, luns = append(s.luns, lun), append(luns, lun)

		if _, err := lun.Run(ctx, largeWrites(floodDepth), 0); err != nil {
			return neighbours{}, err
		}
	}

	for _, d := range s.disks {
		err = errors.Join(err, d.Limit(speed))
	}

	return neighbours{site: s, small: luns[0], large: luns[1]}, err
}

func largeWrites(depth int) load.Case { return load.Case{Write: true, Bytes: mib, Depth: depth} }

// inTurn runs something on each side in each round, and returns its results. It leaves out the first rounds, in which
// the nodes adapt to the load.
func inTurn(sides []neighbours, warmUps int, run func(side int) (float64, error)) ([][]float64, error) {
	var runs []func() (float64, error)
	for i := range sides {
		runs = append(runs, func() (float64, error) { return run(i) })
	}

	if _, err := measure.InTurn(warmUps, runs...); err != nil {
		return nil, err
	}

	return measure.InTurn(*rounds, runs...)
}

func compareNeighbours(ctx context.Context, sides []neighbours) error {
	// After three rounds the small volume has been idle for so long that the disk is not shared any more.
	alone, err := inTurn(sides, 3, func(i int) (float64, error) {
		result, err := sides[i].large.Run(ctx, largeWrites(floodDepth), floodRun)
		return result.Rate(), err
	})
	if err != nil {
		return err
	}

	waits := make([][]time.Duration, len(sides))
	shared, err := inTurn(sides, 1, func(i int) (float64, error) {
		rate, took, err := sides[i].writeBoth(ctx, floodDepth)
		waits[i] = append(waits[i], took...)

		return rate, err
	})
	if err != nil {
		return err
	}

	_, shallow, err := sides[0].writeBoth(ctx, 1)
	if err != nil {
		return err
	}

	report(fmt.Sprintf("  a small write's p90 beside 32 large ones, to %.0f ms beside one", p90(shallow)*1e3),
		p90(waits[0])/p90(shallow), 3)
	fmt.Printf("  the large writes alone: %.0f MiB/s; beside the small ones: %.2f of that\n",
		measure.Median(alone[0]), measure.Median(shared[0])/measure.Median(alone[0]))
	if len(sides) > 1 {
		fmt.Printf("  to the other version, whose p90 is %.0f ms: alone %v; beside the small ones %v\n",
			p90(waits[1])*1e3, measure.Compare(alone[0], alone[1]), measure.Compare(shared[0], shared[1]))
	}

	return nil
}

// writeBoth returns the rate of large writes, and how long each small write has taken meanwhile.
func (n neighbours) writeBoth(ctx context.Context, depth int) (rate float64, took []time.Duration, err error) {
	ended := make(chan error, 1)
	go func() {
		result, err := n.large.Run(ctx, largeWrites(depth), floodRun)
		rate = result.Rate()
		ended <- err
	}()

	for err == nil && len(ended) == 0 {
		began := time.Now()
		_, err = n.small.WriteAt(content[:block], 0)
		took = append(took, time.Since(began))

		time.Sleep(smallPause)
	}

	err = errors.Join(err, <-ended)

	return rate, took, err
}

// p90 returns the seconds within which nine of ten writes have ended.
func p90(took []time.Duration) float64 {
	return slices.Sorted(slices.Values(took))[len(took)*9/10].Seconds()
}

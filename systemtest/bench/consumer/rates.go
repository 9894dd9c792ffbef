package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

// rateRuns has the runs of each round: first overwrites after a snapshot, and writes to a small volume without one.
var rateRuns = []struct {
	name         string
	isSmall      bool
	depth, count int
}{
	{"scattered writes with a snapshot, QD1", false, 1, 40},
	{"scattered writes with a snapshot, QD32", false, 32, 640},
	{"writes to a small volume, QD1", true, 1, 0},
	{"writes to a small volume, QD32", true, 32, 0},
}

const smallSize = 64 * mib

// rateSide is a site whose volumes are prepared for rateRuns.
type rateSide struct {
	*site
	large *load.ColdWrites
	small *load.QEMU
}

func newRateSide(ctx context.Context, s *site) (*rateSide, error) {
	large, err := s.newLUN(ctx, "large", load.ColdSize)
	if err != nil {
		return nil, err
	}
	small, err := s.newLUN(ctx, "small", smallSize)
	if err != nil {
		return nil, err
	}

	side := &rateSide{s, &load.ColdWrites{Image: large.URL()}, &load.QEMU{Image: small.URL(), Size: smallSize}}
	blocks := 0
	for _, r := range rateRuns {
		blocks += *rounds * r.count
	}

	return side, errors.Join(side.large.Prepare(ctx, blocks), load.Fill(ctx, smallSize, small.URL()),
		s.snapshot(ctx, "large"), s.slowDown(small))
}

// measureRates measures rates with QEMU, on the sites in turn.
func measureRates(ctx context.Context, sites ...*site) error {
	var sides []*rateSide
	for _, s := range sites {
		side, err := newRateSide(ctx, s)
		if err != nil {
			return err
		}
		sides = append(sides, side)
	}
	if err := load.SleepUntil(ctx, time.Now().Add(bitsCleared)); err != nil {
		return err
	}

	for _, r := range rateRuns {
		flushes := make([][]float64, len(sides))
		var runs []func() (float64, error)
		for i, side := range sides {
			runs = append(runs, func() (float64, error) {
				result, c, err := side.run(ctx, r.isSmall, r.depth, r.count)
				flushes[i] = append(flushes[i], c.Flushes/float64(result.Count))

				return result.Rate(), err
			})
		}

		rates, err := measure.InTurn(*rounds, runs...)
		if err != nil {
			return err
		}

		fmt.Printf("%-40s %6.0f/s, %.3f flushes each", r.name, measure.Median(rates[0]), measure.Median(flushes[0]))
		if len(sides) > 1 {
			fmt.Printf("; beside it %.0f/s, %.3f: %v", measure.Median(rates[1]), measure.Median(flushes[1]),
				measure.Compare(rates[0], rates[1]))
		}
		fmt.Println()
	}

	return nil
}

func (s *rateSide) run(ctx context.Context, isSmall bool, depth, count int) (load.Result, load.Cost, error) {
	var result load.Result
	c, err := s.disks.Count(func() (err error) {
		if isSmall {
			result, err = s.small.Run(ctx, load.Case{Write: true, Bytes: block, Depth: depth, Random: true},
				time.Second/2)
		} else {
			result, err = s.large.Run(ctx, count, depth)
		}
		return err
	})

	return result, c, err
}

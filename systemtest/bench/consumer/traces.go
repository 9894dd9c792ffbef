package main

import (
	"context"
	"fmt"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/trace"
)

// youngTraceTarget is how many flushes a pool in a directory should need for each burst of a trace.
const youngTraceTarget = 1.7

// countTrace returns the case that replays a trace over data. The disks should need at most target flushes for each of
// the guest's.
func countTrace(name string, target float64) func(context.Context, *site) error {
	return func(ctx context.Context, s *site) error {
		cost, err := s.replay(ctx, name, false)
		if err != nil {
			return err
		}

		report(name+": flushes for each of the guest's", cost.Flushes, target)
		fmt.Printf("%-62s %6.2f\n", name+": bytes written for each of the guest's", cost.Bytes)

		return nil
	}
}

// countYoungTrace returns the case that replays a trace on an empty volume, where most bursts write a new block.
func countYoungTrace(name string) func(context.Context, *site) error {
	return func(ctx context.Context, s *site) error {
		cost, err := s.replay(ctx, name, true)
		if err != nil {
			return err
		}

		report(name+", in new space: flushes for each burst", cost.FlushesPerBurst, youngTraceTarget)

		return nil
	}
}

func (s *site) replay(ctx context.Context, name string, isEmpty bool) (trace.Cost, error) {
	lun, err := s.newLUN(ctx, "guest", load.ColdSize)
	if err != nil {
		return trace.Cost{}, err
	}

	return trace.Replay(ctx, name, trace.Side{Play: trace.ToLUN(lun), Disks: s.disks, IsEmpty: isEmpty,
		Snapshot: func() error { return s.snapshot(ctx, "guest") },
		SlowDown: func() error { return s.slowDown(lun) }})
}

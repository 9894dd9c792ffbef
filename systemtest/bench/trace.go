package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"time"
)

// traceFor is how long a trace follows the requests.
const traceFor = 3 * time.Second

// trace runs a case once more on each side that can be traced, and prints where the time of its requests goes.
func trace(ctx context.Context, j job, sides []*side) error {
	for _, s := range sides {
		if !*traced || s.trace == nil || !s.runs(j) {
			continue
		}

		if j.Fresh != nil {
			if err := s.renewSnapshot(ctx); err != nil {
				return err
			}

			j.Fresh = &s.fresh
		}

		cmd := exec.CommandContext(ctx, s.trace[0], append(s.trace[1:], "--for", traceFor.String())...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Start(); err != nil {
			return err
		}
		_, err := s.disk.Run(ctx, j.Case, traceFor+time.Second)
		if err := errors.Join(err, cmd.Wait()); err != nil {
			return err
		}
	}
	return nil
}

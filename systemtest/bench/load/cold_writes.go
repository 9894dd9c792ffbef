package load

import (
	"context"
	"fmt"
	"time"
)

// ColdSize is the size of a disk for ColdWrites.
const ColdSize = 256 << 30

// coldStep is the distance between two cold writes. It is more than a region of pmsApp, and than an object of Ceph.
const coldStep = 4<<20 + 4096

// ColdPause is how long to wait after Prepare, until pmsApp has cleared the write-intent bits of its writes.
const ColdPause = 45 * time.Second

// ColdWrites are the scattered writes of a guest with a large disk. Each one overwrites 4 KiB in a region that has not
// been written lately. After a snapshot, each one is also the first overwrite of its block.
type ColdWrites struct {
	Image string // the name by which QEMU opens the disk, which has ColdSize

	prepared, used int // numbers of blocks
}

// Prepare gives data to as many blocks as all runs together will overwrite.
func (w *ColdWrites) Prepare(ctx context.Context, blocks int) error {
	if blocks > ColdSize/coldStep {
		return fmt.Errorf("the disk has only %d regions for %d writes; choose fewer rounds", ColdSize/coldStep, blocks)
	}
	w.prepared = blocks
	_, err := w.write(ctx, 0, blocks, 32)
	return err
}

// Run overwrites the next count blocks, with depth requests in flight.
func (w *ColdWrites) Run(ctx context.Context, count, depth int) (Result, error) {
	if w.used += count; w.used > w.prepared {
		return Result{}, fmt.Errorf("only %d blocks were prepared", w.prepared)
	}
	return w.write(ctx, w.used-count, count, depth)
}

func (w *ColdWrites) write(ctx context.Context, first, count, depth int) (Result, error) {
	c := Case{Write: true, Bytes: 4096, Depth: depth}
	return (&QEMU{Image: w.Image}).bench(ctx, c, count, coldStep, int64(first)*coldStep)
}

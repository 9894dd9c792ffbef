package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
)

// This file makes given ranges of a volume equal to a snapshot. Both kinds of rollback use it.

const (
	// rollbackStep is how many bytes are compared at once, at most, and rollbackReaders is how many such parts are
	// compared at the same time.
	rollbackStep    = 256 << 10
	rollbackReaders = 16
	// rollbackUnits bounds how much is compared and written at the same time, in units of rollbackUnit bytes. Each
	// write needs two flushes on the replicas, and writes that wait together share these. Meanwhile the next parts are
	// compared.
	rollbackUnits = 256
	rollbackUnit  = 64 << 10
	// zeroStep is how many bytes are zeroed by one request, at most. Replicas first have to do copy-on-write for the
	// whole range.
	zeroStep = 4 << 20
	// rollbackFlushStep is after how many bytes a rollback flushes, so that it can resume from there.
	rollbackFlushStep = 256 << 20
)

// rollbackWriter serves one attempt of a rollback.
type rollbackWriter struct {
	from    *Device
	live    block.Device
	writer  *blockwriter.Writer // takes all requests that change live
	options RollbackOptions

	readers *semaphore.Weighted // of rollbackReaders
	units   *semaphore.Weighted // of rollbackUnits
}

func (d *Device) newRollbackWriter(live block.Device, o RollbackOptions) *rollbackWriter {
	return &rollbackWriter{
		from:    d,
		live:    live,
		writer:  blockwriter.New(live, nil),
		options: o,
		readers: semaphore.NewWeighted(rollbackReaders),
		units:   semaphore.NewWeighted(rollbackUnits),
	}
}

// writeBack makes the ranges that the function each lists equal to the snapshot, durably.
func (w *rollbackWriter) writeBack(ctx context.Context, each func(fn func(off, n int64) error) error) error {
	parts := w.newParts(ctx)

	err := each(func(off, n int64) error {
		end := off + n
		if from := min(w.options.From, end); off < from {
			call(w.options.Skipped, from-off)
			off = from
		}

		for off < end {
			if parts.bytes >= rollbackFlushStep {
				if err := parts.checkpoint(ctx); err != nil {
					return err
				}

				call(w.options.Durable, off)
				parts = w.newParts(ctx)
			}

			x := w.firstPart(off, end)
			if err := parts.start(x); err != nil {
				return err
			}

			off += x.Len
		}

		return nil
	})
	if err != nil {
		return cmp.Or(parts.wait(ctx), err)
	}

	return parts.checkpoint(ctx)
}

// firstPart returns the beginning of a range that is rolled back in one step.
func (w *rollbackWriter) firstPart(off, end int64) block.Extent {
	size := w.from.cfg.Geometry.Size
	if off >= size {
		return block.Extent{Off: off, Len: min(end-off, zeroStep)}
	}

	next := min(end, size, off/rollbackStep*rollbackStep+rollbackStep)

	return block.Extent{Off: off, Len: next - off}
}

// rollbackParts has the parts of a rollback between two checkpoints, which run in parallel.
type rollbackParts struct {
	*rollbackWriter
	work  *errgroup.Group
	ctx   context.Context // ends when a part has failed
	bytes int64           // of the parts that were started
}

func (w *rollbackWriter) newParts(ctx context.Context) *rollbackParts {
	work, ctx := errgroup.WithContext(ctx)

	return &rollbackParts{rollbackWriter: w, work: work, ctx: ctx}
}

// start begins to roll a part back, as soon as there are enough units for it.
func (p *rollbackParts) start(x block.Extent) error {
	units := (min(x.Len, rollbackStep) + rollbackUnit - 1) / rollbackUnit
	if p.units.Acquire(p.ctx, units) != nil {
		return context.Cause(p.ctx)
	}

	p.bytes += x.Len
	p.work.Go(func() error {
		defer p.units.Release(units)

		err := p.rollBackReadable(p.ctx, x)
		if err == nil {
			call(p.options.Progress, x.Len)
		}

		return err
	})

	return nil
}

// wait returns when all parts have ended, with the first error of a part, or the cause of the rollback's context.
func (p *rollbackParts) wait(ctx context.Context) error {
	return cmp.Or(p.work.Wait(), context.Cause(ctx))
}

// checkpoint returns nil if all parts are durable.
func (p *rollbackParts) checkpoint(ctx context.Context) error {
	if err := p.wait(ctx); err != nil {
		return err
	}

	return p.writer.Checkpoint()
}

// rollBackReadable is rollBackExtent, but passes the blocks that no node can read to RollbackOptions.Lost, unless that
// is nil.
func (w *rollbackWriter) rollBackReadable(ctx context.Context, x block.Extent) error {
	err := w.rollBackExtent(ctx, x)
	if w.options.Lost == nil || !errors.Is(err, ErrLost) || errors.Is(err, ErrNowhere) {
		return err
	}

	half := x.Len / 2 / blockSize * blockSize
	if half == 0 {
		w.options.Lost(x)
		return nil
	}

	if err := w.rollBackReadable(ctx, block.Extent{Off: x.Off, Len: half}); err != nil {
		return err
	}

	return w.rollBackReadable(ctx, block.Extent{Off: x.Off + half, Len: x.Len - half})
}

// rollBackExtent rolls back a part of the volume.
func (w *rollbackWriter) rollBackExtent(ctx context.Context, x block.Extent) error {
	if x.Off >= w.from.cfg.Geometry.Size {
		return w.writer.Do(&block.Request{Op: block.Zero, Off: x.Off, Len: x.Len})
	}

	was := block.Get(int(x.Len))
	defer block.Put(was)

	if w.readers.Acquire(ctx, 1) != nil {
		return context.Cause(ctx)
	}

	list, err := w.from.compare(ctx, w.live, x.Off, was)
	w.readers.Release(1)
	if err != nil {
		return err
	}

	return w.writer.Do(list...)
}

// compare reads a range of the snapshot into the buffer `was`, and compares it with the live volume. It returns the
// Write and Zero requests that make the volume equal to the snapshot in that range.
func (d *Device) compare(ctx context.Context, live block.Device, off int64, was []byte) ([]*block.Request, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err := d.ReadAt(ctx, was, off); errors.Is(err, ErrNowhere) {
		return nil, fmt.Errorf("%w: %w", ErrLost, err)
	} else if errors.Is(err, block.ErrMedium) {
		return nil, fmt.Errorf("%d bytes at %d: %w", len(was), off, ErrLost)
	} else if err != nil {
		return nil, err
	}
	is := block.Get(len(was))
	defer block.Put(is)
	err := block.Do(live, &block.Request{Op: block.Read, Off: off, Len: int64(len(is)), Data: is})
	if errors.Is(err, block.ErrMedium) { // the volume itself cannot read all of it, so everything is written
		return []*block.Request{{Op: block.Write, Off: off, Len: int64(len(was)), Data: was}}, nil
	} else if err != nil {
		return nil, err
	}
	var list []*block.Request
	for at := 0; at < len(was); {
		from, zeros := at, false
		for ; at < len(was); at += blockSize {
			end := min(at+blockSize, len(was))
			if bytes.Equal(was[at:end], is[at:end]) {
				break
			}
			blank := block.IsZero(was[at:end])
			if at == from {
				zeros = blank
			} else if blank != zeros {
				break
			}
		}
		at = min(at, len(was))
		if at == from {
			at += blockSize
			continue
		}
		r := &block.Request{Op: block.Write, Off: off + int64(from), Len: int64(at - from), Data: was[from:at]}
		if zeros {
			r.Op, r.Data = block.Zero, nil
		}
		list = append(list, r)
	}
	return list, nil
}

package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrLost is returned by Rollback if no node can read some part of the snapshot.
var ErrLost = errors.New("snapshot: some of it cannot be read on any node")

const (
	// rollbackStep is how many bytes are compared at once, at most, and rollbackReaders is how many such parts are
	// compared at the same time.
	rollbackStep    = 256 << 10
	rollbackReaders = 16
	// rollbackUnits bounds how much is compared and written at the same time, in units of rollbackUnit bytes. Each
	// write needs two flushes on the replicas, and small writes that wait together share these.
	rollbackUnits = 128
	rollbackUnit  = 64 << 10
	// zeroStep is how many bytes are zeroed by one request, at most. Replicas first have to do copy-on-write for the
	// whole range.
	zeroStep = 4 << 20
	// rollbackFlushStep is after how many bytes a rollback flushes, so that it can resume from there.
	rollbackFlushStep = 256 << 20
)

// RollbackOptions says where a rollback starts, and has the functions that it calls with its progress. Each may be nil.
type RollbackOptions struct {
	From int64 // an offset that an earlier Rollback to this snapshot has passed to Durable, or 0
	// Skipped is called with a number of bytes before From, and Progress with a number of bytes that are done. Together
	// they make up what RollbackBytes returns. Progress is called from several goroutines.
	Skipped, Progress func(n int64)
	// Durable is called when the volume durably has the snapshot's content below an offset.
	Durable func(offset int64)
	// Lost is called, from several goroutines, with each range of the snapshot that no node can read. These keep their
	// present content. If it is nil, such a range ends the rollback with ErrLost.
	Lost func(block.Extent)
}

func call(f func(int64), n int64) {
	if f != nil {
		f(n)
	}
}

// RollbackBytes returns how many bytes may differ between the snapshot and the current volume. Data beyond the end of
// the snapshot is counted, too.
func (d *Device) RollbackBytes(ctx context.Context, live block.Device) (bytes int64, err error) {
	return bytes, d.eachDifference(ctx, live, func(_, n int64) error { bytes += n; return nil })
}

// eachDifference calls fn for the ranges in which the snapshot and the volume may differ, in ascending order.
func (d *Device) eachDifference(ctx context.Context, live block.Device, fn func(off, n int64) error) error {
	size, end := d.cfg.Geometry.Size, live.Geometry().Size
	err := d.Diff(ctx, ids.ID{}, 0, min(size, end), func(x block.Extent) error { return fn(x.Off, x.Len) })
	if err != nil {
		return err
	}
	for off := size; off < end; {
		n := min(lastWindow, end-off)
		r := &block.Request{Op: block.Map, Off: off, Len: n, Grain: 1 << 20}
		err := block.Do(live, r)
		if err != nil {
			return err
		}
		for _, x := range r.Extents {
			if err := fn(x.Off, x.Len); err != nil {
				return err
			}
		}
		off += n
	}
	return ctx.Err()
}

// Rollback rolls a volume back to the snapshot, durably. It writes only what differs. If the volume is larger than the
// snapshot, the rest becomes zeros. Nobody else may write to the volume in the meantime. After an error or a crash,
// a part of the volume still has the old content. The next Rollback finds out which part that is.
func (d *Device) Rollback(ctx context.Context, live block.Device, o RollbackOptions) error {
	if err := awaitEarlierWrites(live); err != nil {
		return err
	}

	return d.writeBack(ctx, live, o, func(fn func(off, n int64) error) error { return d.eachDifference(ctx, live, fn) })
}

// awaitEarlierWrites is a barrier. Writes that hosts sent before they logged out may still be under way, and members
// may differ where a write has failed. A Map request for the whole volume is answered only when both are settled.
func awaitEarlierWrites(live block.Device) error {
	err := block.Do(live, &block.Request{Op: block.Map, Len: live.Geometry().Size, Grain: 1 << 20, Most: 1})
	return err
}

// writeBack makes the ranges that the function each lists equal to the snapshot, durably.
func (d *Device) writeBack(ctx context.Context, live block.Device, o RollbackOptions,
	each func(fn func(off, n int64) error) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	readers, units := make(chan struct{}, rollbackReaders), make(chan struct{}, rollbackUnits)
	var work sync.WaitGroup
	begin := func(x block.Extent) error {
		n := min((x.Len+rollbackUnit-1)/rollbackUnit, rollbackStep/rollbackUnit)
		for range n {
			select {
			case units <- struct{}{}:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		work.Go(func() {
			if err := d.rollBackReadable(ctx, live, x, readers, o.Lost); err != nil {
				cancel(err)
			} else {
				call(o.Progress, x.Len)
			}
			for range n {
				<-units
			}
		})
		return nil
	}
	unflushed := int64(0)
	flushBelow := func(off int64) error {
		if work.Wait(); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := flush(live); err != nil {
			return err
		}
		unflushed = 0
		call(o.Durable, off)
		return nil
	}
	err := each(func(off, n int64) error {
		end := off + n
		if from := min(o.From, end); off < from {
			call(o.Skipped, from-off)
			off = from
		}
		for off < end {
			if unflushed >= rollbackFlushStep {
				if err := flushBelow(off); err != nil {
					return err
				}
			}
			next := min(end, off/rollbackStep*rollbackStep+rollbackStep)
			if size := d.cfg.Geometry.Size; off >= size {
				next = min(end, off+zeroStep)
			} else {
				next = min(next, size)
			}
			if err := begin(block.Extent{Off: off, Len: next - off}); err != nil {
				return err
			}
			unflushed, off = unflushed+next-off, next
		}
		return nil
	})
	work.Wait()
	if ctx.Err() != nil {
		err = context.Cause(ctx) // the first error that occurred
	}
	if err == nil {
		err = flush(live)
	}
	return err
}

func flush(live block.Device) error {
	err := block.Do(live, &block.Request{Op: block.Flush, Len: live.Geometry().Size})
	return err
}

// rollBackReadable is rollBackExtent, but passes the blocks that no node can read to the function lost, unless that is
// nil.
func (d *Device) rollBackReadable(ctx context.Context, live block.Device, x block.Extent, readers chan struct{},
	lost func(block.Extent)) error {
	err := d.rollBackExtent(ctx, live, x, readers)
	if lost == nil || !errors.Is(err, ErrLost) || errors.Is(err, ErrNowhere) {
		return err
	}

	half := x.Len / 2 / blockSize * blockSize
	if half == 0 {
		lost(x)
		return nil
	}

	if err := d.rollBackReadable(ctx, live, block.Extent{Off: x.Off, Len: half}, readers, lost); err != nil {
		return err
	}

	return d.rollBackReadable(ctx, live, block.Extent{Off: x.Off + half, Len: x.Len - half}, readers, lost)
}

// rollBackExtent rolls back a part of the volume. The semaphore readers limits how many parts are compared at the same
// time.
func (d *Device) rollBackExtent(ctx context.Context, live block.Device, x block.Extent, readers chan struct{}) error {
	if x.Off >= d.cfg.Geometry.Size {
		err := block.Do(live, &block.Request{Op: block.Zero, Off: x.Off, Len: x.Len})
		return err
	}
	was := block.Get(int(x.Len))
	defer block.Put(was)
	readers <- struct{}{}
	list, err := d.compare(ctx, live, x.Off, was)
	<-readers
	if err != nil {
		return err
	}
	return block.Do(live, list...)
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

// Package imagecopy writes the image of a backup into a new volume. The volume reads as zeros where it was not written,
// so only non-zero ranges are written, and an interrupted copy can be resumed from any committed offset.
package imagecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// Image is the backup of a volume, as repository.Image is.
type Image interface {
	Size() int64
	ReadAt(ctx context.Context, b []byte, off int64) error
	Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error
}

// Config describes a copy.
type Config struct {
	From       Image
	To         block.Device
	Offset     int64 // all bytes before it were copied earlier
	Incomplete bool  // what cannot be read becomes zeros, and does not end the copy
	Zeros      int64 // how many bytes before Offset have become zeros for that reason
	Clear      bool  // the volume may have the bytes of another image, so a copy from 0 first makes it zeros
	// Pace is the throttle: it blocks until the given number of bytes may be written.
	Pace func(ctx context.Context, bytes int64) error
	// Progress is called when the copying of a batch starts, with the bytes of data before it and in the whole image.
	Progress func(done, total int64)
	// Commit saves a checkpoint: the Offset and Zeros from which an interrupted copy resumes. The field Every is the
	// approximate interval between two calls of Commit.
	Commit func(offset, zeros int64) error
	Every  time.Duration
}

const (
	// batchSize is the unit of reads. It is a multiple of every chunk size, so no chunk is fetched twice.
	batchSize = 4 << 20
	// parallelBatches is how many batches are read or written at a time. The chunks of a batch are fetched in parallel.
	parallelBatches = 8
	// extentWindow is the length of the range whose data extents are fetched from the image in one call.
	extentWindow = 1 << 30
	// zeroGranularity is the unit in which zeros are left out.
	zeroGranularity = 64 << 10
)

// ErrWrite is wrapped by the errors of the volume, as opposed to those of the image.
var ErrWrite = errors.New("the volume cannot be written")

type copier struct {
	Config
	geometry block.Geometry // as it was at the beginning
	writer   *blockwriter.Writer

	done, total int64 // as in Config.Progress

	mu   sync.Mutex // guards lost
	lost Lost
}

// Lost says what a copy could not read.
type Lost struct {
	Ranges []block.Extent // the first ones that this call has found, in ascending order
	Bytes  int64          // of all ranges, with Config.Zeros
}

// Copy copies the image, and flushes the volume. If a part of the image cannot be read and Config.Incomplete is not
// set, the error is repository.ErrDamaged. Copy returns only when the volume has answered all requests.
func Copy(ctx context.Context, cfg Config) (_ Lost, err error) {
	c := &copier{Config: cfg, geometry: cfg.To.Geometry(), lost: Lost{Bytes: cfg.Zeros}}
	c.writer = blockwriter.New(cfg.To, blockwriter.Filling{})

	size := c.From.Size()
	if size > c.geometry.VisibleSize() || size%int64(c.geometry.Logical) != 0 {
		return Lost{}, fmt.Errorf("%w: an image of %d bytes does not fit", ErrWrite, size)
	}
	err = c.countData(ctx)
	for off := int64(0); c.Clear && c.Offset == 0 && off < size && err == nil; off += extentWindow {
		err = cmp.Or(c.submit(&block.Request{Op: block.Zero, Off: off, Len: min(extentWindow, size-off)}), ctx.Err())
	}
	for off := c.Offset; err == nil; {
		if off, err = c.copyUntilCommit(ctx, off); err == nil {
			err = asWriteError(c.writer.Checkpoint())
		}
		if err != nil || off >= size {
			break
		}
		err = c.Commit(off, c.lost.Bytes)
	}
	slices.SortFunc(c.lost.Ranges, func(a, b block.Extent) int { return cmp.Compare(a.Off, b.Off) })
	return c.lost, err
}

// countData finds out how much data the image has, and how much of that was copied earlier.
func (c *copier) countData(ctx context.Context) error {
	for off, size := int64(0), c.From.Size(); off < size; off += extentWindow {
		all, err := c.batches(ctx, off, min(off+extentWindow, size))
		if err != nil {
			return err
		}

		for _, x := range all {
			c.total += x.Len
			if x.Off < c.Offset {
				c.done += x.Len
			}
		}
	}

	return nil
}

// copyUntilCommit copies from off until the image ends, or a commit is due. It returns the offset before which all
// bytes are written.
func (c *copier) copyUntilCommit(ctx context.Context, off int64) (int64, error) {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(parallelBatches)
	var bug atomic.Pointer[panicguard.Panic] // a panic of a goroutine, which is raised again in the caller
	defer func() {
		if p := bug.Load(); p != nil {
			panic(p)
		}
	}()
	began := time.Now()
	for size := c.From.Size(); off < size; {
		end := min(off/extentWindow*extentWindow+extentWindow, size)
		chunks, err := c.batches(ctx, off, end)
		if err != nil {
			return 0, cmp.Or(work.Wait(), err)
		}
		for _, x := range chunks {
			if ctx.Err() != nil {
				return 0, cmp.Or(work.Wait(), context.Cause(ctx))
			}
			work.Go(func() error {
				err := panicguard.ErrPanic // the result if copyBatch panics
				bug.CompareAndSwap(nil, panicguard.Catch(func() { err = c.copyBatch(ctx, x) }))
				return err
			})
			c.Progress(c.done, c.total)
			c.done += x.Len
			if time.Since(began) >= c.Every {
				return x.Off + x.Len, work.Wait()
			}
		}
		off = end
	}
	return off, work.Wait()
}

// batches returns the ranges of [off, end) that have data, joined and split so that each lies within one batch.
func (c *copier) batches(ctx context.Context, off, end int64) (all []block.Extent, err error) {
	err = c.From.Data(ctx, off, end, func(x block.Extent) error {
		for at, stop := max(x.Off, off), min(x.Off+x.Len, end); at < stop; {
			n := min(at/batchSize*batchSize+batchSize, stop) - at
			if last := len(all) - 1; last >= 0 && all[last].Off/batchSize == at/batchSize {
				all[last].Len = at + n - all[last].Off
			} else {
				all = append(all, block.Extent{Off: at, Len: n})
			}
			at += n
		}
		return nil
	})
	return all, err
}

func (c *copier) copyBatch(ctx context.Context, x block.Extent) error {
	b := block.Get(int(x.Len))
	defer block.Put(b)
	err := c.From.ReadAt(ctx, b, x.Off)
	if f, ok := errors.AsType[*repository.Failure](err); ok && len(f.Ranges) > 0 {
		c.mu.Lock()
		for _, r := range f.Ranges {
			if c.lost.Bytes += r.Len; len(c.lost.Ranges) < repository.MaxRanges {
				c.lost.Ranges = append(c.lost.Ranges, r)
			}
		}
		c.mu.Unlock()
		if c.Incomplete {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	var writes []*block.Request
	var size int64
	for _, r := range nonZeroRanges(b, int(c.geometry.MaxLen)) {
		data := b[r.Off:][:r.Len]
		writes = append(writes, &block.Request{Op: block.Write, Off: x.Off + r.Off, Len: r.Len, Data: data})
		size += r.Len
	}
	if err := c.Pace(ctx, size); err != nil {
		return err
	}
	return c.submit(writes...)
}

// nonZeroRanges returns the ranges of b that are not zeros, in units of zeroGranularity. The parameter most is the
// maximum length of a range, and must be at least one such unit.
func nonZeroRanges(b []byte, most int) (all []block.Extent) {
	for off := 0; off < len(b); off += zeroGranularity {
		part := b[off:min(off+zeroGranularity, len(b))]
		if block.IsZero(part) {
			continue
		}
		if last := len(all) - 1; last >= 0 && int(all[last].Off+all[last].Len) == off &&
			int(all[last].Len)+len(part) <= most {
			all[last].Len += int64(len(part))
		} else {
			all = append(all, block.Extent{Off: int64(off), Len: int64(len(part))})
		}
	}
	return all
}

// submit runs requests in parallel, and waits for all of them.
func (c *copier) submit(all ...*block.Request) error { return asWriteError(c.writer.Do(all...)) }

func asWriteError(err error) error {
	if err == nil {
		return nil
	}

	return fmt.Errorf("%w: %w", ErrWrite, err)
}

// FormatRanges formats ranges for messages, as in "bytes 0 to 262143". It joins those that touch, and names only the
// first few.
func FormatRanges(ranges []block.Extent) string {
	const most = 5
	var words []string
	for i := 0; i < len(ranges); i++ {
		if len(words) == most {
			return "bytes " + strings.Join(words, ", ") + " and others"
		}
		off := ranges[i].Off
		for i+1 < len(ranges) && ranges[i+1].Off == ranges[i].Off+ranges[i].Len {
			i++
		}
		words = append(words, fmt.Sprintf("%d to %d", off, ranges[i].Off+ranges[i].Len-1))
	}
	return "bytes " + strings.Join(words, ", ")
}

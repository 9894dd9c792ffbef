package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kopia/kopia/repo/object"
	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/internal/block"
)

const (
	// writersAtOnce is how many pieces of a snapshot are read and stored concurrently. Each writer may hold a pack of
	// 20 MiB in memory while it waits.
	writersAtOnce = 6
	readSize      = 2 << 20 // neighbouring chunks are read together up to this size
	// Unreadable ranges are located in blocks of 4096 bytes until maxExactlyLocated bytes were found. After that the
	// unit is minChunk, because a snapshot that is lost as a whole would otherwise take days.
	maxExactlyLocated = 16 << 20
)

// imageInput says what session.writeImage is to store.
type imageInput struct {
	size int64
	src  interface {
		ReadAt(ctx context.Context, b []byte, off int64) error
		Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error
	}
	base *Image // nil: all data are read
	// changed calls fn for the ranges in which src may differ from the base, in any order. It is called only for
	// offsets that exist in both images.
	changed func(ctx context.Context, off, end int64, fn func(block.Extent) error) error

	earlier  *Image                 // what an earlier time slice has stored of the same bytes, or nil
	from     int64                  // the offset at which that time slice ended
	until    time.Time              // when this time slice ends, after at least one segment; zero means never
	progress func(done, read int64) // gets the totals of this time slice, one call at a time; may be nil
}

type imageOutput struct {
	object     object.ID
	offset     int64          // the size if the image is complete; otherwise it has zeros from here on
	unreadable []block.Extent // of this time slice
	read       int64
}

// imageBuilder writes one image.
type imageBuilder struct {
	imageInput
	s             *session
	changed, data chunkSet
	segments      partList // each is written by one goroutine
	work          *errgroup.Group

	mu         sync.Mutex // guards what follows
	out        imageOutput
	done, lost int64
}

// writeImage stores an image. An incremental backup starts from the base's image, and replaces the changed chunks. A
// full backup starts from all zeros, and adds the chunks that contain data.
func (s *session) writeImage(ctx context.Context, in imageInput) (out imageOutput, err error) {
	if in.earlier == nil || in.earlier.size != in.size || in.from < 0 || in.from >= in.size ||
		in.from%segmentSize != 0 {
		in.earlier, in.from = nil, 0
	}
	if in.size <= 0 {
		return out, fmt.Errorf("an image cannot have %d bytes", in.size)
	}
	b := &imageBuilder{imageInput: in, s: s, segments: newList(in.size, segmentSize), done: in.from}
	if b.changed, b.data, err = in.chunksToRead(ctx); err != nil {
		return out, err
	}
	work, each := errgroup.WithContext(ctx)
	b.work = work
	work.SetLimit(writersAtOnce)
	offset, err := b.buildSegments(each)
	if failed := work.Wait(); failed != nil {
		err = failed
	}
	if err != nil {
		return out, err
	}
	b.addProgress(offset, 0)
	b.out.offset, b.out.unreadable = offset, joinRanges(b.out.unreadable)
	b.out.object, err = s.putList(ctx, b.segments)
	return b.out, err
}

// buildSegments gives each segment its object, or starts the work that will. It returns the offset at which the time
// slice ended.
func (b *imageBuilder) buildSegments(ctx context.Context) (offset int64, err error) {
	offset, begun := b.size, false
	for i := range int64(len(b.segments)) {
		s, changed := &b.segments[i], b.changed[i] != nil
		if begun && changed && offset == b.size && !b.until.IsZero() && !time.Now().Before(b.until) {
			offset = s.Start
		}
		switch {
		case s.Start < b.from:
			s.Object = b.earlier.segments[i].Object
		case s.Start >= offset || !changed && b.base == nil:
			s.Object, err = b.s.zeroSegment(ctx, s.Length)
		case !changed:
			s.Object = b.base.segments[i].Object
		default:
			begun, err = true, b.rebuildSegment(ctx, i)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return 0, err
		}
	}
	// The manifest must name the zero chunk at the end, even if this backup has not changed it.
	for _, size := range []int64{chunkSize(b.size - 1), maxChunk} {
		if n := b.size % size; n > 0 && err == nil {
			_, err = b.s.zeroChunk(ctx, n)
		}
	}
	return offset, err
}

// rebuildSegment starts the work for a segment with changed chunks. The goroutine that finishes last stores the
// segment's list of chunks.
func (b *imageBuilder) rebuildSegment(ctx context.Context, i int64) error {
	start := b.segments[i].Start
	chunks := newList(b.segments[i].Length, chunkSize(start))
	if err := b.reuseBaseChunks(ctx, i, chunks); err != nil {
		return err
	}
	var open atomic.Int32
	open.Store(1)
	finish := func() error {
		if open.Add(-1) > 0 {
			return nil
		}
		return b.putSegment(ctx, i, chunks)
	}
	wanted := func(j int) bool { return j < len(chunks) && b.changed.has(i, j) && b.data.has(i, j) }
	for j := 0; j < len(chunks) && ctx.Err() == nil; j++ {
		if !wanted(j) {
			continue
		}
		first := j
		for wanted(j+1) && chunks[j+1].Start-chunks[first].Start < readSize {
			j++
		}
		run := chunks[first : j+1]
		open.Add(1)
		b.work.Go(func() error {
			if err := b.putChunks(ctx, start, run); err != nil {
				return err
			}
			return finish()
		})
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return finish()
}

// reuseBaseChunks gives the unchanged chunks of a segment their objects from the base. Chunks without an object are
// zeros.
func (b *imageBuilder) reuseBaseChunks(ctx context.Context, i int64, chunks partList) error {
	if b.base == nil || i >= int64(len(b.base.segments)) {
		return nil
	}
	was := b.base.segments[i]
	zeros, err := b.s.zeroSegment(ctx, was.Length)
	if err != nil || was.Object == zeros {
		return err
	}
	old, err := b.base.segment(ctx, i)
	if err != nil {
		return err
	}
	for j := range chunks {
		if b.changed.has(i, j) {
			continue
		}
		if j >= len(old) || old[j].Start != chunks[j].Start || old[j].Length != chunks[j].Length {
			return ErrDamaged.withDetail("the chunks of the base have wrong sizes")
		}
		chunks[j].Object = old[j].Object
	}
	return nil
}

// putChunks reads adjacent chunks from the snapshot, and stores those that are not all zeros. The parameter start is
// the offset of their segment.
func (b *imageBuilder) putChunks(ctx context.Context, start int64, run partList) (err error) {
	buffer, ok := b.s.r.buffers.Get().(*[maxChunk]byte)
	if !ok {
		buffer = new([maxChunk]byte)
	}
	defer b.s.r.buffers.Put(buffer)
	first, last := run[0], run[len(run)-1]
	all := buffer[:last.Start+last.Length-first.Start]
	if err := b.read(ctx, all, start+first.Start); err != nil {
		return fmt.Errorf("reading the snapshot: %w", err)
	}
	for i, p := range run {
		if chunk := all[p.Start-first.Start:][:p.Length]; !block.IsZero(chunk) {
			yieldProcessor()
			if run[i].Object, err = b.s.put(ctx, "", chunk); err != nil {
				return err
			}
		}
	}
	b.addProgress(start+last.Start+last.Length, int64(len(all)))
	return nil
}

// yieldProcessor calls sched_yield(2). Without it, a thread that serves a guest would often have to wait for the
// scheduler's next tick to get this CPU, however low the priority of this process is.
func yieldProcessor() { _, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) }

// read fills p, with zeros where no replica can read the snapshot (invariant 33).
func (b *imageBuilder) read(ctx context.Context, p []byte, off int64) error {
	err := b.src.ReadAt(ctx, p, off)
	if !errors.Is(err, block.ErrMedium) {
		return err
	}
	b.mu.Lock()
	unit := 4096
	if b.lost >= maxExactlyLocated {
		unit = minChunk
	}
	if len(p) <= unit {
		clear(p)
		b.lost += int64(len(p))
		b.out.unreadable = append(b.out.unreadable, block.Extent{Off: off, Len: int64(len(p))})
		if len(b.out.unreadable) > 4*MaxRanges {
			b.out.unreadable = joinRanges(b.out.unreadable)
		}
	}
	b.mu.Unlock()
	if len(p) <= unit {
		return nil
	}
	half := max(len(p)/2/unit, 1) * unit
	if err := b.read(ctx, p[:half], off); err != nil {
		return err
	}
	return b.read(ctx, p[half:], off+int64(half))
}

func (b *imageBuilder) addProgress(done, read int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.done, b.out.read = max(b.done, done), b.out.read+read
	if b.progress != nil {
		b.progress(b.done, b.out.read)
	}
}

// putSegment stores the list of a segment. A segment of only zeros always gets the same object, whatever its history
// is.
func (b *imageBuilder) putSegment(ctx context.Context, i int64, chunks partList) (err error) {
	empty := true
	for j, p := range chunks {
		zeros, err := b.s.zeroChunk(ctx, p.Length)
		if err != nil {
			return err
		}
		if p.Object == object.EmptyID {
			chunks[j].Object = zeros
		}
		empty = empty && chunks[j].Object == zeros
	}
	if s := &b.segments[i]; empty {
		s.Object, err = b.s.zeroSegment(ctx, s.Length)
	} else {
		s.Object, err = b.s.putList(ctx, chunks)
	}
	return err
}

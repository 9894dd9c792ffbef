package standby

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

const (
	zeroStep   = 4 << 20
	readBuffer = 32 << 10
	// silentLine is how long a stream may be silent. The primary sends something at least every keepAlive.
	silentLine = time.Minute
)

// copier writes streams into one standby volume. Its CopyProgress is what is durable.
type copier struct {
	*round
	catalog.CopyProgress
	v          catalog.Volume
	dev        block.Device
	writer     *blockwriter.Writer
	hasStream  bool  // the primary has begun to answer
	unreadable int64 // how many bytes of the present stream are unreadable
	changed    int64 // how many bytes were written or zeroed
	unitEnd    int64 // the end of the allocation unit of the last write
}

func (c *copier) open(ctx context.Context) (err error) {
	if c.dev, err = c.m.openVolume(ctx, c.epoch, c.v); err == nil {
		c.writer = blockwriter.New(c.dev, nil)
	}
	return err
}

// submit starts a request, and takes over its buffer. It returns the error of any earlier request.
func (c *copier) submit(r *block.Request) error { return asWriteError(c.writer.Start(r)) }

// flush makes all writes durable. No request is in flight afterwards.
func (c *copier) flush() error { return asWriteError(c.writer.Checkpoint()) }

func asWriteError(err error) error {
	if err == nil {
		return nil
	}

	return fmt.Errorf("its standby volume cannot be written: %w", err)
}

func (c *copier) zero(ctx context.Context, off, n int64) (err error) {
	for end := off + n; err == nil && off < end; off += zeroStep {
		if err = c.takeSpace(ctx, min(zeroStep, end-off)); err == nil {
			err = cmp.Or(c.submit(&block.Request{Op: block.Zero, Off: off, Len: min(zeroStep, end-off)}), ctx.Err())
		}
	}
	return err
}

// checkpoint flushes the volume, and only then records that all bytes before an offset are copied.
func (c *copier) checkpoint(ctx context.Context, offset int64, now bool) error {
	if err := c.flush(); err != nil {
		return err
	}
	c.Offset = offset
	return c.note(ctx, c.CopyProgress, now)
}

// receive asks for a stream, and writes it. Whatever ends it, all that has arrived whole is kept.
func (c *copier) receive(ctx context.Context, q api.ChangesRequest) error {
	q.Volume, q.Snapshot = c.v.Standby.Source, c.Snapshot
	call, hangUp := context.WithCancel(ctx)
	defer hangUp()
	in := &lineReader{ctx: call, limit: c.limit, silence: time.NewTimer(silentLine)}
	defer in.silence.Stop()
	panicguard.Go(c.m.cfg.Log, func() error {
		select {
		case <-in.silence.C:
			hangUp()
		case <-call.Done():
		}
		return nil
	})
	stream, err := c.line.Changes(call, q)
	if err != nil {
		return lineError(err)
	}
	defer stream.Close()
	in.r, c.hasStream, c.unreadable = stream, true, 0
	frames := frameReader{r: bufio.NewReaderSize(in, readBuffer), at: q.Offset, end: q.End, logical: int64(c.v.Logical)}
	at, flushed := q.Offset, time.Now()
	for isOver := false; !isOver && err == nil; {
		var f frame
		if f, err = frames.next(); err == nil {
			err = c.write(ctx, f)
		}
		if err == nil {
			at, isOver = f.off+f.len, f.kind == frameEnd
		}
		if err == nil && time.Since(flushed) >= checkpointEvery {
			err, flushed = c.checkpoint(ctx, at, false), time.Now()
		}
	}
	if err == nil {
		_, _ = in.Read(make([]byte, 1)) // Only an answer that was read to its end leaves its connection for the next.
	}
	return cmp.Or(c.checkpoint(ctx, at, false), err)
}

// write starts what a frame asks for.
func (c *copier) write(ctx context.Context, f frame) error {
	switch f.kind {
	case frameData:
		if err := c.takeSpaceToWrite(ctx, f.off, f.len); err != nil {
			return err
		}
		c.Received, c.changed = c.Received+f.len, c.changed+f.len
		c.m.observe(func(o *observations) { o.received += f.len })
		return c.submit(&block.Request{Op: block.Write, Off: f.off, Len: f.len, Data: f.payload})
	case frameUnreadable:
		if c.Stage == catalog.CopyKept { // the standby's bytes are all that is left
			return nil
		}
		if c.unreadable += f.len; c.unreadable > maxUnreadable {
			return badStream("more than %d MiB of unreadable ranges at once", maxUnreadable>>20)
		}
		// The range is committed first. The stream that follows a crash might not include it, and leave the zeros.
		if more := withRange(c.Unreadable, block.Extent{Off: f.off, Len: f.len}); !slices.Equal(more,
			c.Unreadable) {
			c.Unreadable = more
			if err := c.checkpoint(ctx, f.off, true); err != nil {
				return err
			}
		}
		fallthrough
	case frameZeros:
		c.changed += f.len
		return c.zero(ctx, f.off, f.len)
	}
	return ctx.Err()
}

// withRange returns sorted ranges that cover a list and one more. If there would be too many, the last one covers all
// further ones.
func withRange(list []block.Extent, r block.Extent) (out []block.Extent) {
	all := append(slices.Clone(list), r)
	slices.SortFunc(all, func(a, b block.Extent) int { return cmp.Compare(a.Off, b.Off) })
	for _, r := range all {
		if last := len(out) - 1; last >= 0 && (r.Off <= out[last].Off+out[last].Len ||
			len(out) == catalog.MaxUnreadableRanges) {
			out[last].Len = max(out[last].Len, r.Off+r.Len-out[last].Off)
		} else {
			out = append(out, r)
		}
	}
	return out
}

// lineReader reads a stream within the rate limit. Its timer runs only while it waits for the line.
type lineReader struct {
	ctx     context.Context
	r       io.Reader
	limit   *rate.Limiter
	silence *time.Timer
}

func (l *lineReader) Read(b []byte) (int, error) {
	l.silence.Reset(silentLine)
	n, err := l.r.Read(b[:min(len(b), readBuffer)])
	if l.silence.Stop(); l.limit != nil && n > 0 {
		if wait := l.limit.ReserveN(time.Now(), n).Delay(); wait > 0 && !await.Sleep(l.ctx, wait) {
			return n, context.Cause(l.ctx)
		}
	}
	return n, err
}

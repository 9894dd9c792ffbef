package child

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/wire"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file lets one process read what the other one has open: a snapshot of the leader, or an image of the child.

const (
	maxRead = 4 << 20 // how many bytes one call reads at most
	perPage = 8192    // how many ranges one call returns at most
)

// Bytes is a snapshot or an image that can be read. Its methods work as those of repository.Source do. A snapshot also
// has the method Diff.
type Bytes interface {
	ReadAt(ctx context.Context, b []byte, off int64) error
	Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error
}

// handle identifies an entry of a sourceTable in calls between the processes.
type handle int

// sourceTable has the snapshots or images that the other process may read.
type sourceTable struct {
	mu   sync.Mutex // guards the fields below
	last handle
	all  map[handle]Bytes
}

// register lets the other process read b, until withdraw is called.
func (o *sourceTable) register(b Bytes) (h handle, withdraw func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.all == nil {
		o.all = map[handle]Bytes{}
	}
	o.last++
	h = o.last
	o.all[h] = b
	return h, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.all, h)
	}
}

func (o *sourceTable) find(s span) (Bytes, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	b := o.all[s.Of]
	if b == nil || s.Off < 0 || s.End < s.Off {
		return nil, block.ErrRange
	}
	return b, nil
}

func (o *sourceTable) addHandlers(h wire.Handlers) {
	wire.HandleFetch(h, callRead, o.read)
	wire.Handle(h, callRanges, o.ranges)
}

func (o *sourceTable) read(ctx context.Context, s span) (r readResult, b []byte, err error) {
	from, err := o.find(s)
	if err != nil || s.End-s.Off > maxRead {
		return r, nil, block.ErrRange
	}
	b = block.Get(int(s.End - s.Off))
	err = from.ReadAt(ctx, b, s.Off)
	if f, ok := errors.AsType[*repository.Failure](err); ok && len(f.Ranges) > 0 {
		return readResult{Damaged: f.Ranges}, b, nil
	}
	if errors.Is(err, block.ErrMedium) {
		return readResult{Medium: true}, nil, nil
	}
	return r, b, err
}

var errPageFull = errors.New("the page is full")

func (o *sourceTable) ranges(ctx context.Context, q rangesRequest) (rangesPage, error) {
	from, err := o.find(q.Span)
	if err != nil {
		return rangesPage{}, err
	}
	p := rangesPage{Next: q.Span.End}
	add := func(x block.Extent) error {
		if len(p.Ranges) == perPage {
			p.Next = x.Off
			return errPageFull
		}
		p.Ranges = append(p.Ranges, x)
		return nil
	}
	snapshot, isSnapshot := from.(repository.Source)
	switch {
	case q.Than.IsZero():
		err = from.Data(ctx, q.Span.Off, q.Span.End, add)
	case isSnapshot:
		err = snapshot.Diff(ctx, q.Than, q.Span.Off, q.Span.End, add)
	default:
		err = block.ErrRange
	}
	if p.Next < q.Span.End {
		return p, nil
	}
	return p, err
}

// remoteSource reads an entry of the other process's sourceTable. It implements repository.Source. Cancelling the
// context does not interrupt a call in flight; only closing the connection does.
type remoteSource struct {
	end *wire.Endpoint
	of  handle
}

// ReadAt fills b with the bytes at off. If chunks of an image are damaged, b has zeros there, and the error is a
// *repository.Failure with these ranges.
func (o remoteSource) ReadAt(ctx context.Context, b []byte, off int64) error {
	var damaged []block.Extent
	for len(b) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		want := min(len(b), maxRead)
		r, n, err := wire.Fetch(o.end, callRead, span{o.of, off, off + int64(want)}, b[:want])
		switch {
		case err != nil:
			return err
		case r.Medium:
			return block.ErrMedium
		case n != want:
			return fmt.Errorf("a read of %d bytes has returned %d", want, n)
		}
		damaged = append(damaged, r.Damaged...)
		b, off = b[n:], off+int64(n)
	}
	if len(damaged) > 0 {
		return &repository.Failure{Problem: repository.ErrDamaged, Text: repository.ErrDamaged.Error(), Ranges: damaged}
	}
	return nil
}

// Data calls fn for the ranges of [off, end) that may contain data, as the other process reports them.
func (o remoteSource) Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error {
	return o.walk(ctx, rangesRequest{Span: span{o.of, off, end}}, fn)
}

// Diff calls fn for the ranges of [off, end) that may differ from the snapshot in the parameter than.
func (o remoteSource) Diff(ctx context.Context, than ids.ID, off, end int64, fn func(block.Extent) error) error {
	if than.IsZero() {
		return errors.New("a snapshot can only be compared with another one")
	}
	return o.walk(ctx, rangesRequest{span{o.of, off, end}, than}, fn)
}

func (o remoteSource) walk(ctx context.Context, q rangesRequest, fn func(block.Extent) error) error {
	for q.Span.Off < q.Span.End {
		if err := ctx.Err(); err != nil {
			return err
		}
		p, err := wire.Call(o.end, callRanges, q)
		if err != nil {
			return err
		}
		for _, x := range p.Ranges {
			if err := fn(x); err != nil {
				return err
			}
		}
		q.Span.Off = p.Next
	}
	return nil
}

package child

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/wire"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// attach returns a Child whose process has these handlers.
func attach(t *testing.T, h wire.Handlers, hooks Hooks) (*Child, *wire.Endpoint) {
	ours, theirs := net.Pipe()
	end := wire.Open(theirs, h)
	c := Attach(t.Context(), ours, hooks)
	t.Cleanup(func() { c.Close(); end.Wait() })
	return c, end
}

func forever(ctx context.Context, _ none) (heartbeat, error) {
	<-ctx.Done()
	return heartbeat{}, ctx.Err()
}

// TestHangs: a child is killed if it is silent or has stalled, but not while it works, however long that takes.
func TestHangs(t *testing.T) {
	const long = 3 * time.Hour
	for name, c := range map[string]struct {
		pulse  func(since time.Duration) heartbeat // nil: it does not answer
		asks   bool                                // it waits for the leader all the time
		killed time.Duration                       // 0: never
	}{
		"suspended": {killed: heartbeatTimeout},
		"deadlocked": {pulse: func(d time.Duration) heartbeat { return heartbeat{CPUTime: d / 1000} },
			killed: stallTimeout},
		"computing":   {pulse: func(d time.Duration) heartbeat { return heartbeat{CPUTime: d / 100} }},
		"slow server": {pulse: func(d time.Duration) heartbeat { return heartbeat{Signs: uint64(d / time.Minute)} }},
		"paced":       {pulse: func(time.Duration) heartbeat { return heartbeat{} }, asks: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, h := time.Now(), wire.Handlers{}
				wire.Handle(h, callHeartbeat, func(ctx context.Context, _ none) (heartbeat, error) {
					if c.pulse == nil {
						return forever(ctx, none{})
					}
					time.Sleep(10 * time.Second) // so that the test needs fewer pulses
					return c.pulse(time.Since(began)), nil
				})
				work := func(ctx context.Context) error {
					select {
					case <-time.After(long):
					case <-ctx.Done():
					}
					return nil
				}
				var end *wire.Endpoint
				wire.Handle(h, callCollectGarbage, func(ctx context.Context, _ bool) (none, error) {
					if c.asks {
						return wire.Call(end, callConfirm, none{})
					}
					return none{}, work(ctx)
				})
				child, end := attach(t, h, Hooks{Confirm: work})
				err := child.CollectGarbage(true)
				if took := time.Since(began); c.killed == 0 && err != nil ||
					c.killed > 0 && (!errors.Is(err, repository.ErrHangs) || (took-c.killed).Abs() > 30*time.Second) {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}

// TestSilentLeader: a child on another node ends although nobody tells it that the leader's machine has died.
func TestSilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, theirs := net.Pipe()
		began := time.Now()
		if Serve(theirs, ""); time.Since(began) != heartbeatTimeout {
			t.Error(time.Since(began))
		}
	})
}

// stripes has data in every second unit of 4096 bytes, differs from other snapshots in one range, and cannot be read
// from the offset bad on.
type stripes struct{ bad int64 }

func (s stripes) ReadAt(_ context.Context, b []byte, off int64) error {
	for i := range b {
		b[i] = byte((off + int64(i)) >> 20)
	}
	if off+int64(len(b)) > s.bad {
		return fmt.Errorf("a disk: %w", block.ErrMedium)
	}
	return nil
}

func (stripes) Data(_ context.Context, off, end int64, fn func(block.Extent) error) (err error) {
	for ; off < end && err == nil; off += 8192 {
		err = fn(block.Extent{Off: off, Len: 4096})
	}
	return err
}

func (stripes) Diff(_ context.Context, _ ids.ID, off, _ int64, fn func(block.Extent) error) error {
	return fn(block.Extent{Off: off, Len: 7})
}

// TestBytes: reads and lists that need several calls arrive whole, and so does a medium error.
func TestBytes(t *testing.T) {
	h := wire.Handlers{}
	wire.Handle(h, callHeartbeat, forever)
	c, end := attach(t, h, Hooks{})
	src := stripes{bad: 3 * maxRead}
	of, withdraw := c.snapshots.register(src)
	far, ctx := remoteSource{end, of}, t.Context()
	got, want := make([]byte, 2*maxRead+512), make([]byte, 2*maxRead+512)
	err := errors.Join(far.ReadAt(ctx, got, 512), src.ReadAt(ctx, want, 512))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("other bytes, or %v", err)
	}
	if err := far.ReadAt(ctx, got, maxRead); !errors.Is(err, block.ErrMedium) {
		t.Error(err)
	}
	var all []block.Extent
	add := func(x block.Extent) error { all = append(all, x); return nil }
	const n = 2*perPage + 1
	if err := errors.Join(far.Data(ctx, 0, n*8192, add), far.Diff(ctx, ids.ID{1}, 5, 99, add)); err != nil ||
		len(all) != n+1 || all[n-1].Off != (n-1)*8192 || all[n] != (block.Extent{Off: 5, Len: 7}) {
		t.Errorf("%d ranges: %v", len(all), err)
	}
	if withdraw(); far.ReadAt(ctx, got[:512], 0) == nil {
		t.Error("a snapshot was read after its job")
	}
}

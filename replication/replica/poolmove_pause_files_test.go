package replica

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestMoveResumesOnFiles stops a store with real files while the goroutine of its move waits for the rate limit.
func TestMoveResumesOnFiles(t *testing.T) {
	const chunks = 4 // of the data: two in the first window, and two in the second
	dirs, reached := []string{t.TempDir(), t.TempDir(), t.TempDir()}, make(chan struct{}, 4*chunks)
	k := &movers{machine: newMachine(0), moving: []ids.Volume{{1}}}
	start := func(pace func(context.Context, int64) error) {
		var err error
		if k.node, err = OpenStore(Config{Dir: dirs[2], Cluster: k.cluster, Log: slog.New(slog.DiscardHandler),
			recordWait: time.Hour, Pace: pace, MayRecordGrains: func() bool { return true }}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(k.node.Close)
		for i := range k.pools {
			if k.pools[i], err = k.node.AddPool(dirs[i], true); err != nil {
				t.Fatal(err)
			}
		}
		k.epoch++
		if k.s, err = k.node.Open(t.Context(), k.epoch); err != nil {
			t.Fatal(err)
		}
	}
	var paced atomic.Int64
	start(func(ctx context.Context, _ int64) error {
		if paced.Add(1) <= chunks/2 {
			return nil
		}
		reached <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	})
	v, data := k.moving[0], bytes.Repeat([]byte{1}, 2*copyChunk)
	if err := errors.Join(k.do(peer.Command{Kind: peer.Create, Spec: peer.Spec{Volume: v, Lineage: ids.Lineage{1},
		Pool: k.pools[0], Size: 2 * copyWindow, Region: 1 << 20}}), k.do(write(v, 0, data, 1)),
		k.do(write(v, copyWindow, data, 2)), k.about(peer.BeginMove, 0)); err != nil {
		t.Fatal(err)
	}
	<-reached
	k.node.Close()

	paced.Store(0)
	start(func(_ context.Context, n int64) error {
		if n == copyChunk {
			paced.Add(1)
		}
		return nil
	})
	copy(data, bytes.Repeat([]byte{2}, 4<<10))
	if err := errors.Join(k.do(write(v, 0, data[:4<<10], 3)), k.about(peer.BeginMove, 0)); err != nil {
		t.Fatal(err)
	}
	err := errNotReady
	for errors.Is(err, peer.ErrBusy) {
		c := k.call(peer.Command{Kind: peer.ReadMove, Move: &peer.Move{From: k.pools[0]}})
		if c.Err != nil {
			t.Fatal(c.Err)
		}
		if runtime.Gosched(); c.MoveState.Ready {
			err = k.about(peer.SealMove, 0)
		}
	}
	got := make([]byte, len(data))
	if err = errors.Join(err, k.about(peer.Supersede, 0),
		k.do(peer.Command{Kind: peer.Read, Volume: v, Len: int64(len(got)), Data: got})); err != nil {
		t.Fatal(err)
	}
	if n := paced.Load(); n != chunks/2+chunks || !bytes.Equal(got, data) {
		t.Errorf("%d chunks were copied or read back; the data is equal: %v", n, bytes.Equal(got, data))
	}
}

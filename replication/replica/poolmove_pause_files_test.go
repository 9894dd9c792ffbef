package replica

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// TestMoveResumesOnFiles stops a store with real files while the goroutine of its move waits for the rate limit.
func TestMoveResumesOnFiles(t *testing.T) {
	const chunks = 4 // of the data: two in the first window, and two in the second
	dirs, reached := []string{t.TempDir(), t.TempDir(), t.TempDir()}, make(chan struct{}, 4*chunks)
	k := &movers{machine: newMachine(0), moving: []ids.Volume{{1}}}
	start := func(pace func(context.Context, int64) error) { k.startOnFiles(t, dirs, pace) }
	var paced atomic.Int64
	start(func(ctx context.Context, _ int64) error {
		if paced.Add(1) <= chunks/2 {
			return nil
		}
		reached <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	})
	v, data := k.moving[0], bytes.Repeat([]byte{1}, 2*vfs.CopyChunk)
	if err := errors.Join(k.do(peer.Command{Kind: peer.Create, Spec: peer.Spec{Volume: v, Lineage: ids.Lineage{1},
		Pool: k.pools[0], Size: 2 * copyWindow, Region: 1 << 20}}), k.do(write(v, 0, data, 1)),
		k.do(write(v, copyWindow, data, 2)), k.about(peer.BeginMove, 0)); err != nil {
		t.Fatal(err)
	}
	<-reached
	k.node.Close()

	paced.Store(0)
	start(func(_ context.Context, n int64) error {
		if n == vfs.CopyChunk {
			paced.Add(1)
		}
		return nil
	})
	copy(data, bytes.Repeat([]byte{2}, 4<<10))
	if err := errors.Join(k.do(write(v, 0, data[:4<<10], 3)), k.about(peer.BeginMove, 0)); err != nil {
		t.Fatal(err)
	}
	err := k.sealWhenReady()
	got := make([]byte, len(data))
	if err = errors.Join(err, k.about(peer.Supersede, 0),
		k.do(peer.Command{Kind: peer.Read, Volume: v, Len: int64(len(got)), Data: got})); err != nil {
		t.Fatal(err)
	}
	if n := paced.Load(); n != chunks/2+chunks || !bytes.Equal(got, data) {
		t.Errorf("%d chunks were copied or read back; the data is equal: %v", n, bytes.Equal(got, data))
	}
}

// startOnFiles opens a store whose two pools and state are in dirs.
func (k *movers) startOnFiles(t *testing.T, dirs []string, pace func(context.Context, int64) error) {
	var err error
	if k.node, err = OpenStore(Config{Dir: dirs[2], Cluster: k.cluster, Log: slog.New(slog.DiscardHandler), Pace: pace,
		MayWrite:   allowOnly(catalog.DigestsSince),
		recordWait: time.Hour}); err != nil {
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

func (k *movers) awaitReady() error {
	for {
		c := k.call(peer.Command{Kind: peer.ReadMove, Move: &peer.Move{From: k.pools[0]}})
		if runtime.Gosched(); c.Err != nil || c.MoveState.Ready {
			return c.Err
		}
	}
}

func (k *movers) sealWhenReady() error {
	for {
		if err := k.awaitReady(); err != nil {
			return err
		}
		if err := k.about(peer.SealMove, 0); !errors.Is(err, peer.ErrBusy) {
			return err
		}
	}
}

// TestChangeMapsOnFiles: hosts write to real files while a move begins and goes on. The next process finds no move
// record, as after a crash, and resumes by the change maps.
func TestChangeMapsOnFiles(t *testing.T) {
	const hosts, writes = 4, 8
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	k := &movers{machine: newMachine(0), moving: []ids.Volume{{1}}}
	k.startOnFiles(t, dirs, nil)
	v, data := k.moving[0], bytes.Repeat([]byte{1}, 51*blockSize) // no other extent has this length
	noErr(t, errors.Join(k.do(peer.Command{Kind: peer.Create, Spec: peer.Spec{Volume: v, Lineage: ids.Lineage{1},
		Pool: k.pools[0], Size: 4 << 30, Region: 1 << 20}}), k.do(write(v, 3<<30, data, 1))))
	writeAll := func(round int64) {
		var all sync.WaitGroup
		for host := range int64(hosts) {
			all.Go(func() {
				for i := range int64(writes) {
					if err := k.do(write(v, host<<30+(round*writes+i+1)*markUnit, data[:4<<10], 1)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
	}
	noErr(t, k.about(peer.BeginMove, 0))
	writeAll(0)
	noErr(t, k.awaitReady())
	writeAll(1)
	k.node.Close()
	noErr(t, os.Remove(filepath.Join(dirs[0], dirReplicas, v.String(), fileMove)))

	k.startOnFiles(t, dirs, func(_ context.Context, n int64) error {
		if n == int64(len(data)) {
			t.Error("the data is copied from the start")
		}
		return nil
	})
	writeAll(2)
	noErr(t, errors.Join(k.about(peer.BeginMove, 0), k.sealWhenReady(), k.about(peer.Supersede, 0)))
	got := make([]byte, 4<<10)
	for i := range int64(hosts * 3 * writes) {
		off := i%hosts<<30 + (i/hosts+1)*markUnit
		noErr(t, k.do(peer.Command{Kind: peer.Read, Volume: v, Off: off, Len: int64(len(got)), Data: got}))
		if !bytes.Equal(got, data[:len(got)]) {
			t.Errorf("the write at %d is lost", off)
		}
	}
}

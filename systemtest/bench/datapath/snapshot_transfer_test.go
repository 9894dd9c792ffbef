package datapath

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// transferCounter counts the bytes of snapshots that a node receives. It can end the session after a number of parts.
type transferCounter struct {
	peer.Session
	bytes, left atomic.Int64
}

func (s *transferCounter) Submit(c *peer.Call) {
	if c.Kind == peer.FillSnapshotCopy || c.Patch != nil {
		if s.left.Add(-1) == 0 {
			c.Err = peer.ErrLost
			c.Done(c)
			return
		}
		s.bytes.Add(c.Len)
	}
	s.Session.Submit(c)
}

// pointOnFirstReplica makes a snapshot point on the first replica only, as if the other one was offline.
func (x *mirrored) pointOnFirstReplica(t testing.TB) ids.ID {
	all := x.all
	x.all = sessions{x.nodes[0]: all[x.nodes[0]]}
	defer func() { x.all = all }()
	return x.snapshotPoint(t)
}

// TestSnapshotTransfer: a replica gets two snapshots that it has missed, in two attempts, while the volume is being
// written. Only the differences are sent: at most 1.2 times the data that was changed, in parts of 64 KiB.
func TestSnapshotTransfer(t *testing.T) {
	x := openMirrored(t, small)
	rnd, places := rand.NewChaCha8([32]byte{6}), rand.New(rand.NewPCG(3, 4))
	b := make([]byte, 1<<20)
	for off := int64(0); off < small; off += 1 << 20 {
		rnd.Read(b)
		x.write(t, b, off)
	}
	const part = 64 << 10
	changed := map[int64]bool{}
	change := func(n int) {
		for range n {
			off := places.Int64N(small/part) * part
			rnd.Read(b[:part])
			x.write(t, b[:part], off)
			changed[off] = true
		}
	}
	monday, first := x.pointOnFirstReplica(t), x.read(t, 0, small)
	change(20)
	tuesday, second := x.pointOnFirstReplica(t), x.read(t, 0, small)
	change(20)
	passing := x.snapshotPoint(t)
	to := &transferCounter{Session: x.all[x.nodes[1]]}
	x.all[x.nodes[1]] = to
	to.left.Store(2)
	bring := func(id, than ids.ID) error {
		last := int64(-1)
		err := x.snapshot(t, id).CopyToReplica(t.Context(), snapshot.CopyOptions{To: x.nodes[1], Base: than,
			Wait: func(context.Context, int64) error { change(1); return nil }, Remaining: func(n int64) { last = n },
			Unreadable: func(x block.Extent) { t.Error("nobody can read", x) }})
		if err == nil && last != 0 {
			t.Errorf("it is there, and %d bytes are to come", last)
		}
		return err
	}
	want := int64(len(changed)) * part // nothing else was changed so far
	if err := bring(tuesday, passing); !errors.Is(err, peer.ErrLost) {
		t.Fatal(err)
	}
	if err := bring(tuesday, passing); err != nil {
		t.Fatal(err)
	}
	if err := bring(monday, tuesday); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d bytes were brought, %d had been changed: %.2f", to.bytes.Load(), want,
		float64(to.bytes.Load())/float64(want))
	if to.bytes.Load() > want*12/10 {
		t.Error("that is too much")
	}
	x.nodes = x.nodes[1:]
	for id, want := range map[ids.ID][]byte{monday: first, tuesday: second} {
		got := make([]byte, small)
		if err := x.snapshot(t, id).ReadAt(t.Context(), got, 0); err != nil || !bytes.Equal(got, want) {
			t.Error("a snapshot that was brought is another:", err)
		}
	}
}

package replica

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// boundedHost is a node whose pool shares its file system with the state directory.
type boundedHost struct {
	*host
	newSize   func(string) int64 // Config.NewPoolSize
	isTooOld  bool               // the upgrade is not finished
	lastEpoch peer.Epoch
}

func newBoundedHost(t *testing.T, newSize func(string) int64) *boundedHost {
	h := &boundedHost{newSize: newSize}
	h.host = &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{t.TempDir()}}
	t.Cleanup(func() { h.node.Close() })

	return h
}

// restart starts the node, and returns the session of a new leader.
func (h *boundedHost) restart() peer.Session {
	if h.node != nil {
		h.node.Close()
	}

	isTooOld := h.isTooOld
	n, err := OpenStore(Config{Dir: h.dir, Cluster: h.cluster, Log: slog.New(slog.DiscardHandler),
		NewPoolSize: h.newSize, MayWrite: func(int) bool { return !isTooOld }})
	noErr(h.t, err)

	id, err := n.AddPool(h.pools[0], true)
	noErr(h.t, err)

	h.node, h.ids = n, []ids.Pool{id}
	h.lastEpoch++

	return h.open(h.lastEpoch)
}

func sizeOf(bytes int64) func(string) int64 { return func(string) int64 { return bytes } }

func TestPoolAtItsSizeRefusesNewDataAlsoAfterRestart(t *testing.T) {
	const size, step = 32 << 20, 256 << 10

	h := newBoundedHost(t, sizeOf(size))
	s := h.restart()
	spec := h.spec(0)
	spec.Size = 2 * size
	must(t, s, peer.Command{Kind: peer.Create, Spec: spec})

	seq, end := peer.Seq(0), int64(0)
	writeAt := func(off int64) error {
		seq++
		return do(t, s, write(spec.Volume, off, random(step), seq)).Err
	}

	for end < spec.Size && writeAt(end) == nil {
		end += step
	}
	if used := vfs.TreeBytes(h.pools[0]); used > size || used < size*9/10 {
		t.Fatalf("expected the pool to stop just below %d bytes, got %d", size, used)
	}

	s = h.restart()
	if err := writeAt(end); !errors.Is(err, peer.ErrNoSpace) {
		t.Errorf("expected ErrNoSpace for the first new data after a start, got %v", err)
	}
	if err := writeAt(0); err != nil {
		t.Errorf("expected an overwrite to succeed in the full pool, got %v", err)
	}
	if info := h.node.Pools()[0]; info.Size != size || info.Free != 0 || info.Bounds.Growable == 0 {
		t.Errorf("expected a pool that is nominally full, and that can grow, got %+v", info)
	}

	if err := h.node.SetPoolBounds(spec.Pool, new(int64(size-step)), nil); !errors.Is(err, ErrBounds) {
		t.Errorf("expected a size below the pool's use to be refused, got %v", err)
	}

	if err := h.node.SetPoolBounds(spec.Pool, new(int64(1<<60)), nil); !errors.Is(err, ErrBounds) {
		t.Errorf("expected a size above that of the file system to be refused, got %v", err)
	}

	noErr(t, h.node.SetPoolBounds(spec.Pool, new(int64(2*size)), nil))
	if err := writeAt(end); err != nil {
		t.Errorf("expected new data to fit after the size was raised, got %v", err)
	}
}

func TestReserveRefusesNewDataAndOffersNoSnapshot(t *testing.T) {
	h := newBoundedHost(t, sizeOf(0))
	s := h.restart()
	p := withSnapshots{&proved{host: h.host, s: s, spec: h.spec(0)}}
	must(t, p.s, peer.Command{Kind: peer.Create, Spec: p.spec})
	p.write(0, random(1<<20))
	snapshot := p.cut()
	p.write(0, random(1<<20 + 1)[1:])

	info := h.node.Pools()[0]
	if isScarce(info.Size, info.Free, nil) {
		t.Skip("the file system of temporary files is almost full")
	}

	if err := h.node.SetPoolBounds(p.spec.Pool, nil, &info.Size); !errors.Is(err, ErrBounds) {
		t.Errorf("expected a reserve that stops guests at once to be refused, got %v", err)
	}

	// The machine's own files reach the reserve.
	pool := h.node.poolList()[0]
	bounds := pool.bounds()
	bounds.Reserve = info.Size
	pool.ownBounds.Store(&bounds)
	pool.applyLimits()

	p.seq++
	if err := do(t, p.s, write(p.spec.Volume, 2<<20, random(4096), p.seq)).Err; !errors.Is(err, peer.ErrNoSpace) {
		t.Errorf("expected ErrNoSpace for new data, got %v", err)
	}
	if offered := p.about(peer.SnapshotSpace, snapshot).Points[0].Size; offered != 0 {
		t.Errorf("expected no snapshot to be offered for deletion, got one of %d bytes", offered)
	}
	if info := h.node.Pools()[0]; info.Free == 0 || info.ReservedFree != info.Free {
		t.Errorf("expected nominal free space, all of it reserved, got %+v", info)
	}
}

func TestOnlyNewPoolsGetAReserve(t *testing.T) {
	expect := func(h *boundedHost, what string, hasReserve, isStored bool) {
		t.Helper()

		info := h.node.Pools()[0]
		_, err := os.Stat(filepath.Join(h.pools[0], fileBounds))
		if (info.Bounds.Reserve > 0) != hasReserve || (info.Warning == "") != hasReserve || (err == nil) != isStored {
			t.Errorf("%s: expected a reserve (%t) or else the advice, and a file (%t), got %+v and %v", what,
				hasReserve, isStored, info, err)
		}
	}

	fresh := newBoundedHost(t, sizeOf(0))
	fresh.restart()
	fresh.restart()
	expect(fresh, "a new pool", true, true)

	noErr(t, os.WriteFile(filepath.Join(fresh.pools[0], fileBounds), random(blockSize), 0o600))
	fresh.restart()
	expect(fresh, "a pool whose file is damaged", true, true)

	noErr(t, fresh.node.SetPoolBounds(fresh.ids[0], nil, new(int64)))
	fresh.restart()
	expect(fresh, "a pool whose reserve was removed", false, true)

	stored := newBoundedHost(t, nil)
	stored.restart()
	stored.newSize = sizeOf(0)
	stored.restart()
	expect(stored, "a pool of an earlier release", false, false)

	stored.newSize = sizeOf(blockSize)
	stored.restart()
	expect(stored, "such a pool with a size that it does not fit into", false, false)

	stored.newSize = sizeOf(1 << 30)
	stored.restart()
	expect(stored, "such a pool with a size in the configuration", true, true)

	early := newBoundedHost(t, sizeOf(0))
	early.isTooOld = true
	early.restart()
	expect(early, "a new pool before the upgrade is finished", true, false)
}

func TestOtherFilesTakeNoNominalSpaceFromPoolWithSize(t *testing.T) {
	_, free, err := vfs.OSDisk{}.Usage(t.TempDir())
	noErr(t, err)

	h := newBoundedHost(t, sizeOf(100*free))
	h.restart()

	info := h.node.Pools()[0]
	if isScarce(info.Size, info.Free, nil) || info.Free-info.ReservedFree > 2*free {
		t.Errorf("expected an empty pool that really has no more than the %d of its disk, got %+v", free, info)
	}
}

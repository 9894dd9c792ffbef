package replica

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const (
	thinPoolSize = 400 << 20
	thinReserve  = 160 << 20 // the default
)

// thinHost is a node whose pools are thin volumes in one thin pool.
type thinHost struct {
	*host
	others     int64 // what the thin pool's other volumes take
	isTooOld   atomic.Bool
	isReported bool
	session    peer.Session
	lastEpoch  peer.Epoch
	seq        peer.Seq
}

func newThinHost(t *testing.T, pools int) *thinHost {
	h := &thinHost{host: &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir()}, isReported: true}
	for range pools {
		device := filepath.Join(t.TempDir(), "device")
		noErr(t, os.WriteFile(device, nil, 0o600))
		noErr(t, os.Truncate(device, thinPoolSize))
		h.pools = append(h.pools, device)
	}

	t.Cleanup(func() { h.node.Close() })

	return h
}

// restart starts the node under a new leader. The pools get no report yet.
func (h *thinHost) restart() {
	if h.node != nil {
		h.node.Close()
	}

	mayWrite := func(version int) bool { return version < catalog.AutomaticSizesSince || !h.isTooOld.Load() }
	n, err := OpenStore(Config{Dir: h.dir, Cluster: h.cluster, Log: slog.New(slog.DiscardHandler),
		NewPoolSize: sizeOf(0), MayWrite: mayWrite})
	noErr(h.t, err)

	h.node, h.ids = n, nil
	for _, path := range h.pools {
		id, err := n.AddPool(path, true)
		noErr(h.t, err)
		h.ids = append(h.ids, id)
	}

	h.lastEpoch++
	h.session = h.open(h.lastEpoch)
}

// report passes the thin pool's state to the pools, and returns the description of the first. It sets no limit that
// expires, so only the automatic size stops a write.
func (h *thinHost) report() PoolInfo {
	pools := h.node.Pools() // Only once, because a pool may be storing its records.
	free, layers := thinPoolSize-h.others, map[ids.Pool]poolspace.Below{}
	for _, p := range pools {
		free -= p.Size - p.Free
	}

	for _, p := range pools {
		layers[p.ID] = poolspace.Below{ThinPool: "pve/data", IsUnwatched: true}
		if h.isReported {
			layers[p.ID] = poolspace.Below{ThinPool: "pve/data", Size: thinPoolSize, Free: max(free, 0),
				Used: p.Size - p.Free}
		}
	}

	h.node.LimitPools(layers)

	return h.node.Pools()[0]
}

// awaitStored waits until the first pool has stored its bounds and a size.
func (h *thinHost) awaitStored(isWanted func(size int64) bool) {
	h.t.Helper()

	p := h.node.poolList()[0]
	isStored := func() bool {
		copied := pool{disk: p.disk, path: p.path, log: p.log}
		copied.loadAutomaticSize()
		defer copied.automatic.file.Close()

		_, err := vfs.ReadBlockAt(p.disk, filepath.Join(p.path, fileBounds))

		return err == nil && isWanted(copied.automatic.record().Size)
	}

	if !await.Within(h.t.Context(), time.Minute, isStored) {
		h.t.Fatal("expected the pool to store its bounds and its size, but it has not")
	}
}

// fill makes a replica in the first pool, and writes to it until the pool refuses.
func (h *thinHost) fill() (spec peer.Spec) {
	spec = h.spec(0)
	spec.Size = thinPoolSize
	must(h.t, h.session, peer.Command{Kind: peer.Create, Spec: spec})

	for off := int64(0); off < spec.Size; off += 1 << 20 {
		h.seq++
		err := do(h.t, h.session, write(spec.Volume, off, random(blockSize), h.seq)).Err
		if errors.Is(err, peer.ErrNoSpace) {
			break
		}
		noErr(h.t, err)
	}

	return spec
}

func expectSize(t *testing.T, what string, info PoolInfo, automatic, reserve int64) {
	t.Helper()

	if info.Bounds.Automatic != automatic || info.Bounds.Reserve != reserve || info.Bounds.Size != 0 {
		t.Errorf("%s: expected the automatic size %d and the reserve %d, got %+v", what, automatic, reserve,
			info.Bounds)
	}
}

func TestThinVolumeKeepsItsSizeThroughAFloodARestartAndMissingReports(t *testing.T) {
	const size = 100 << 20

	h := newThinHost(t, 1)
	h.others = 20 << 20
	h.restart()
	h.report()
	noErr(t, h.node.SetPoolBounds(h.ids[0], nil, new(int64(280<<20))))
	expectSize(t, "a new thin volume", h.report(), size, 280<<20)
	h.awaitStored(func(stored int64) bool { return stored > 0 })

	h.others = thinPoolSize
	h.restart()
	info := h.report()
	expectSize(t, "in a flood", info, size, 280<<20)
	if isScarce(info.Bounds.Automatic, info.NominalFree, nil) {
		t.Errorf("expected nominal space in a flood, got %+v", info)
	}

	h.isReported = false
	h.report()
	h.fill()
	if info = h.report(); info.Size-info.Free != size || info.NominalFree != 0 {
		t.Errorf("expected the pool to fill its size and no more without reports, got %+v", info)
	}

	h.isReported, h.others = true, 0
	expectSize(t, "after a guest has left", h.report(), size+20<<20, 280<<20)
}

func TestFullThinVolumeCanBeGivenALargerSize(t *testing.T) {
	h := newThinHost(t, 1)
	h.restart()
	h.report()
	noErr(t, h.node.SetPoolBounds(h.ids[0], new(int64(32<<20)), nil))
	h.fill()

	if info := h.report(); info.Size != 32<<20 || info.Free != 0 || info.Bounds.Growable == 0 {
		t.Errorf("expected a pool that is full at the admin's size, and can grow, got %+v", info)
	}

	noErr(t, h.node.SetPoolBounds(h.ids[0], new(int64(64<<20)), nil))
	if info := h.report(); info.NominalFree < 30<<20 {
		t.Errorf("expected free space after the size was raised, got %+v", info)
	}
}

func TestNewThinVolumeGetsItsReserveFromTheFirstReport(t *testing.T) {
	h := newThinHost(t, 1)
	h.isReported = false
	h.restart()
	expectSize(t, "without a report", h.report(), 0, 0)
	h.awaitStored(func(int64) bool { return true })

	h.isReported = true
	h.restart()
	expectSize(t, "after a restart and a report", h.report(), thinPoolSize-thinReserve, thinReserve)
}

func TestStoredThinVolumeStaysAsItIsUntilItIsEnlarged(t *testing.T) {
	h := newThinHost(t, 1)
	h.isTooOld.Store(true)
	h.restart()
	expectSize(t, "before the upgrade is finished", h.report(), 0, 0)

	h.isTooOld.Store(false)
	h.restart()
	expectSize(t, "after it", h.report(), 0, 0)

	noErr(t, os.Truncate(h.pools[0], 2*thinPoolSize))
	if !await.Within(t.Context(), time.Minute, func() bool { return h.report().Bounds.Automatic > 0 }) {
		t.Fatalf("expected an automatic size after the device has grown, got %+v", h.report())
	}
	expectSize(t, "after it has grown", h.report(), thinPoolSize-thinReserve, thinReserve)
}

func TestThinVolumesInOneThinPoolDoNotCountTheSameSpace(t *testing.T) {
	h := newThinHost(t, 2)
	h.restart()
	h.report()
	h.fill()
	h.report()

	pools := h.node.Pools()
	sum := pools[0].Bounds.Automatic + pools[1].Bounds.Automatic
	if sum != thinPoolSize-thinReserve || pools[0].NominalFree != pools[1].NominalFree {
		t.Errorf("expected sizes that add up to %d, and equal free space, got %+v", thinPoolSize-thinReserve, pools)
	}
}

func TestDirectorySizesItselfOnlyAfterTheUpgrade(t *testing.T) {
	h := &thinHost{host: &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{t.TempDir()}}}
	t.Cleanup(func() { h.node.Close() })

	sample := func() PoolInfo {
		h.node.LimitPools(map[ids.Pool]poolspace.Below{h.ids[0]: {}})
		return h.node.Pools()[0]
	}

	h.isTooOld.Store(true)
	h.restart()
	sample()
	h.restart()
	info := sample()

	_, err := os.Stat(filepath.Join(h.pools[0], fileAutomaticSize))
	if info.Bounds.Reserve == 0 || info.Bounds.Automatic != 0 || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("expected a reserve, and neither a size nor its file, got %+v and %v", info.Bounds, err)
	}

	h.isTooOld.Store(false)
	if info = sample(); info.Bounds.Automatic == 0 || info.Bounds.Size != 0 || info.Bounds.IsNamed {
		t.Errorf("expected an automatic size that is not the admin's, got %+v", info.Bounds)
	}
	h.awaitStored(func(stored int64) bool { return stored > 0 })

	h.node.Close()
	noErr(t, os.WriteFile(filepath.Join(h.pools[0], fileAutomaticSize), random(2*blockSize), 0o600))
	h.restart()
	sample()
	h.awaitStored(func(stored int64) bool { return stored > 0 })
}

func TestOnlyTheSizeOfABtrfsIsSampled(t *testing.T) {
	h := newBoundedHost(t, sizeOf(0))
	h.restart()

	var fileSystem unix.Statfs_t
	noErr(t, unix.Statfs(h.pools[0], &fileSystem))

	s, _, isKnown := h.node.poolList()[0].sample()
	if isBtrfs := uint32(fileSystem.Type) == unix.BTRFS_SUPER_MAGIC; !isKnown || (s.Size > 0) != isBtrfs {
		t.Errorf("expected a sample that has a size only on btrfs (%t), got %+v", isBtrfs, s)
	}
}

func TestDirectoryWithoutAReserveGetsNoAutomaticSize(t *testing.T) {
	h := newBoundedHost(t, sizeOf(32<<20))
	h.restart()
	noErr(t, h.node.SetPoolBounds(h.ids[0], nil, new(int64)))
	h.node.LimitPools(map[ids.Pool]poolspace.Below{h.ids[0]: {}})

	if got := h.node.Pools()[0].Bounds; got.Automatic != 0 || got.Size != 32<<20 {
		t.Errorf("expected only the admin's size, got %+v", got)
	}
}

func TestReserveThatWouldCostSnapshotsIsRefused(t *testing.T) {
	now := poolspace.Sample{Own: 400 << 30, Free: 30 << 30}

	for reserve, want := range map[int64]error{15 << 30: ErrBounds, 8 << 30: nil} {
		err := checkTighterBounds(now, poolspace.Bounds{}, poolspace.Bounds{Reserve: reserve})
		if !errors.Is(err, want) {
			t.Errorf("a reserve of %d bytes: expected the error %v, got %v", reserve, want, err)
		}
	}
}

func TestLargeThinVolumeWithoutBoundsHasAWarning(t *testing.T) {
	h := newThinHost(t, 1)
	h.isTooOld.Store(true)
	h.restart()
	h.isTooOld.Store(false)
	h.restart()
	if got := h.report().Warning; got != thinPoolWarning {
		t.Errorf("expected the advice to set a reserve, got %q", got)
	}

	noErr(t, h.node.SetPoolBounds(h.ids[0], nil, new(int64(thinReserve))))
	if got := h.report().Warning; got != "" {
		t.Errorf("expected no warning with a reserve, got %q", got)
	}

	h = newThinHost(t, 1)
	h.restart()
	if got := h.report().Warning; got != "" {
		t.Errorf("expected no warning for a new thin volume, got %q", got)
	}
}

func TestFormerThinVolumeLosesItsAutomaticSize(t *testing.T) {
	h := newThinHost(t, 1)
	h.restart()
	h.report()
	noErr(t, h.node.SetPoolBounds(h.ids[0], new(int64(32<<20)), nil))

	h.node.LimitPools(map[ids.Pool]poolspace.Below{h.ids[0]: {}})
	noErr(t, h.node.SetPoolBounds(h.ids[0], new(int64), nil))

	if got := h.node.poolList()[0].sizeBound(); got != 0 {
		t.Errorf("expected no bound on the size, got %d bytes", got)
	}
}

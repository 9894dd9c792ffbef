package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// movers is a machine with two pools. The first has a parent with a snapshot point, and a clone of that point.
type movers struct {
	*machine
	pools         [2]ids.Pool
	parent, clone peer.Spec
	moving        []ids.Volume
	has           map[ids.Volume][]byte // what each volume has acknowledged
	cuts          map[ids.ID][]byte     // what the parent had at each snapshot point
	unanswered    peer.Command          // the write that was not answered
	sealed        bool                  // SealMove was answered, so that a leader may have switched
	onBegin       func()                // plants a bug when the move has copied for the first time
	mayPause      bool                  // the upgrade is finished
}

var movePaths = [2]string{"/pool", "/other"}

// newMovers makes the machine. The lowest bits of the seed say which pools are on block devices, whether the clone
// moves alone, and whether the undo logs on devices are scrambled.
func newMovers(seed uint64) (*movers, error) { return newMoversOfSize(seed, 4*crashRegion) }

func newMoversOfSize(seed uint64, size int64) (*movers, error) {
	k := &movers{machine: newMachine(seed), has: map[ids.Volume][]byte{}, cuts: map[ids.ID][]byte{}}
	k.d.writesZeros = seed>>3&1 != 0
	for i, path := range movePaths {
		n := newDir()
		if seed>>i&1 != 0 {
			n = &memNode{data: sim.NewFile(8 << 20)}
		}
		k.d.root.names[path[1:]], k.d.root.durable[path[1:]] = n, n
	}
	if err := k.start(); err != nil {
		return nil, err
	}
	k.parent = peer.Spec{Volume: ids.Volume{1}, Lineage: ids.Lineage{1}, Pool: k.pools[0], Size: size,
		Region: crashRegion}
	k.clone = k.parent
	k.clone.Volume = ids.Volume{2}
	k.clone.Source = peer.CloneSource{Volume: ids.Volume{1}, Point: ids.ID{3}, Size: k.parent.Size}
	k.moving = []ids.Volume{k.clone.Volume, k.parent.Volume}[:2-seed>>2&1]
	k.has[k.parent.Volume] = make([]byte, k.parent.Size)
	err := errors.Join(k.do(peer.Command{Kind: peer.Create, Spec: k.parent}), k.write(k.parent.Volume, 0, 160<<10),
		k.cut(k.clone.Source.Point), k.write(k.parent.Volume, 0, 20<<10),
		k.do(peer.Command{Kind: peer.Create, Spec: k.clone}))
	k.has[k.clone.Volume] = slices.Clone(k.cuts[k.clone.Source.Point])
	return k, errors.Join(err, k.write(k.clone.Volume, 8<<10, 4<<10))
}

func (k *movers) start() (err error) {
	if k.node, err = OpenStore(Config{Dir: "/state", Cluster: k.cluster, Log: slog.New(slog.DiscardHandler),
		MayWrite: func(version int) bool {
			return version == catalog.ScrambledLogsSince || version == catalog.DurableChecksumsSince ||
				version == catalog.DigestsSince && k.mayPause
		},
		disk: k.d, free: true, recordWait: time.Hour}); err != nil {
		return err
	}
	for i, path := range movePaths {
		if k.pools[i], err = k.node.AddPool(path, true); err != nil {
			return err
		}
	}
	k.epoch++
	k.s, err = k.node.Open(context.Background(), k.epoch)
	k.awaitRecorders()
	return err
}

// awaitRecorders waits for what the pools do after a fence.
func (k *movers) awaitRecorders() {
	for _, p := range k.node.pools {
		p.recorder.Wait()
	}
	k.awaitMaintenance()
}

func (k *movers) crash() {
	k.d.steps, k.d.stop = 0, 1
	k.node.Close()
	if k.rnd.Chance(0.8) {
		k.d.crash()
	}
	k.d.stop = 0
}

func (k *movers) do(c peer.Command) error {
	if err := k.call(c).Err; err != nil {
		return fmt.Errorf("command %d: %w", c.Kind, err)
	}
	return nil
}

func (k *movers) change(c peer.Command) error {
	k.unanswered = c
	if err := k.do(c); err != nil {
		return err
	}
	k.unanswered = peer.Command{}
	clear(k.has[c.Volume][c.Off:][:c.Len])
	copy(k.has[c.Volume][c.Off:], c.Data)
	return nil
}

func (k *movers) write(v ids.Volume, off int64, n int) error {
	k.seq++
	return k.change(write(v, off, bytes.Repeat([]byte{byte(k.seq)}, n), k.seq))
}

func (k *movers) cut(id ids.ID) error {
	c := peer.Command{Kind: peer.BeginSnapshot, Volume: k.parent.Volume, Point: peer.SnapshotPoint{ID: id}}
	err := k.do(c)
	if c.Kind = peer.PersistSnapshot; err == nil {
		err = k.do(c)
	}
	if err == nil {
		k.cuts[id] = slices.Clone(k.has[k.parent.Volume])
	}
	return err
}

func (k *movers) grow() error {
	spec := k.clone
	spec.Size += crashRegion
	err := k.do(peer.Command{Kind: peer.Grow, Volume: spec.Volume, Spec: spec})
	if err == nil {
		k.has[spec.Volume] = append(k.has[spec.Volume], make([]byte, crashRegion)...)
	}
	return err
}

// about sends a command about the move from the pool with the index from to the other one.
func (k *movers) about(kind peer.Kind, from int) error {
	return k.do(peer.Command{Kind: kind, Move: &peer.Move{From: k.pools[from], To: k.pools[1-from], Volumes: k.moving}})
}

// move moves the volumes, while they change in every way in which files of a replica can.
func (k *movers) move() error {
	parent, clone := k.parent.Volume, k.clone.Volume
	pass := func() error { return k.about(peer.ReadMove, 0) }
	for _, step := range []func() error{
		func() error { return k.about(peer.BeginMove, 0) },
		pass,
		func() error {
			if k.onBegin != nil {
				k.onBegin()
			}
			return k.write(parent, 100<<10, 512)
		},
		func() error { return k.cut(ids.ID{4}) },
		k.grow,
		pass,
		func() error { return k.write(clone, 4*crashRegion, 4<<10) },
		func() error { return k.write(parent, 32<<10, 16<<10) },
		func() error {
			k.seq++
			return k.change(peer.Command{Kind: peer.Zero, Volume: parent, Off: 128 << 10, Len: 24 << 10, Seq: k.seq})
		},
		func() error { return k.about(peer.SealMove, 0) },
		func() error {
			k.sealed = true
			if k.write(clone, 0, 512) == nil {
				return errors.New("a replica that is sealed was changed")
			}
			k.unanswered = peer.Command{}
			return k.keep(1)
		},
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// keep does what a leader does whose catalog has the moving volumes in the pool with this index.
func (k *movers) keep(pool int) error {
	err := k.about(peer.Supersede, 1-pool)
	for _, v := range slices.Backward(k.moving) { // the parent first, so that its pool has to keep it for a moment
		if err == nil {
			err = k.check()
		}
		if err == nil {
			err = k.do(peer.Command{Kind: peer.Delete, Volume: v, Spec: peer.Spec{Pool: k.pools[1-pool]}})
		}
	}
	return err
}

// check reads both volumes and all snapshot points.
func (k *movers) check() error {
	for _, v := range []ids.Volume{k.parent.Volume, k.clone.Volume} {
		want := k.has[v]
		got := make([]byte, len(want))
		if err := k.do(peer.Command{Kind: peer.Read, Volume: v, Len: int64(len(got)), Data: got}); err != nil {
			return err
		}
		if c := k.unanswered; c.Volume == v {
			copy(got[c.Off:][:c.Len], want[c.Off:])
		}
		if !bytes.Equal(got, want) {
			return fmt.Errorf("volume %d has lost a write", v[0])
		}
	}
	for id, want := range k.cuts {
		got := make([]byte, len(want))
		if err := k.do(peer.Command{Kind: peer.ReadSnapshot, Volume: k.parent.Volume, Point: peer.SnapshotPoint{ID: id},
			Len: int64(len(got)), Data: got}); err != nil {
			return err
		}
		if !bytes.Equal(got, want) {
			return fmt.Errorf("cut %d has changed", id[0])
		}
	}
	return nil
}

// moveSurvives ends the first life of the machine at a step of the move. over is true if there are not so many steps.
func moveSurvives(seed uint64, step int, plant func(*movers)) (over bool, err error) {
	k, err := newMovers(seed)
	if err != nil {
		return true, err
	}
	defer k.crash()
	if plant != nil {
		plant(k)
	}
	k.d.steps, k.d.stop = 0, step
	err = k.move()
	if over = !k.d.dead(); over && err != nil {
		return over, err
	}
	pool := 0
	if k.sealed {
		pool = 1
	}
	for range 2 {
		k.crash()
		if err := k.start(); err != nil {
			return over, err
		}
		if err := errors.Join(k.keep(pool), k.check()); err != nil {
			return over, err
		}
	}
	// A clone that has moved alone needs a retained directory beside it, and leaves its parent.
	want := [2]int{2 - pool*len(k.moving), 2 * pool}
	for i, p := range k.node.pools {
		if left, err := p.disk.List(filepath.Join(p.path, dirReplicas)); err != nil || len(left) != want[i] {
			return over, fmt.Errorf("%s has %v (%v)", p.path, left, err)
		}
	}
	if source, _ := k.node.pools[pool].find(k.clone.Volume).cloneSource(); source != k.clone.Source {
		return over, errors.New("the clone has another source")
	}
	return over, nil
}

// TestMoveCrashPoints: whenever a crash comes during a move, the old replicas have everything until SealMove is
// answered, the new ones from then on, and nothing is left over. Each seed has another kind of pools and of move.
func TestMoveCrashPoints(t *testing.T) {
	stride := 11
	if testing.Short() {
		stride = 61
	}
	for seed := range uint64(10) {
		for step, over := 1+int(seed), false; !over; step += stride {
			var err error
			if over, err = moveSurvives(seed, step, nil); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
		}
	}
}

// TestMoveCrashPointsBite plants bugs, and expects that the test finds each of them.
func TestMoveCrashPointsBite(t *testing.T) {
	skips := func(which, suffix string) func(*movers) {
		return func(k *movers) {
			k.d.skip = func(what, path string) bool {
				return what == which && strings.HasPrefix(path, movePaths[1]) && strings.HasSuffix(path, suffix)
			}
		}
	}
	for name, plant := range map[string]func(*movers){
		"the copy is not flushed":            skips("flush", extGone+"/"+fileSuper),
		"the names of its files are not":     skips("syncDir", extGone),
		"the name of the new replica is not": skips("syncDir", dirReplicas),
		"changes are not noted": func(k *movers) {
			k.onBegin = func() { k.node.pools[0].find(k.parent.Volume).tracker.Store(nil) }
		},
	} {
		isFound := false
		for seed := uint64(0); seed < 160 && !isFound; seed += 8 {
			_, err := moveSurvives(seed, 1<<30, plant)
			isFound = err != nil
		}
		if !isFound {
			t.Errorf("not found: %s", name)
		}
	}
}

// crampedDisk is a disk whose free space a test sets.
type crampedDisk struct {
	vfs.Disk
	free *int64
}

func (d crampedDisk) Usage(string) (size, free int64, err error) { return 100 << 20, *d.free, nil }

// TestMoveToFullPool: a move leaves the last part of the new pool to hosts, frees what it has copied, and can be begun
// again. A parent that is deleted meanwhile arrives as a retained directory.
func TestMoveToFullPool(t *testing.T) {
	k, err := newMovers(0)
	if err != nil {
		t.Fatal(err)
	}
	defer k.crash()
	to, free := k.node.pools[1], int64(50<<20)
	to.disk = crampedDisk{to.disk, &free}
	if err := errors.Join(k.about(peer.BeginMove, 0), k.about(peer.ReadMove, 0)); err != nil {
		t.Fatal(err)
	}
	free = 4 << 20
	if err := k.about(peer.ReadMove, 0); !errors.Is(err, peer.ErrNoSpace) {
		t.Fatal(err)
	}
	k.moving = nil
	if err := errors.Join(k.about(peer.BeginMove, 0), k.check()); err != nil {
		t.Fatal(err)
	}
	if left, _ := to.disk.List(filepath.Join(to.path, dirReplicas)); len(left) > 0 {
		t.Errorf("the new pool has %v", left)
	}
	free, k.moving = 50<<20, []ids.Volume{k.clone.Volume}
	got := make([]byte, k.clone.Size)
	if err := errors.Join(k.about(peer.BeginMove, 0), k.about(peer.ReadMove, 0),
		k.do(peer.Command{Kind: peer.Delete, Volume: k.parent.Volume}), k.about(peer.SealMove, 0),
		k.about(peer.Supersede, 0),
		k.do(peer.Command{Kind: peer.Read, Volume: k.clone.Volume, Len: k.clone.Size, Data: got})); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, k.has[k.clone.Volume]) {
		t.Error("the clone has other bytes")
	}
}

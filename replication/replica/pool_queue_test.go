package replica

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// hardDisk is a block device in memory. It carries out one request after the other, in virtual time.
type hardDisk struct {
	head  chan struct{} // holds an element while a request is carried out
	each  atomic.Int64  // how long a request takes
	holds atomic.Int64  // how many of the next writes hang until freed is closed
	freed chan struct{}

	mu    sync.Mutex // guards bytes
	bytes []byte
}

func (d *hardDisk) request(cached bool, do func()) error {
	if !cached {
		d.head <- struct{}{}
		time.Sleep(time.Duration(d.each.Load()))
		<-d.head
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
	return nil
}

func (d *hardDisk) WriteAt(b []byte, off int64, cached bool) error {
	if !cached && d.holds.Add(-1) >= 0 {
		<-d.freed
	}
	return d.request(cached, func() { copy(d.bytes[off:], b) })
}

func (d *hardDisk) ReadAt(b []byte, off int64, cached bool) error {
	return d.request(cached, func() { copy(b, d.bytes[off:]) })
}

func (d *hardDisk) Zero(off, n int64) error {
	return d.request(true, func() { clear(d.bytes[off : off+n]) })
}
func (d *hardDisk) Flush(bool) error           { return d.request(false, func() {}) }
func (d *hardDisk) Discard(int64, int64) error { return nil }
func (d *hardDisk) Drop(int64, int64) error    { return nil }
func (d *hardDisk) Size() int64                { return int64(len(d.bytes)) }
func (d *hardDisk) Grain() int                 { return 512 }

// withHardDisk has the node's own files in memory, and its pool on a hardDisk.
type withHardDisk struct {
	*memDisk
	device *hardDisk
}

func (d withHardDisk) OpenDevicePool(path string, _ bool, accept func(vfs.Disk) error) (vfs.Disk, func() error, error) {
	l, err := poolfs.NewLayout(d.device.Size(), 64<<10, 256<<10)
	if err == nil {
		err = poolfs.Format(d.device, l, poolfs.Options{})
	}
	if err != nil {
		return nil, nil, err
	}
	p, err := vfs.OpenBlockDisk(vfs.WithQueue(d.device, diskqueue.New(nil)), path, false, accept, poolfs.Options{})
	if err != nil {
		return nil, nil, err
	}
	return p, p.FS.Close, nil
}

// onHardDisk is a node with one replica on a hardDisk, and the TimeoutSession of its leader.
type onHardDisk struct {
	*hardDisk
	store  *Store
	s      *TimeoutSession
	volume ids.Volume
}

const (
	hardLimit  = 3 * time.Second
	hardBlocks = 1024
)

func newOnHardDisk(t *testing.T) *onHardDisk {
	x := &onHardDisk{volume: ids.NewVolume(),
		hardDisk: &hardDisk{head: make(chan struct{}, 1), freed: make(chan struct{}), bytes: make([]byte, 32<<20)}}
	d := withHardDisk{newMemDisk(1), x.hardDisk}
	noErr(t, d.Mkdir("/state"))
	var err error
	x.store, err = OpenStore(Config{Dir: "/state", Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler),
		disk: d})
	noErr(t, err)
	pool, err := x.store.AddPool("/pool", true)
	noErr(t, err)
	s, err := x.store.Open(t.Context(), 1)
	noErr(t, err)
	x.s = WithTimeout(s, hardLimit)
	t.Cleanup(func() {
		close(x.freed)
		x.each.Store(0)
		time.Sleep(time.Second) // Close takes locks, for which nobody may wait in virtual time
		x.store.Close()
		time.Sleep(time.Second) // so that the goroutine ends that looks for hanging commands
	})
	must(t, x.s, peer.Command{Kind: peer.Create, Volume: x.volume, Spec: peer.Spec{Volume: x.volume, Pool: pool,
		Lineage: ids.Lineage{1}, Size: hardBlocks * 4096, Region: 1 << 20}})
	must(t, x.s, write(x.volume, 0, filled(hardBlocks*4096, 1), 1))
	return x
}

// send submits a command, and returns a channel that gets its outcome.
func (x *onHardDisk) send(c peer.Command) <-chan error {
	ended := make(chan error, 1)
	c.Volume = x.volume
	x.s.Submit(&peer.Call{Command: c, Done: func(c *peer.Call) { ended <- c.Err }})
	return ended
}

func (x *onHardDisk) write(block int) <-chan error {
	return x.send(write(x.volume, int64(block)*4096, filled(4096, 2), 1))
}

func (x *onHardDisk) read(block int) <-chan error {
	return x.send(peer.Command{Kind: peer.Read, Off: int64(block) * 4096, Len: 4096, Data: make([]byte, 4096)})
}

// TestLongQueue: commands wait for many times the limit behind reads or writes, and the disk does not count as hanging.
func TestLongQueue(t *testing.T) {
	for name, send := range map[string]func(*onHardDisk, int) <-chan error{
		"writes": (*onHardDisk).write, "reads": (*onHardDisk).read} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newOnHardDisk(t)
				x.each.Store(int64(100 * time.Millisecond)) // 64 requests at a time take twice the limit
				var all []<-chan error
				for i := 1; i < 400; i++ {
					all = append(all, send(x, i))
				}
				began := time.Now()
				for _, ended := range append(all, x.write(0)) {
					noErr(t, <-ended)
					noErr(t, x.store.Pools()[0].Err)
				}
				if took := time.Since(began); took < 10*hardLimit {
					t.Errorf("the queue took only %v", took)
				}
			})
		})
	}
}

// TestHangsAmongOthers: a disk that takes no writes is found within the limit, even if it still reads. A single request
// that is stuck on a disk that goes on is found, too.
func TestHangsAmongOthers(t *testing.T) {
	for _, c := range []struct {
		name   string
		holds  int64
		other  func(*onHardDisk, int) <-chan error
		within time.Duration
	}{
		{"all writes", 1 << 30, (*onHardDisk).write, hardLimit + hardLimit/8},
		{"all writes, but no read", 1 << 30, (*onHardDisk).read, hardLimit + hardLimit/8},
		{"one write", 1, (*onHardDisk).write, 17 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newOnHardDisk(t)
				x.each.Store(int64(7 * time.Millisecond))
				x.holds.Store(c.holds)
				began, stuck := time.Now(), x.write(0)
				synctest.Wait()
				for <-c.other(x, 500) == nil && time.Since(began) < time.Minute {
				}
				if took := time.Since(began); took < hardLimit || took > c.within {
					t.Fatalf("the session ends after %v", took)
				}
				if err := <-stuck; !errors.Is(err, ErrHangs) {
					t.Error(err)
				}
			})
		})
	}
}

// TestFenceBehindQueue: a new leader, and a leader that gives a volume to a server, hear in time whether the commands
// of the former one wait for a disk that works, or for one that hangs.
func TestFenceBehindQueue(t *testing.T) {
	for _, works := range []bool{true, false} {
		busy := func(t *testing.T) *onHardDisk {
			x := newOnHardDisk(t)
			if x.each.Store(int64(30 * time.Millisecond)); !works {
				x.holds.Store(1 << 30)
			}
			time.Sleep(time.Millisecond)
			return x
		}
		synctest.Test(t, func(t *testing.T) {
			x := busy(t)
			for i := range 100 {
				x.write(i)
			}
			synctest.Wait()
			began := time.Now()
			s, err := x.store.Open(t.Context(), 2)
			noErr(t, err)
			if p := s.FenceReport().Pools[0]; !p.Busy || p.Progressing != works || works &&
				time.Since(began) >= recordWait {
				t.Errorf("works: %v; after %v: %+v", works, time.Since(began), p)
			}
		})
		synctest.Test(t, func(t *testing.T) {
			x := busy(t)
			noErr(t, <-x.send(peer.Command{Kind: peer.SetGeneration, Generation: 1}))
			for i := range 100 {
				x.send(under(1, write(x.volume, int64(i)*4096, filled(4096, 2), 1)))
			}
			synctest.Wait()
			err := <-x.send(peer.Command{Kind: peer.SetGeneration, Generation: 2})
			if !errors.Is(err, peer.ErrBusy) || errors.Is(err, peer.ErrBusyProgressing) != works {
				t.Errorf("works: %v; SetTerm: %v", works, err)
			}
		})
	}
}

// TestOwnWorkIsPaced goes through all commands. Those of work that pmsApp starts itself wait for their turn, while
// hosts go on. When their session ends, they are answered without a turn.
func TestOwnWorkIsPaced(t *testing.T) {
	want := map[peer.Kind]peer.Class{}
	for class, kinds := range map[peer.Class][]peer.Kind{
		peer.ClassOpen: {peer.ReadIntents, peer.SetOthers},
		peer.ClassCopy: {peer.Checksums, peer.Reserve, peer.Flatten, peer.FillSnapshotCopy,
			peer.SnapshotChecksums, peer.SnapshotDigests, peer.PatchSnapshotCopy, peer.ContinueSnapshotCopy},
		peer.ClassMetadata: {peer.ClearIntents, peer.AddMissed, peer.DropMissed, peer.PersistSnapshot,
			peer.LabelSnapshot},
		peer.ClassUndoMaintenance: {peer.PrepareSnapshot},
		peer.ClassProvision: {peer.Create, peer.Delete, peer.Reset, peer.Grow, peer.BeginSnapshotCopy,
			peer.EndSnapshotCopy, peer.SnapshotSpace,
			peer.FreeSnapshot, peer.DetachSource, peer.SetLineage},
		peer.ClassPrompt: {
			peer.Read, peer.Write, peer.Zero, peer.Flush, peer.ConfirmEpoch, peer.Extents, peer.SetGeneration,
			peer.BeginSnapshot, peer.Digests, peer.CheckBlocks, peer.ReadMissedBlocks,
			peer.ReadSnapshot, peer.SnapshotExtents, peer.SnapshotDiff, // hosts and backups read snapshots
			peer.ReadMissed, peer.AllocatedExtents, peer.ListSnapshots, peer.DropSnapshot, // they need only memory
			peer.BeginMove, peer.ReadMove, peer.SealMove, peer.Supersede, // hosts wait, or they need only memory
			peer.Prune, peer.EstimateRollback, // hosts wait for the rollback
			peer.RepairSnapshot, peer.PoisonSnapshotCopy}, // they are rare
	} {
		for _, k := range kinds {
			want[k] = class
		}
	}
	all := []peer.Command{{Kind: peer.Write, KeepReserve: true}, {Kind: peer.Zero, KeepReserve: true},
		{Kind: peer.Read, Background: true}, {Kind: peer.Write, Background: true}}
	for k := peer.Read; k <= peer.CheckBlocks; k++ {
		if !k.IsKnown() {
			continue
		}

		c := peer.Command{Kind: k}
		if class, ok := want[k]; !ok || c.Class() != class {
			t.Errorf("kind %d has the class %d: decide how it is paced", k, c.Class())
		} else if class != peer.ClassPrompt && class != peer.ClassProvision {
			all = append(all, c)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		x := newOnHardDisk(t)
		q := x.store.poolList()[0].queue
		for _, class := range []peer.Class{peer.ClassOpen, peer.ClassCopy, peer.ClassMetadata,
			peer.ClassUndoMaintenance} {
			for range 2 { // the lane is full
				_, err := q.AwaitTurn(t.Context(), class)
				noErr(t, err)
			}
		}
		var waiting []<-chan error
		for _, c := range all {
			waiting = append(waiting, x.send(c))
		}
		noErr(t, <-x.write(0))
		noErr(t, <-x.read(0))
		point := peer.SnapshotPoint{ID: ids.ID{1}}
		noErr(t, <-x.send(peer.Command{Kind: peer.BeginSnapshot, Point: point}))
		noErr(t, <-x.send(peer.Command{Kind: peer.DropSnapshot, Point: point}))
		synctest.Wait()
		maintainer := &x.store.poolList()[0].find(x.volume).snapshots.maintainer
		if maintainer.mu.Lock(); !maintainer.running {
			t.Error("the undo logs were tidied without a turn")
		}
		maintainer.mu.Unlock()
		for i, ended := range waiting {
			if len(ended) > 0 {
				t.Errorf("kind %d has not waited: %v", all[i].Kind, <-ended)
			}
		}
		s, err := x.store.Open(t.Context(), 2)
		if noErr(t, err); s.FenceReport().Pools[0].Busy {
			t.Error("the fence waits for commands that stand in line")
		}
	})
}

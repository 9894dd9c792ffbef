package replica

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs/vfstest"
)

// sick is a disk whose flushes fail or hang if the test wants it.
type sick struct {
	vfs.Disk
	mu    sync.Mutex
	fails error
	hangs chan struct{} // flushes hang until it is closed; nil: they do not hang
	count int
}

type sickFile struct {
	vfs.File
	d *sick
}

func (d *sick) Open(path string, grain int) (vfs.File, error) {
	f, err := d.Disk.Open(path, grain)
	if err != nil {
		return nil, err
	}
	return sickFile{f, d}, nil
}

func (d *sick) OpenDevicePool(string, bool, func(vfs.Disk) error) (vfs.Disk, func() error, error) {
	return d, func() error { return nil }, nil
}

func (d *sick) set(fails error, hangs chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails, d.hangs = fails, hangs
}

func (f sickFile) Flush() error {
	f.d.mu.Lock()
	fails, hangs := f.d.fails, f.d.hangs
	f.d.count++
	f.d.mu.Unlock()
	if hangs != nil {
		<-hangs
	}
	return errors.Join(fails, f.File.Flush())
}

// within waits until a pool has the wanted state, and fails the test after a limit. It runs in the virtual time of
// synctest.
func within(t *testing.T, n *Store, limit time.Duration, what string, is func(PoolInfo) bool) {
	t.Helper()
	for began := time.Now(); !is(n.Pools()[0]); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > limit {
			t.Fatalf("not %s after %v: %+v", what, limit, n.Pools()[0])
		}
	}
}

// TestPoolIsProbed: the disk of a pool fails or hangs while no host writes. The node notices that within seconds, and
// also that the disk works again.
func TestPoolIsProbed(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		d := &sick{Disk: vfs.OSDisk{}}
		n, err := OpenStore(Config{Dir: dirs[0], Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler),
			disk: d})
		noErr(t, err)
		defer n.Close()
		_, err = n.AddPool(dirs[1], true)
		noErr(t, err)
		ok := func(i PoolInfo) bool { return i.Err == nil && i.Since.IsZero() }
		for range 20 {
			within(t, n, 0, "sound", ok)
			time.Sleep(time.Second)
		}
		d.set(syscall.EIO, nil)
		began := time.Now()
		within(t, n, 6*time.Second, "failing", func(i PoolInfo) bool { return errors.Is(i.Err, syscall.EIO) })
		if i := n.Pools()[0]; i.Since.Before(began) || i.Since.After(time.Now()) {
			t.Errorf("it fails since %v, and began to at %v", i.Since, began)
		}
		d.set(nil, nil)
		within(t, n, 6*time.Second, "sound again", ok)

		let := make(chan struct{})
		d.set(nil, let)
		within(t, n, 11*time.Second, "hanging", func(i PoolInfo) bool { return errors.Is(i.Err, ErrHangs) })
		since := n.Pools()[0].Since
		time.Sleep(time.Minute)
		if i := n.Pools()[0]; !errors.Is(i.Err, ErrHangs) || i.Since != since {
			t.Errorf("a minute later: %+v", i)
		}
		d.set(nil, nil)
		close(let)
		within(t, n, time.Second, "sound again", ok)
	})
}

// TestHostWritesReplaceProbe: while hosts write durably, the node makes no small writes of its own to test the disk.
func TestHostWritesReplaceProbe(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		n, err := OpenStore(Config{Dir: dirs[0], Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler)})
		noErr(t, err)
		defer n.Close()
		id, err := n.AddPool(dirs[1], true)
		noErr(t, err)
		s, err := n.Open(t.Context(), 1)
		noErr(t, err)
		spec := peer.Spec{Volume: ids.Volume{1}, Lineage: ids.Lineage{1}, Pool: id, Size: 8 << 20, Region: 1 << 20}
		noErr(t, doCall(s, peer.Command{Kind: peer.Create, Spec: spec}))
		proof := filepath.Join(dirs[1], fileProbe)
		for i := range 30 {
			size := []int{4096, 512}[i%2] // in batches, and alone
			noErr(t, doCall(s, write(spec.Volume, 0, make([]byte, size), peer.Seq(i+1))))
			time.Sleep(time.Second)
		}
		if _, err := os.Stat(proof); !errors.Is(err, os.ErrNotExist) {
			t.Error("it was written beside the hosts:", err)
		}
		time.Sleep(probeEvery)
		if _, err := os.Stat(proof); err != nil {
			t.Error(err)
		}
	})
}

// TestProbeLocation: the file to which the node writes to test a disk is only made in the pool itself. A pool of an
// older version gets the file, too, and is otherwise not changed.
func TestProbeLocation(t *testing.T) {
	h := newHost(t, 1)
	p := h.node.pools[0]
	noErr(t, p.probe())
	noErr(t, os.Remove(filepath.Join(p.path, fileProbe)))
	noErr(t, p.probe())
	other := t.TempDir()
	p.path = other // as if a disk had been mounted over it
	if err := p.probe(); !errors.Is(err, vfs.ErrMoved) {
		t.Errorf("another directory in the pool's place: %v", err)
	}
	if names, err := os.ReadDir(other); err != nil || len(names) > 0 {
		t.Errorf("it has %v now, %v", names, err)
	}
	vfstest.Images(t, 64<<20, func(t *testing.T, path string) {
		n, _, err := openOn(t, t.TempDir(), path, true)
		noErr(t, err)
		defer n.Close()
		free := n.Pools()[0].Free
		for range 3 {
			noErr(t, n.pools[0].probe())
		}
		if took := free - n.Pools()[0].Free; took > 1<<20 {
			t.Errorf("it takes %d bytes", took)
		}
	})
}

// TestProbeOfFullPool: if a pool has no space for the file to which the node writes to test a disk, the disk is tested
// with a read and a flush.
func TestProbeOfFullPool(t *testing.T) {
	d := newMemDisk(1)
	noErr(t, d.Mkdir("/pool"))
	noErr(t, d.Mkdir("/state"))
	n, err := OpenStore(Config{Dir: "/state", Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
		disk: d, free: true})
	noErr(t, err)
	defer n.Close()
	_, err = n.AddPool("/pool", true)
	noErr(t, err)
	full := &fullDisk{Disk: d}
	n.pools[0].disk = full
	noErr(t, n.pools[0].probe())
	if !full.refused {
		t.Error("there was room")
	}
	full.sync = syscall.EIO
	if err := n.pools[0].probe(); !errors.Is(err, syscall.EIO) {
		t.Errorf("a full disk that fails: %v", err)
	}
}

// fullDisk is a disk without space for new files.
type fullDisk struct {
	vfs.Disk
	refused bool
	sync    error
}

func (d *fullDisk) Create(path string, _ int64, _ bool) error {
	d.refused = true
	return &os.PathError{Op: "create", Path: path, Err: syscall.ENOSPC}
}

func (d *fullDisk) SyncDir(path string) error { return errors.Join(d.sync, d.Disk.SyncDir(path)) }

// TestFullStateDisk: the catalog's disk becomes full, and later has space again. The node notices both.
func TestFullStateDisk(t *testing.T) {
	dir := fileSystem(t, 96<<20, "mkfs.ext4", "-q")
	n, err := OpenStore(Config{Dir: dir, Cluster: ids.Cluster{1}, Log: slog.New(slog.DiscardHandler),
		free: true})
	noErr(t, err)
	defer n.Close()
	noErr(t, n.probeStateDisk())
	if i := n.StateDisk(); i.Err != nil || i.Size < 64<<20 || i.Free < 32<<20 || i.Path != dir {
		t.Errorf("%+v", i)
	}
	ballast := filepath.Join(dir, "ballast")
	f, err := os.Create(ballast)
	noErr(t, err)
	for err == nil {
		_, err = f.Write(make([]byte, 1<<20))
	}
	noErr(t, f.Close())
	n.stateProber.probe()
	if i := n.StateDisk(); !errors.Is(i.Err, ErrFull) || i.Since.IsZero() {
		t.Errorf("nothing can be written: %+v", i)
	}
	noErr(t, os.Remove(ballast))
	n.stateProber.probe()
	if i := n.StateDisk(); i.Err != nil {
		t.Errorf("there is room again: %+v", i)
	}
	names, err := os.ReadDir(dir)
	if len(names) != 2 || err != nil { // the node's record, and the file that tests the disk
		t.Errorf("%v, %v", names, err)
	}
}

// TestReadOnlyFileSystem: the node notices that a file system has become read-only, as it does when its journal cannot
// be written.
func TestReadOnlyFileSystem(t *testing.T) {
	pool := fileSystem(t, 96<<20, "mkfs.ext4", "-q")
	n, _, err := openOn(t, t.TempDir(), pool, true)
	noErr(t, err)
	defer n.Close()
	noErr(t, n.pools[0].probe())
	if out, err := exec.Command("mount", "-o", "remount,abort", filepath.Dir(pool)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := n.pools[0].probe(); !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EIO) {
		t.Errorf("a write to it: %v", err)
	}
}

package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// left returns the names of the directories that a pool has of replicas, except those that are being removed.
func (p withSnapshots) left() (names []string) {
	p.t.Helper()
	entries, err := os.ReadDir(filepath.Join(p.pools[0], dirReplicas))
	if err != nil {
		p.t.Fatal(err)
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), extGone) {
			names = append(names, e.Name())
		}
	}
	return names
}

func (p withSnapshots) delete(v ids.Volume) {
	p.t.Helper()
	must(p.t, p.s, peer.Command{Kind: peer.Delete, Volume: v})
}

// TestRetainedDirectory: if the replica of a volume is deleted, or recreated, its snapshot points that clones read stay
// in the pool, and no read of a clone fails. They stay until the last clone has gone, or until they are complete on
// another replica.
func TestRetainedDirectory(t *testing.T) {
	for _, k := range []peer.Kind{peer.Delete, peer.Reset} {
		p := withSnapshots{newProved(t)}
		old := random(1 << 20)
		p.write(0, old)
		id := p.cut()
		p.write(0, random(512<<10))
		clone := p.clone(id)
		c := p.opened(clone.spec.Source)
		stop := make(chan struct{})
		var readers sync.WaitGroup
		for range 4 {
			readers.Go(func() {
				b := make([]byte, 64<<10)
				for off := int64(0); ; off = (off + 64<<10) % (1 << 20) {
					if err := c.ReadAt(b, off); err != nil || !bytes.Equal(b, old[off:][:len(b)]) {
						t.Error("a read beside the deletion:", err)
						return
					}
					select {
					case <-stop:
						return
					default:
					}
				}
			})
		}
		must(t, p.s, peer.Command{Kind: k, Volume: p.spec.Volume, Spec: p.spec})
		close(stop)
		readers.Wait()
		reads(t, c, 0, old)
		clone.good(0, old)
		want := 2
		if k == peer.Reset {
			want = 3
		}
		if got := p.left(); len(got) != want {
			t.Errorf("%d: there are %v", k, got)
		}
		kept := int64(0)
		for _, x := range p.node.SpaceUsage() {
			if x.Volume == p.spec.Volume {
				kept += x.Undo
			}
		}
		if kept < 1<<20 {
			t.Errorf("%d: the pool tells of %d bytes that it keeps", k, kept)
		}
		p.again()
		f := p.s.FenceReport().Pools[0].Replicas
		if len(f) != want-1 {
			t.Errorf("%d: a leader hears of %+v", k, f)
		}
		clone.s = p.s
		clone.good(0, old)
		c = p.opened(clone.spec.Source)
		reads(t, c, 0, old)
		if k == peer.Reset {
			p.seq = 0
			p.bring(id, old)
			if got := p.left(); len(got) != 2 {
				t.Errorf("the cut was brought, and there are %v", got)
			}
			reads(t, c, 0, old)
			p.delete(p.spec.Volume)
			reads(t, c, 0, old)
			clone.good(0, old)
		}
		p.delete(clone.spec.Volume)
		if got := p.left(); len(got) != 0 {
			t.Errorf("%d: nobody reads anything, and there are %v", k, got)
		}
	}
}

// bring copies a snapshot point to the replica, as from another node. Its content is b, and then zeros.
func (p withSnapshots) bring(id ids.ID, b []byte) {
	p.t.Helper()
	to := p.cut()
	of := peer.SnapshotPoint{ID: id}
	must(p.t, p.s, peer.Command{Kind: peer.BeginSnapshotCopy, Volume: p.spec.Volume, Point: of, BasePoint: to,
		Len: p.spec.Size})
	must(p.t, p.s, peer.Command{Kind: peer.FillSnapshotCopy, Volume: p.spec.Volume, Point: of, Len: int64(len(b)),
		Data: b})
	must(p.t, p.s, peer.Command{Kind: peer.EndSnapshotCopy, Volume: p.spec.Volume, Point: of})
}

// TestStopsFreeing: a command that locks a replica exclusively does not wait until another one has freed the space of a
// snapshot point, which may take minutes. Hosts, and clones that read the replica, would wait as long.
func TestStopsFreeing(t *testing.T) {
	for _, k := range []peer.Kind{peer.Delete, peer.Grow} {
		p := withSnapshots{newProved(t)}
		p.recreate(4 << 20)
		old := random(256 << 10)
		p.write(0, old)
		clone := p.clone(p.cut())
		r := p.node.pools[0].find(p.spec.Volume)
		began := make(chan struct{})
		go func() { // this is what snapshotSpace does
			r.use.RLock()
			defer r.use.RUnlock()
			close(began)
			<-r.snapshots.maintainer.context().Done()
		}()
		<-began
		large := p.spec
		large.Size += 1 << 20
		must(t, p.s, peer.Command{Kind: k, Volume: p.spec.Volume, Spec: large})
		clone.good(0, old)
	}
}

// TestFreesAgain: a command that frees the space of a snapshot point was stopped, because somebody locked the replica
// exclusively. It is carried out after that. So is what the undo logs do in the background.
func TestFreesAgain(t *testing.T) {
	p := withSnapshots{newProved(t)}
	p.write(0, random(256<<10))
	first, second := p.cut(), p.cut()
	p.write(0, random(128<<10))
	p.settled()
	r := p.node.pools[0].find(p.spec.Volume)
	r.snapshots.maintainer.stop() // lockExclusive does this first
	p.about(peer.DropSnapshot, first)
	freed := make(chan peer.Response)
	go func() {
		freed <- do(t, p.s, peer.Command{Kind: peer.FreeSnapshot, Volume: p.spec.Volume,
			Point: peer.SnapshotPoint{ID: second}})
	}()
	r.lockExclusive()()
	if a := <-freed; a.Err != nil || a.Points[0].Size == 0 {
		t.Errorf("%+v", a)
	}
	p.settled()
	if names := p.logs(); len(names) > 0 {
		t.Error("all cuts are dropped, and there are", names)
	}
}

// TestLateDrop: a leader can drop a snapshot point that clones read. Then the point is not listed any more, but it
// stays until the last clone has gone, whatever happens to the replica meanwhile.
func TestLateDrop(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(256 << 10)
	p.write(0, old)
	id := p.cut()
	clone := p.clone(id).spec
	c := p.opened(clone.Source)
	p.write(0, random(128<<10))
	drop := func(k peer.Kind) {
		t.Helper()
		if a := p.about(k, id); k == peer.FreeSnapshot && a.Points[0].Size != 0 {
			t.Error("it says that it has freed", a.Points)
		}
		p.settled()
		if l := p.about(peer.ListSnapshots, ids.ID{}).Points; len(l) != 0 {
			t.Errorf("kind %d: it lists %+v", k, l)
		}
		reads(t, c, 0, old)
	}
	drop(peer.DropSnapshot)
	drop(peer.FreeSnapshot)
	p.node.pools[0].find(p.spec.Volume).setBroken(vfs.ErrOtherFlushFailed)
	reads(t, c, 0, old)
	drop(peer.DropSnapshot)
	p.again()
	c = p.opened(clone.Source)
	drop(peer.DropSnapshot)
	other := p.clone(id).spec // a second clone of the same source is made while the snapshot point is there
	p.delete(clone.Volume)
	reads(t, c, 0, old)
	must(t, p.s, peer.Command{Kind: peer.Reset, Volume: other.Volume, Spec: other})
	reads(t, c, 0, old)
	p.delete(other.Volume)
	p.settled()
	if names := p.logs(); len(names) > 0 {
		t.Error("nobody reads the cut, and there are", names)
	}
	other.Volume = ids.NewVolume()
	if a := do(t, p.s, peer.Command{Kind: peer.Create, Spec: other}); !errors.Is(a.Err, peer.ErrNoSource) {
		t.Error("a clone began as a cut that has gone:", a.Err)
	}
}

// sickSuper is a disk that fails to read the superblock of one replica.
type sickSuper struct {
	vfs.Disk
	path string
}

func (d *sickSuper) Open(path string, grain int) (vfs.File, error) {
	if d.path != "" && strings.HasSuffix(path, d.path) {
		return nil, syscall.EIO
	}
	return d.Disk.Open(path, grain)
}

func (d *sickSuper) OpenDevicePool(string, bool, func(vfs.Disk) error) (vfs.Disk, func() error, error) {
	return nil, nil, nil
}

// TestUnreadableSuperblock: as long as it is not known what a replica reads, no snapshot point is dropped. But that
// ends after a while.
func TestUnreadableSuperblock(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(256 << 10)
	p.write(0, old)
	id := p.cut()
	clone := p.clone(id).spec
	p.write(0, random(128<<10))
	d := &sickSuper{Disk: vfs.NewOSDisk(p.dir), path: filepath.Join(clone.Volume.String(), fileSuper)}
	p.disk = d
	p.again()
	pool := p.node.pools[0]
	p.about(peer.DropSnapshot, id)
	p.settled()
	p.opened(clone.Source)
	d.path = "" // the disk has only failed for a moment
	pool.refreshSourceHolds()
	reads(t, p.opened(clone.Source), 0, old)
	if pool.hasUnknownSources() {
		t.Error("it is still not known who reads what")
	}

	d.path = filepath.Join(clone.Volume.String(), fileSuper)
	p.again()
	pool = p.node.pools[0]
	p.about(peer.DropSnapshot, id)
	pool.mu.Lock()
	pool.clones.unknownSince = pool.clones.unknownSince.Add(-unknownSourcesHold)
	pool.mu.Unlock()
	pool.refreshSourceHolds()
	p.settled()
	if names := p.logs(); len(names) > 0 {
		t.Error("a superblock that can never be read keeps", names)
	}
}

// TestSourceOfCorruptBitmap: if the bitmap of a replica is corrupt, nobody uses the replica any more, except the clones
// that read its snapshot points. That stays so when a leader recreates it. The replica may be that of a clone itself.
func TestSourceOfCorruptBitmap(t *testing.T) {
	for _, ofClone := range []bool{false, true} {
		p := withSnapshots{newProved(t)}
		old := random(256 << 10)
		p.write(0, old)
		if ofClone {
			p = p.clone(p.cut())
		}
		clone := p.clone(p.cut())
		p.write(0, random(128<<10))
		p.node.Close()
		p.damage(fileBitmap, 100, 1, 8000)
		p.start()
		p.s = p.open(2)
		if r := p.node.pools[0].find(p.spec.Volume); r.foreign == nil {
			t.Fatal("the map is not damaged")
		}
		clone.s = p.s
		clone.good(0, old)
		must(t, p.s, peer.Command{Kind: peer.Reset, Volume: p.spec.Volume, Spec: p.spec})
		clone.good(0, old)
		p.again()
		clone.s = p.s
		clone.good(0, old)
	}
}

// TestDetachSource: when the replica of a clone has all bytes itself, and was detached from its source, the snapshot
// point is not kept for it any more.
func TestDetachSource(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(256 << 10)
	p.write(0, old)
	id := p.cut()
	clone := p.clone(id)
	p.write(0, random(128<<10))
	p.about(peer.DropSnapshot, id)
	r := p.node.pools[0].find(clone.spec.Volume)
	r.use.RLock() // a command that takes long: hosts would wait for it, too, if DetachSource did
	if a := do(t, p.s, peer.Command{Kind: peer.DetachSource, Volume: clone.spec.Volume}); !errors.Is(a.Err,
		peer.ErrInvalid) {
		t.Error("a replica that reads its source is to forget it:", a.Err)
	}
	r.use.RUnlock()
	for off := int64(0); off < clone.spec.Size; off += 16 << 20 {
		if a := clone.ranged(peer.Flatten, off, min(16<<20, clone.spec.Size-off)); a.Err != nil {
			t.Fatal(a.Err)
		}
	}
	p.settled()
	if len(p.logs()) == 0 {
		t.Fatal("the cut has gone before the source was ended")
	}
	must(t, p.s, peer.Command{Kind: peer.DetachSource, Volume: clone.spec.Volume})
	p.settled()
	if names := p.logs(); len(names) > 0 {
		t.Error("nobody reads the cut, and there are", names)
	}
	clone.good(0, old)
}

// TestSourceIsCopiedAgain: if some entries of an undo log are lost, nobody knows what the source has there. A clone
// then answers as if its pool were offline, and not that bytes are lost. When a leader has copied the snapshot point
// again, the clone reads it.
func TestSourceIsCopiedAgain(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(256 << 10)
	p.write(0, old)
	id := p.cut()
	clone := p.clone(id)
	p.write(0, random(128<<10))
	p.cut()
	p.write(0, random(4096))
	p.settled()
	p.node.Close()
	name := filepath.Base(p.logs()[0])
	b, err := os.ReadFile(p.path(name))
	if err != nil {
		t.Fatal(err)
	}
	table := bytes.Index(b, []byte("PMSOLDT\n"))
	if table < 0 {
		t.Fatal("the log has no table")
	}
	p.damage(name, int64(table)+100, 1, 1)
	p.start()
	p.s = p.open(2)
	clone.s = p.s
	if _, err := clone.read(0, 4096); !errors.Is(err, peer.ErrNoReplica) || errors.Is(err, peer.ErrMedium) {
		t.Error(err)
	}
	p.bring(id, old)
	clone.good(0, old)
}

// TestUndecidedSource: a snapshot point counts as corrupt, and its undo log is about to be read again. Until that is
// done, nobody hears that the pool does not have the point, because a leader would then make a full copy of a new
// clone.
func TestUndecidedSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := withSnapshots{newProved(t)}
		old := random(256 << 10)
		p.write(0, old)
		id := p.cut()
		p.write(0, random(128<<10))
		p.cut()
		p.write(0, random(4096))
		p.settled()
		p.damageTable()
		if a := do(t, p.s, peer.Command{Kind: peer.ReadSnapshot, Volume: p.spec.Volume,
			Point: peer.SnapshotPoint{ID: id}, Len: 4096,
			Data: make([]byte, 4096)}); !errors.Is(a.Err, peer.ErrMedium) {
			t.Error("the table is not damaged:", a.Err)
		}
		p.settled()
		c := p.spec
		c.Volume, c.Source = ids.NewVolume(), p.sourceOf(id)
		create := peer.Command{Kind: peer.Create, Volume: c.Volume, Spec: c}
		if a := do(t, p.s, create); !errors.Is(a.Err, peer.ErrNoSource) {
			t.Error("it is known that the cut is damaged:", a.Err)
		}
		time.Sleep(time.Hour)
		p.flipTable() // the disk had failed for a moment
		if a := do(t, p.s, create); !errors.Is(a.Err, peer.ErrNoReplica) || errors.Is(a.Err, peer.ErrNoSource) {
			t.Error("it is not known whether the cut is still damaged:", a.Err)
		}
		p.settled()
		must(t, p.s, create)
	})
}

// stuckRetained is a disk that refuses to rename what is kept for clones.
type stuckRetained struct {
	vfs.Disk
	sick atomic.Bool
}

func (d *stuckRetained) OpenDevicePool(string, bool, func(vfs.Disk) error) (vfs.Disk, func() error, error) {
	return nil, nil, nil
}

func (d *stuckRetained) Rename(from, to string) error {
	if d.sick.Load() && strings.HasSuffix(from, extRetained) {
		return syscall.EIO
	}
	return d.Disk.Rename(from, to)
}

// TestRetainedRefused: a deleted replica is not needed by clones any more, but the disk refuses to remove it. That is
// tried again later, without a restart.
func TestRetainedRefused(t *testing.T) {
	p := withSnapshots{newProved(t)}
	d := &stuckRetained{Disk: vfs.NewOSDisk(p.dir)}
	p.disk = d
	p.again()
	p.write(0, random(256<<10))
	clone := p.clone(p.cut())
	p.delete(p.spec.Volume)
	d.sick.Store(true)
	p.delete(clone.spec.Volume)
	p.node.pools[0].refreshSourceHolds()
	if got := p.left(); len(got) != 1 {
		t.Error("the disk refuses to remove it, and there are", got)
	}
	d.sick.Store(false)
	p.node.pools[0].refreshSourceHolds()
	if got := p.left(); len(got) != 0 {
		t.Error("nobody reads anything, and there are", got)
	}
}

// TestRetainedChain: a deleted replica that is kept for a clone may itself read another one, which then stays as well,
// in whatever order they are deleted. When the last clone has gone, nothing is left.
func TestRetainedChain(t *testing.T) {
	for _, olderFirst := range []bool{false, true} {
		p := withSnapshots{newProved(t)}
		old := random(256 << 10)
		p.write(0, old)
		between := p.clone(p.cut())
		between.write(64<<10, old[:4096])
		clone := between.clone(between.cut())
		copy(old[64<<10:], old[:4096])
		list := []ids.Volume{between.spec.Volume, p.spec.Volume}
		if olderFirst {
			list[0], list[1] = list[1], list[0]
		}
		for _, v := range list {
			p.delete(v)
			clone.good(0, old)
		}
		p.again()
		clone.s = p.s
		clone.good(0, old)
		p.delete(clone.spec.Volume)
		if got := p.left(); len(got) != 0 {
			t.Errorf("nobody reads anything, and there are %v", got)
		}
	}
}

// TestCorruptRetained: a deleted replica that clones read stays as long as they do, also while some of the snapshot
// point counts as corrupt. The disk may have failed only for a moment, and nobody else in the pool has the bytes.
func TestCorruptRetained(t *testing.T) {
	for _, before := range []bool{false, true} {
		p := withSnapshots{newProved(t)}
		old := random(256 << 10)
		p.write(0, old)
		clone := p.clone(p.cut())
		p.write(0, random(128<<10))
		p.cut()
		p.write(0, random(4096))
		p.settled()
		if !before {
			p.delete(p.spec.Volume)
		}
		p.damageTable()
		clone.s = p.s
		if _, err := clone.read(0, 4096); !errors.Is(err, peer.ErrNoReplica) {
			t.Error("the table is not damaged:", err)
		}
		if before {
			p.delete(p.spec.Volume)
		}
		if got := p.left(); len(got) != 2 {
			t.Errorf("%t: a clone reads the damaged cut, and there are %v", before, got)
			continue
		}
		p.damageTable()
		clone.s = p.s
		clone.good(0, old)
		p.delete(clone.spec.Volume)
		if got := p.left(); len(got) != 0 {
			t.Errorf("nobody reads anything, and there are %v", got)
		}
	}
}

// damageTable damages the table of an undo log of p's replica, which may be a deleted one, and starts the node again.
// If it is called again, it undoes that.
func (p withSnapshots) damageTable() {
	p.t.Helper()
	p.node.Close()
	p.flipTable()
	p.start()
	p.s = p.open(p.node.Accepted() + 1)
	p.settled()
}

// flipTable damages that table on the disk, or undoes that.
func (p withSnapshots) flipTable() {
	p.t.Helper()
	names, _ := filepath.Glob(filepath.Join(p.pools[0], dirReplicas, p.spec.Volume.String()+"*", "undo.*"))
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			p.t.Fatal(err)
		}
		if at := bytes.Index(b, []byte("PMSOLDT\n")); at >= 0 {
			if name, err = filepath.Rel(p.path(""), name); err != nil {
				p.t.Fatal(err)
			}
			p.damage(name, int64(at)+100, 1, 1)
			return
		}
	}
	p.t.Fatal("no log has a table:", names)
}

package replica

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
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
	"github.com/pmsapp/pmsapp/replication/undo"
)

// withSnapshots is a replica with a leader who makes snapshot points: the instants whose content snapshots need.
type withSnapshots struct{ *proved }

// about sends a command about a snapshot point.
func (p withSnapshots) about(k peer.Kind, id ids.ID) peer.Response {
	p.t.Helper()
	return must(p.t, p.s, peer.Command{Kind: k, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: id}})
}

func (p withSnapshots) cut() ids.ID {
	p.t.Helper()
	id := ids.New()
	p.about(peer.PrepareSnapshot, ids.ID{})
	p.about(peer.BeginSnapshot, id)
	p.about(peer.PersistSnapshot, id)
	return id
}

func (p withSnapshots) readCut(id ids.ID, off, n int64) ([]byte, error) {
	p.t.Helper()
	b := make([]byte, n)
	return b, do(p.t, p.s, peer.Command{Kind: peer.ReadSnapshot, Volume: p.spec.Volume,
		Point: peer.SnapshotPoint{ID: id}, Off: off,
		Len: n, Data: b}).Err
}

func (p withSnapshots) had(id ids.ID, off int64, want []byte) {
	p.t.Helper()
	if b, err := p.readCut(id, off, int64(len(want))); err != nil || !bytes.Equal(b, want) {
		p.t.Fatalf("cut %s, %d bytes at %d: %v", id, len(want), off, err)
	}
}

// ranges checks which extents are the response to a command about the whole replica.
func (p withSnapshots) ranges(c peer.Command, want ...peer.Extent) {
	p.t.Helper()
	c.Volume, c.Len = p.spec.Volume, p.spec.Size
	if a := do(p.t, p.s, c); a.Err != nil || !slices.Equal(a.Extents, want) {
		p.t.Fatalf("kind %d: %v, not %v: %v", c.Kind, a.Extents, want, a.Err)
	}
}

func (p withSnapshots) logs() []string {
	names, _ := filepath.Glob(p.path(undo.Prefix + "*"))
	return names
}

// settled waits until the undo logs have nothing left to do in the background.
func (p withSnapshots) settled() {
	for _, r := range p.node.pools[0].replicasAndRetained(ids.Volume{}) {
		r.awaitAhead()
		r.snapshots.maintainer.tasks.Wait()
	}
}

// TestSnapshots: a snapshot point always reads as the replica was when the point was made, whatever is written later,
// and also after a restart.
func TestSnapshots(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(1 << 20)
	p.write(0, old)
	end := p.spec.Size - 512
	p.write(end, old[:512])
	first := p.cut()
	p.write(4096, random(8192))
	p.write(65536+512, random(1024))
	p.write(end, random(512))
	p.seq++
	must(t, p.s, peer.Command{Kind: peer.Zero, Volume: p.spec.Volume, Off: 256 << 10, Len: 300 << 10, Seq: p.seq})
	then, err := p.read(0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	second := p.cut()
	must(t, p.s, peer.Command{Kind: peer.LabelSnapshot, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: first,
		Lineage: ids.Lineage{1}, Index: 2}})
	p.write(0, random(1<<20))
	for round := range 2 {
		p.had(first, 0, old)
		last := peer.Extent{Off: end / undo.Chunk * undo.Chunk, Len: p.spec.Size - end/undo.Chunk*undo.Chunk}
		p.ranges(peer.Command{Kind: peer.SnapshotExtents, Point: peer.SnapshotPoint{ID: first}},
			peer.Extent{Len: 1 << 20}, last)
		p.ranges(peer.Command{Kind: peer.SnapshotDiff, Point: peer.SnapshotPoint{ID: first}, BasePoint: second},
			peer.Extent{Len: 16 << 10},
			peer.Extent{Off: 64 << 10, Len: 16 << 10}, peer.Extent{Off: 256 << 10, Len: 304 << 10}, last)
		p.ranges(peer.Command{Kind: peer.SnapshotDiff, Point: peer.SnapshotPoint{ID: second}},
			peer.Extent{Len: 1 << 20})
		p.had(first, end, old[:512])
		p.had(second, 0, then)
		if c := p.about(peer.ListSnapshots, ids.ID{}).Points; len(c) != 2 ||
			c[0] != (peer.SnapshotPoint{ID: first, Size: p.spec.Size,
				Lineage: ids.Lineage{1}, Index: 2, Complete: true, UndoBytes: c[0].UndoBytes}) || c[1].ID != second ||
			!c[1].Complete ||
			round == 0 && (c[0].UndoBytes != 22*undo.Chunk || c[1].UndoBytes != 1<<20) {
			t.Fatalf("%+v", c)
		}
		p.again()
		p.write(0, random(4096))
	}
	if _, err := p.readCut(ids.New(), 0, 512); !errors.Is(err, peer.ErrInvalid) {
		t.Fatal(err)
	}
	if _, err := p.readCut(first, p.spec.Size, 512); !errors.Is(err, peer.ErrInvalid) {
		t.Fatal(err)
	}
	for _, k := range []peer.Kind{peer.SnapshotExtents, peer.SnapshotDiff} {
		for _, c := range []peer.Command{{Off: p.spec.Size, Len: 512}, {Off: 100, Len: 412}, {Off: 512, Len: -512}} {
			c.Kind, c.Volume, c.Point.ID = k, p.spec.Volume, first
			if a := do(t, p.s, c); !errors.Is(a.Err, peer.ErrInvalid) {
				t.Errorf("%+v: %v", c, a.Err)
			}
		}
	}
	p.about(peer.DropSnapshot, first)
	p.settled()
	p.had(second, 0, then)
	p.about(peer.DropSnapshot, second)
	p.settled()
	if names := p.logs(); len(names) > 0 || !p.node.pools[0].find(p.spec.Volume).snapshots.logs.Load().IsSaved(0,
		p.spec.Size) {
		t.Error("nobody wants a cut, and there are", names)
	}
}

// TestSnapshotBesideWrite: no snapshot point can be made while a write is under way, which may have changed only a part
// of its range.
func TestSnapshotBesideWrite(t *testing.T) {
	p := withSnapshots{newProved(t)}
	r := p.node.pools[0].find(p.spec.Volume)
	held := &failOnce{File: r.data, hangs: make(chan struct{}), release: make(chan struct{})}
	r.data = held
	done := make(chan error, 1)
	p.s.Submit(&peer.Call{Command: write(p.spec.Volume, 0, random(4096), 1),
		Done: func(c *peer.Call) { done <- c.Err }})
	<-held.hangs
	id := ids.New()
	begin := peer.Command{Kind: peer.BeginSnapshot, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: id}}
	if a := do(t, p.s, begin); !errors.Is(a.Err, peer.ErrInvalid) {
		t.Error(a.Err)
	}
	close(held.release)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	must(t, p.s, begin)
}

// TestRepairSnapshot: a repair replaces corrupt bytes by the right ones, and the snapshot points get these, too. If a
// host overwrites a block that cannot be read, reading the block in a point is a medium error.
func TestRepairSnapshot(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(64 << 10)
	p.write(0, old)
	p.clear()
	p.damage(fileData, 4096, 1, 1)
	p.damage(fileData, 32768, 1, 1)
	id := p.cut()
	if _, err := p.readCut(id, 0, 8192); !errors.Is(err, peer.ErrMedium) {
		t.Fatal(err)
	}
	p.seq++
	c := write(p.spec.Volume, 4096, old[4096:8192], p.seq)
	c.Repair = true
	must(t, p.s, c)
	p.had(id, 0, old[:32768])
	p.write(32768, random(4096))
	if _, err := p.readCut(id, 32768, 512); !errors.Is(err, peer.ErrMedium) {
		t.Fatal(err)
	}
	p.had(id, 32768+4096, old[32768+4096:])
}

// noSpaceDisk is a disk that has no space for old bytes, or that fails to write them.
type noSpaceDisk struct {
	vfs.Disk
	err atomic.Pointer[error]
}

func (d *noSpaceDisk) OpenDevicePool(path string, mayFormat bool, accept func(vfs.Disk) error) (vfs.Disk, func() error,
	error) {
	return nil, nil, nil
}

func (d *noSpaceDisk) of(path string) error {
	if e := d.err.Load(); e != nil && strings.Contains(path, undo.Prefix) {
		return *e
	}
	return nil
}

func (d *noSpaceDisk) Create(path string, size int64, reserve bool) error {
	return errors.Join(d.of(path), d.Disk.Create(path, size, reserve))
}

func (d *noSpaceDisk) Extend(path string, size int64) error {
	return errors.Join(d.of(path), d.Disk.Extend(path, size))
}

// TestNoSpaceForSnapshots: if there is no space for the old bytes, a write is refused as on a full pool, and changes
// nothing. Writes that need no space succeed, also in the same batch. If old bytes cannot be written for another
// reason, the disk has failed.
func TestNoSpaceForSnapshots(t *testing.T) {
	p, d := newWithNoSpace(t)
	const n = 40 << 20
	old := random(1 << 20)
	for off := int64(0); off < n; off += 1 << 20 {
		p.write(off, old)
	}
	id := p.cut()
	p.write(0, old)
	p.settled()
	var full error = syscall.ENOSPC
	d.err.Store(&full)
	end := int64(0) // of the part whose old bytes are kept
	for ; ; end += 16 << 10 {
		if end == n {
			t.Fatal("there is always room")
		}
		p.seq++
		if a := do(t, p.s, write(p.spec.Volume, end, old[:4096], p.seq)); errors.Is(a.Err, peer.ErrNoSpace) {
			break
		} else if a.Err != nil {
			t.Fatal(a.Err)
		}
	}
	r := p.node.pools[0].find(p.spec.Volume)
	r.batches.hold()
	var all sync.WaitGroup
	fresh := random(4096)
	for _, off := range []int64{0, end, 32 << 10, end + 1<<20} {
		all.Add(1)
		p.seq++
		p.s.Submit(&peer.Call{Command: write(p.spec.Volume, off, fresh, p.seq), Done: func(c *peer.Call) {
			if full := errors.Is(c.Err, peer.ErrNoSpace); full != (c.Off >= end) || !full && c.Err != nil {
				t.Errorf("at %d, kept until %d: %v", c.Off, end, c.Err)
			}
			all.Done()
		}})
	}
	r.batches.release(p.node.pools[0], r)
	all.Wait()
	p.good(end, old[end%(1<<20):][:4096])
	p.good(32<<10, fresh)
	for off := int64(0); off < n; off += 1 << 20 {
		p.had(id, off, old)
	}
	d.err.Store(nil)
	p.write(end, fresh)
	p.had(id, end, old[end%(1<<20):][:4096])
	// If the disk fails to write old bytes, the replica is reopened, and its logs continue in another file.
	var broken error = syscall.EIO
	d.err.Store(&broken)
	for end += 16 << 10; ; end += 16 << 10 {
		if end >= n {
			t.Fatal("nothing fails")
		}
		p.seq++
		if a := do(t, p.s, write(p.spec.Volume, end, fresh, p.seq)); errors.Is(a.Err, peer.ErrMedium) {
			break
		} else if a.Err != nil {
			t.Fatal(a.Err)
		}
	}
	d.err.Store(nil)
	p.good(end, old[end%(1<<20):][:4096])
	p.write(end, fresh)
	for off := int64(0); off < n; off += 1 << 20 {
		p.had(id, off, old)
	}
}

// TestSnapshotsOfBroken: a disk fails, and its replica cannot be reopened. The replica then says nothing about its
// old bytes: it must not report medium errors in all of its snapshots. When the disk works again, the replica has all
// snapshots. The same is true if only the undo logs had failed.
func TestSnapshotsOfBroken(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(64 << 10)
	p.write(0, old)
	id := p.cut()
	p.write(0, random(64<<10))
	r := p.node.pools[0].find(p.spec.Volume)
	r.setBroken(errors.New("the disk is dying"))
	if err := os.Rename(p.path(fileBitmap), p.path("away")); err != nil {
		t.Fatal(err)
	}
	for _, k := range []peer.Kind{peer.ReadSnapshot, peer.SnapshotChecksums, peer.SnapshotExtents, peer.SnapshotDiff,
		peer.RepairSnapshot} {
		c := peer.Command{Kind: k, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: id}, Len: 4096}
		if k.HasData() {
			c.Data = make([]byte, 4096)
		}
		if a := do(t, p.s, c); !errors.Is(a.Err, peer.ErrNoReplica) || errors.Is(a.Err, peer.ErrMedium) {
			t.Errorf("kind %d: %v", k, a.Err)
		}
	}
	p.bad(0, 4096) // a medium error is right for the volume itself, because other members have the bytes
	if err := os.Rename(p.path("away"), p.path(fileBitmap)); err != nil {
		t.Fatal(err)
	}
	p.had(id, 0, old)
	p.settled()
	r.snapshots.readers.close()
	r.snapshots.logs.Load().Close()
	if _, err := p.readCut(id, 0, 4096); !errors.Is(err, peer.ErrNoReplica) {
		t.Error("its logs are to be opened anew:", err)
	}
	p.had(id, 0, old)
}

// sickDisk is a disk that does not open some files while it is sick.
type sickDisk struct {
	vfs.Disk
	files []string
	sick  *atomic.Bool
	takes time.Duration
}

func (d sickDisk) Open(path string, grain int) (vfs.File, error) {
	if d.sick.Load() && slices.Contains(d.files, path) {
		time.Sleep(d.takes)
		return nil, syscall.EIO
	}
	return d.Disk.Open(path, grain)
}

// TestSnapshotsUnreadable: when a replica is opened, its undo logs cannot be read for a while. Whatever it is asked, it
// must not answer that it has no snapshots. Guests go on meanwhile, and later the replica has its snapshots.
func TestSnapshotsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := withSnapshots{newProved(t)}
		old := random(64 << 10)
		p.write(0, old)
		id := p.cut()
		p.write(0, random(32<<10))
		p.settled()
		r := p.node.pools[0].find(p.spec.Volume)
		var sick atomic.Bool
		sick.Store(true)
		r.disk = sickDisk{Disk: r.disk, files: p.logs(), sick: &sick}
		r.setBroken(errors.New("it fails"))
		p.write(0, random(64<<10))
		newer := p.cut()
		for _, k := range []peer.Kind{peer.ListSnapshots, peer.ReadSnapshot, peer.SnapshotChecksums,
			peer.SnapshotExtents, peer.SnapshotDiff,
			peer.RepairSnapshot, peer.BeginSnapshotCopy} {
			c := peer.Command{Kind: k, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: id}, BasePoint: newer,
				Len: 4096}
			if k.HasData() {
				c.Data = make([]byte, 4096)
			}
			if a := do(t, p.s, c); !errors.Is(a.Err, peer.ErrNoReplica) {
				t.Errorf("kind %d: %v", k, a.Err)
			}
		}
		// Wake may be called while the logs are being opened, which takes long if the disk fails
		new(undoMaintainer).wake()
		sick.Store(false)
		time.Sleep(2 * time.Minute)
		p.settled()
		read := peer.Command{Kind: peer.ListSnapshots, Volume: p.spec.Volume}
		if a := must(t, p.s, read); len(a.Points) != 2 || !a.Points[0].Complete {
			t.Error(a.Points)
		}
		p.had(id, 0, old)
	})
}

// TestReopenBesideFailingDisk: a replica is reopened after a failed flush, and hosts wait for that. They must not
// also wait for each undo log that the disk fails to read: only for the rest of the read that Maintain has begun, and
// for one more.
func TestReopenBesideFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := withSnapshots{newProved(t)}
		old := random(64 << 10)
		p.write(0, old)
		for range 5 {
			p.cut()
			p.write(0, old)
		}
		p.settled()
		r := p.node.pools[0].find(p.spec.Volume)
		var sick atomic.Bool
		sick.Store(true)
		const read, rest = 7 * time.Second, 2 * time.Second
		r.disk = sickDisk{r.disk, p.logs(), &sick, read}
		for _, want := range []time.Duration{read, rest + read, rest + read} {
			r.setBroken(errors.New("it fails"))
			since := time.Now()
			if b, err := p.read(0, 64<<10); err != nil || !bytes.Equal(b, old) {
				t.Error(err)
			}
			if d := time.Since(since); d != want {
				t.Errorf("a host waits for %v, not %v", d, want)
			}
			time.Sleep(read - rest) // Virtual time passes only after Maintain has begun its read.
		}
		sick.Store(false)
		p.settled()
	})
}

// TestSnapshotsBesideWriters makes, reads and drops snapshot points while others write, alone and in batches.
func TestSnapshotsBesideWriters(t *testing.T) {
	p := withSnapshots{newProved(t)}
	const writers, area = 8, 2 << 20
	p.write(0, random(writers*area/2))
	now, err := p.read(0, writers*area)
	if err != nil {
		t.Fatal(err)
	}
	// writers hold it, shared; making a snapshot point holds it exclusively, because no write may be under way
	var held sync.RWMutex
	var seq atomic.Uint64
	seq.Store(uint64(p.seq))
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			rnd := rand.New(rand.NewPCG(1, uint64(w)))
			for range 120 {
				n := int64(4096)
				if rnd.IntN(10) == 0 {
					n = 512 * int64(1+rnd.IntN(400))
				}
				off := int64(w)*area + rnd.Int64N(area-n)/4096*4096
				b := random(int(n))
				held.RLock()
				copy(now[off:], b)
				if a := do(t, p.s, write(p.spec.Volume, off, b, peer.Seq(seq.Add(1)))); a.Err != nil {
					t.Error(a.Err)
				}
				held.RUnlock()
			}
		})
	}
	over := make(chan struct{})
	go func() { all.Wait(); close(over) }()
	type made struct {
		id   ids.ID
		then []byte
	}
	var points []made
	for done := false; !done; {
		select {
		case <-over:
			done = true
		default:
		}
		held.Lock()
		c := made{ids.New(), bytes.Clone(now)}
		p.about(peer.BeginSnapshot, c.id)
		held.Unlock()
		p.about(peer.PersistSnapshot, c.id)
		points = append(points, c)
		for _, c := range points {
			p.had(c.id, 0, c.then)
		}
		if len(points) > 3 {
			k := len(points) / 2
			p.about(peer.DropSnapshot, points[k].id)
			points = append(points[:k], points[k+1:]...)
		}
	}
	p.settled()
	for _, c := range points {
		p.had(c.id, 0, c.then)
	}
}

// TestSnapshotSpace: if nothing was written after a snapshot point, the point takes hardly any space. A point that was
// dropped takes none.
func TestSnapshotSpace(t *testing.T) {
	p := withSnapshots{newProved(t)}
	p.write(0, random(1<<20))
	first := p.cut()
	p.cut()
	p.write(0, random(1<<20))
	p.cut()
	p.settled()
	space := func() (list []int64) {
		for _, name := range p.logs() {
			info, err := os.Stat(name)
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, info.Sys().(*syscall.Stat_t).Blocks*512)
		}
		return list
	}
	// There is one undo log for each snapshot point, and one file that is ready for the next point.
	if got := space(); len(got) != 4 || got[0] > 64<<10 || got[1] < 1<<20 || got[1] > 1<<20+64<<10 {
		t.Errorf("the logs take %d bytes", got)
	}
	p.about(peer.DropSnapshot, first)
	p.settled()
	if got := space(); len(got) != 3 {
		t.Errorf("the logs take %d bytes", got)
	}
}

// newWithNoSpace returns a new replica, and its disk, which a test can make full.
func newWithNoSpace(t *testing.T) (withSnapshots, *noSpaceDisk) {
	h := &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{t.TempDir()}}
	d := &noSpaceDisk{Disk: vfs.NewOSDisk(h.pools[0])}
	h.disk = d
	h.start()
	t.Cleanup(func() { h.node.Close() })
	p := withSnapshots{&proved{host: h, s: h.open(1), spec: h.spec(0)}}
	must(t, p.s, peer.Command{Kind: peer.Create, Spec: p.spec})
	return p, d
}

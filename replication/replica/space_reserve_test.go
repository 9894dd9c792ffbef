package replica

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// almostFull is a disk of 1 GiB. The test decides how much of it is free.
type almostFull struct {
	vfs.Disk
	free atomic.Int64
}

func (d *almostFull) OpenDevicePool(string, bool, func(vfs.Disk) error) (vfs.Disk, func() error, error) {
	return nil, nil, nil
}
func (d *almostFull) Usage(string) (size, free int64, err error) { return 1 << 30, d.free.Load(), nil }

// provedOn returns a replica on a disk of the type almostFull.
func provedOn(t *testing.T, d *almostFull) *proved {
	h := &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{t.TempDir()}}
	d.Disk, h.disk = vfs.NewOSDisk(h.pools[0]), d
	h.start()
	t.Cleanup(func() { h.node.Close() })
	p := &proved{host: h, s: h.open(1), spec: h.spec(0)}
	must(t, p.s, peer.Command{Kind: peer.Create, Spec: p.spec})
	return p
}

// TestSpaceReserve: a copy to a replica that is not in sync never takes any of the last 5 % of a pool. If it needs no
// new space, it succeeds. Hosts' writes succeed in any case.
func TestSpaceReserve(t *testing.T) {
	d := &almostFull{}
	d.free.Store(1 << 29)
	p := withSnapshots{provedOn(t, d)}
	copied := func(off int64, kind peer.Kind) error {
		p.seq++
		c := write(p.spec.Volume, off, random(256<<10), p.seq)
		if c.KeepReserve, c.Kind = true, kind; kind == peer.Zero {
			c.Data = nil
		}
		return do(t, p.s, c).Err
	}
	if err := copied(0, peer.Write); err != nil {
		t.Fatal(err)
	}
	d.free.Store(1 << 24)
	if err := copied(1<<20, peer.Write); !errors.Is(err, peer.ErrNoSpace) {
		t.Error("a copy takes what is left to hosts:", err)
	}
	for _, kind := range []peer.Kind{peer.Write, peer.Zero, peer.Write} {
		if err := copied(0, kind); (err != nil) != (kind == peer.Write && p.seq > 4) {
			t.Errorf("kind %d needs no room, or some: %v", kind, err)
		}
	}
	p.write(1<<20, random(256<<10))
	p.cut()
	if err := copied(1<<20, peer.Write); !errors.Is(err, peer.ErrNoSpace) {
		t.Error("old bytes take what is left to hosts:", err)
	}
	p.write(1<<20, random(256<<10))
	for _, when := range []string{"now", "by the process before"} {
		if err := copied(1<<20, peer.Write); err != nil {
			t.Errorf("they are kept, %s: %v", when, err)
		}
		p.again()
	}
}

// TestFreeSnapshot: in a full pool, SnapshotSpace returns how much space the deletion of a snapshot point would free.
// When FreeSnapshot is answered, that space is free. If the pool has enough space, SnapshotSpace returns 0, so that no
// point is deleted.
func TestFreeSnapshot(t *testing.T) {
	d := &almostFull{}
	p := withSnapshots{provedOn(t, d)}
	p.about(peer.FreeSnapshot, ids.ID{})
	old := random(1 << 20)
	p.write(0, old)
	first := p.cut()
	p.write(0, random(1<<20 + 1)[:1<<20])
	second := p.cut()
	p.write(0, random(1<<20 + 2)[:1<<20])
	for _, id := range []ids.ID{second, first} {
		for free, want := range map[int64]int64{1 << 29: 0, 1 << 20: 1 << 20} {
			d.free.Store(free)
			if c := p.about(peer.SnapshotSpace, id).Points; len(c) != 1 || c[0].ID != id || c[0].Size != want {
				t.Errorf("%+v", c)
			}
		}
		if c := p.about(peer.FreeSnapshot, id).Points; len(c) != 1 || c[0].Size < 1<<20 {
			t.Errorf("%+v", c)
		}
		if id == second {
			p.had(first, 0, old)
		}
	}
	gone := peer.Command{Kind: peer.SnapshotSpace, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: first}}
	if a := do(t, p.s, gone); !errors.Is(a.Err, peer.ErrInvalid) {
		t.Error(a.Err)
	}
	p.settled()
	if names := p.logs(); len(names) > 0 {
		t.Error("nobody wants a cut, and there are", names)
	}
}

// TestFreeSnapshotUnchanged: nothing has changed since a snapshot point, but space was reserved for its old bytes. If
// hosts' writes may fail for want of space, SnapshotSpace counts that space.
func TestFreeSnapshotUnchanged(t *testing.T) {
	d := &almostFull{}
	p := withSnapshots{provedOn(t, d)}
	p.write(0, random(1<<20))
	id := p.cut()
	p.settled()
	for free, has := range map[int64]bool{1 << 29: false, 1 << 20: true} {
		d.free.Store(free)
		if c := p.about(peer.SnapshotSpace, id).Points; len(c) != 1 || (c[0].Size > 0) != has {
			t.Errorf("%d bytes are free: %+v", free, c)
		}
	}
	if c := p.about(peer.FreeSnapshot, id).Points; len(c) != 1 || c[0].Size == 0 {
		t.Errorf("%+v", c)
	}
	if names := p.logs(); len(names) > 0 {
		t.Error("these files still take space:", names)
	}
}

// TestFreeSnapshotOfReaders: somebody has just read a snapshot, and may go on reading. The space of a deleted snapshot
// point must be freed at once all the same, although a file keeps its space as long as it is open.
func TestFreeSnapshotOfReaders(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(1 << 20)
	p.write(0, old)
	var points []ids.ID
	for i := range 4 {
		points = append(points, p.cut())
		p.write(0, random(1<<20 + i + 1)[:1<<20])
	}
	p.settled()
	gone := func() (list []string) {
		open, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Skip(err)
		}
		for _, x := range open {
			if at, err := os.Readlink("/proc/self/fd/" + x.Name()); err == nil &&
				strings.HasPrefix(at, p.path("")) && strings.HasSuffix(at, " (deleted)") {
				list = append(list, at)
			}
		}
		return list
	}
	for i, kind := range []peer.Kind{peer.FreeSnapshot, peer.DropSnapshot, peer.FreeSnapshot} {
		for _, id := range points[i:] {
			if _, err := p.readCut(id, 0, 1<<20); err != nil {
				t.Fatal(err)
			}
		}
		p.about(kind, points[i])
		if p.settled(); len(gone()) > 0 {
			t.Errorf("kind %d leaves %v", kind, gone())
		}
	}
}

// TestFreeSnapshotEnds: SnapshotSpace and FreeSnapshot stop when their session ends, because the next leader waits for
// that.
func TestFreeSnapshotEnds(t *testing.T) {
	d := &almostFull{}
	p := withSnapshots{provedOn(t, d)}
	p.write(0, random(1<<20))
	first := p.cut()
	p.write(0, random(1<<20 + 1)[:1<<20])
	second := p.cut()
	p.write(0, random(1<<20 + 2)[:1<<20])
	p.settled()
	r := p.node.pools[0].find(p.spec.Volume)
	s := newSession(p.node, 2)
	s.end(peer.ErrLost)
	for _, x := range []struct {
		kind peer.Kind
		id   ids.ID
	}{{peer.SnapshotSpace, first}, {peer.FreeSnapshot, second}} {
		c := &peer.Call{Kind: x.kind, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: x.id}}
		if err := r.snapshotSpace(r.snapshots.logs.Load(), c, s); !errors.Is(err, peer.ErrLost) {
			t.Errorf("kind %d went on to its end: %+v, %v", x.kind, c.Points, err)
		}
	}
}

// TestSnapshotSums: if a replica cannot read some bytes of a snapshot point, they are repaired from another replica.
func TestSnapshotSums(t *testing.T) {
	p := withSnapshots{newProved(t)}
	old := random(64 << 10)
	p.write(0, old)
	id := p.cut()
	p.write(0, random(64<<10 + 1)[:64<<10])
	sums := peer.Command{Kind: peer.SnapshotChecksums, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: id},
		Len: 64 << 10}
	right := must(t, p.s, sums).Checksums
	p.flipKept(old[20480:24576])
	if a := do(t, p.s, sums); len(right) != 16 || !errors.Is(a.Err, peer.ErrMedium) {
		t.Fatal(len(right), a.Err)
	}
	must(t, p.s, peer.Command{Kind: peer.RepairSnapshot, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: id},
		Off: 16384, Len: 16384,
		Data: old[16384:32768]})
	if now := must(t, p.s, sums).Checksums; now[5] != right[5] {
		t.Error("it was mended, and is something else")
	}
	p.had(id, 0, old)
}

// flipKept damages the old bytes in the undo logs that are equal to block.
func (p withSnapshots) flipKept(block []byte) {
	p.t.Helper()
	for _, name := range p.logs() {
		b, err := os.ReadFile(name)
		if err != nil {
			p.t.Fatal(err)
		}
		if at := bytes.Index(b, block); at >= 0 {
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			if err == nil {
				_, err = f.WriteAt([]byte{block[100] ^ 1}, int64(at)+100)
			}
			if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
				p.t.Fatal(err)
			}
			return
		}
	}
	p.t.Fatal("nobody keeps them")
}

// TestSpaceForMerge: a merge of undo logs keeps its checkpoints only if its rest leaves the pool less than 85 % full.
func TestSpaceForMerge(t *testing.T) {
	d := &almostFull{}
	d.free.Store(400 << 20)
	r := &replica{disk: d}
	for bytes, want := range map[int64]bool{0: true, 240 << 20: true, 250 << 20: false, 500 << 20: false} {
		if r.hasSpaceFor(bytes) != want {
			t.Errorf("%d of 400 free MiB in a pool of 1 GiB: %v", bytes>>20, !want)
		}
	}
}

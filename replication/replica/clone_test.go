package replica

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// clone makes the replica of a clone that begins as a snapshot point of p's replica.
func (p withSnapshots) clone(point ids.ID) withSnapshots {
	p.t.Helper()
	c := withSnapshots{&proved{host: p.host, s: p.s, spec: p.spec}}
	c.spec.Volume = ids.NewVolume()
	c.spec.Source = p.sourceOf(point)
	must(p.t, p.s, peer.Command{Kind: peer.Create, Volume: c.spec.Volume, Spec: c.spec})
	return c
}

// recreate replaces the replica by an empty one of another size.
func (p withSnapshots) recreate(size int64) {
	p.t.Helper()
	p.spec.Size = size
	must(p.t, p.s, peer.Command{Kind: peer.Reset, Volume: p.spec.Volume, Spec: p.spec})
}

// ranged sends a command about a range of the replica.
func (p withSnapshots) ranged(k peer.Kind, off, n int64) peer.Response {
	p.t.Helper()
	p.seq++
	return do(p.t, p.s, peer.Command{Kind: k, Volume: p.spec.Volume, Off: off, Len: n, Seq: p.seq})
}

// all reads the whole replica.
func (p withSnapshots) all() []byte {
	p.t.Helper()
	b := make([]byte, p.spec.Size)
	for off := int64(0); off < p.spec.Size; off += 4 << 20 {
		part := b[off:min(off+4<<20, p.spec.Size)]
		must(p.t, p.s, peer.Command{Kind: peer.Read, Volume: p.spec.Volume, Off: off, Len: int64(len(part)), Data: part,
			Cacheable: off%(8<<20) == 0})
	}
	return b
}

// TestClone: a clone begins as a snapshot, and reads as it was written from then on: while it reads its source, after a
// restart, when it has grown, and when it has all bytes itself. Its own snapshots do, too.
func TestClone(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	parent.host.cache = 4 << 20
	parent.again()
	parent.recreate(20<<20 + 512)
	for off := int64(0); off < parent.spec.Size; off += 7 << 20 {
		parent.write(off, random(int(min(3<<20, parent.spec.Size-off))))
	}
	model := parent.all()
	point := parent.cut()
	parent.write(1<<20, random(1<<20))
	c := parent.clone(point)
	rnd := rand.New(rand.NewPCG(3, 4))
	change := func(times int) {
		t.Helper()
		for range times {
			n := 512 * (1 + rnd.Int64N(400))
			off := 512 * rnd.Int64N((c.spec.Size-n)/512+1)
			if rnd.IntN(3) == 0 {
				if a := c.ranged(peer.Zero, off, n); a.Err != nil {
					t.Fatal(a.Err)
				}
				clear(model[off : off+n])
				continue
			}
			b := random(int(n))
			c.write(off, b)
			copy(model[off:], b)
		}
	}
	check := func() {
		t.Helper()
		if got := c.all(); !bytes.Equal(got, model) {
			t.Fatal("the clone reads otherwise than it was written")
		}
		at := int64(0)
		for _, x := range c.ranged(peer.Extents, 0, c.spec.Size).Extents {
			if x.Off < at || !block.IsZero(model[at:x.Off]) {
				t.Fatalf("a hole has data before %d", x.Off)
			}
			at = x.Off + x.Len
		}
		if !block.IsZero(model[at:]) {
			t.Fatal("the last hole has data")
		}
	}
	check()
	change(80)
	check()
	c.again()
	check()
	mine := c.cut()
	then := bytes.Clone(model)
	change(40)
	large := c.spec
	large.Size, large.Source = 30<<20, peer.CloneSource{}
	if a := do(t, c.s, peer.Command{Kind: peer.Grow, Volume: c.spec.Volume, Spec: large}); !errors.Is(a.Err,
		peer.ErrInvalid) { // the size is no multiple of 4096
		t.Fatal(a.Err)
	}
	check()
	c.had(mine, 0, then[:8<<20])
	if a := do(t, c.s, peer.Command{Kind: peer.DetachSource, Volume: c.spec.Volume}); !errors.Is(a.Err,
		peer.ErrInvalid) {
		t.Fatal("the source ends while it is read:", a.Err)
	}
	for off := int64(0); off < c.spec.Size; off += 8 << 20 {
		if a := c.ranged(peer.Flatten, off, min(8<<20, c.spec.Size-off)); a.Err != nil {
			t.Fatal(a.Err)
		}
	}
	check()
	if own := c.ranged(peer.AllocatedExtents, 0, c.spec.Size).Extents; !slices.Equal(own,
		[]peer.Extent{{Len: c.spec.Size}}) {
		t.Fatal("not everything is its own:", own)
	}
	for range 2 { // the command is repeated
		must(t, c.s, peer.Command{Kind: peer.DetachSource, Volume: c.spec.Volume})
	}
	check()
	c.again()
	check()
	c.had(mine, 0, then[:8<<20])
	c.spec.Source = peer.CloneSource{}
	if b, err := os.ReadFile(c.path(fileSuper)); err != nil || !bytes.Equal(b, encodeSpec(c.spec)) {
		t.Error("the superblock is not that of a replica without a source:", err)
	}
	if _, err := os.Stat(c.path(fileAllocation)); !errors.Is(err, os.ErrNotExist) {
		t.Error("the file of own pieces is left:", err)
	}
}

// TestAllocatedExtents: the first write to a chunk allocates all of it, and nothing else.
func TestAllocatedExtents(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	parent.write(0, random(1<<20))
	c := parent.clone(parent.cut())
	const piece = peer.CloneChunk
	own := func(want ...peer.Extent) {
		t.Helper()
		if got := c.ranged(peer.AllocatedExtents, 0, c.spec.Size).Extents; !slices.Equal(got, want) {
			t.Fatal(got, "and not", want)
		}
	}
	own()
	c.write(3*piece+512, random(512))
	c.write(5*piece-512, random(1024))
	c.write(c.spec.Size-512, random(512))
	end := c.spec.Size / piece * piece
	want := []peer.Extent{{Off: 3 * piece, Len: 3 * piece}, {Off: end, Len: c.spec.Size - end}}
	own(want...)
	c.again()
	own(want...)
	if a := c.ranged(peer.AllocatedExtents, 4*piece+512, piece).Extents; !slices.Equal(a, []peer.Extent{{Off: 4*piece +
		512,
		Len: piece}}) {
		t.Fatal(a)
	}
	parent.s = c.s
	all := []peer.Extent{{Off: 512, Len: 1 << 20}}
	if a := parent.ranged(peer.AllocatedExtents, 512, 1<<20).Extents; !slices.Equal(a, all) {
		t.Fatal("a replica without a source:", a)
	}
	if a := parent.ranged(peer.Flatten, 0, 1<<20); a.Err != nil {
		t.Fatal(a.Err)
	}
	must(t, parent.s, peer.Command{Kind: peer.DetachSource, Volume: parent.spec.Volume})
}

// TestGrowClone: what a clone has behind the end of its source reads as zeros, whatever its parent has there by now.
func TestGrowClone(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	parent.recreate(1<<20 + 4096)
	old := random(int(parent.spec.Size))
	parent.write(0, old)
	point := parent.cut()
	c := parent.clone(point)
	c.write(1<<20-4096, old[:4096])
	copy(old[1<<20-4096:], old[:4096])
	grow := func(p withSnapshots, size int64) {
		t.Helper()
		p.spec.Size = size
		must(t, p.s, peer.Command{Kind: peer.Grow, Volume: p.spec.Volume, Spec: p.spec})
	}
	const large = 3 << 30 // the allocation bitmap gets another block
	grow(parent, 4<<20)
	parent.write(1<<20, random(1<<20))
	grow(c, large)
	for range 2 {
		c.good(0, old)
		if b, err := c.read(int64(len(old)), 1<<20); err != nil || !block.IsZero(b) {
			t.Fatal("there is something behind the end of the source:", err)
		}
		c.again()
	}
	c.write(large-4096, old[:4096])
	c.write(int64(len(old)), old[:4096])
	c.again()
	c.good(large-4096, old[:4096])
	c.good(0, append(old, old[:4096]...))
}

// TestFirstWrites: many writes to the same chunks at the same time lose nothing. None of them is answered before the
// chunk is durably allocated, because a crash would bring the bytes of the source back.
func TestFirstWrites(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	old := random(8 << 20)
	parent.write(0, old)
	c := parent.clone(parent.cut())
	model := bytes.Clone(old)
	rnd := rand.New(rand.NewPCG(5, 6))
	var all sync.WaitGroup
	for _, k := range rnd.Perm(len(old) / 4096)[:1000] {
		b := random(4096 + k)[k:] // different bytes for each block
		off := int64(k) * 4096
		c.seq++
		command := write(c.spec.Volume, off, b, c.seq)
		switch k % 8 {
		case 0:
			command.Kind, command.Data = peer.Zero, nil
			clear(model[off : off+4096])
		case 1:
			command.Volatile = true
			copy(model[off:], b)
		case 2: // not a whole block, so it is not part of a batch
			command.Off, command.Len, command.Data = off+512, 1024, b[:1024]
			copy(model[off+512:], b[:1024])
		default:
			copy(model[off:], b)
		}
		all.Add(1)
		c.s.Submit(&peer.Call{Command: command, Done: func(x *peer.Call) {
			if x.Err != nil {
				t.Error(x.Err)
			}
			all.Done()
		}})
	}
	all.Wait()
	c.good(0, model)
	c.again()
	c.good(0, model)

	r := c.node.pools[0].find(c.spec.Volume)
	commit, begun, release := r.allocation.commit.Flush, make(chan struct{}, 2), make(chan struct{})
	r.allocation.commit.Flush = func() error { begun <- struct{}{}; <-release; return commit() }
	const at = 9 << 20
	answers := make(chan error, 2)
	for i := range int64(2) {
		c.seq++
		c.s.Submit(&peer.Call{Command: write(c.spec.Volume, at+i*8192, old[:4096], c.seq),
			Done: func(x *peer.Call) { answers <- x.Err }})
	}
	<-begun
	select {
	case err := <-answers:
		t.Fatal("a write is answered, and its piece is not the replica's own:", err)
	default:
	}
	if r.allocation.holdsRange(at, 4096) {
		t.Error("others rely on a bit that is not durable")
	}
	close(release)
	if err := errors.Join(<-answers, <-answers); err != nil {
		t.Error(err)
	}
}

// TestUnmapOfClone: zeros are zeros, although a write that has died has left other bytes where the clone has none yet.
func TestUnmapOfClone(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	old := random(1 << 20)
	parent.write(0, old)
	c := parent.clone(parent.cut())
	f, err := os.OpenFile(c.path(fileData), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(random(2<<20), 0); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
	c.good(0, old)
	for _, x := range []peer.Extent{{Off: 0, Len: peer.CloneChunk}, {Off: 3*peer.CloneChunk + 8192,
		Len: 3 * peer.CloneChunk},
		{Off: 10*peer.CloneChunk + 512, Len: 1024}} {
		if a := c.ranged(peer.Zero, x.Off, x.Len); a.Err != nil {
			t.Fatal(a.Err)
		}
		clear(old[x.Off : x.Off+x.Len])
	}
	for range 2 {
		c.good(0, old)
		if b, err := c.read(1<<20, 1<<20); err != nil || !block.IsZero(b) {
			t.Fatal("bytes that nobody has written:", err)
		}
		c.again()
	}
	has := c.ranged(peer.Extents, 0, 2<<20).Extents
	if len(has) == 0 || has[0].Off < peer.CloneChunk {
		t.Error("an unmapped piece takes space:", has)
	}
}

// TestCorruptAllocationBitmap: if it is not certain which chunks are allocated, the replica is foreign. Nobody guesses.
func TestCorruptAllocationBitmap(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	parent.write(0, random(1<<20))
	c := parent.clone(parent.cut())
	foreign := func(what string, want bool) {
		t.Helper()
		c.again()
		for _, r := range c.s.FenceReport().Pools[0].Replicas {
			if r.Spec.Volume == c.spec.Volume && r.Foreign != want {
				t.Errorf("%s: foreign is %v", what, r.Foreign)
			}
		}
	}
	for i := range int64(3) {
		c.write(i*peer.CloneChunk, random(4096))
	}
	foreign("nothing is damaged", false)
	bit := int64(2*badListWords/blockWords) * blockSize // the block with the first bits, which has two slots
	for _, at := range []int64{bit, bit + 300, bit + blockSize + 3000} {
		c.damage(fileAllocation, at, 1, 1)
		foreign("a bit is flipped", true)
		c.damage(fileAllocation, at, 1, 1)
		foreign("it is as before", false)
	}
	b, err := os.ReadFile(c.path(fileAllocation))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(c.path(fileAllocation), bit); err != nil {
		t.Fatal(err)
	}
	foreign("the file is too short", true)
	if err := os.Remove(c.path(fileAllocation)); err != nil {
		t.Fatal(err)
	}
	foreign("there is no file", true)
	if err := os.WriteFile(c.path(fileAllocation), b, 0o600); err != nil {
		t.Fatal(err)
	}
	foreign("the file is back", false)
}

// TestSourceMedium: a block of the source that cannot be read is a medium error for the clone, too. Writes beside it
// succeed, and leave it to the source, which may be readable again later. It moves into the clone when it is written or
// repaired.
func TestSourceMedium(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	old := random(1 << 20)
	parent.write(0, old)
	parent.clear() // otherwise a restart forgets the checksums
	c := parent.clone(parent.cut())
	spoil := func(block int64) { t.Helper(); parent.damage(fileData, block*4096, 1, 4096) }
	medium := func(what string, a peer.Response) {
		t.Helper()
		if !errors.Is(a.Err, peer.ErrMedium) {
			t.Fatalf("%s: %v", what, a.Err)
		}
	}
	ends := func() peer.Response { return do(t, c.s, peer.Command{Kind: peer.DetachSource, Volume: c.spec.Volume}) }
	for _, b := range []int64{3, 5, 7} {
		spoil(b)
	}
	c.bad(0, 32<<10)
	c.write(8*4096, old[:4096]) // allocates the chunk, except three blocks
	copy(old[8*4096:], old[:4096])
	own := func(proved bool) []peer.Extent {
		t.Helper()
		return must(t, c.s, peer.Command{Kind: peer.AllocatedExtents, Volume: c.spec.Volume, Len: int64(len(old)),
			Strict: proved}).Extents
	}
	if len(own(false)) != 1 || len(own(true)) != 0 {
		t.Error("its own are", own(false), "and without those that have blocks in the source", own(true))
	}
	for range 2 {
		c.good(0, old[:3*4096])
		c.good(8*4096, old[8*4096:])
		for _, b := range []int64{3, 5, 7} {
			c.bad(b*4096, 4096)
		}
		c.again()
	}
	c.seq++
	medium("a part of a bad block is written", do(t, c.s, write(c.spec.Volume, 3*4096+512, old[:512], c.seq)))
	medium("a bad block is copied", c.ranged(peer.Flatten, 0, c.spec.Size))
	if a := ends(); !errors.Is(a.Err, peer.ErrInvalid) {
		t.Fatal("the source ends, and has a block that nobody else has:", a.Err)
	}
	c.seq++
	repair := write(c.spec.Volume, 3*4096, old[3*4096:][:4096], c.seq)
	repair.Repair = true
	must(t, c.s, repair) // another member had it
	c.write(5*4096, old[:4096])
	copy(old[5*4096:], old[:4096])
	c.again()
	c.good(0, old[:7*4096])
	c.bad(7*4096, 4096)
	spoil(7) // the disk had failed for a moment
	c.good(0, old)
	c.write(7*4096+512, old[:512])
	copy(old[7*4096+512:], old[:512])
	spoil(7)
	c.good(0, old)
	if a := errors.Join(c.ranged(peer.Flatten, 0, c.spec.Size).Err, ends().Err); a != nil {
		t.Fatal(a)
	}
	c.again()
	c.good(0, old)
}

// TestSourcePoisoned: the source was sent to this pool without a block that no replica could read. The clone never
// reads zeros there: the block is a medium error until it is repaired.
func TestSourcePoisoned(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	parent.write(0, random(64<<10))
	v, of, old := parent.spec.Volume, peer.SnapshotPoint{ID: ids.New()}, random(64<<10)
	sent := slices.Concat(old[:4096], make([]byte, 4096), old[8192:])
	must(t, parent.s, peer.Command{Kind: peer.BeginSnapshotCopy, Volume: v, Point: of, BasePoint: parent.cut(),
		Len: parent.spec.Size})
	must(t, parent.s, peer.Command{Kind: peer.PoisonSnapshotCopy, Volume: v, Point: of, Off: 4096, Len: 4096})
	must(t, parent.s, peer.Command{Kind: peer.FillSnapshotCopy, Volume: v, Point: of, Len: int64(len(sent)),
		Data: sent})
	must(t, parent.s, peer.Command{Kind: peer.EndSnapshotCopy, Volume: v, Point: of})
	c := parent.clone(of.ID)
	c.bad(4096, 4096)
	c.write(0, old[:4096]) // allocates the rest of the chunk
	for range 2 {
		c.bad(4096, 4096)
		c.good(8192, old[8192:])
		c.again()
	}
	c.seq++
	repair := write(c.spec.Volume, 4096, old[4096:8192], c.seq)
	repair.Repair = true
	must(t, c.s, repair)
	c.good(0, old)
}

// TestBadBlockList: no more than so many blocks are left to the source. Further writes beside bad blocks fail.
func TestBadBlockList(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	parent.write(0, random(8<<20))
	parent.clear() // otherwise a restart forgets the checksums
	c := parent.clone(parent.cut())
	parent.damage(fileData, 0, 1, 8<<20)
	failed := int64(-1)
	for p := int64(0); p < 8<<20/peer.CloneChunk && failed < 0; p++ {
		c.seq++
		if a := do(t, c.s, write(c.spec.Volume, p*peer.CloneChunk, random(4096), c.seq)); a.Err != nil {
			if failed = p; !errors.Is(a.Err, peer.ErrMedium) {
				t.Fatal(a.Err)
			}
		}
	}
	if failed != maxBadBlocks/15 {
		t.Errorf("the write to piece %d was refused, and not that to piece %d", failed, maxBadBlocks/15)
	}
	// In a batch, other writes succeed beside one that is refused for that.
	r := c.node.pools[0].find(c.spec.Volume)
	var all sync.WaitGroup
	var errs [3]error
	r.batches.hold()
	for i, n := range []int{4096, peer.CloneChunk, 4096} {
		c.seq++
		all.Add(1)
		c.s.Submit(&peer.Call{Command: write(c.spec.Volume, (failed+int64(i))*peer.CloneChunk, random(n), c.seq),
			Done: func(c *peer.Call) { errs[i] = c.Err; all.Done() }})
	}
	r.batches.release(c.node.pools[0], r)
	all.Wait()
	if errs[1] != nil || !errors.Is(errs[0], peer.ErrMedium) || !errors.Is(errs[2], peer.ErrMedium) {
		t.Error("only the second write of a batch needs no names:", errs)
	}
	c.write(0, random(peer.CloneChunk)) // 15 blocks are not the source's any more
	c.write(failed*peer.CloneChunk, random(4096))
	c.again()
	c.good(0, random(peer.CloneChunk))
	c.good(failed*peer.CloneChunk, random(4096))
	c.bad(failed*peer.CloneChunk+4096, 4096)
}

// TestSourceBroken: while the pool cannot read the source of a clone, the clone's replica answers as if its pool were
// offline. It never says that bytes are lost, neither of the clone nor of its snapshots, nor of clones of these.
func TestSourceBroken(t *testing.T) {
	parent := withSnapshots{newProved(t)}
	old := random(1 << 20)
	parent.write(0, old)
	point := parent.cut()
	parent.write(0, random(64<<10)) // the old bytes are in the undo log
	c := parent.clone(point)
	c.write(512<<10, old[:4096])
	copy(old[512<<10:], old[:4096])
	mine := c.cut()
	second := c.clone(mine)
	logs := parent.logs()
	hide := func(back bool) {
		t.Helper()
		for _, name := range logs {
			from, to := name, filepath.Join(parent.dir, filepath.Base(name))
			if back {
				from, to = to, from
			}
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.node.Close()
	hide(false)
	c.start()
	c.s = c.open(2)
	second.s = c.s
	away := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, peer.ErrNoReplica) || errors.Is(err, peer.ErrMedium) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for _, x := range []withSnapshots{c, second} {
		_, err := x.read(0, 4096)
		away("a read", err)
		x.seq += 5
		away("the write of a part of a piece", do(t, x.s, write(x.spec.Volume, 0, old[:4096], x.seq)).Err)
	}
	whole := write(c.spec.Volume, 0, old[:peer.CloneChunk], c.seq)
	away("a write of which the clone's snapshot needs the old bytes", do(t, c.s, whole).Err)
	_, err := c.readCut(mine, 0, 4096)
	away("a read of the clone's snapshot", err)
	c.good(512<<10, old[512<<10:][:4096]) // that is allocated
	c.node.Close()
	hide(true)
	c.start()
	c.s = c.open(3)
	second.s = c.s
	c.had(mine, 0, old)
	c.good(0, old)
	second.good(0, old)
}

// TestCloneInFullPool: a first write that finds no space leaves the bytes of the source. An UNMAP needs no space, and
// neither does the allocation bitmap.
func TestCloneInFullPool(t *testing.T) {
	m := newMachine(1)
	m.withClones()
	if err := m.start(); err != nil {
		t.Fatal(err)
	}
	defer func() { m.node.Close() }()
	v := m.vols[0]
	if err := m.made(v, peer.Create); err != nil {
		t.Fatal(err)
	}
	m.d.full = true
	b := make([]byte, sumBlock)
	if a := m.call(write(v.spec.Volume, 0, b, m.seq+1)); !errors.Is(a.Err, peer.ErrNoSpace) {
		t.Fatal("a write to a full pool:", a.Err)
	}
	m.seq += 2
	zero := peer.Command{Kind: peer.Zero, Volume: v.spec.Volume, Off: crashRegion, Len: crashRegion, Seq: m.seq}
	if a := m.call(zero); a.Err != nil {
		t.Fatal("an UNMAP in a full pool:", a.Err)
	}
	clear(v.sectors[crashRegion/512 : 2*crashRegion/512])
	m.d.full = false
	if err := m.open(); err != nil { // compares everything
		t.Fatal(err)
	}
}

package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/aio"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// hostReads returns a host's reads of 4 KiB at these offsets.
func (p *proved) hostReads(offs ...int64) (list []peer.Command) {
	for _, off := range offs {
		list = append(list, peer.Command{Kind: peer.Read, Volume: p.spec.Volume, Off: off, Len: 4096,
			Data: block.Get(4096), Cacheable: true})
	}
	return list
}

// TestFastRead: reads that arrive together go to the kernel together, and each is answered when it has ended. Those
// that cannot take the fast path are left to workers.
func TestFastRead(t *testing.T) {
	p, all := readable(t, newCached(t))
	list := p.hostReads(0, 8192, checksum.LeafSpan-4096, 65536, p.spec.Size)
	list[2].Len, list[2].Data = 8192, block.Get(8192) // its checksums are in two leaves
	list[3].Data = make([]byte, 4097)[1:]             // the kernel cannot use this buffer
	k := p.arrive(new(heldKernel), list)
	k.expect(t, 0, 1, 2)
	k.has(t, 3, all)
	k.fails(t, 4, peer.ErrInvalid)
	for i := 2; i >= 0; i-- {
		k.waits(t, 0)
		k.end(i)
		k.has(t, i, all)
	}
	if b, hit, _ := p.keptRead(8192, 4096); !hit || !bytes.Equal(b, all[8192:][:4096]) {
		t.Error("what a loop has read is not cached")
	}
}

// TestFastLongRead: a host's read of up to maxFastRead bytes takes the fast path, is verified to its last block, and is
// cached the second time.
func TestFastLongRead(t *testing.T) {
	p, all := readable(t, newCached(t))
	p.damage(fileData, 2*maxFastRead-1, 1, 1)
	for range 2 {
		list := p.hostReads(0, maxFastRead)
		for i := range list {
			list[i].Len, list[i].Data = maxFastRead, block.Get(maxFastRead)
		}
		k := p.arrive(new(heldKernel), list)
		k.expect(t, 0, 1)
		k.endAll()
		k.has(t, 0, all)
		k.fails(t, 1, peer.ErrMedium)
	}
	if b, hit, _ := p.keptRead(0, maxFastRead); !hit || !bytes.Equal(b, all[:maxFastRead]) {
		t.Error("what was read twice is not cached")
	}
}

// TestFastReadErrors: a corrupt block or a bad sector fails only its own read, and is not cached. A read that the
// kernel refuses, interrupts or does only in part is repeated.
func TestFastReadErrors(t *testing.T) {
	p, all := readable(t, newCached(t))
	p.damage(fileData, 100, 1, 1)
	list := p.hostReads(0, 4096, 8192, 12288, 16384, 20480)
	k := p.arrive(&heldKernel{refuses: func(r *aio.Request) bool { return r.Uses(list[4].Data) }}, list)
	k.expect(t, 0, 1, 2, 3, 5)
	for i, result := range map[int]int64{1: -int64(syscall.EIO), 2: -int64(syscall.EINTR), 3: 512} {
		k.taken[i].Result = result
		clear(k.calls[i].Data)
	}
	k.endAll()
	for i, c := range k.calls {
		if i >= 2 {
			k.has(t, i, all)
			continue
		}
		k.fails(t, i, peer.ErrMedium)
		if p.s.(*Session).ReadFromCache(&peer.Call{Command: c.Command, Done: func(*peer.Call) {}}) {
			t.Errorf("read %d has failed, and is cached", i)
		}
	}
}

// TestFastReadLearns: a loop sets a checksum that was unknown, so that later corruption is noticed.
func TestFastReadLearns(t *testing.T) {
	p, all := readable(t, newProved(t))
	// The region is active, so its checksums are unknown after a restart. A read beside them gets their page.
	p.again()
	p.good(256<<10, all[256<<10:][:4096])
	k := p.arrive(new(heldKernel), p.hostReads(0, 4096))
	k.expect(t, 0, 1)
	leaf := p.node.pools[0].find(p.spec.Volume).sums.LeafLock(0)
	leaf.Lock()
	unlock := sync.OnceFunc(leaf.Unlock)
	defer unlock()
	k.endAll()
	k.expect(t, 0, 1) // The loop does not wait for the lock.
	unlock()
	k.allHave(t, all)
	p.damage(fileData, 100, 1, 1)
	p.bad(0, 4096)
}

// TestFastReadBesideWrite: bytes that were overwritten while their read was under way do not stay in the cache.
func TestFastReadBesideWrite(t *testing.T) {
	p, all := readable(t, newCached(t))
	k := p.arrive(new(heldKernel), p.hostReads(0, 4096))
	k.expect(t, 0, 1)
	next := filled(4096, 7)
	p.write(0, next)
	k.endAll()
	k.allHave(t, all)
	if b, _, err := p.keptRead(0, 4096); err != nil || !bytes.Equal(b, next) {
		t.Error("the old bytes are read after the write:", err)
	}
}

// TestFastReadHangs: while reads hang, in io_submit or after it, workers go on. These reads count as waiting
// for the disk, and the fence calls their pool busy. When they end, they are answered with the end of their session.
func TestFastReadHangs(t *testing.T) {
	p, all := readable(t, newProved(t))
	hangs, goesOn := make(chan struct{}), make(chan struct{})
	k := p.arrive(&heldKernel{before: func() { close(hangs); <-goesOn }}, p.hostReads(0, 4096))
	<-hangs
	if b, _, err := p.keptRead(8192, 4096); err != nil || !bytes.Equal(b, all[8192:][:4096]) {
		t.Error("a read beside them:", err)
	}
	close(goesOn)
	k.expect(t, 0, 1)
	if _, waits := p.s.(*Session).Stalled(); !waits {
		t.Error("nothing waits for the disk")
	}
	if r := p.node.pools[0].find(p.spec.Volume); r.use.TryLock() {
		r.use.Unlock()
		t.Error("the replica could be closed while the kernel reads it")
	}
	if !p.open(2).FenceReport().Pools[0].Busy {
		t.Error("the pool is not busy")
	}
	k.endAll()
	k.fails(t, 0, peer.ErrEpoch)
	k.fails(t, 1, peer.ErrEpoch)
}

// TestFastReadOnShortQueue: a read that has ended is answered while io_submit still waits with the next one, as it
// does if the device's queue is short.
func TestFastReadOnShortQueue(t *testing.T) {
	p, all := readable(t, newProved(t))
	k := &heldKernel{isWatched: true, isOpen: true}
	k.within = func(r *aio.Request) {
		if r.Uses(k.calls[1].Data) {
			<-k.answers[0]
		}
	}
	p.arrive(k, p.hostReads(0, 4096)).allHave(t, all)
}

// TestReadsWithoutQueues: if the kernel takes no requests, each read has a worker of its own.
func TestReadsWithoutQueues(t *testing.T) {
	p, all := readable(t, newProved(t))
	p.arrive(&heldKernel{refuses: func(*aio.Request) bool { return true }}, p.hostReads(0, 4096)).allHave(t, all)
}

// TestInflightLimiter: loops give the disk no more reads than the workers would. The others follow later.
func TestInflightLimiter(t *testing.T) {
	p, all := readable(t, newProved(t))
	var offs []int64
	var first []int
	for i := range maxWorkers {
		offs, first = append(offs, int64(i)*4096), append(first, i)
	}
	k := p.arrive(new(heldKernel), p.hostReads(append(offs, 0)...))
	k.expect(t, first...)
	k.end(0)
	k.expect(t, append(first, maxWorkers)...)
	k.endAll()
	k.allHave(t, all)
}

// TestFastReadWaitsForNobody: workers take the reads whose checksums are locked or not in memory, and those of a
// replica that is locked exclusively.
func TestFastReadWaitsForNobody(t *testing.T) {
	p, all := readable(t, newProved(t))
	r := p.node.pools[0].find(p.spec.Volume)
	for name, lock := range map[string]interface {
		Lock()
		Unlock()
	}{"the replica": &r.use, "the leaf": r.sums.LeafLock(0)} {
		lock.Lock()
		k := p.arrive(new(heldKernel), p.hostReads(0))
		t.Log(name, "is locked")
		unlock := sync.OnceFunc(lock.Unlock)
		defer unlock()
		k.expect(t)
		unlock()
		k.allHave(t, all)
	}
	noErr(t, evictChecksums(r))
	k := p.arrive(&heldKernel{refuses: func(*aio.Request) bool { return true }}, p.hostReads(0, 4096))
	k.allHave(t, all)
}

// TestFastReadOfClone: a clone's own bytes, and those of its source that have not changed, are read on a loop. If
// the parent overwrites them just before the disk reads them, the clone still gets the old ones.
func TestFastReadOfClone(t *testing.T) {
	parent, all := readable(t, newCached(t))
	const piece = peer.CloneChunk
	c := parent.clone(parent.cut())
	c.write(0, all[4096:][:4096])
	copy(all, all[4096:][:4096])
	parent.write(piece, filled(4096, 7))
	_, _, err := c.keptRead(2*piece, 4096)
	noErr(t, err)
	parent.settled()
	list := c.hostReads(0, piece, 2*piece, 3*piece, 4*piece, piece-4096)
	list[5].Len, list[5].Data = 8192, block.Get(8192) // half of it is allocated
	var wrote error
	k := c.arrive(&heldKernel{before: func() {
		wrote = doCall(parent.s, write(parent.spec.Volume, 4*piece, filled(4096, 7), parent.seq))
	}}, list)
	k.expect(t, 0, 3, 4)
	noErr(t, wrote)
	k.endAll()
	k.allHave(t, all)
	for _, off := range []int64{0, 3 * piece, 4 * piece} { // now from the cache
		if b, _, err := c.keptRead(off, 4096); err != nil || !bytes.Equal(b, all[off:][:4096]) {
			t.Errorf("the cache has other bytes at %d: %v", off, err)
		}
	}
}

// TestFastReadOfSnapshot: the same holds for a snapshot. If a block is repaired while it is read, the read is repeated.
func TestFastReadOfSnapshot(t *testing.T) {
	p, all := readable(t, newProved(t))
	p.again() // the checksums are unknown now, so they would not show bytes that were only partly repaired
	point := p.cut()
	p.write(0, filled(4096, 7))
	reads := func(offs ...int64) []peer.Command {
		list := p.hostReads(offs...)
		for i := range list {
			list[i].Kind, list[i].Cacheable, list[i].Point.ID = peer.ReadSnapshot, false, point
		}
		return list
	}
	p.settled()
	list := reads(0, 65536, 131072, 196608)
	list[3].Point.ID = ids.New()
	k := p.arrive(new(heldKernel), list)
	k.expect(t, 1, 2)
	k.fails(t, 3, peer.ErrInvalid)
	k.end(0)
	k.has(t, 0, all)
	k.has(t, 1, all)
	r := p.node.pools[0].find(p.spec.Volume)
	r.snapshots.logs.Load().BeginRepair()()
	clear(k.calls[2].Data) // what was read during the repair may be anything
	k.end(1)
	k.has(t, 2, all)
}

func newProvedOnDevice(t *testing.T) *proved {
	path := filepath.Join(t.TempDir(), "image")
	noErr(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 2<<30)))
	h := &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{path}}
	h.start()
	t.Cleanup(func() { h.node.Close() })
	p := &proved{host: h, s: h.open(1), spec: h.spec(0)}
	must(t, p.s, peer.Command{Kind: peer.Create, Spec: p.spec})
	return p
}

// TestFastReadOnDevice: in a pool on a block device, a loop reads where the files have their bytes. Holes are left
// to workers.
func TestFastReadOnDevice(t *testing.T) {
	p, all := readable(t, newProvedOnDevice(t))
	hole := p.spec.Size/4096*4096 - 4096
	k := p.arrive(new(heldKernel), p.hostReads(4096, 256<<10, hole))
	k.expect(t, 0, 1)
	k.endAll()
	k.has(t, 0, all)
	k.has(t, 1, all)
	<-k.answers[2]
	if c := k.calls[2]; c.Err != nil || !block.IsZero(c.Data) {
		t.Error("a hole has bytes:", c.Err)
	}
}

// evictChecksums drops the checksums of a replica in a directory from the page cache.
func evictChecksums(r *replica) error {
	f, err := os.Open(filepath.Join(r.dir, checksum.FileName))
	if err != nil {
		return err
	}

	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

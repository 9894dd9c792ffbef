package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/aio"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// heldKernel is the real kernel, but a test decides when each read ends, and how.
type heldKernel struct {
	kernel
	before  func()          // is called before requests are submitted; may be nil
	refuses func(int) bool  // tells whether the request with a tag is refused; may be nil
	isEarly bool            // the reads that were taken end as soon as the batch looks, without waiting
	taken   []aio.Event     // the requests that were taken, which the real kernel has ended
	given   chan struct{}   // is closed when the batch waits for the first time
	waits   bool            // given was closed
	ends    chan aio.Event  // what Reap returns
	answers []chan struct{} // closed when the call with the same index was answered
	calls   []*peer.Call
}

func (k *heldKernel) Submit(list []*aio.Request) (int, syscall.Errno) {
	if k.before != nil {
		k.before()
		k.before = nil
	}
	if k.refuses != nil && k.refuses(int(list[0].Tag)) {
		return 0, syscall.EAGAIN
	}
	taken, errno := k.kernel.Submit(list[:1])
	for n := len(k.taken) + taken; len(k.taken) < n; {
		k.taken = append(k.taken, k.kernel.Reap(1, make([]aio.Event, 1), time.Second)...)
	}
	return taken, errno
}

func (k *heldKernel) Reap(least int, room []aio.Event, _ time.Duration) []aio.Event {
	if least == 0 {
		if !k.isEarly {
			return nil
		}
		room, k.taken = append(room[:0], k.taken...), nil
		return room
	}
	if !k.waits {
		k.waits = true
		close(k.given)
	}
	return append(room[:0], <-k.ends)
}

// needBatches skips a test if the kernel or the file system allows no batches of reads.
func (p *proved) needBatches() {
	p.t.Helper()
	r := p.node.pools[0].find(p.spec.Volume)
	q := p.node.pools[0].queues.get()
	if q != nil {
		p.node.pools[0].queues.put(q)
	}
	if q == nil || r.readsAlone.Load() || errors.Is(r.sums.peek(0, make([]uint32, 1)), errors.ErrUnsupported) {
		p.t.Skip("no batches of reads on this file system")
	}
}

// hostReads returns a host's reads of 4 KiB at these offsets.
func (p *proved) hostReads(offs ...int64) (list []peer.Command) {
	for _, off := range offs {
		list = append(list, peer.Command{Kind: peer.Read, Volume: p.spec.Volume, Off: off, Len: 4096,
			Data: block.Get(4096), Kept: true})
	}
	return list
}

// arrive lets reads arrive together. The batch that they make gets k as its kernel.
func (p *proved) arrive(k *heldKernel, list []peer.Command) *heldKernel {
	pool := p.node.pools[0]
	q := pool.queues.get()
	k.kernel, k.given, k.ends = q.kernel, make(chan struct{}), make(chan aio.Event)
	pool.queues.put(&queue{kernel: k})
	p.t.Cleanup(func() { close(k.ends) }) // a test that has failed ends with a panic instead of waiting for ever
	l := &pool.readLane
	l.mu.Lock()
	l.called = true
	l.mu.Unlock()
	for _, c := range list {
		answered := make(chan struct{})
		call := &peer.Call{Command: c, Done: func(*peer.Call) { close(answered) }}
		k.calls, k.answers = append(k.calls, call), append(k.answers, answered)
		p.s.Submit(call)
	}
	l.mu.Lock()
	l.called = false
	l.unlock(pool)
	return k
}

// expect waits until the batch has submitted its reads, and checks which these are.
func (k *heldKernel) expect(t *testing.T, want ...int) {
	t.Helper()
	<-k.given
	var tags []int
	for _, e := range k.taken {
		tags = append(tags, int(e.Tag))
	}
	if !slices.Equal(tags, want) {
		t.Errorf("the kernel got the reads %v, not %v", tags, want)
	}
}

// endAll lets all reads end as the real kernel has ended them.
func (k *heldKernel) endAll() {
	for _, e := range k.taken {
		k.ends <- e
	}
}

// has waits for the answer to call number i, and compares it with the same range of all.
func (k *heldKernel) has(t *testing.T, i int, all []byte) {
	t.Helper()
	<-k.answers[i]
	if c := k.calls[i]; c.Err != nil || !bytes.Equal(c.Data, all[c.Off:][:c.Len]) {
		t.Errorf("read %d at %d has other bytes, or fails: %v", i, c.Off, c.Err)
	}
}

// allHave does that for all calls.
func (k *heldKernel) allHave(t *testing.T, all []byte) {
	t.Helper()
	for i := range k.calls {
		k.has(t, i, all)
	}
}

// fails waits for the answer to call number i, which must be an error.
func (k *heldKernel) fails(t *testing.T, i int, want error) {
	t.Helper()
	<-k.answers[i]
	if err := k.calls[i].Err; !errors.Is(err, want) {
		t.Errorf("read %d: %v, not %v", i, err, want)
	}
}

// readable returns a replica whose first 512 KiB were written, and these bytes.
func readable(t *testing.T, p *proved) (withCuts, []byte) {
	all := random(512 << 10)
	p.write(0, all)
	p.needBatches()
	return withCuts{p}, all
}

// TestReadBatch: reads that arrive together go to the kernel together, and each is answered when it has ended. Those
// that are not plain are left to workers.
func TestReadBatch(t *testing.T) {
	p, all := readable(t, newKept(t))
	list := p.hostReads(0, 8192, leafSpan-4096, 65536, p.spec.Size)
	list[2].Len, list[2].Data = 8192, block.Get(8192) // its checksums are in two leaves
	list[3].Data = make([]byte, 4097)[1:]             // the kernel cannot use this buffer
	k := p.arrive(new(heldKernel), list)
	k.expect(t, 0, 1, 2)
	k.has(t, 3, all)
	k.fails(t, 4, peer.ErrInvalid)
	for i := 2; i >= 0; i-- {
		select {
		case <-k.answers[0]:
			t.Error("a read was answered before it had ended")
		default:
		}
		k.ends <- k.taken[i]
		k.has(t, i, all)
	}
	if b, hit, _ := p.keptRead(8192, 4096); !hit || !bytes.Equal(b, all[8192:][:4096]) {
		t.Error("what a batch has read is not cached")
	}
}

// TestReadBatchErrors: a damaged block or a bad sector fails only its own read, and is not cached. A read that the
// kernel refuses, interrupts or does only in part is repeated.
func TestReadBatchErrors(t *testing.T) {
	p, all := readable(t, newKept(t))
	p.damage(fileData, 100, 1, 1)
	k := p.arrive(&heldKernel{refuses: func(tag int) bool { return tag == 4 }},
		p.hostReads(0, 4096, 8192, 12288, 16384, 20480))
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
		if p.s.(*Session).Hit(&peer.Call{Command: c.Command, Done: func(*peer.Call) {}}) {
			t.Errorf("read %d has failed, and is cached", i)
		}
	}
}

// TestReadBatchLearns: a batch sets a checksum that was unknown, so that later damage is noticed.
func TestReadBatchLearns(t *testing.T) {
	p, all := readable(t, newProved(t))
	// The region is active, so its checksums are unknown after a restart. A read beside them gets their page.
	p.again()
	p.good(256<<10, all[256<<10:][:4096])
	k := p.arrive(new(heldKernel), p.hostReads(0, 4096))
	k.expect(t, 0, 1)
	k.endAll()
	k.allHave(t, all)
	p.damage(fileData, 100, 1, 1)
	p.bad(0, 4096)
}

// TestReadBatchBesideWrite: bytes that were overwritten while their read was under way do not stay in the cache.
func TestReadBatchBesideWrite(t *testing.T) {
	p, all := readable(t, newKept(t))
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

// TestReadBatchHangs: while a batch hangs, in io_submit or after it, other reads go on. Its own reads count as waiting
// for the disk, and the fence calls their pool busy. When they end, they are answered with the end of their session.
func TestReadBatchHangs(t *testing.T) {
	p, all := readable(t, newProved(t))
	hangs, goesOn := make(chan struct{}), make(chan struct{})
	k := p.arrive(&heldKernel{before: func() { close(hangs); <-goesOn }}, p.hostReads(0, 4096))
	<-hangs
	if b, _, err := p.keptRead(8192, 4096); err != nil || !bytes.Equal(b, all[8192:][:4096]) {
		t.Error("a read beside the batch:", err)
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
	if !p.open(2).Fenced().Pools[0].Busy {
		t.Error("the pool is not busy")
	}
	k.endAll()
	k.fails(t, 0, peer.ErrEpoch)
	k.fails(t, 1, peer.ErrEpoch)
}

// TestReadBatchOnShortQueue: reads that have ended are answered before all of their batch are submitted, which takes
// long if the device's queue is short.
func TestReadBatchOnShortQueue(t *testing.T) {
	p, all := readable(t, newProved(t))
	k := p.arrive(&heldKernel{isEarly: true}, p.hostReads(make([]int64, submitAtOnce+1)...))
	k.expect(t, submitAtOnce)
	k.has(t, 0, all)
	k.endAll()
	k.allHave(t, all)
}

// TestReadsWithoutQueues: if the kernel has no queues for asynchronous I/O left, each read has a worker of its own.
func TestReadsWithoutQueues(t *testing.T) {
	p, all := readable(t, newProved(t))
	p.node.pools[0].queues.refused.Store(true)
	p.arrive(new(heldKernel), p.hostReads(0, 4096)).allHave(t, all)
}

// TestReadLaneIsBounded: the lane gives the disk no more reads than the workers would. The others follow later.
func TestReadLaneIsBounded(t *testing.T) {
	p, all := readable(t, newProved(t))
	var offs []int64
	var first []int
	for i := range maxLaneReads {
		offs, first = append(offs, int64(i)*4096), append(first, i)
	}
	k := p.arrive(new(heldKernel), p.hostReads(append(offs, 0)...))
	k.expect(t, first...)
	l := &p.node.pools[0].readLane
	l.mu.Lock()
	if len(l.waiting) != 1 || l.called {
		t.Errorf("%d reads wait; a worker was called: %v", len(l.waiting), l.called)
	}
	l.mu.Unlock()
	k.endAll()
	k.allHave(t, all)
}

// TestReadBatchWaitsForNobody: workers take the reads whose checksums are locked or not in memory, and those of a
// replica that somebody has alone.
func TestReadBatchWaitsForNobody(t *testing.T) {
	p, all := readable(t, newProved(t))
	pool := p.node.pools[0]
	r := pool.find(p.spec.Volume)
	way := func() readWay {
		k := laneRead{job: job{s: p.s.(*Session), c: &peer.Call{Command: p.hostReads(0)[0]}, p: pool, r: r}}
		defer k.release()
		return k.begin()
	}
	for name, lock := range map[string]interface {
		Lock()
		Unlock()
	}{"the replica": &r.use, "the leaf": r.sums.lock(0)} {
		lock.Lock()
		if way() != readByWorker {
			t.Errorf("%s is locked, and the read stays in its batch", name)
		}
		lock.Unlock()
	}
	if way() != readFromDisk {
		t.Error("a plain read leaves its batch")
	}
	f := behind(r.sums.f).f
	noErr(t, errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)))
	k := p.arrive(&heldKernel{refuses: func(int) bool { return true }}, p.hostReads(0, 4096))
	k.allHave(t, all)
}

// TestReadBatchOfClone: a clone's own bytes, and those of its source that have not changed, are read in a batch. If
// the parent overwrites them just before the disk reads them, the clone still gets the old ones.
func TestReadBatchOfClone(t *testing.T) {
	parent, all := readable(t, newKept(t))
	const piece = peer.OwnPiece
	c := parent.clone(parent.cut())
	c.write(0, all[4096:][:4096])
	copy(all, all[4096:][:4096])
	parent.write(piece, filled(4096, 7))
	_, _, err := c.keptRead(2*piece, 4096)
	noErr(t, err)
	parent.settled()
	list := c.hostReads(0, piece, 2*piece, 3*piece, 4*piece, piece-4096)
	list[5].Len, list[5].Data = 8192, block.Get(8192) // half of it is the clone's own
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

// TestReadBatchOfCut: the same holds for a snapshot. If a block is repaired while it is read, the read is repeated.
func TestReadBatchOfCut(t *testing.T) {
	p, all := readable(t, newProved(t))
	p.again() // the checksums are unknown now, so they would not show bytes that were only partly repaired
	cut := p.cut()
	p.write(0, filled(4096, 7))
	reads := func(offs ...int64) []peer.Command {
		list := p.hostReads(offs...)
		for i := range list {
			list[i].Kind, list[i].Kept, list[i].Cut.ID = peer.ReadCut, false, cut
		}
		return list
	}
	p.settled()
	list := reads(0, 65536, 131072, 196608)
	list[3].Cut.ID = ids.New()
	k := p.arrive(new(heldKernel), list)
	k.expect(t, 1, 2)
	k.fails(t, 3, peer.ErrInvalid)
	k.ends <- k.taken[0]
	k.has(t, 0, all)
	k.has(t, 1, all)
	r := p.node.pools[0].find(p.spec.Volume)
	r.cuts.logs.Load().Mend()()
	clear(k.calls[2].Data) // what was read during the repair may be anything
	k.ends <- k.taken[1]
	k.has(t, 2, all)
}

// TestReadBatchOnDevice: in a pool on a block device, a batch reads where the files have their bytes. Holes are left
// to workers.
func TestReadBatchOnDevice(t *testing.T) {
	path := filepath.Join(t.TempDir(), "image")
	noErr(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<30)))
	h := &host{t: t, cluster: ids.NewCluster(), dir: t.TempDir(), pools: []string{path}}
	h.start()
	t.Cleanup(func() { h.node.Close() })
	on := &proved{host: h, s: h.open(1), spec: h.spec(0)}
	must(t, on.s, peer.Command{Kind: peer.Create, Spec: on.spec})
	p, all := readable(t, on)
	hole := p.spec.Size/4096*4096 - 4096
	k := p.arrive(new(heldKernel), p.hostReads(4096, 256<<10, hole))
	k.expect(t, 0, 1)
	k.endAll()
	k.has(t, 0, all)
	k.has(t, 1, all)
	<-k.answers[2]
	if c := k.calls[2]; c.Err != nil || !allZero(c.Data) {
		t.Error("a hole has bytes:", c.Err)
	}
}

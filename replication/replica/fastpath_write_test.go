package replica

import (
	"regexp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/aio"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// hostWrites returns writes of 4 KiB at these offsets that need no higher Seq, and puts their bytes into all.
func (p *proved) hostWrites(all []byte, offs ...int64) (list []peer.Command) {
	for _, off := range offs {
		b := block.Get(4096)
		for i := range b {
			all[off+int64(i)]++
		}
		copy(b, all[off:])
		list = append(list, write(p.spec.Volume, off, b, 1))
	}
	return list
}

// flushable is like readable, for a test in which the loop flushes. It also returns the flushes of the disk, which has
// a volatile cache and no other file.
func flushable(t *testing.T) (withSnapshots, []byte, *replica, *vfs.FlushTracker) {
	p, all := readable(t, newCached(t))
	r, disk := p.node.pools[0].find(p.spec.Volume), vfs.NewFlushTracker()
	r.data.(*trackedFile).File = aloneOnDisk{vfs.AsyncFileOf(r.data), vfs.DiskSet{disk}}
	return p, all, r, disk
}

// aloneOnDisk is a file whose flushes count for other disks than its real ones.
type aloneOnDisk struct {
	vfs.AsyncFile
	on vfs.DiskSet
}

func (f aloneOnDisk) Disks() (vfs.DiskSet, uint64) { return f.on, 0 }
func (f aloneOnDisk) Flush() error                 { return f.on.Flush(0, f.AsyncFile.Flush) }

// TestFastWrite: a write is answered after a flush that began when its bytes and its record in the checksum log were
// there. Then the cache and the checksums have the new bytes, and its write-intent bit can be removed.
func TestFastWrite(t *testing.T) {
	p, all, _, _ := flushable(t)
	p.keptRead(0, 4096)
	k := p.arrive(new(heldKernel), p.hostWrites(all, 0, 4096, 8192))
	k.expect(t, 0, 1, 2, aLogWrite)
	k.end(0)
	k.expect(t, 0, 1, 2, aLogWrite)
	k.end(1)
	k.end(2)
	k.expect(t, 0, 1, 2, aLogWrite)
	k.end(3)
	k.expect(t, 0, 1, 2, aLogWrite, aFlush)
	k.waits(t, 0)
	k.end(4)
	k.has(t, 0, all)
	k.expect(t, 0, 1, 2, aLogWrite, aFlush, aFlush)
	k.waits(t, 1)
	k.waits(t, 2)
	if p.clear(); p.active() == 0 {
		t.Error("a region is clean while it is written")
	}
	k.end(5)
	k.allHave(t, all)
	if b, _, err := p.keptRead(0, 4096); err != nil || b[0] != all[0] {
		t.Error("the cache has the old bytes:", err)
	}
	if p.clear(); p.active() != 0 {
		t.Error("a region cannot become clean")
	}
	p.damage(fileData, 4100, 1, 1)
	p.bad(4096, 4096)
	p.good(8192, all[8192:])
}

// TestWritesThatFallBack has all causes for which a write of whole blocks cannot take the fast path.
func TestWritesThatFallBack(t *testing.T) {
	for cause, prepare := range map[string]func(p withSnapshots, r *replica, c *peer.Command){
		"no mark":        func(p withSnapshots, _ *replica, _ *peer.Command) { p.clear() },
		"an old mark":    func(_ withSnapshots, _ *replica, c *peer.Command) { c.Seq++ },
		"a snapshot":     func(p withSnapshots, _ *replica, _ *peer.Command) { p.cut() },
		"a repair":       func(_ withSnapshots, _ *replica, c *peer.Command) { c.Repair = true },
		"a checksum log": func(_ withSnapshots, _ *replica, c *peer.Command) { c.Volatile = true },
		"a move":         func(_ withSnapshots, r *replica, _ *peer.Command) { r.tracker.Store(newChangeTracker()) },
		"a change map": func(_ withSnapshots, r *replica, _ *peer.Command) {
			c, err := createChangeMap(r.disk, r.dir+"/"+fileChangeMap, 1, map[string]int64{fileData: r.spec.Size})
			if err != nil {
				t.Error(err)
			}
			r.changeMap.Store(c)
		},
		"a bad buffer": func(_ withSnapshots, _ *replica, c *peer.Command) {
			c.Data = append([]byte{0},
				c.Data...)[1:]
		},
		"a failure": func(_ withSnapshots, r *replica, _ *peer.Command) { r.setBroken(syscall.EIO) },
		"a source": func(p withSnapshots, _ *replica, c *peer.Command) {
			clone := p.clone(p.cut())
			clone.write(peer.CloneChunk, filled(4096, 1)) // The region has its write-intent bit now.
			c.Volume = clone.spec.Volume
		},
	} {
		t.Run(cause, func(t *testing.T) {
			p, all, r, _ := flushable(t)
			list := p.hostWrites(all, 0)
			prepare(p, r, &list[0])
			k := p.arrive(new(heldKernel), list)
			k.expect(t)
			k.allHave(t, all)
		})
	}
}

// TestSnapshotBeforeFastWrite: a snapshot point begins after a write was given to the loop, and before its first step.
func TestSnapshotBeforeFastWrite(t *testing.T) {
	p, all, _, _ := flushable(t)
	was, id := slices.Clone(all[:4096]), ids.New()
	p.about(peer.PrepareSnapshot, ids.ID{})
	logs := p.node.pools[0].find(p.spec.Volume).snapshots.logs.Load()
	k := p.arrive(&heldKernel{isOpen: true, first: func() { noErr(t, logs.Begin(id)) }}, p.hostWrites(all, 0))
	k.allHave(t, all)
	p.had(id, 0, was)
}

// awaitLockIn waits until some goroutine tries to lock a mutex in the named function.
func awaitLockIn(t *testing.T, function string) {
	locks, stacks := regexp.MustCompile(`Mutex\)\.Lock\(.*\n.*\n.*\.`+function+`\(`), make([]byte, 1<<20)
	waits := func() bool { return locks.Match(stacks[:runtime.Stack(stacks, true)]) }
	if !await.Within(t.Context(), time.Minute, waits) {
		t.Error(function, "waits for no lock")
	}
}

// TestSnapshotWithinFastWrite: a snapshot point begins within the first step of a write, just before that counts as
// under way.
func TestSnapshotWithinFastWrite(t *testing.T) {
	p, all, r, _ := flushable(t)
	s, was, id := p.s.(*Session), slices.Clone(all[:4096]), ids.New()
	p.about(peer.PrepareSnapshot, ids.ID{})
	point := func() { // It leads the write from one lock to the next.
		awaitLockIn(t, "brokenErr")
		s.mu.Lock()
		r.mu.Unlock()
		awaitLockIn(t, "matchesIncarnation")
		r.mu.Lock()
		defer r.mu.Unlock()
		s.mu.Unlock()
		awaitLockIn(t, "beginWrite")
		if err := r.snapshots.logs.Load().Begin(id); err != nil {
			t.Error(err)
		}
	}
	k := p.arrive(&heldKernel{isOpen: true, first: func() { r.mu.Lock(); go point() }}, p.hostWrites(all, 0))
	k.allHave(t, all)
	p.had(id, 0, was)
}

// TestFastWriteErrors: an error fails only its own write. What the kernel refuses or does only in part is repeated,
// and so is a write that finds no space in a file system that has some.
func TestFastWriteErrors(t *testing.T) {
	p, all, _, disk := flushable(t)
	list := p.hostWrites(all, 0, 4096, 8192, 12288, 16384)
	isRefused := func(r *aio.Request) bool {
		return !slices.ContainsFunc(list[:4], func(c peer.Command) bool { return r.Uses(c.Data) })
	}
	k := p.arrive(&heldKernel{refuses: isRefused}, list)
	k.expect(t, 0, 1, 2, 3)
	k.has(t, 4, all)
	if disk.Begun() != 1 {
		t.Errorf("one flush should follow the refused write of the checksum log, but %d have begun", disk.Begun())
	}
	for i, result := range []int64{-int64(syscall.EIO), -int64(syscall.EDQUOT), 512, -int64(syscall.ENOSPC)} {
		k.taken[i].Result = result
	}
	p.damage(fileData, 8192+600, 1, 1)
	p.damage(fileData, 12288+600, 1, 1)
	k.endAll()
	k.fails(t, 0, peer.ErrMedium)
	k.fails(t, 1, peer.ErrNoSpace)
	k.has(t, 2, all)
	k.has(t, 3, all)
	p.good(8192, all[8192:])
}

func TestFlushThatTheKernelRefusesIsRepeated(t *testing.T) {
	p, all, _, disk := flushable(t)

	k := p.arrive(&heldKernel{isOpen: true, refuses: func(r *aio.Request) bool { return r.Uses(nil) }},
		p.hostWrites(all, 0))

	k.allHave(t, all)
	if disk.Begun() != 2 {
		t.Errorf("a second flush should follow the refused one, but %d have begun", disk.Begun())
	}
}

// TestFastFlushFails: if a flush fails, or another one of the disk fails beside it, no write is acknowledged that it
// may have lost, and no further flush hides that (invariant 10).
func TestFastFlushFails(t *testing.T) {
	for _, isItsOwn := range []bool{true, false} {
		p, all, _, disk := flushable(t)
		other := disk.Begin()
		k := p.arrive(new(heldKernel), p.hostWrites(all, 0, 4096))
		k.expect(t, 0, 1, aLogWrite)
		k.end(0)
		k.end(2)
		k.expect(t, 0, 1, aLogWrite, aFlush)
		k.end(1)
		if isItsOwn {
			k.taken[3].Result = -int64(syscall.EIO)
		}
		k.end(3)
		k.expect(t, 0, 1, aLogWrite, aFlush)
		if !isItsOwn {
			k.waits(t, 0)
			disk.End(other, syscall.EIO)
		}
		k.fails(t, 0, peer.ErrMedium)
		k.fails(t, 1, peer.ErrMedium)
		if (vfs.DiskSet{disk}).Failures() != 1 {
			t.Error("the other files of the disk do not hear of the failure")
		}
	}
}

// TestFastWriteWaitsForNobody: the loop goes on while a write waits for its replica, its checksums or another flush.
func TestFastWriteWaitsForNobody(t *testing.T) {
	p, all, r, _ := flushable(t)
	startFlush := func() { // It lasts until StartNext.
		r.flush.JoinAsync(&groupcommit.AsyncWaiter{Lead: func() {}})
		r.flush.TakeAsync()
	}
	for _, c := range []struct {
		hold, release func()
		requests      []int
	}{{r.use.Lock, r.use.Unlock, nil},
		{r.sums.LeafLock(0).Lock, r.sums.LeafLock(0).Unlock, []int{0, aLogWrite}},
		{startFlush, r.flush.StartNext, []int{0, aLogWrite}}} {
		c.hold()
		k := p.arrive(&heldKernel{isOpen: true}, p.hostWrites(all, 0))
		release := sync.OnceFunc(c.release)
		defer release()
		k.expect(t, c.requests...)
		k.waits(t, 0)
		release()
		k.allHave(t, all)
		p.good(0, all)
	}
}

// TestFastWriteBesideWorker: fast-path writes share the flush for which a worker waits.
func TestFastWriteBesideWorker(t *testing.T) {
	p, all, r, disk := flushable(t)
	k := p.arrive(new(heldKernel), p.hostWrites(all, 0, 4096))
	k.expect(t, 0, 1, aLogWrite)
	k.end(0)
	k.end(1)
	k.expect(t, 0, 1, aLogWrite)
	synced := make(chan error)
	go func() { synced <- r.sync() }()
	await.Within(t.Context(), time.Minute, func() bool { return r.flush.Waiting() > 0 })
	k.endAll()
	k.allHave(t, all)
	if err := <-synced; err != nil || disk.Begun() != 2 {
		t.Errorf("there were %d flushes: %v", disk.Begun(), err)
	}
}

// TestFastPathIsHeld: if a step of one volume has to wait all the same, the watchman lets other volumes go on.
func TestFastPathIsHeld(t *testing.T) {
	p, all, r, _ := flushable(t)
	second := &proved{host: p.host, s: p.s, spec: p.host.spec(0)}
	must(t, p.s, peer.Command{Kind: peer.Create, Spec: second.spec})
	other, its := readable(t, second)
	sums, frozen := r.sums.File.(*trackedFile), newChangeTracker() // A write of checksums waits for the lock of frozen.
	sums.tracker = new(atomic.Pointer[changeTracker])
	sums.tracker.Store(frozen)
	for _, lock := range []*sync.Mutex{&r.mu, &frozen.mu} {
		lock.Lock()
		list := append(p.hostWrites(all, 0), other.hostWrites(its, 0)...)
		k := p.arrive(&heldKernel{isWatched: true, isOpen: true}, list)
		k.has(t, 1, its)
		k.waits(t, 0)
		lock.Unlock()
		k.has(t, 0, all)
	}
}

// TestFastWriteHangs: while a write waits for its flush, a fence calls its pool busy (invariant 8).
func TestFastWriteHangs(t *testing.T) {
	p, all, _, _ := flushable(t)
	p.s = p.open(10)
	k := p.arrive(new(heldKernel), p.hostWrites(all, 0))
	k.expect(t, 0, aLogWrite)
	k.end(0)
	k.end(1)
	k.expect(t, 0, aLogWrite, aFlush)
	if _, waits := p.s.(*Session).Stalled(); !waits || !p.open(11).FenceReport().Pools[0].Busy {
		t.Error("nothing waits for the disk, or the pool is not busy")
	}
	k.endAll()
	k.fails(t, 0, peer.ErrEpoch)
}

// TestFastWriteToMemory: a write that is answered without a flush makes the replica volatile, and a move that begins
// while it is under way hears of it.
func TestFastWriteToMemory(t *testing.T) {
	p, all, r, _ := flushable(t)
	noErr(t, r.sums.RemoveLog())
	list := p.hostWrites(all, 0)
	list[0].Volatile = true
	k := p.arrive(new(heldKernel), list)
	k.expect(t, 0)
	r.tracker.Store(newChangeTracker())
	k.end(0)
	k.allHave(t, all)
	if !r.volatile || r.volatileInFlight != 0 || r.tracker.Load().take(fileData) == nil {
		t.Error("the write was not noted")
	}
}

// TestFastWriteOnDevice: in a pool on a block device the bytes go to the place of their file.
func TestFastWriteOnDevice(t *testing.T) {
	p, all := readable(t, newProvedOnDevice(t))
	k := p.arrive(&heldKernel{isOpen: true}, p.hostWrites(all, 4096, 256<<10))
	k.allHave(t, all)
	k.expect(t, 0, 1, aLogWrite)
	p.again()
	p.good(0, all)
}

package replica

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// steps records, in the order in which it happens, what files are asked to do and which calls are answered.
type steps struct {
	mu  sync.Mutex
	all []string
}

func (l *steps) add(format string, a ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, fmt.Sprintf(format, a...))
}

// stepFile records what it is asked to do, and fails writes at the offsets in fails.
type stepFile struct {
	vfs.File
	name  string
	to    *steps
	fails map[int64]error
	// logStart is where the checksum log begins, or 0. Its writes do not count, because they join a batch only if
	// the disk is fast.
	logStart int64
}

func (f *stepFile) SupportsBatch() bool { return true }

func (f *stepFile) DoBatch(q *vfs.AIOQueues, list []vfs.IO) {
	isLog := func(io vfs.IO) bool { return f.logStart > 0 && io.Off >= f.logStart }
	f.to.add("%s many %d", f.name, len(slices.DeleteFunc(slices.Clone(list), isLog)))

	f.File.(vfs.BatchFile).DoBatch(q, list)
	for i := range list {
		f.to.add("%s write %d", f.name, list[i].Off)
		if err := f.fails[list[i].Off]; err != nil {
			list[i].Err = err
		}
	}
}

func (f *stepFile) WriteAt(b []byte, off int64) error {
	err := f.File.WriteAt(b, off)
	f.to.add("%s write %d", f.name, off)
	return err
}

func (f *stepFile) Flush() error {
	f.to.add("%s flush", f.name)
	defer f.to.add("%s flushed", f.name)
	return f.File.Flush()
}

// batchHost returns a node with one pool, which has a new replica.
func batchHost(t *testing.T) (*host, peer.Session, *pool, *replica) {
	t.Helper()
	h := newHost(t, 1)
	s := h.open(1)
	spec := h.spec(0)
	must(t, s, peer.Command{Kind: peer.Create, Spec: spec})
	p := h.node.pools[0]
	return h, s, p, p.find(spec.Volume)
}

// TestBatch: writes that arrive together go to the disk together, and share one flush. Each of them is written after
// its write-intent bit is durable, and answered after a flush that began when its bytes had been written. If one write
// fails, the others succeed.
func TestBatch(t *testing.T) {
	_, s, p, r := batchHost(t)
	spec := r.spec
	must(t, s, write(spec.Volume, 0, filled(4096, 1), 5)) // this marks region 0
	if !r.batched.Load() {
		t.Skip("no direct I/O on this file system")
	}
	var l steps
	data, mapf := r.data, r.bitmapFile
	r.data = &stepFile{File: data, name: "data", to: &l, logStart: spec.Size,
		fails: map[int64]error{8192: syscall.ENOSPC}}
	r.bitmapFile = &stepFile{File: mapf, name: "map", to: &l}
	plain, marked := []int64{4096, 8192, 65536}, []int64{3 << 20, 3<<20 + 4096, 7 << 20}
	var ends sync.WaitGroup
	errs := map[int64]error{}
	r.batches.hold()
	for i, off := range slices.Concat(plain, marked) {
		c := write(spec.Volume, off, filled(4096, byte(10+i)), 5)
		if i >= len(plain) {
			c.Seq = 6
		}
		ends.Add(1)
		s.Submit(&peer.Call{Command: c, Done: func(c *peer.Call) {
			l.mu.Lock()
			errs[c.Off] = c.Err
			l.mu.Unlock()
			l.add("answer %d", c.Off)
			ends.Done()
		}})
	}
	r.batches.release(p, r)
	ends.Wait()
	r.data, r.bitmapFile = data, mapf
	at := func(what string, from int) int {
		i := slices.Index(l.all[max(from, 0):], what)
		if i < 0 || from < 0 {
			return -1
		}
		return i + from
	}
	count := func(what string) (n int) {
		for _, x := range l.all {
			if x == what {
				n++
			}
		}
		return n
	}
	for i, off := range slices.Concat(plain, marked) {
		wrote := at(fmt.Sprint("data write ", off), 0)
		if off == 8192 {
			if !errors.Is(errs[off], peer.ErrNoSpace) {
				t.Errorf("%d: %v", off, errs[off])
			}
			continue
		}
		flushed := at("data flushed", at("data flush", wrote))
		if answer := at(fmt.Sprint("answer ", off), 0); errs[off] != nil || wrote < 0 || flushed < 0 ||
			answer < flushed {
			t.Errorf("%d: written at step %d, durable at %d, answered at %d: %v", off, wrote, flushed, answer,
				errs[off])
		}
		if mark := at("map flushed", 0); i >= len(plain) && (mark < 0 || mark > wrote) {
			t.Errorf("%d: its mark is durable at step %d, and it was written at %d", off, mark, wrote)
		}
		b := make([]byte, 4096)
		must(t, s, peer.Command{Kind: peer.Read, Volume: spec.Volume, Off: off, Len: 4096, Data: b})
		if !bytes.Equal(b, filled(4096, byte(10+i))) {
			t.Errorf("%d reads as %d", off, b[0])
		}
	}
	if count("data many 6") != 1 || count("data flush") != 1 || count("map flush") != 1 {
		t.Errorf("not shared:\n%s", strings.Join(l.all, "\n"))
	}
	must(t, s, write(spec.Volume, 8192, filled(4096, 9), 5)) // nothing is left of the failure
}

// TestLongBatches: long writes share a batch and its flush, however many bytes they have, and their checksums are
// right. A short write that comes after them does not wait for them.
func TestLongBatches(t *testing.T) {
	_, s, p, r := batchHost(t)
	spec := r.spec
	r.batched.Store(true) // so that writes go into batches on any file system
	const writes = 40
	want := filled(writes*maxBatched+4096, 1)
	must(t, s, write(spec.Volume, 0, want, 5)) // this marks the regions
	rand.NewChaCha8([32]byte{}).Read(want)
	var l steps
	data := r.data
	r.data = &stepFile{File: data, name: "data", to: &l, logStart: spec.Size}
	r.batches.hold()
	var long []chan error
	for off := int64(0); off < writes*maxBatched; off += maxBatched {
		long = append(long, begin(s, write(spec.Volume, off, want[off:][:maxBatched], 5)))
	}
	short := begin(s, write(spec.Volume, writes*maxBatched, want[writes*maxBatched:], 5))
	r.batches.releaseLane(p, r, &r.batches.short)
	if err := <-short; err != nil {
		t.Error(err)
	}
	r.batches.releaseLane(p, r, &r.batches.long)
	for _, end := range long {
		if err := <-end; err != nil {
			t.Error(err)
		}
	}
	r.data = data
	got := slices.DeleteFunc(l.all, func(step string) bool { return strings.HasPrefix(step, "data write") })
	var steps []string
	for _, n := range []int{1, writes} {
		steps = append(steps, fmt.Sprint("data many ", n), "data flush", "data flushed")
	}
	if !slices.Equal(got, steps) {
		t.Errorf("the steps are %q instead of %q", got, steps)
	}
	b := make([]byte, len(want))
	must(t, s, peer.Command{Kind: peer.Read, Volume: spec.Volume, Len: int64(len(b)), Data: b})
	if !bytes.Equal(b, want) {
		t.Error("the replica reads as something else")
	}
}

func filled(n int, v byte) []byte { return bytes.Repeat([]byte{v}, n) }

// TestBatchAfterTheEnd: a write waits for a batch when its session ends. It is never written, and the next leader has
// to wait until it was answered.
func TestBatchAfterTheEnd(t *testing.T) {
	h, s, p, r := batchHost(t)
	spec := r.spec
	r.batched.Store(true) // so that writes wait on any file system
	r.batches.hold()
	ends := make(chan error, 3)
	for i := range int64(3) {
		s.Submit(&peer.Call{Command: write(spec.Volume, 4096*i, filled(4096, 7), 1), Done: func(c *peer.Call) {
			ends <- c.Err
		}})
	}
	next := h.open(2)
	if f := next.FenceReport(); !f.Pools[0].Busy {
		t.Fatalf("%+v", f)
	}
	r.batches.release(p, r)
	for range 3 {
		if err := <-ends; !errors.Is(err, peer.ErrEpoch) {
			t.Error(err)
		}
	}
	if f, err := next.Poll(t.Context()); err != nil || f.Pools[0].Busy || f.Pools[0].Replicas[0].Active != 0 {
		t.Fatalf("%+v %v", f, err)
	}
	b := make([]byte, 12288)
	must(t, next, peer.Command{Kind: peer.Read, Volume: spec.Volume, Len: 12288, Data: b})
	if !bytes.Equal(b, make([]byte, 12288)) {
		t.Error("written after the end of its epoch")
	}
}

// TestNoQueues: if the kernel has no queues for asynchronous I/O left, each write is carried out by a worker of its
// own.
func TestNoQueues(t *testing.T) {
	_, s, p, r := batchHost(t)
	spec := r.spec
	r.batches.hold()
	p.aioQueues.IsExhausted.Store(true)
	must(t, s, write(spec.Volume, 0, filled(4096, 1), 1)) // it does not wait for a batch
	r.batches.release(p, r)
}

// gatedFile is a file whose reads and writes wait until the channel gate is closed.
type gatedFile struct {
	vfs.File
	began atomic.Int32
	gate  chan struct{}
}

func (f *gatedFile) ReadAt(b []byte, off int64) error {
	f.began.Add(1)
	<-f.gate
	return f.File.ReadAt(b, off)
}

func (f *gatedFile) WriteAt(b []byte, off int64) error {
	f.began.Add(1)
	<-f.gate
	return f.File.WriteAt(b, off)
}

// TestBatchBesideWriter: all workers are busy, and as many commands wait, when a batch begins. Then somebody waits to
// lock the replica exclusively. The batch holds the replica already. So it must not wait for a worker that itself waits
// for the replica.
func TestBatchBesideWriter(t *testing.T) {
	_, s, p, r := batchHost(t)
	spec := r.spec
	must(t, s, write(spec.Volume, 0, filled(4096, 1), 5)) // this marks region 0
	r.batched.Store(true)
	r.batches.hold()
	f := &gatedFile{File: r.data, gate: make(chan struct{})}
	r.data = f
	ends := make(chan error, 3*maxWorkers)
	sent := 0
	send := func(c peer.Command) {
		sent++
		s.Submit(&peer.Call{Command: c, Done: func(c *peer.Call) { ends <- c.Err }})
	}
	read := func() {
		send(peer.Command{Kind: peer.Read, Volume: spec.Volume, Len: 4096, Data: make([]byte, 4096)})
	}
	for range maxWorkers - 1 {
		read()
	}
	for f.began.Load() < maxWorkers-1 {
		runtime.Gosched()
	}
	send(write(spec.Volume, 4096, filled(4096, 2), 5))
	send(write(spec.Volume, 3<<20, filled(4096, 3), 6))
	r.mu.Lock() // the runner stops at its first step
	r.batches.release(p, r)
	for range maxWorkers {
		read()
	}
	r.mu.Unlock()
	for f.began.Load() < maxWorkers {
		runtime.Gosched()
	}
	had := make(chan struct{})
	go func() { // like somebody who opens the replica again, or makes it larger
		defer close(had)
		r.use.Lock()
		r.data = f.File
		r.use.Unlock()
	}()
	for r.use.TryRLock() {
		r.use.RUnlock()
		runtime.Gosched()
	}
	close(f.gate)
	late := time.After(20 * time.Second)
	for range sent {
		select {
		case err := <-ends:
			if err != nil {
				t.Error(err)
			}
		case <-late:
			t.Fatal("commands wait for each other")
		}
	}
	<-had
}

// hold makes the writes of a replica wait that go into batches. release lets them go on, in as few batches as possible.
func (b *batcher) hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.short.runners += batchRunners
	b.long.runners += batchRunners
	b.copies.runners += batchRunners
}

func (b *batcher) release(p *pool, r *replica) {
	b.releaseLane(p, r, &b.short)
	b.releaseLane(p, r, &b.long)
	b.releaseLane(p, r, &b.copies)
}

func (b *batcher) releaseLane(p *pool, r *replica, l *batchLane) {
	b.mu.Lock()
	l.runners -= batchRunners
	start := len(l.waiting) > 0 && l.runners < batchRunners
	if start {
		l.runners++
	}
	b.mu.Unlock()
	if start {
		p.work.run(job{p: p, r: r, lane: l})
	}
}

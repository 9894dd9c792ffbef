package replica

import (
	"errors"
	"sync"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// fastCommand is a read or write on the fast path: a short one that an I/O loop executes without a worker goroutine.
// Between its methods begin and release it holds the same locks, and is counted in the same counters, as in a worker.
// But it never waits for a lock that may be held for long. If it needs more than one request to the disk, it falls back
// to a worker, which starts it over (DESIGN.md, "The fast path").
type fastCommand struct {
	job     job
	loop    vfs.Loop
	limiter *inflightLimiter
	step    func() // the method start; it is stored, like Done of the request, to avoid an allocation
	request ioloop.Request
	counted diskqueue.Request
	err     error // the response

	begun     bool                           // Session.beginCommand has succeeded
	holdsUse  bool                           // it holds the use lock of job.r, shared
	at        vfs.Location                   // where the bytes are
	sums      [maxFastRead / sumBlock]uint32 // the checksums that a read expects, or those of a write
	flushWait groupcommit.AsyncWaiter        // its place among the writes that wait for a flush
	writeSums checksum.WriteSums
	fastRead
}

// maxFastRead is the longest read for a host that takes the fast path, in bytes. The loop only verifies its checksums,
// which takes some tens of microseconds. All other commands on the fast path have at most ioloop.MaxSmall bytes.
const maxFastRead = 256 << 10

var fastCommandPool sync.Pool

// fastRoute says what completes a fast-path command: a worker, the read cache, or an asynchronous kernel request.
type fastRoute uint8

const (
	byWorker  fastRoute = iota // it falls back to a worker
	fromCache                  // it has its bytes
	byKernel                   // its request is ready
)

// loop returns the I/O loop that runs the fast path for the job's replica, or nil if there is none.
func (j job) loop() vfs.Loop {
	if j.r == nil {
		return nil
	}
	return j.s.node.cfg.loopFor(j.r.loopKey)
}

// tryFastPath gives a command to an I/O loop. It returns false if the command does not qualify for the fast path; a
// worker then has to execute it.
func (j job) tryFastPath() bool {
	c, r, loop := j.c, j.r, j.loop()
	if loop == nil || c.Len > maxFastRead || (c.Off|c.Len)%sumBlock != 0 || r.noFastPath.Load() {
		return false
	}
	var g *inflightLimiter
	switch isLong := c.Len > ioloop.MaxSmall; {
	case isLong && c.Kind == peer.Read && c.Cacheable:
		g = &j.p.fastLongReads
	case isLong:
		return false
	case c.Kind == peer.Read && c.Cacheable, c.Kind == peer.ReadSnapshot:
		g = &j.p.fastReads
	case c.Kind == peer.Write && !c.Repair && !c.KeepReserve && !c.Background && r.isOldSaved(c) &&
		j.p.takeHeadroom(c.Len) && !j.p.stopped.has(c.Volume) &&
		(c.Volatile || !j.p.window.IsSlow()): // On a slow disk, a write that needs a flush waits for others.
		g = &j.p.fastWrites
	default:
		return false
	}
	k, ok := fastCommandPool.Get().(*fastCommand)
	if !ok {
		k = new(fastCommand)
		k.step, k.request.Done = k.start, k.onKernelDone
		k.flushWait = groupcommit.AsyncWaiter{Lead: k.leadFlush, Done: k.afterFlush}
	}
	k.job, k.loop, k.limiter = j, loop, g
	g.enter(k)
	return true
}

// start runs on the I/O loop. It submits the command to the kernel, answers it from the read cache, or passes it to a
// worker.
func (k *fastCommand) start() {
	switch k.begin() {
	case byKernel:
		k.submit()
	case fromCache:
		k.limiter.exit()
		k.respond()
	case byWorker:
		k.limiter.exit()
		k.fallBackToWorker()
	}
}

func (k *fastCommand) submit() {
	if k.writes() {
		k.recordAhead()
		k.counted = k.job.p.queue.Begin(diskqueue.Write, 1)
		k.at.File.StartWrite(k.loop, &k.request, k.job.c.Data, k.at.Off)
	} else {
		k.counted = k.job.p.queue.Begin(diskqueue.Read, 1)
		k.at.File.StartRead(k.loop, &k.request, k.job.c.Data, k.at.Off)
	}
}

func (k *fastCommand) writes() bool { return k.job.c.Kind == peer.Write }

// begin checks that the session is live, the replica usable and the range valid, and prepares the kernel request. The
// caller must call release afterwards, whatever the result.
func (k *fastCommand) begin() fastRoute {
	s, c, r := k.job.s, k.job.c, k.job.r
	if k.begun = s.beginCommand(c) == nil; !k.begun {
		return byWorker
	}
	if k.holdsUse = r.use.TryRLock(); !k.holdsUse || r.checkUsable(c, s) != nil || r.validate(c) != nil {
		return byWorker
	}
	if k.writes() {
		return k.beginWrite()
	}
	return k.beginRead()
}

// locate finds the file and the offset at which a replica stores the command's range. It reports whether a single
// direct I/O request can read or write the range.
func (k *fastCommand) locate(in *replica) (ok bool) {
	c := k.job.c
	k.at, ok = vfs.Locate(in.data, c.Off, c.Len)
	return ok && k.at.File.IsDirect(c.Data)
}

// peekChecksums gets the checksums of a read's range in a replica. It returns false if it would have to wait for them.
func (k *fastCommand) peekChecksums(in *replica) bool {
	c := k.job.c

	return k.wasCached(in.sums.Peek(c.Off/sumBlock, k.sums[:c.Len/sumBlock], k.job.s.node.leafCache()))
}

// wasCached reports whether a non-blocking access to checksums has succeeded. If the kernel has no such access, the
// replica stops using the fast path.
func (k *fastCommand) wasCached(err error) bool {
	if errors.Is(err, errors.ErrUnsupported) {
		k.job.r.noFastPath.Store(true)
	}

	return err == nil
}

// onKernelDone is called when the kernel has completed the command's read or write. It frees the command's place in the
// limiter, and continues with endRead or endWrite.
func (k *fastCommand) onKernelDone() {
	endCounted(k.counted, &k.request)
	k.limiter.exit()
	if k.writes() {
		k.endWrite()
	} else {
		k.endRead()
	}
}

// endCounted tells the queue of a disk that a request has completed, or withdraws it if the kernel has refused it.
func endCounted(counted diskqueue.Request, r *ioloop.Request) {
	if r.Result == ioloop.Refused {
		counted.Withdraw()
	} else {
		counted.End()
	}
}

// continueOffLoop runs a step that may block on a new goroutine. It does not use a worker, because that could deadlock:
// the command holds the use lock in shared mode, and all workers could be blocked behind a goroutine that waits to take
// that lock exclusively.
func (k *fastCommand) continueOffLoop(f func()) {
	k.loop.YieldThread()
	k.job.p.work.work.Go(f)
}

// release releases the locks and counters that begin has taken, and returns the job. k must not be used any more.
func (k *fastCommand) release() job {
	j := k.job
	k.at.Release()
	if k.from != nil && k.from != j.r {
		k.from.use.RUnlock()
	}
	if k.holdsUse {
		j.r.use.RUnlock()
	}
	if k.begun {
		j.s.finishCommand(j.c)
	}
	*k = fastCommand{step: k.step, request: ioloop.Request{Done: k.request.Done}, flushWait: k.flushWait}
	fastCommandPool.Put(k)
	return j
}

func (k *fastCommand) respond() {
	err := k.err
	k.release().end(err)
}

// fallBackToWorker gives the command to a worker. The command has changed nothing so far, and releases its locks before
// it waits for the worker.
func (k *fastCommand) fallBackToWorker() {
	loop := k.loop
	k.release().toWorker(loop)
}

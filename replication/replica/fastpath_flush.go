package replica

import (
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// leadFlush schedules the next flush of the data on the I/O loop of k, the first write that waits for it. The waiting
// writes hold the lock replica.use in shared mode, so the data file stays open.
func (k *fastCommand) leadFlush() {
	f := &k.job.r.fastFlush
	f.leader = k
	k.loop.Later(f.step)
}

// fastFlush is an asynchronous flush of a replica's data file, run by an I/O loop. It does the same bookkeeping of
// failures as flushData, but does not block. Its fields need no lock, because the replica's groupcommit.Group runs one
// flush at a time.
type fastFlush struct {
	r                   *replica
	step, notify, retry func() // they are stored, like Done of the request, to avoid allocations

	leader    *fastCommand
	covered   groupcommit.AsyncList
	file      vfs.AsyncFile
	before    volatileCounts
	logEnd    checksum.LogPosition // how far the checksum log has to be written before the flush
	logWrites int                  // for how many writes of the log it has waited
	mark      checksum.LogMark
	began     time.Time
	number    uint64 // from vfs.FlushTracker.Begin
	request   ioloop.Request
	counted   diskqueue.Request
}

func (f *fastFlush) init(r *replica) {
	f.r, f.step, f.request.Done = r, f.start, f.onKernelDone
	f.retry = f.awaitLog
	succeeded := func() { f.finish(nil) }
	f.notify = func() { f.leader.loop.Later(succeeded) }
}

// start begins a flush. It uses the kernel's asynchronous I/O if the data is an ordinary file on a single disk, and
// only fast-path writes wait for the flush. In all other cases a goroutine does a blocking flush.
func (f *fastFlush) start() {
	f.file, _ = vfs.Unwrap(f.r.data).(vfs.AsyncFile)
	isAsync := f.file != nil && len(f.disks()) == 1
	if isAsync {
		f.covered, isAsync = f.r.flush.TakeAsync()
	}
	if !isAsync {
		g := &f.r.flush
		f.leader.continueOffLoop(func() { _ = g.Lead() }) // All waiters get its error.
		return
	}
	var err error
	if f.before, err = f.r.beforeFlush(); err != nil {
		f.respond(err)
		return
	}

	f.logEnd, f.logWrites = f.r.sums.LogEnd(), 0
	f.awaitLog()
}

// awaitLog starts the flush when the checksum log has the records of its writes. A write of the log that is under way
// may lack some, so it may take two. What two have not done is left to a goroutine.
func (f *fastFlush) awaitLog() {
	switch {
	case f.r.sums.IsLogWritten(f.logEnd):
		f.startFlush()
	case f.logWrites < 2:
		f.logWrites++
		f.r.fastLog.request(f.leader.loop, f.retry)
	default:
		f.flushOffLoop()
	}
}

func (f *fastFlush) flushOffLoop() {
	f.leader.continueOffLoop(func() { f.respond(f.r.flushData()) })
}

func (f *fastFlush) startFlush() {
	f.mark = f.r.sums.MarkLog()
	f.number, f.counted = f.disks()[0].Begin(), f.leader.job.p.queue.Begin(diskqueue.Write, 1)
	f.began = time.Now()
	f.file.StartFlush(f.leader.loop, &f.request)
}

func (f *fastFlush) disks() vfs.DiskSet {
	on, _ := f.file.Disks()
	return on
}

// onKernelDone is called when the kernel has completed the flush. If the kernel has refused it, a goroutine flushes
// instead. A successful flush may still wait for concurrent flushes of the disk (vfs.FlushTracker).
func (f *fastFlush) onKernelDone() {
	endCounted(f.counted, &f.request)
	disk, result := f.disks()[0], f.request.Result
	if result != ioloop.Refused {
		f.file.Window().NoteFlush(time.Since(f.began))
	}
	var err error
	if result != 0 && result != ioloop.Refused {
		err = syscall.Errno(-result)
	}
	switch last, waits := disk.End(f.number, err); {
	case result == ioloop.Refused:
		f.flushOffLoop()
	case waits:
		disk.After(last, f.notify)
	default:
		f.finish(err)
	}
}

// finish completes a flush. It is called at once if the flush has failed, and otherwise when all concurrent flushes of
// the disk have ended.
func (f *fastFlush) finish(err error) {
	on, since := f.file.Disks()
	f.respond(f.r.afterFlush(f.before, f.mark, on.FlushOutcome(since, err)))
}

// respond lets the next flush begin, and answers the writes of this one.
func (f *fastFlush) respond(err error) {
	covered := f.covered
	f.covered = groupcommit.AsyncList{}
	f.r.flush.StartNext()
	covered.Respond(err)
}

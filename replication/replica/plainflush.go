package replica

import (
	"syscall"

	"github.com/pmsapp/pmsapp/internal/aio"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
)

// riders is a list of plain writes that wait for one flush. They hold the lock use, so their file stays open.
type riders struct{ first, last *plain }

func (l *riders) add(k *plain) {
	if l.first == nil {
		l.first = k
	} else {
		l.last.next = k
	}
	l.last = k
}

func (l *riders) take() (all riders) {
	all, *l = *l, riders{}
	return all
}

// beginFlush lets a loop begin the next flush of the group.
func (l riders) beginFlush() { l.first.loop.Later(l.first.job.r.plainFlush.step) }

func (l riders) answer(err error) {
	for k := l.first; k != nil; {
		next := k.next
		k.flushed(err)
		k = next
	}
}

// plainFlush is a flush of a replica's data by a loop. It takes the same steps as flushData and the flush of an osFile,
// but waits for none of them. Its fields need no lock, because the replica's group has one flush at a time.
type plainFlush struct {
	r          *replica
	step, tell func() // they are stored, like Done of the request, to avoid allocations

	covered riders
	file    *osFile
	before  volatileCounts
	number  uint64 // of flushes.begin
	request ioloop.Request
	counted diskqueue.Request
}

func (f *plainFlush) init(r *replica) {
	f.r, f.step, f.request.Done = r, f.start, f.ended
	succeeded := func() { f.judge(nil) }
	f.tell = func() { f.covered.first.loop.Later(succeeded) }
}

// start begins a flush. The kernel's asynchronous I/O can do it for a file on a single disk. A goroutine does it in all
// other cases, and if workers wait for it, too.
func (f *plainFlush) start() {
	g := &f.r.flush
	f.file, _ = unwatched(f.r.data).(*osFile)
	g.mu.Lock()
	first, isByKernel := g.riders.first, f.file != nil && len(f.file.on) == 1 && len(g.waiting) == 0
	if isByKernel {
		f.covered = g.riders.take()
	}
	g.mu.Unlock()
	if !isByKernel {
		first.aside(func() { _ = g.lead() }) // All who wait get its error.
		return
	}
	var err error
	if f.before, err = f.r.beforeFlush(); err != nil {
		f.answer(err)
		return
	}
	f.number, f.counted = f.file.on[0].begin(), f.file.queue.Begin(diskqueue.Write, 1)
	f.request.Request = aio.Flush(0, f.file.f.Fd())
	first.loop.Submit(&f.request)
}

// ended is the step that follows the kernel's answer.
func (f *plainFlush) ended() {
	endCounted(f.counted, &f.request)
	disk, result := f.file.on[0], f.request.Result
	var err error
	if result != 0 && result != ioloop.Refused {
		err = syscall.Errno(-result)
	}
	switch last, waits := disk.end(f.number, err); {
	case result == ioloop.Refused:
		f.covered.first.aside(func() { f.answer(f.r.flushData()) })
	case waits:
		disk.after(last, f.tell)
	default:
		f.judge(err)
	}
}

// judge ends a flush that has failed, or beside which no other flush of the disk is under way any more.
func (f *plainFlush) judge(err error) {
	f.answer(f.r.afterFlush(f.before, f.file.on.judge(f.file.since, err)))
}

// answer lets the next flush begin, and answers the writes of this one.
func (f *plainFlush) answer(err error) {
	covered := f.covered.take()
	f.r.flush.pass()
	covered.answer(err)
}

package replica

import (
	"sync"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// fastLog writes a replica's checksum log on an I/O loop, one block at a time. It only saves time: whatever it leaves
// undone, a blocking flush does. It holds the use lock in shared mode during a write.
type fastLog struct {
	r    *replica
	step func() // the method start; it is stored, like Done of the request, to avoid an allocation

	mu     sync.Mutex // guards the next two fields
	isBusy bool       // a write is queued or under way, and owns the fields below
	then   func()     // is called when that has ended; it may be nil

	loop    vfs.Loop
	io      vfs.IO
	at      vfs.Location
	kernel  ioloop.Request
	counted diskqueue.Request
}

func (w *fastLog) init(r *replica) { w.r, w.step, w.kernel.Done = r, w.start, w.onKernelDone }

// request has the log written, unless a write is queued or under way. The function then is called when either has
// ended. Only one caller at a time may pass one.
func (w *fastLog) request(loop vfs.Loop, then func()) {
	w.mu.Lock()
	wasBusy := w.isBusy
	w.isBusy = true
	if then != nil {
		w.then = then
	}
	w.mu.Unlock()

	if !wasBusy {
		w.loop = loop
		loop.Later(w.step) // The steps before it add their records.
	}
}

func (w *fastLog) start() {
	if !w.r.use.TryRLock() {
		w.finish()
		return
	}

	if !w.begin() {
		w.r.use.RUnlock()
		w.finish()

		return
	}

	w.at.Touch()
	w.counted = w.r.snapshots.maintainer.pool.queue.Begin(diskqueue.Write, 1)
	w.at.File.StartWrite(w.loop, &w.kernel, w.io.Data, w.at.Off)
}

// begin prepares a write, and returns false if there is none for the loop.
func (w *fastLog) begin() (ok bool) {
	r := w.r
	if r.sums == nil || r.isMoving() {
		return false
	}

	ios := r.sums.BeginLogWrite()
	if len(ios) == 0 {
		return false
	}

	if len(ios) == 1 {
		w.io = ios[0]
		w.at, ok = vfs.Locate(r.data, w.io.Off, int64(len(w.io.Data)))
	}
	if !ok {
		r.sums.EndLogWrite(false)
	}

	return ok
}

func (w *fastLog) onKernelDone() {
	r, n := w.r, int64(len(w.io.Data))

	endCounted(w.counted, &w.kernel)
	w.at.Touch()
	w.at.Release()

	r.tracker.Load().wrote(fileData, w.io.Off, n) // A move may have begun meanwhile.
	r.sums.EndLogWrite(w.kernel.Result == n)
	r.use.RUnlock()

	w.finish()
}

func (w *fastLog) finish() {
	w.mu.Lock()
	then := w.then
	w.isBusy, w.then = false, nil
	w.mu.Unlock()

	if then != nil {
		then()
	}
}

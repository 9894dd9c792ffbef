package replica

import (
	"os"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/aio"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// beginWrite begins a write before which nothing has to be made durable: its bytes are the replica's own, snapshots
// have the old ones (invariant 23), and its marks are on the disk (invariant 12). Writes to a replica that moves are
// left to workers, because the move may slow them down.
func (k *plain) beginWrite() way {
	c, r := k.job.c, k.job.r
	if r.own != nil && !r.own.holds(c.Off, c.Len) || r.watch.Load() != nil || !k.locate(r) {
		return byWorker
	}
	first, last := r.regions(c)
	r.mu.Lock()
	isReady := r.marks.isKept(first, last, c.Seq) && r.hasOld(c) // Cuts begin under the same lock.
	if isReady {
		r.begin(c)
	}
	r.mu.Unlock()
	if !isReady {
		return byWorker
	}
	if logs := r.cuts.logs.Load(); logs != nil {
		logs.Ahead(undo.Range{Off: c.Off, Len: c.Len}) // It has to see all writes, to recognise streams.
	}
	r.cache.writing(r.number, c.Off, c.Len)
	k.at.place.Touch()
	k.request.Request = aio.Write(0, k.at.f.f.Fd(), c.Data, k.at.off)
	return byKernel
}

// endWrite goes on when the kernel has ended a write.
func (k *plain) endWrite() {
	c, r := k.job.c, k.job.r
	if k.request.Result == c.Len && k.peek(r) {
		k.wrote(nil)
		return
	}
	// The write may have to be repeated, or its checksums have to be read from the disk.
	k.aside(func() { k.wrote(k.complete()) })
}

// complete returns the outcome of the kernel's write. It repeats one that was refused, or done only in part.
func (k *plain) complete() error {
	c, data, result := k.job.c, k.job.r.data, k.request.Result
	switch {
	case result == c.Len:
		return nil
	case result >= 0 || result == ioloop.Refused:
		return data.writeAt(c.Data, c.Off)
	}
	err := &os.PathError{Op: "write", Path: k.at.f.f.Name(), Err: syscall.Errno(-result)}
	if _, isOnDevice := unwatched(data).(poolFile); isOnDevice {
		return ofDevice(err)
	}
	return err
}

// wrote takes the steps between the bytes of a write and its flush.
func (k *plain) wrote(err error) {
	c, r := k.job.c, k.job.r
	k.at.place.Touch()
	k.at.release()
	k.at = spot{}
	r.watch.Load().wrote(fileData, c.Off, c.Len) // A move may have begun meanwhile.
	if err = r.wroteBlocks(c, err); err != nil || c.Volatile {
		k.answerWrite(err)
	} else {
		r.flush.ride(k)
	}
}

// flushed answers a write with the outcome of its flush.
func (k *plain) flushed(err error) {
	if err != nil {
		err = brokenError(err)
	} else {
		k.job.r.prover.durable()
	}
	k.answerWrite(err)
}

func (k *plain) answerWrite(err error) {
	r := k.job.r
	r.mu.Lock()
	r.finish(k.job.c)
	r.mu.Unlock()
	k.err = err
	k.answer()
}

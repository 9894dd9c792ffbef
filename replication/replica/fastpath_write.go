package replica

import (
	"syscall"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// beginWrite begins a write on the fast path. That is only possible if it has no prerequisites. Writes to a replica
// that is moving to another pool are left to batches, because the move may throttle them, and they may have to wait for
// its change map.
func (k *fastCommand) beginWrite() fastRoute {
	c, r := k.job.c, k.job.r
	if r.isMoving() || !k.locate(r) {
		return byWorker
	}
	r.mu.Lock()
	isReady := r.prerequisitesOf(c) == prerequisites{}
	if isReady {
		r.beginWrite(c)
	}
	isWindowDue := r.ahead.streams.EndBatch()
	r.mu.Unlock()
	if !isReady {
		return byWorker
	}
	if isWindowDue {
		r.startAhead(k.job)
	}
	r.cache.BeginWrite(r.number, c.Off, c.Len)
	k.at.Touch()
	return byKernel
}

// recordAhead has the checksum log written beside the data, so that the flush need not wait for it. Writes that arrive
// together share that.
func (k *fastCommand) recordAhead() {
	c, r := k.job.c, k.job.r

	k.recorded = r.sums.RecordAhead(c.Off/sumBlock, c.Data)
	if k.recorded != (checksum.RecordedAhead{}) {
		r.fastLog.request(k.loop, nil)
	}
}

// isMoving reports whether writes to the replica's files have to be tracked for a move to another pool.
func (r *replica) isMoving() bool { return r.tracker.Load() != nil || r.changeMap.Load().isInUse() }

// endWrite is called when the kernel has completed a write. It continues on the I/O loop if the write has succeeded and
// its checksums are in the page cache, and otherwise on a goroutine.
func (k *fastCommand) endWrite() {
	c, r := k.job.c, k.job.r
	if k.request.Result == c.Len && k.peekChecksums(r) {
		k.afterWrite(nil)
		return
	}
	// The write may have to be repeated, or its checksums have to be read from the disk.
	k.continueOffLoop(func() { k.afterWrite(k.writeOutcome()) })
}

// writeOutcome returns the outcome of the kernel's write. It repeats one that was refused, or done only in part. It
// also repeats one that found no space, because a file system may have some after all (retryFalseFull).
func (k *fastCommand) writeOutcome() error {
	c, data, result := k.job.c, k.job.r.data, k.request.Result
	switch {
	case result == c.Len:
		return nil
	case result >= 0 || result == ioloop.Refused || result == -int64(syscall.ENOSPC):
		return data.WriteAt(c.Data, c.Off)
	}
	return k.at.Failure("write", result)
}

// afterWrite runs when the data was written, or has failed with err. It updates the checksums, and queues the write for
// the next flush. A write that has failed, or needs no flush (peer.Command.Volatile), is answered at once.
func (k *fastCommand) afterWrite(err error) {
	c, r := k.job.c, k.job.r
	k.at.Touch()
	k.at.Release()
	k.at = vfs.Location{}
	r.tracker.Load().wrote(fileData, c.Off, c.Len) // A move may have begun meanwhile.
	if err = r.wroteBlocks(c, k.recorded, err); err != nil && r.sums.HasLog() {
		_ = r.sync() // The log must not keep the former checksums. A failed write is not on the I/O loop.
	}
	if err != nil || c.Volatile {
		k.respondWrite(err)
	} else {
		r.flush.JoinAsync(&k.flushWait)
	}
}

// afterFlush answers a write with the outcome of its flush.
func (k *fastCommand) afterFlush(err error) {
	if err != nil {
		err = brokenError(err)
	} else {
		k.job.r.prober.noteDurable()
	}
	k.respondWrite(err)
}

func (k *fastCommand) respondWrite(err error) {
	r := k.job.r
	r.mu.Lock()
	r.endWrite(k.job.c)
	r.mu.Unlock()
	k.err = err
	k.respond()
}

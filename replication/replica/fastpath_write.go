package replica

import (
	"syscall"

	"github.com/pmsapp/pmsapp/internal/ioloop"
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

	k.writeSums = r.sums.Sum(c.Off/sumBlock, c.Data, k.sums[:])
	if r.sums.RecordAhead(&k.writeSums) {
		r.fastLog.request(k.loop, nil)
	}
}

// isMoving reports whether writes to the replica's files have to be tracked for a move to another pool.
func (r *replica) isMoving() bool { return r.tracker.Load() != nil || r.changeMap.Load().isInUse() }

// endWrite is called when the kernel has completed a write. It continues on the I/O loop if the write has succeeded and
// its checksums are in the page cache, and otherwise on a goroutine.
func (k *fastCommand) endWrite() {
	c, r := k.job.c, k.job.r
	if k.request.Result != c.Len { // The write may have to be repeated.
		k.continueOffLoop(func() {
			err := k.writeOutcome()
			k.leaveData()
			k.afterChecksums(r.putChecksums(c, &k.writeSums, err))
		})

		return
	}

	k.leaveData()
	if k.wasCached(r.sums.TryPutSums(&k.writeSums)) {
		k.afterChecksums(nil)
		return
	}

	k.continueOffLoop(func() { k.afterChecksums(r.putChecksums(c, &k.writeSums, nil)) })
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

// leaveData is called when the write no longer changes the data, whether it has succeeded or not.
func (k *fastCommand) leaveData() {
	c, r := k.job.c, k.job.r

	k.at.Touch()
	k.at.Release()
	k.at = vfs.Location{}

	r.tracker.Load().wrote(fileData, c.Off, c.Len) // A move may have begun meanwhile.
	r.cache.EndWrite(r.number, c.Off, c.Len)
}

// afterChecksums queues the write for the next flush, once its checksums are updated. A write that has failed with err,
// or needs no flush (peer.Command.Volatile), is answered at once.
func (k *fastCommand) afterChecksums(err error) {
	c, r := k.job.c, k.job.r
	if err != nil && r.sums.HasLog() {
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

package replica

import (
	"syscall"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/readcache"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// fastRead is the part of a fast-path command that only reads have.
type fastRead struct {
	from *replica // the replica whose data file is read; if that is not job.r, its use lock is held, too

	// logs is set if the read is for a snapshot point. The fast path serves such a read from the replica's current
	// data, provided that the range has not changed since the point.
	logs  *undo.Logs
	point ids.ID
	stamp uint64 // of logs.Unchanged

	number uint64 // under which the bytes are cached; 0: they are not
	ticket readcache.Ticket
}

// beginRead finds out which replica's data file has the bytes of a read, gets their checksums, and prepares the kernel
// request.
func (k *fastCommand) beginRead() fastRoute {
	c, r := k.job.c, k.job.r
	switch {
	case c.Kind == peer.ReadSnapshot:
		k.from, k.point = r, c.Point.ID
		if !k.isUnchanged() {
			return byWorker
		}
	case r.allocation == nil || r.allocation.holdsRange(c.Off, c.Len):
		k.from, k.number = r, r.number
	default:
		if way := k.beginSource(); way != byKernel {
			return way
		}
	}
	if !k.locate(k.from) || !k.peekChecksums(k.from) {
		return byWorker
	}
	r.cache.BeginRead(k.number, c.Off, c.Len, &k.ticket)
	return byKernel
}

// beginSource is the part of beginRead for a read of a clone whose whole range is unallocated, and so comes from the
// source.
func (k *fastCommand) beginSource() fastRoute {
	c, r := k.job.c, k.job.r
	if to, mine := r.allocation.runEnd(c.Off, c.Off+c.Len); mine || to != c.Off+c.Len || to > r.spec.Source.Size {
		return byWorker
	}
	from, number := r.allocation.lastSource()
	if r.cache.Get(number, c.Data, c.Off) {
		return fromCache
	}
	if from == nil || from == r || !from.use.TryRLock() {
		return byWorker
	}
	k.from, k.number, k.point = from, number, r.spec.Source.Point
	if from.gone || from.foreign != nil || from.brokenErr() != nil || !k.isUnchanged() {
		return byWorker
	}
	return byKernel
}

// lastSource returns the replica in which the source of a clone was read last, and the number under which the read
// cache has the source's blocks. The replica is nil if the source was not read yet, or is just being opened.
func (o *allocationBitmap) lastSource() (from *replica, number uint64) {
	if !o.sourceMu.TryLock() {
		return nil, 0
	}
	s, ok := o.source.(*sourceHandle)
	o.sourceMu.Unlock()
	if !ok {
		return nil, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.from, s.number
}

// isUnchanged reports whether the data file of k.from still has the bytes of k.point. It saves the stamp from
// undo.Logs.Unchanged, which the method verify compares after the read, to detect a concurrent change.
func (k *fastCommand) isUnchanged() (ok bool) {
	c, from := k.job.c, k.from
	if k.logs = from.snapshots.logs.Load(); k.logs == nil || c.Len > from.spec.Size-c.Off ||
		from.allocation != nil && !from.allocation.holdsRange(c.Off, c.Len) {
		return false
	}
	k.stamp, ok = k.logs.Unchanged(k.point, c.Off, c.Len)
	return ok
}

// endRead is called when the kernel has completed a read. If the bytes match their checksums, it responds on the I/O
// loop. Otherwise a goroutine takes over, and so it does if a long read has to be copied into the read cache.
func (k *fastCommand) endRead() {
	c := k.job.c
	switch {
	case k.request.Result != c.Len || !k.from.sums.Matches(c.Data, k.sums[:]):
		k.continueOffLoop(func() { k.respondRead(false) }) // The checksum file may have to be read and written.
	case c.Len > ioloop.MaxSmall && k.ticket.IsCacheable:
		k.continueOffLoop(func() { k.respondRead(true) })
	default:
		k.respondRead(true)
	}
}

func (k *fastCommand) respondRead(fits bool) {
	if k.verify(fits) {
		k.respond()
	} else {
		k.fallBackToWorker()
	}
}

// verify checks the bytes that the kernel has read against their checksums, and caches them. The parameter fits says
// that the bytes are already known to match the checksums from peekChecksums.
//
// verify returns false if a worker has to repeat the read. A failed read of a snapshot point is always repeated,
// because the worker may still find the bytes in the undo logs.
func (k *fastCommand) verify(fits bool) (answered bool) {
	c, sums, result := k.job.c, k.from.sums, k.request.Result
	if k.logs != nil {
		if stamp, ok := k.logs.Unchanged(k.point, c.Off, c.Len); !ok || stamp != k.stamp {
			return false
		}
	}
	var err error
	switch {
	case result == -int64(syscall.EIO) || result == -int64(syscall.ENODATA): // a bad sector is not tried twice
		err = k.at.Failure("read", result)
	case result != c.Len:
		return false
	case !fits && k.logs != nil: // Only a worker keeps repairs away while it accepts a suspect block.
		err = sums.Verify(c.Off/sumBlock, c.Data, checksum.Strict)
	case !fits:
		err = sums.Verify(c.Off/sumBlock, c.Data, checksum.Accept)
	}
	if err != nil && k.logs != nil {
		return false
	}
	if err == nil {
		k.job.r.cache.Fill(k.number, c.Data, c.Off, &k.ticket)
	}
	k.err = diskError("reading", err)
	return true
}

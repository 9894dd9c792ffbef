package replica

import (
	"errors"
	"os"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// laneRead is a read in a batch. From begin until release it holds what a worker would hold for it. It does only what
// is plain, and waits for no lock that somebody may hold for long. In every other case it leaves the batch, and a
// worker carries it out from the beginning (DESIGN.md, "Reads in batches").
type laneRead struct {
	job job
	err error // the answer

	begun bool     // Session.begin has succeeded
	uses  bool     // it holds the lock use of job.r, shared
	from  *replica // the replica whose file of data is read; if that is not job.r, its lock use is held, too
	at    spot     // where the bytes are

	// If the bytes are those of a cut, logs is not nil. They are read from the live bytes, where these are unchanged.
	logs  *undo.Logs
	cut   ids.ID
	stamp uint64 // of logs.Unchanged

	number uint64 // under which the bytes are cached; 0: they are not
	ticket cacheTicket
	sums   [maxShort / sumBlock]uint32 // the checksums that the blocks had before the disk was asked
}

// readWay says how a read in a batch goes on.
type readWay uint8

const (
	readByWorker  readWay = iota // it leaves the batch
	readFromCache                // it has its bytes
	readFromDisk                 // the kernel is to read its spot
)

// begin checks a read as executeOnce does, and finds its bytes. Whatever it returns, release has to follow.
func (k *laneRead) begin() readWay {
	s, c, r := k.job.s, k.job.c, k.job.r
	if k.begun = s.begin(c) == nil; !k.begun {
		return readByWorker
	}
	if k.uses = r.use.TryRLock(); !k.uses || r.usable(c, s) != nil || r.valid(c) != nil {
		return readByWorker
	}
	switch {
	case c.Kind == peer.ReadCut:
		k.from, k.cut = r, c.Cut.ID
		if !k.isUnchanged() {
			return readByWorker
		}
	case r.own == nil || r.own.holds(c.Off, c.Len):
		k.from, k.number = r, r.number
	default:
		if way := k.beginSource(); way != readFromDisk {
			return way
		}
	}
	var ok bool
	if k.at, ok = locate(k.from.data, c.Off, c.Len); !ok || !k.at.f.direct || !k.at.f.fits(c.Data) {
		return readByWorker
	}
	if err := k.from.sums.peek(c.Off/sumBlock, k.sums[:c.Len/sumBlock]); err != nil {
		if errors.Is(err, errors.ErrUnsupported) {
			r.readsAlone.Store(true)
		}
		return readByWorker
	}
	r.cache.reading(k.number, c.Off, c.Len, &k.ticket)
	return readFromDisk
}

// beginSource is the part of begin for a read of a clone that is all in its source.
func (k *laneRead) beginSource() readWay {
	c, r := k.job.c, k.job.r
	if to, mine := r.own.part(c.Off, c.Off+c.Len); mine || to != c.Off+c.Len || to > r.spec.Source.Size {
		return readByWorker
	}
	from, number := r.own.lastSource()
	if r.cache.get(number, c.Data, c.Off) {
		return readFromCache
	}
	if from == nil || from == r || !from.use.TryRLock() {
		return readByWorker
	}
	k.from, k.number, k.cut = from, number, r.spec.Source.Cut
	if from.gone || from.foreign != nil || from.state() != nil || !k.isUnchanged() {
		return readByWorker
	}
	return readFromDisk
}

// lastSource returns the replica in which the source of a clone was read last, and the source's number in the cache.
// The replica is nil if the source was not read yet, or is just being opened.
func (o *own) lastSource() (from *replica, number uint64) {
	if !o.reading.TryLock() {
		return nil, 0
	}
	s, ok := o.source.(*reading)
	o.reading.Unlock()
	if !ok {
		return nil, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.from, s.number
}

// isUnchanged tells whether the file of data of k.from still has the bytes of k.cut, and notes what finish needs to ask
// again.
func (k *laneRead) isUnchanged() (ok bool) {
	c, from := k.job.c, k.from
	if k.logs = from.cuts.logs.Load(); k.logs == nil || c.Len > from.spec.Size-c.Off ||
		from.own != nil && !from.own.holds(c.Off, c.Len) {
		return false
	}
	k.stamp, ok = k.logs.Unchanged(k.cut, c.Off, c.Len)
	return ok
}

// finish proves the bytes that the kernel has read, and caches them. result is the kernel's answer. finish returns
// false if a worker has to repeat the read. It does so for all errors of cuts, whose logs may have the bytes.
func (k *laneRead) finish(result int64) (answered bool) {
	c, sums := k.job.c, k.from.sums
	if k.logs != nil {
		if stamp, ok := k.logs.Unchanged(k.cut, c.Off, c.Len); !ok || stamp != k.stamp {
			return false
		}
	}
	var err error
	switch {
	case result == -int64(syscall.EIO) || result == -int64(syscall.ENODATA): // a bad sector is not tried twice
		err = &os.PathError{Op: "read", Path: k.at.f.f.Name(), Err: syscall.Errno(-result)}
	case result != c.Len:
		return false
	case !sums.fit(c.Off/sumBlock, c.Data, k.sums[:]):
		err = sums.prove(c.Off/sumBlock, c.Data, false)
	}
	if err != nil && k.logs != nil {
		return false
	}
	if err == nil {
		k.job.r.cache.keep(k.number, c.Data, c.Off, &k.ticket)
	}
	k.err = diskError("reading", err)
	return true
}

// release gives up what begin has taken.
func (k *laneRead) release() {
	k.at.release()
	if k.from != nil && k.from != k.job.r {
		k.from.use.RUnlock()
	}
	if k.uses {
		k.job.r.use.RUnlock()
	}
	if k.begun {
		k.job.s.finish(k.job.c)
	}
}

// leave gives the read to a worker. The kernel does not use its buffer, and it holds nothing while it waits.
func (k *laneRead) leave() {
	k.release()
	p := k.job.p
	p.readLane.ended(p, 1)
	p.work.run(k.job)
}

package replica

import "sync/atomic"

// flushSequence numbers the flushes of the files on a block device. There the flush of any file makes the direct writes
// to all files durable, so a file may need no flush of its own (DESIGN.md, "The first write after a snapshot").
type flushSequence struct {
	begun     atomic.Uint64 // how many flushes have begun; each has its number
	succeeded atomic.Uint64 // the highest number of a flush that has succeeded
}

func (s *flushSequence) run(flush func() error) error {
	number := s.begun.Add(1)
	err := flush()
	for was := s.succeeded.Load(); err == nil && was < number; was = s.succeeded.Load() {
		s.succeeded.CompareAndSwap(was, number)
	}
	return err
}

// flushPoint is the instant after some writes to a file have completed.
type flushPoint struct {
	flushes *flushSequence // nil: only the file's own flush makes the writes durable
	begun   uint64         // how many flushes had begun by then
}

// flushPointOf is called when writes to a file have completed.
func flushPointOf(f file) flushPoint {
	in, ok := untracked(f).(blockFile)
	if !ok {
		return flushPoint{}
	}
	if _, cached := in.f.Device(); cached { // the flushes of other files may skip the page cache
		return flushPoint{}
	}
	return flushPoint{in.flushes, in.flushes.begun.Load()}
}

// isFlushed reports whether a flush that began after the writes has succeeded. They are durable then, unless another
// flush has failed and lost them before, which the caller has to check afterwards (disk.failedFlushes).
func (p flushPoint) isFlushed() bool { return p.flushes != nil && p.flushes.succeeded.Load() > p.begun }

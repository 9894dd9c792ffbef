package vfs

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/poolfs"
)

// FlushTracker tracks this process's flushes in flight on one disk, for any file, pool or partition. If one of them
// fails, the disk may have dropped what was written to other files, too. The next flush then succeeds without these
// bytes. DESIGN.md, "A flush that fails", says what follows from that.
type FlushTracker struct {
	failed atomic.Uint64 // how many flushes have failed; counted before anybody hears of the failure
	// writeThrough says that the disk has no volatile cache. Then a write that has ended is on the medium, and a flush
	// that fails loses nothing that others have written. writeThrough is set once.
	writeThrough bool

	mu      sync.Mutex     // guards the fields below
	begun   uint64         // how many flushes have begun; each has its number
	running []uint64       // the numbers of the flushes under way, in ascending order
	waiting []pendingFlush // flushes that have succeeded and wait for others
}

// pendingFlush is a flush that has succeeded, but must not return yet. It waits until the flushes that were running at
// the same time have ended, because one of them may still fail.
type pendingFlush struct {
	last   uint64 // the highest number of a flush that it waits for
	notify func() // is called under the lock when it may return
}

// NewFlushTracker returns the tracker of a disk that has a volatile cache.
func NewFlushTracker() *FlushTracker { return &FlushTracker{} }

// Begun returns how many flushes have begun.
func (f *FlushTracker) Begun() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.begun
}

// run carries out a flush. If the flush succeeds, run also waits for all flushes that were under way at the same time.
// One of them may have failed and lost the same bytes, and may not have been counted yet. run does not wait for
// flushes that begin later. If the disk has no volatile cache, it can lose nothing, and run does not wait at all.
func (f *FlushTracker) run(flush func() error) error {
	number := f.Begin()
	err := flush()
	if last, waits := f.End(number, err); waits {
		notify := make(chan struct{})
		f.After(last, func() { close(notify) })
		<-notify
	}
	return err
}

// Begin notes that a flush begins, and returns its number.
func (f *FlushTracker) Begin() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.begun++
	f.running = append(f.running, f.begun)
	return f.begun
}

// End notes that a flush has ended. It counts the flush if it has failed, and wakes the flushes that waited only for
// this one. If the result waits is true, this flush must itself wait for all flushes whose number is at most the result
// last.
func (f *FlushTracker) End(number uint64, err error) (last uint64, waits bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil && !IsFull(err) {
		f.failed.Add(1)
	}
	i, _ := slices.BinarySearch(f.running, number)
	f.running = slices.Delete(f.running, i, i+1)
	f.notifyPending()
	return f.begun, err == nil && !f.writeThrough && f.isRunningUpTo(f.begun)
}

// After calls notify, which must not block, when all flushes up to the number last have ended.
func (f *FlushTracker) After(last uint64, notify func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting = append(f.waiting, pendingFlush{last, notify})
	f.notifyPending()
}

// notifyPending wakes those flushes that need not wait any more. The caller holds mu.
func (f *FlushTracker) notifyPending() {
	left := f.waiting[:0]
	for _, b := range f.waiting {
		if f.isRunningUpTo(b.last) {
			left = append(left, b)
		} else {
			b.notify()
		}
	}
	clear(f.waiting[len(left):])
	f.waiting = left
}

// isRunningUpTo reports whether a flush with the number last, or a lower one, is still under way. The caller holds mu.
func (f *FlushTracker) isRunningUpTo(last uint64) bool {
	return len(f.running) > 0 && f.running[0] <= last
}

// DiskSet has the FlushTracker of each disk below a file system or a device, sorted by disk name. If the set is empty,
// nothing is known about flushes of other files.
type DiskSet []*FlushTracker

// Failures returns how many flushes have failed on any of the disks. The number never falls. No lock is needed.
func (s DiskSet) Failures() (n uint64) {
	for _, f := range s {
		n += f.failed.Load()
	}
	return n
}

// run calls the function flush once, and registers it with the FlushTracker of each disk in the set. It ends the
// flush on all disks before it waits on any. Otherwise each further disk would add a wait for flushes that began later.
func (s DiskSet) run(flush func() error) error {
	if len(s) == 1 {
		return s[0].run(flush)
	}

	numbers := make([]uint64, len(s))
	for i, disk := range s {
		numbers[i] = disk.Begin()
	}

	err := flush()

	var overlapping sync.WaitGroup
	for i, disk := range s {
		if last, waits := disk.End(numbers[i], err); waits {
			overlapping.Add(1)
			disk.After(last, overlapping.Done)
		}
	}
	overlapping.Wait()

	return err
}

// Flush runs a flush, and waits for concurrent flushes of the same disks. It also fails if any other flush of these
// disks has failed since the caller wrote its bytes. The parameter since is the value that the method failures returned
// before that write.
func (s DiskSet) Flush(since uint64, flush func() error) error {
	return s.FlushOutcome(since, s.run(flush))
}

// FlushOutcome returns the outcome of a flush that has waited for all concurrent ones. A success becomes
// ErrOtherFlushFailed if the count of failed flushes differs from the parameter since, its value before the write.
func (s DiskSet) FlushOutcome(since uint64, err error) error {
	if err == nil && s.Failures() != since {
		err = ErrOtherFlushFailed
	}
	return err
}

// ErrOtherFlushFailed is returned if a flush has succeeded by itself, but another flush of the same disk has failed.
var ErrOtherFlushFailed = errors.New("another flush of the same disk failed: what was not flushed before may be lost")

// IsOtherFlushFailure reports whether the cause of an error may be just that another flush on the same disk has failed.
// In that case the file can be reopened, and then has everything that was flushed before.
func IsOtherFlushFailure(err error) bool {
	return errors.Is(err, ErrOtherFlushFailed) || errors.Is(err, poolfs.ErrLost)
}

// diskTable stores the FlushTracker and the queue of each disk of a node, by name.
type diskTable struct {
	mu     sync.Mutex // guards the fields below
	disks  map[string]*FlushTracker
	queues map[string]*diskqueue.Queue // by the names of all disks of a file system or a device
}

// disksAt returns the disks on which a path lies. A file system whose disks are unknown counts as a disk of its own.
func (t *diskTable) disksAt(path string) (set DiskSet) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range DisksOf(path) {
		if t.disks[name] == nil {
			t.disks[name] = NewFlushTracker()
			t.disks[name].writeThrough = writesThrough(name)
		}
		set = append(set, t.disks[name])
	}
	return set
}

package groupcommit

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// SlowFlush is the flush time from which it pays to wait for further writes.
	SlowFlush = 800 * time.Microsecond
	// longestFlush bounds all waits, also on a disk that takes seconds.
	longestFlush = 50 * time.Millisecond
	// timedFlushes is how many of the last flushes count. Their lower quartile is the flush time, because even a fast
	// disk takes longer for those that have much to write, and sharing a flush does not save that part.
	timedFlushes = 15
	// pausesPerFlush is into how many pauses the time of one flush is divided.
	pausesPerFlush = 16
	// transferTime is how long a MiB takes at 1 Gbit/s, and transferPause how often its arrival is looked for.
	transferTime  = 10 * time.Millisecond
	transferPause = 100 * time.Microsecond
)

// Window decides how long the writes and the flushes of one disk wait for others that can share a flush. Only speed
// depends on it. All methods may be called concurrently.
type Window struct {
	pause     func(time.Duration)
	flushTime atomic.Int64 // the lower quartile of recent
	writers   atomic.Int32
	busyFiles atomic.Int32 // those with a batch under way, whose data may take many flush times

	mu     sync.Mutex // guards the fields below
	recent [timedFlushes]time.Duration
	next   int // the oldest entry of recent
}

// NewWindow returns the window of a disk that counts as fast until most of its flushes were slow. It waits by calling
// pause.
func NewWindow(pause func(time.Duration)) *Window { return &Window{pause: pause} }

// Sleep waits for a fraction of a millisecond. time.Sleep would round that up while the process is idle.
func Sleep(d time.Duration) {
	const timerSlack = 50 * time.Microsecond // Linux adds that by default
	t := unix.NsecToTimespec(int64(max(d-timerSlack, time.Microsecond)))
	_ = unix.Nanosleep(&t, nil) // A signal only shortens the pause.
}

// NoteFlush records how long a flush has taken. It does nothing if w is nil.
func (w *Window) NoteFlush(took time.Duration) {
	if w == nil {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.recent[w.next] = min(took, longestFlush)
	w.next = (w.next + 1) % timedFlushes

	sorted := w.recent
	slices.Sort(sorted[:])
	w.flushTime.Store(int64(sorted[timedFlushes/4]))
}

// IsSlow reports whether the disk's flushes are so slow that saving one matters more than processor time.
func (w *Window) IsSlow() bool { return time.Duration(w.flushTime.Load()) >= SlowFlush }

// Gather waits on a slow disk until the expected number of writes has arrived, or none has for an eighth of the flush
// time. It waits for at most half of the flush time.
func (w *Window) Gather(expected int, arrived func() int) {
	if !w.IsSlow() {
		return
	}

	seen, idlePauses := arrived(), 0
	for i := 0; i < pausesPerFlush/2 && seen < expected && idlePauses < pausesPerFlush/8; i++ {
		w.pauseOnce()

		idlePauses++
		if now := arrived(); now > seen {
			seen, idlePauses = now, 0
		}
	}
}

// AwaitWriters waits until haveCome returns true, for at most the time of two flushes. It returns the last answer.
func (w *Window) AwaitWriters(haveCome func() bool) bool {
	for i := 0; i < 2*pausesPerFlush && !haveCome(); i++ {
		w.pauseOnce()
	}

	return haveCome()
}

// AwaitTransfer waits until hasCome returns true, for at most the time that the rest of a long write needs to arrive.
func (w *Window) AwaitTransfer(hasCome func() bool) {
	for waited := time.Duration(0); waited < transferTime && !hasCome(); waited += transferPause {
		w.pause(transferPause)
	}
}

// AddWriters changes the number of writers that will soon ask for a flush.
func (w *Window) AddWriters(n int) { w.writers.Add(int32(n)) }

// Flushers counts those who will soon ask for the flush of one file. They are one writer for the disk's window, because
// only one of them at a time reaches the disk. The zero value is ready for use, also concurrently.
type Flushers struct{ count, batches atomic.Int32 }

// BeginBatch notes that the file has a batch under way, until EndBatch is called with the same window.
func (f *Flushers) BeginBatch(w *Window) {
	if f.batches.Add(1) == 1 {
		w.busyFiles.Add(1)
	}
}

// EndBatch undoes BeginBatch.
func (f *Flushers) EndBatch(w *Window) {
	if f.batches.Add(-1) == 0 {
		w.busyFiles.Add(-1)
	}
}

// Enter counts the caller until it calls Leave with the same window.
func (f *Flushers) Enter(w *Window) {
	if f.count.Add(1) == 1 {
		w.AddWriters(1)
	}
}

// Leave undoes Enter.
func (f *Flushers) Leave(w *Window) {
	if f.count.Add(-1) == 0 {
		w.AddWriters(-1)
	}
}

// HoldFlush waits on a slow disk until a flush has as many callers as there are writers, for at most one flush time.
// For a quarter of that time it also waits for the other batches: a short write that was queued behind a long batch
// completes together with it, and would otherwise begin its flush a moment too early for both.
func (w *Window) HoldFlush(callers func() int) {
	for i := 0; i < pausesPerFlush && w.IsSlow(); i++ {
		expected := w.writers.Load()
		if i < pausesPerFlush/4 {
			expected = max(expected, w.busyFiles.Load())
		}
		if callers() >= int(expected) {
			return
		}

		w.pauseOnce()
	}
}

func (w *Window) pauseOnce() { w.pause(time.Duration(w.flushTime.Load()) / pausesPerFlush) }

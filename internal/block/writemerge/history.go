// Package writemerge decides how long a write waits for the adjacent ones with which it can be merged. The range locks
// of mirrors and of shares' files both use it (replication/mirror/DESIGN.md, "Merging adjacent writes"). It has no
// clock, and only speed depends on it.
package writemerge

import (
	"math"
	"slices"
	"time"
)

const (
	// maxStreams is how many ended writes a History remembers.
	maxStreams = 32
	// minPause is the resolution of timers. Nothing waits after a write that took less than twice as long.
	minPause = time.Millisecond
	// maxWait bounds the wait after a write that was held up, for example by a failover.
	maxWait = 20 * time.Millisecond
)

// Ended describes a write that has ended, which may have been merged from several.
type Ended struct {
	End    int64 // the offset behind its last byte
	Writes int   // how many were merged
	// Began and At are when its I/O began, and when it ended.
	Began, At time.Duration
}

func (e Ended) took() time.Duration { return e.At - e.Began }

// History remembers where the latest writes have ended. The zero value is empty.
type History struct{ ended []Ended }

// Note records a write that has ended.
func (h *History) Note(e Ended) {
	if e.took() < 2*minPause {
		return
	}

	if len(h.ended) == maxStreams {
		h.ended = slices.Delete(h.ended, 0, 1)
	}
	h.ended = append(h.ended, e)
}

// Anticipate returns the wait of a write at an offset that has just got its lock. It waits only if it continues a
// stream with several writes in flight: hasQueued says that it had to wait for the lock.
func (h *History) Anticipate(off int64, hasQueued bool, now time.Duration) Wait {
	i := slices.IndexFunc(h.ended, func(e Ended) bool { return e.End == off && now-e.At <= e.took() })
	if i < 0 {
		return Wait{}
	}

	last := h.ended[i]
	h.ended = slices.Delete(h.ended, i, i+1)

	w := Wait{expected: last.Writes, pause: max(last.took()/8, minPause), limit: now + min(last.took()/2, maxWait)}
	if hasQueued { // The stream is deeper than its last write shows.
		w.expected = math.MaxInt
	}
	w.Extend(now)

	return w
}

// Wait is the time in which a write waits for adjacent ones. The zero value is over.
type Wait struct {
	expected int           // it is over when so many writes are merged
	pause    time.Duration // or when none has come for this time
	limit    time.Duration // or at this time
	until    time.Duration
}

// Extend notes that another write has come.
func (w *Wait) Extend(now time.Duration) { w.until = min(now+w.pause, w.limit) }

// Until returns when the wait is over unless another write comes.
func (w *Wait) Until() time.Duration { return w.until }

// IsOver reports whether a write that is merged from some number of them has to begin.
func (w *Wait) IsOver(writes int, now time.Duration) bool {
	return writes >= w.expected || now >= w.until
}

package groupcommit

import (
	"testing"
	"time"
)

// windowOf returns the window of a disk with a flush time, and the sum of its pauses.
func windowOf(flush time.Duration) (*Window, *time.Duration) {
	waited := new(time.Duration)
	w := NewWindow(func(d time.Duration) { *waited += d })
	for range timedFlushes {
		w.NoteFlush(flush)
	}

	return w, waited
}

func TestDiskIsSlowWhileMostFlushesAre(t *testing.T) {
	w, _ := windowOf(SlowFlush / 4)
	for _, took := range []time.Duration{time.Second, SlowFlush / 4} {
		wasSlow := w.IsSlow()
		for n := 1; n <= timedFlushes; n++ {
			w.NoteFlush(took)

			quick := timedFlushes - n
			if wasSlow {
				quick = n
			}
			if want := quick <= timedFlushes/4; w.IsSlow() != want {
				t.Errorf("after %d flushes of %v: got slow %v, want %v", n, took, w.IsSlow(), want)
			}
		}
	}
}

func TestGatherWaitsOnlyWhileItMayPay(t *testing.T) {
	const flush = 16 * time.Millisecond
	for name, c := range map[string]struct {
		flush              time.Duration
		expected, arrivals int // one write waits, and a further one arrives in each millisecond
		want               time.Duration
	}{
		"a fast disk":                 {SlowFlush - 1, 16, 15, 0},
		"a lone writer":               {flush, 1, 0, 0},
		"nothing arrives":             {flush, 16, 0, flush / 8},
		"all that was expected":       {flush, 4, 15, 3 * time.Millisecond},
		"less than was expected":      {flush, 16, 3, 3*time.Millisecond + flush/8},
		"writes keep arriving":        {flush, 64, 63, flush / 2},
		"a disk that is far too slow": {time.Minute, 16, 0, longestFlush / 8},
	} {
		w, waited := windowOf(c.flush)
		w.Gather(c.expected, func() int { return 1 + min(int(waited.Milliseconds()), c.arrivals) })
		if *waited != c.want {
			t.Errorf("%s: waited for %v, want %v", name, *waited, c.want)
		}
	}
}

func TestFlushIsHeldForOtherWritersButNotForLong(t *testing.T) {
	const flush = 16 * time.Millisecond
	for writers, want := range map[int]time.Duration{1: 0, 3: 2 * time.Millisecond, 100: flush} {
		w, waited := windowOf(flush)
		w.AddWriters(writers)
		w.HoldFlush(func() int { return 1 + int(waited.Milliseconds()) })
		if *waited != want {
			t.Errorf("with %d writers: waited for %v, want %v", writers, *waited, want)
		}
	}
}

func TestFlushWaitsForOtherFilesButNotForItsOwn(t *testing.T) {
	const flush = 8 * time.Millisecond

	w, waited := windowOf(flush)
	alone := func() int { return 1 }

	var own, other Flushers
	own.Enter(w)
	own.Enter(w)
	w.HoldFlush(alone)
	if *waited != 0 {
		t.Errorf("a flush has waited %v for a second writer of its own file, want no wait", *waited)
	}

	other.Enter(w)
	own.Leave(w)
	w.HoldFlush(alone)
	if *waited != flush {
		t.Errorf("a flush has waited %v for a writer of another file that never came, want %v", *waited, flush)
	}

	other.Leave(w)
	w.HoldFlush(alone)
	if *waited != flush {
		t.Errorf("a flush has waited %v for a writer that had left, want no wait", *waited-flush)
	}
}

func TestFlushWaitsBrieflyForTheBatchOfAnotherFile(t *testing.T) {
	const flush = 8 * time.Millisecond

	w, waited := windowOf(flush)
	expectWait := func(beside string, want time.Duration) {
		*waited = 0
		w.HoldFlush(func() int { return 1 })
		if *waited != want {
			t.Errorf("a flush has waited %v beside %s, want %v", *waited, beside, want)
		}
	}

	var own, other Flushers
	own.BeginBatch(w)
	own.BeginBatch(w)
	expectWait("a second batch of its own file", 0)

	other.BeginBatch(w)
	expectWait("a long batch of another file", flush/4)

	other.EndBatch(w)
	expectWait("a batch that has ended", 0)
}

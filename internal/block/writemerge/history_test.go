package writemerge

import (
	"testing"
	"time"
)

const ms = time.Millisecond

func TestOnlyTheNextWriteOfADeepStreamOnASlowDiskWaits(t *testing.T) {
	for name, c := range map[string]struct {
		last            Ended
		hasQueued, want bool
	}{
		"after a merged write":  {Ended{End: 512, Writes: 8, At: 8 * ms}, false, true},
		"after a wait":          {Ended{End: 512, Writes: 1, At: 8 * ms}, true, true},
		"one write at a time":   {Ended{End: 512, Writes: 1, At: 8 * ms}, false, false},
		"on a fast disk":        {Ended{End: 512, Writes: 8, Began: 7 * ms, At: 8 * ms}, true, false},
		"at another offset":     {Ended{End: 1024, Writes: 8, At: 8 * ms}, true, false},
		"long after the stream": {Ended{End: 512, Writes: 8, At: 3 * ms}, true, false},
	} {
		var h History
		h.Note(c.last)

		w := h.Anticipate(512, c.hasQueued, 8*ms)
		if waits := !w.IsOver(1, 8*ms); waits != c.want {
			t.Errorf("%s: the write waits: %v, want %v", name, waits, c.want)
		}
	}
}

func TestWaitIsBoundedAlthoughWritesKeepComing(t *testing.T) {
	var h History
	h.Note(Ended{End: 512, Writes: 1, At: time.Minute})

	w := h.Anticipate(512, true, time.Minute)
	w.Extend(time.Minute + maxWait)
	if !w.IsOver(2, time.Minute+maxWait) {
		t.Errorf("the write waits until %v, want at most %v after a minute", w.Until(), maxWait)
	}
}

package cluster

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// TestWarnTreeSpace: the log has a warning before the space for files is full, and does not repeat it every second.
func TestWarnTreeSpace(t *testing.T) {
	var text bytes.Buffer
	log, from := slog.New(slog.NewTextHandler(&text, nil)), nearlyFull
	for _, c := range []struct {
		used  float64
		lines int
	}{{0, 0}, {0.74, 0}, {0.76, 1}, {0.8, 1}, {0.89, 2}, {0.9, 2}, {0.5, 2}, {0.8, 2}, {0.3, 2}, {0.8, 3},
		{1, 4}, {1, 4}, {0.3, 4}, {0.8, 5}} {
		from = warnTreeSpace(c.used, from, log)
		if n := strings.Count(text.String(), "used="); n != c.lines {
			t.Fatalf("at %v it was told %d times, not %d", c.used, n, c.lines)
		}
	}
}

// TestSnapshotOverdue: changes end the pause after an incremental snapshot, but not that after a full one.
func TestSnapshotOverdue(t *testing.T) {
	for _, c := range []struct {
		cache, full, applied int64
		want                 bool
	}{
		{storageLeafCache, 0, 2*minSnapshotBytes - 1, false},
		{storageLeafCache, 0, 2 * minSnapshotBytes, true},
		{storageLeafCache, 1, 9 * minSnapshotBytes, false},
		{witnessLeafCache, 0, minSnapshotBytes / 4, true},
		{witnessLeafCache, 1, 9 * minSnapshotBytes, false},
	} {
		f := &fsm{leafCacheLimit: c.cache}
		f.snapshot.Store(c.full)
		f.applied.Store(c.applied)
		if f.isSnapshotOverdue() != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}

// TestLogStaysShort: the bytes that a node has to apply when it starts are limited, even if there are only a few large
// entries. This is true for every node, also for one that got a snapshot from the leader. After a start the node has
// everything that it had before.
func TestLogStaysShort(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *rand.Rand) {
		w := newWires()
		defer w.stop()
		n := formVoters(t, w, false)
		lead, _ := n.wait(t, 10*time.Second)
		text := strings.Repeat("x", 100<<10)
		const entries = 3 * minSnapshotBytes / 2 / (100 << 10)
		for range entries {
			if _, err := lead.propose(text); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second) // virtual time
		for _, v := range n {
			if behind := v.fsm.applied.Load() - v.fsm.saved.Load(); behind >= minSnapshotBytes {
				t.Errorf("%s has %d bytes to apply when it starts", v.name, behind)
			}
		}
		for _, v := range n {
			v.stop()
			v.start()
			if got := len(v.texts()); got < entries/2 {
				t.Errorf("%s starts with %d of %d events", v.name, got, entries)
			}
			time.Sleep(5 * time.Second) // virtual time
			if got := len(v.texts()); got != entries {
				t.Errorf("%s has %d of %d events", v.name, got, entries)
			}
			if applied := v.fsm.applied.Load(); applied >= minSnapshotBytes {
				t.Errorf("%s applied %d bytes when it started", v.name, applied)
			}
		}
	})
}

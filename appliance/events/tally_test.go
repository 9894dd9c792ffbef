package events

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/vtime"
)

// recorded runs a Log in virtual time while tell adds events to it. It returns the events that were recorded in the
// catalog.
func recorded(t *testing.T, tell func(*Log)) (got []catalog.Event) {
	t.Helper()
	vtime.Test(t, func(t *testing.T) {
		l := New(func(_ context.Context, batch []catalog.Event) error {
			got = append(got, batch...)
			return nil
		}, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { l.Run(ctx); close(done) }()
		tell(l)
		cancel()
		<-done
	})
	return got
}

// TestFloodIsCounted: a host that writes to a full pool causes thousands of similar events. The event log gets the
// first few, then one entry with their number and the time of the first one, and also everything that an admin did
// meanwhile.
func TestFloodIsCounted(t *testing.T) {
	node, vm1, vm2 := ids.NewNode(), ids.NewVolume(), ids.NewVolume()
	var began time.Time
	got := recorded(t, func(l *Log) {
		began = time.Now()
		for i := range 2000 {
			for _, v := range []ids.Volume{vm1, vm2} {
				l.Add(catalog.Event{Kind: "pool-full", Node: node, Volume: v,
					Text: fmt.Sprintf("no room at byte %d", i<<20)})
			}
			if i%500 == 0 {
				l.Add(catalog.Event{Kind: catalog.Changed, Text: fmt.Sprintf("user anna deletes volume v%d", i)})
			}
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Hour)
	})
	entries, commands, counted := map[ids.Volume]int{}, 0, 0
	for _, e := range got {
		if e.Kind == catalog.Changed {
			commands++
			continue
		}
		entries[e.Volume]++
		if strings.Contains(e.Text, "times since") {
			counted++
			want := fmt.Sprintf("no room at byte %d (%d times since %s)", 1999<<20, 2000-passing,
				began.Add(passing*10*time.Millisecond).UTC().Format("2006-01-02 15:04:05 UTC"))
			if e.Text != want || e.Time.Sub(began) != 1999*10*time.Millisecond {
				t.Errorf("%s after %v, not\n%s", e.Text, e.Time.Sub(began), want)
			}
		}
	}
	if commands != 4 || counted != 2 || entries[vm1] != passing+1 || entries[vm2] != passing+1 {
		t.Errorf("%d commands, %d entries that count, of the volumes %d and %d entries", commands, counted,
			entries[vm1], entries[vm2])
	}
}

// TestDaysOfAlikeEvents: an event that repeats for days causes only few entries, and their counts contain all of the
// events.
func TestDaysOfAlikeEvents(t *testing.T) {
	const days = 3
	got := recorded(t, func(l *Log) {
		for range days * 24 * 60 {
			l.Add(catalog.Event{Kind: "login-refused", Text: "host1 at 192.0.2.1 may not use vm1"})
			time.Sleep(time.Minute)
		}
	})
	sum := 0
	for _, e := range got {
		n := 1
		if _, counted, ok := strings.Cut(e.Text, " ("); ok {
			fmt.Sscan(counted, &n)
		}
		sum += n
	}
	if sum != days*24*60 || len(got) > days*catalog.MaxEvents/8 {
		t.Errorf("%d events in %d entries", sum, len(got))
	}
}

// TestRareEvents: events that repeat, but not often, get entries of their own at once.
func TestRareEvents(t *testing.T) {
	got := recorded(t, func(l *Log) {
		for i := range 100 {
			l.Add(catalog.Event{Kind: "took-over", Text: fmt.Sprintf("a new leader has taken over (epoch %d)", i)})
			time.Sleep(passEvery)
			l.mu.Lock()
			waits := l.tally.next()
			l.mu.Unlock()
			if !waits.IsZero() {
				t.Fatalf("the event %d waits until %v", i, waits)
			}
		}
	})
	if len(got) != 100 {
		t.Errorf("%d entries", len(got))
	}
}

// TestStrangersNames: somebody who uses a new name for each login attempt cannot fill the log within a day.
func TestStrangersNames(t *testing.T) {
	got := recorded(t, func(l *Log) {
		for i := range 24 * 60 * 32 {
			l.Add(catalog.Event{Kind: "login-refused", Text: fmt.Sprintf("name-%d at 192.0.2.1 may not use vm1", i)})
			time.Sleep(time.Minute / 32)
		}
	})
	if len(got) > catalog.MaxEvents/2 {
		t.Errorf("%d entries", len(got))
	}
}

// TestAlike: events are similar if they say the same about the same subject, with other numbers. Digits in names are
// not numbers, and texts that somebody has typed are compared as they are.
func TestAlike(t *testing.T) {
	for _, c := range []struct {
		kind, a, b string
		alike      bool
	}{
		{"k", "the pool was full at byte 12", "the pool was full at byte 4096", true},
		{"k", "12 KiB written of 24 in 1.5 s; 5%", "1 KiB written of 2 in 16.0 s; 99%", true},
		{"k", "it stood still for 1m20.5s (100KiB)", "it stood still for 3s (1MiB)", true},
		{"k", "host vm1 is away", "host vm2 is away", false},
		{"k", "192.0.2.1 is away", "192.0.2.2 is away", false},
		{catalog.Changed, "token csi resizes (size 100)", "token csi resizes (size 200)", false},
	} {
		var l tally
		now := time.Now()
		for range passing {
			if l.takes(catalog.Event{Time: now, Kind: c.kind, Text: c.a}) {
				t.Errorf("%q is counted at once", c.a)
			}
		}
		if got := l.takes(catalog.Event{Time: now, Kind: c.kind, Text: c.b}); got != c.alike {
			t.Errorf("%q and %q: alike %v", c.a, c.b, got)
		}
	}
}

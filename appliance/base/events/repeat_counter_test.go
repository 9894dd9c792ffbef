package events

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/base/repeats"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// recorded runs a Log in virtual time while tell adds events to it. It returns the events that were recorded in the
// catalog.
func recorded(t *testing.T, add func(*Log)) (got []catalog.Event) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := New(func(_ context.Context, batch []catalog.Event) error {
			got = append(got, batch...)
			return nil
		}, upgraded, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { looptest.Run(ctx, l.Loops()); close(done) }()
		add(l)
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
				l.Add(event.Event{Kind: event.PoolFull, Node: node, Volume: v,
					Args: event.Args{Offset: int64(i) << 20}})
			}
			if i%500 == 0 {
				l.Add(event.Event{Kind: event.Command, Args: event.Args{By: "user anna",
					Did: fmt.Sprintf("deleted v%d", i)}})
			}
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Hour)
	})
	entries, commands, counted := map[ids.Volume]int{}, 0, 0
	for _, e := range got {
		if e.Kind == catalog.AuditEventKind {
			commands++
			continue
		}
		entries[e.Volume]++
		if a := Decode(e).Args; a.Times > 0 {
			counted++
			want := fmt.Sprintf(" (%d times since %s)", 2000-repeats.Burst,
				began.Add(repeats.Burst*10*time.Millisecond).UTC().Format("2006-01-02 15:04:05 UTC"))
			if !strings.HasSuffix(e.Text, want) || a.Offset != 1999<<20 ||
				e.Time.Sub(began) != 1999*10*time.Millisecond {
				t.Errorf("%s after %v, not\n%s", e.Text, e.Time.Sub(began), want)
			}
		}
	}
	if commands != 4 || counted != 2 || entries[vm1] != repeats.Burst+1 || entries[vm2] != repeats.Burst+1 {
		t.Errorf("%d commands, %d entries that count, of the volumes %d and %d entries", commands, counted,
			entries[vm1], entries[vm2])
	}
}

// TestDaysOfSimilarEvents: an event that repeats for days causes only few entries, and their counts contain all of the
// events.
func TestDaysOfSimilarEvents(t *testing.T) {
	const days = 3
	got := recorded(t, func(l *Log) {
		for range days * 24 * 60 {
			l.Add(event.Event{Kind: event.LoginRefused, Args: event.Args{Name: "host1", Address: "192.0.2.1"}})
			time.Sleep(time.Minute)
		}
	})
	sum := 0
	for _, e := range got {
		sum += max(Decode(e).Args.Times, 1)
	}
	if sum != days*24*60 || len(got) > days*catalog.MaxEvents/8 {
		t.Errorf("%d events in %d entries", sum, len(got))
	}
}

// TestRareEvents: events that repeat, but not often, get entries of their own at once.
func TestRareEvents(t *testing.T) {
	got := recorded(t, func(l *Log) {
		for i := range 100 {
			l.Add(event.Event{Kind: event.TookOver, Args: event.Args{Epoch: uint64(i)}})
			time.Sleep(repeats.RefillInterval)
			l.mu.Lock()
			waits := l.repeats.next()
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
			l.Add(event.Event{Kind: event.LoginRefused, Args: event.Args{Name: fmt.Sprint("name-", i)}})
			time.Sleep(time.Minute / 32)
		}
	})
	if len(got) > catalog.MaxEvents/2 {
		t.Errorf("%d entries", len(got))
	}
}

// TestSimilarEvents: events are similar if they say the same about the same names, with other numbers or errors.
func TestSimilarEvents(t *testing.T) {
	for _, c := range []struct {
		a, b  event.Args
		alike bool
	}{
		{event.Args{Offset: 12}, event.Args{Offset: 4096}, true},
		{event.Args{Seconds: 1.5, Error: "a"}, event.Args{Seconds: 16, Error: "b"}, true},
		{event.Args{}, event.Args{Case: event.Ended}, false},
		{event.Args{Name: "vm1"}, event.Args{Name: "vm2"}, false},
		{event.Args{Address: "192.0.2.1"}, event.Args{Address: "192.0.2.2"}, false},
		{event.Args{Call: "POST /v1/x, size 100"}, event.Args{Call: "POST /v1/x, size 200"}, false},
	} {
		var l repeatCounter
		now := time.Now()
		for range repeats.Burst {
			if l.suppresses(timedEvent{event.Event{Args: c.a}, now}) {
				t.Errorf("%s is counted at once", c.a.Encode())
			}
		}
		if got := l.suppresses(timedEvent{event.Event{Args: c.b}, now}); got != c.alike {
			t.Errorf("%s and %s: alike %v", c.a.Encode(), c.b.Encode(), got)
		}
	}
}

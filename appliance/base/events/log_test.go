package events

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// numbered returns an event that is similar to no other one, and whose text is the number.
func numbered(i int) event.Event {
	return event.Event{Kind: event.ReplicaStuck, Volume: ids.NewVolume(), Args: event.Args{Why: fmt.Sprint(i)}}
}

// TestEventsAreRecordedInOrder: events are recorded in their order, also if no leader accepts them at first, and at
// the end of the node.
func TestEventsAreRecordedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		fails := 3
		l := New(func(_ context.Context, batch []catalog.Event) error {
			if fails > 0 {
				fails--
				return errors.New("no leader")
			}
			for _, e := range batch {
				got = append(got, e.Text)
			}
			return nil
		}, catalog.Empty, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		go func() { looptest.Run(ctx, l.Loops()); close(done) }()
		for i := range 100 {
			l.Add(numbered(i))
		}
		time.Sleep(5 * time.Second) // in virtual time; three attempts fail
		l.Add(numbered(100))
		cancel()
		<-done
		for i, s := range got {
			if s != fmt.Sprint(i) {
				t.Fatalf("event %d is %q", i, s)
			}
		}
		if len(got) != 101 {
			t.Fatalf("%d events recorded", len(got))
		}
	})
}

// TestWithoutALeader: events that happen while no node leads are recorded when one does, even an hour later. If there
// are more than a node can keep, an event says how many are only in the node's log.
func TestWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			leads atomic.Bool
			tries atomic.Int32
		)
		var got []catalog.Event
		l := New(func(_ context.Context, batch []catalog.Event) error {
			if tries.Add(1); !leads.Load() {
				return errors.New("no leader")
			}
			got = append(got, batch...)
			return nil
		}, catalog.Empty, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { looptest.Run(ctx, l.Loops()); close(done) }()
		for i := range maxPending + 100 {
			l.Add(numbered(i))
			time.Sleep(time.Second)
		}
		if n := tries.Load(); n > 2*maxPending {
			t.Errorf("%d tries", n)
		}
		leads.Store(true)
		time.Sleep(time.Minute)
		cancel()
		<-done
		lost := 0
		for _, e := range got {
			if e.Kind == "events-left-out" {
				fmt.Sscan(e.Text, &lost)
			}
		}
		if lost == 0 || len(got)-1+lost != maxPending+100 || got[len(got)-1].Text != fmt.Sprint(maxPending+99) {
			t.Errorf("%d events, %d left out, the last is %+v", len(got), lost, got[len(got)-1])
		}
	})
}

// TestCommandsWait: while no node leads, events about changes by people are kept with priority.
func TestCommandsWait(t *testing.T) {
	l := New(nil, catalog.Empty, slog.New(slog.DiscardHandler))
	l.Add(event.Event{Kind: event.Command, Args: event.Args{By: "user anna", Did: "removed the node a"}})
	for range maxPending + 100 {
		l.Add(numbered(0))
	}
	if len(l.pending) != maxPending || l.dropped != 101 || l.pending[0].Kind != catalog.AuditEventKind {
		t.Errorf("%d events wait, %d were left out, the first is %+v", len(l.pending), l.dropped, l.pending[0])
	}
}

// Package events records what happens on the nodes in the event log, which is in the catalog. It also has the newest
// changes of admins, as events of the kind "command". Package auditlog keeps all of them.
package events

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// maxPending is how many events may wait until they are recorded. On overflow the oldest events are dropped. Audit
// entries are dropped only when no other events are left. The number of dropped events is recorded.
const maxPending = 4096

// Log records events in the catalog, in batches. It sends them to whichever node leads, so the last events of a former
// leader are recorded by its successor. The node's own log has all of them in any case. Of similar events, the first
// few get entries of their own, and the next ones are counted (repeat_counter.go). Likewise, if many volumes have
// the same event, they share entries (waves.go).
type Log struct {
	record func(context.Context, []catalog.Event) error
	state  func() *catalog.State
	log    *slog.Logger
	wake   chan struct{} // wakes the loop; buffers one signal

	layerOf atomic.Pointer[func(event.Event) string] // see NameLayersBy

	mu      sync.Mutex // guards the fields below
	repeats repeatCounter
	waves   waves
	pending []catalog.Event // events that are not recorded yet
	dropped int             // how many events were dropped from pending
}

// New returns a Log. The function record writes events to the catalog, and the function state returns this node's copy
// of the catalog.
func New(record func(context.Context, []catalog.Event) error, state func() *catalog.State, log *slog.Logger) *Log {
	return &Log{record: record, state: state, log: log, wake: make(chan struct{}, 1)}
}

// NameLayersBy sets the function by which Add finds the layer below a pool that explains an event. It must not block.
func (l *Log) NameLayersBy(layerOf func(event.Event) string) { l.layerOf.Store(&layerOf) }

// Add adds an event, and never blocks. It fills in the names of the event's volume, node and pool if the arguments lack
// them. It also writes the event to the node's own log, with the full text of its error.
func (l *Log) Add(e event.Event) {
	now, st := time.Now(), l.state()
	args := []any{"event", string(e.Kind)}
	if !e.Node.IsZero() {
		args = append(args, "node", e.Node.String())
		e.Args.Node = cmp.Or(e.Args.Node, st.Nodes[e.Node].Name, e.Node.String())
	}
	if !e.Volume.IsZero() {
		args = append(args, "volume", e.Volume.String())
		e.Args.Volume = cmp.Or(e.Args.Volume, listedName(st, e.Volume), e.Volume.String())
	}
	e.Args.Pool = cmp.Or(e.Args.Pool, poolOf(st, e.Volume, e.Node))
	if layerOf := l.layerOf.Load(); layerOf != nil {
		e.Args.Layer = (*layerOf)(e)
	}
	if e.Args.Call != "" {
		args = append(args, "call", e.Args.Call)
	}
	if e.Args.Detail != "" {
		args = append(args, "err", e.Args.Detail)
	}
	l.log.Info(e.Text(), args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.repeats.suppresses(timedEvent{e, now}) {
		l.queueEvents(l.waves.add(timedEvent{e, now}, now))
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Record records an event at once, and returns nil when the catalog has it. Unlike Add, it does not queue the event,
// and does not fill in the names of the node, the volume and the pool. After an error the caller may repeat the call
// with the same event and time; that adds no second entry.
func (l *Log) Record(ctx context.Context, e event.Event, at time.Time) error {
	if err := l.record(ctx, []catalog.Event{Entry(e, at)}); err != nil {
		return err
	}
	l.log.Info(e.Text(), "event", string(e.Kind))
	return nil
}

// queueEvents queues the entries of some events. The caller holds mu.
func (l *Log) queueEvents(events []timedEvent) {
	for _, e := range events {
		l.queue(Entry(e.Event, e.at))
	}
}

// queue adds an event to those that wait to be recorded. The caller holds mu.
func (l *Log) queue(e catalog.Event) {
	if len(l.pending) >= maxPending {
		oldest := slices.IndexFunc(l.pending, func(p catalog.Event) bool { return p.Kind != catalog.AuditEventKind })
		l.pending = slices.Delete(l.pending, max(oldest, 0), max(oldest, 0)+1)
		l.dropped++
	}
	l.pending = append(l.pending, e)
}

// Loops returns the loop that writes the events.
func (l *Log) Loops() []base.Loop {
	return []base.Loop{{Name: "event-log", Step: func(ctx context.Context) error { l.run(ctx); return nil }}}
}

// run records events until ctx ends, and then tries for a moment to record the remaining ones. While no node leads,
// events wait.
func (l *Log) run(ctx context.Context) {
	counted := time.NewTimer(0) // fires when an entry for counted events is due
	defer counted.Stop()
	for {
		select {
		case <-ctx.Done():
			l.queueSummaries(true)
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalFlushTimeout)
			l.flush(last)
			cancel()
			return
		case <-l.wake:
		case <-counted.C:
		}
		select { // more events may follow at once
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
		next := l.queueSummaries(false)
		l.flush(ctx)
		if !next.IsZero() {
			counted.Reset(time.Until(next))
		}
	}
}

// queueSummaries queues a summary entry for each series or wave of similar events whose window has ended. If the
// parameter all is true, it does so for all of them. It returns when the next entry is due, or the zero time if
// nothing is being counted.
func (l *Log) queueSummaries(all bool) (next time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for _, e := range l.repeats.due(now, all) {
		l.queueEvents(l.waves.add(e, now))
	}
	l.queueEvents(l.waves.due(now, all))
	return earlier(l.repeats.next(), l.waves.next())
}

// finalFlushTimeout is how long a stopping node tries to record its last events.
const finalFlushTimeout = time.Second

// The backoff between two attempts to record events doubles from minPause up to maxPause.
const (
	minPause = 500 * time.Millisecond
	maxPause = 5 * time.Second
)

// flush returns when all events are recorded. If ctx ends first, the unrecorded events stay in l.pending.
func (l *Log) flush(ctx context.Context) {
	for batch := l.takeBatch(); len(batch) > 0; batch = l.takeBatch() {
		for pause := minPause; ; pause = min(2*pause, maxPause) {
			rctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			err := l.record(rctx, batch)
			cancel()
			if err == nil {
				break
			}
			l.log.Debug("events are not recorded in the catalog yet", "count", len(batch), "err", err)
			select {
			case <-ctx.Done():
				l.mu.Lock()
				l.pending = slices.Concat(batch, l.pending)
				l.mu.Unlock()
				return
			case <-time.After(pause):
			}
		}
	}
}

// takeBatch removes up to 64 of the oldest events from l.pending, and returns them. If events were dropped, the first
// event says how many.
func (l *Log) takeBatch() []catalog.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(l.pending), 64)
	batch := l.pending[:n:n]
	l.pending = l.pending[n:]
	if l.dropped > 0 {
		left := event.Event{Kind: event.LeftOut, Args: event.Args{Count: int64(l.dropped)}}
		batch = append([]catalog.Event{Entry(left, time.Now())}, batch...)
		l.dropped = 0
	}
	return batch
}

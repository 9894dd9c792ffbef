package diskqueue

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file lets the hosts' commands of several volumes take turns at a disk (DESIGN.md, "Volumes take turns").

const (
	// sharedFor is how long after the last command of another volume a disk counts as shared.
	sharedFor = 5 * time.Second
	// leastCost is how many bytes any command counts for, and maxShort how many a short one has at most.
	leastCost, maxShort = 8 << 10, 64 << 10
	// leastShare is how many bytes each flow may have in flight, whatever the others have.
	leastShare = 128 << 10
	// leastStep is the lowest result of LongestStep, and divides all others.
	leastStep = 1 << 20
)

type flowKind uint8

const (
	shortFlow flowKind = iota
	longFlow
	copyingFlow // Zero commands that have to save old bytes for a snapshot
)

type flowKey struct {
	volume ids.Volume
	kind   flowKind
}

// flow has the commands of one kind to one volume, so that its short ones do not wait behind its own long ones.
type flow struct {
	flowKey
	inFlight int64     // the cost of the commands that have their turn
	waiting  []*waiter // the oldest first
}

// Demand is what a command asks of a disk.
type Demand struct {
	flowKey
	cost int64 // bytes
	// Partners is for the caller to set, if the command is a host's write.
	Partners Partners
}

// DemandOf returns the demand of a command, and false if it is not one that takes turns. The parameter copies says that
// it is a Zero that has to save old bytes.
func DemandOf(c *peer.Command, copies bool) (Demand, bool) {
	d := Demand{flowKey: flowKey{c.Volume, shortFlow}, cost: leastCost}
	switch {
	case copies:
		d.kind, d.cost = copyingFlow, max(c.Len, leastCost)
	case !isHostIO(c) || c.Kind == peer.Flush:
		return d, false
	case c.Kind == peer.Zero:
	case c.Len > maxShort:
		d.kind, d.cost = longFlow, c.Len
	default:
		d.cost = max(c.Len, leastCost)
	}

	return d, true
}

// Turn is a command's permission to use the disk, which it gives back by EndTurn. The zero value is no turn.
type Turn struct {
	flow           *flow
	cost           int64
	arrived, began time.Duration
	load           int64  // turns.inFlight when it began
	period         uint64 // loadLimit.period at that time
	neighbour      *flow  // the result of neighbourOf at that time

	done          progress      // turns.done when it arrived
	mirrored      *load         // of the commands with the same Partners
	mirroredEnded time.Duration // mirrored.ended at that time
}

// waiter is a command that waits for its turn.
type waiter struct {
	turn       Turn
	begin      func(Turn)
	stopCancel func() bool
}

// turns has the commands that use a disk, and those that wait for it.
type turns struct {
	waiters    atomic.Int64 // changed only with mu held
	background atomic.Int64 // the backgroundLoad of the commands that have arrived, and not ended

	mu       sync.Mutex // guards the fields below
	flows    map[flowKey]*flow
	prunedAt time.Duration // when the empty flows were last dropped
	blocked  []*flow       // those with waiting commands
	heaviest *flow         // the one that lately had the most in flight
	inFlight int64         // of all flows
	limit    loadLimit

	latest            ids.Volume    // the volume that has used the disk last
	latestAt, otherAt time.Duration // when it did, and when another one last did; 0: never

	done     progress
	mirrored map[Partners]*load // the load that each set of partners carries, too
	speed    speedometer
}

// TryTurn gives a command its turn, unless it has to wait: the caller then calls QueueForTurn. The parameter now is the
// result of CommandArrived.
func (q *Queue) TryTurn(d Demand, now time.Duration) (Turn, bool) {
	t := &q.turns
	t.mu.Lock()
	defer t.mu.Unlock()

	turn := t.arrive(d, now)
	if len(turn.flow.waiting) > 0 || !t.admits(turn.flow, now) {
		return Turn{}, false
	}
	t.start(&turn, now)

	return turn, true
}

// QueueForTurn calls begin once, when a command has its turn, or with the zero Turn when ctx has ended before. That
// function must not block, and may be called before QueueForTurn returns.
func (q *Queue) QueueForTurn(ctx context.Context, d Demand, begin func(Turn)) {
	t, now := &q.turns, q.Now()
	t.mu.Lock()

	w := &waiter{turn: t.arrive(d, now), begin: begin}
	w.stopCancel = context.AfterFunc(ctx, func() { t.cancel(w) })

	f := w.turn.flow
	if len(f.waiting) == 0 {
		t.blocked = append(t.blocked, f)
	}
	f.waiting = append(f.waiting, w)
	t.waiters.Add(1)

	t.admitAndUnlock(now)
}

// EndTurn is called when a command has ended, and returns how long it has waited behind others.
func (q *Queue) EndTurn(turn Turn) peer.DiskWait {
	if turn.flow == nil {
		return peer.DiskWait{}
	}

	t, now := &q.turns, q.Now()
	t.mu.Lock()

	t.noteUse(turn.flow.volume, now)
	isShared := t.isShared(turn.flow.volume, now, sharedFor)
	if turn.period == t.limit.period {
		t.limit.note(turn.cost, point{float64(max(turn.load, t.inFlight)), float64(now - turn.began)}, now, isShared)
	}

	turn.flow.inFlight -= turn.cost
	t.inFlight -= turn.cost

	wait := t.excuse(turn, now, isShared)
	t.admitAndUnlock(now)

	return wait
}

// LongestStep returns how many bytes a volume may copy at once outside of any command. Work that holds locks cannot
// wait for a turn, so it goes in steps, between which the commands of other volumes reach the disk.
func (q *Queue) LongestStep(v ids.Volume) int64 {
	t, now := &q.turns, q.Now()
	t.mu.Lock()
	defer t.mu.Unlock()

	if !t.isShared(v, now, sharedFor) {
		return math.MaxInt64
	}

	return max(t.limit.bytes/4/leastStep, 1) * leastStep // A step reads and writes, and leaves half of the limit.
}

// arrive returns the turn that a command asks for. The callers of this method and of those below hold mu.
func (t *turns) arrive(d Demand, now time.Duration) Turn {
	if now-t.prunedAt > time.Minute {
		t.prunedAt = now
		maps.DeleteFunc(t.flows, func(_ flowKey, f *flow) bool { return f.inFlight == 0 && len(f.waiting) == 0 })
	}

	f := t.flows[d.flowKey]
	if f == nil {
		f = &flow{flowKey: d.flowKey}
		t.flows[d.flowKey] = f
	}
	t.noteUse(d.volume, now)

	mirrored := t.mirrored[d.Partners]
	if mirrored == nil {
		mirrored = new(load)
		t.mirrored[d.Partners] = mirrored
	}

	return Turn{flow: f, cost: d.cost, arrived: now, done: t.done, mirrored: mirrored, mirroredEnded: mirrored.ended}
}

func (t *turns) noteUse(v ids.Volume, now time.Duration) {
	if v != t.latest {
		t.latest, t.otherAt = v, t.latestAt
	}
	t.latestAt = now
}

// isShared reports whether a volume other than v has used the disk within some time.
func (t *turns) isShared(v ids.Volume, now, within time.Duration) bool {
	at := t.latestAt
	if v == t.latest {
		at = t.otherAt
	}

	return at != 0 && now-at < within
}

// admits reports whether the next command of a flow may begin.
func (t *turns) admits(f *flow, now time.Duration) bool {
	switch {
	case f.inFlight < leastShare || !t.isShared(f.volume, now, sharedFor):
		return true
	case f.kind == copyingFlow:
		return !t.isShared(f.volume, now, hostsActiveFor)
	case t.limit.isProbing:
		return false
	case f.kind == shortFlow && f.inFlight < t.limit.bytes/4: // A burst is to share one flush.
		return true
	}

	return t.inFlight < t.limit.bytes
}

func (t *turns) start(turn *Turn, now time.Duration) {
	if t.inFlight == 0 {
		t.speed.busyAt = now
	}

	f := turn.flow
	f.inFlight += turn.cost
	t.inFlight += turn.cost
	turn.mirrored.inFlight += timeAtLeastRate(turn.cost)

	if t.heaviest == nil || f.inFlight > t.heaviest.inFlight {
		t.heaviest = f
	}

	turn.began, turn.load, turn.period, turn.neighbour = now, t.inFlight, t.limit.period, t.neighbourOf(f)
}

// admitAndUnlock gives turns to the waiting commands, first in the flows that have the least in flight. It releases mu.
func (t *turns) admitAndUnlock(now time.Duration) {
	var admitted []*waiter
	for {
		var next *flow
		for _, f := range t.blocked {
			if (next == nil || f.inFlight < next.inFlight) && t.admits(f, now) {
				next = f
			}
		}
		if next == nil {
			break
		}

		w := next.waiting[0]
		t.remove(w)
		t.start(&w.turn, now)
		admitted = append(admitted, w)
	}
	t.mu.Unlock()

	for _, w := range admitted {
		w.stopCancel()
		w.begin(w.turn)
	}
}

// remove takes a command out of its flow, and returns false if it does not wait there any more.
func (t *turns) remove(w *waiter) bool {
	f := w.turn.flow
	i := slices.Index(f.waiting, w)
	if i < 0 {
		return false
	}

	f.waiting = slices.Delete(f.waiting, i, i+1)
	t.waiters.Add(-1)
	if len(f.waiting) == 0 {
		t.blocked = slices.DeleteFunc(t.blocked, func(other *flow) bool { return other == f })
	}

	return true
}

// cancel ends the wait of a command, unless it has just got its turn. The caller does not hold mu.
func (t *turns) cancel(w *waiter) {
	t.mu.Lock()
	wasWaiting := t.remove(w)
	t.mu.Unlock()

	if wasWaiting {
		w.begin(Turn{})
	}
}

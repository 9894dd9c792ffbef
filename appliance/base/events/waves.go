package events

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These are the limits of waves.
const (
	// ownEntries is how many volumes of a wave get entries of their own.
	ownEntries = 8
	// The events of further volumes are held for as long as the wave has lasted so far, within these limits.
	minHold, maxHold = 5 * time.Second, 5 * time.Minute
	// maxNameBytes bounds the names in one entry, so that its arguments fit into event.MaxEncoded.
	maxNameBytes = 2500
)

// waves merges the events that one cause raises for many volumes, so that they do not push that cause out of the event
// log ("Waves" in appliance/base/events/DESIGN.md). It reads no clock and takes no lock. The zero value is ready for
// use.
type waves struct {
	all map[waveKey]*wave
}

// waveKey is the same for events that differ only in their volume, and in numbers, times and reasons.
type waveKey struct {
	kind     event.Kind
	node     ids.Node
	names    string
	hasError bool
}

// wave is a run of similar events about different volumes.
type wave struct {
	began, last time.Time
	own         []ids.Volume // the first volumes, whose events are never held

	held      map[ids.Volume]bool // the volumes of the events that wait for their entry
	newest    timedEvent          // the last of these events, with the names of the other volumes
	nameBytes int
	until     time.Time // when the entry is due
}

// add takes an event, and returns those that get their entries now.
func (ws *waves) add(e timedEvent, now time.Time) (entries []timedEvent) {
	w := ws.waveOf(e.Event, now)
	if w != nil && len(w.own) < ownEntries && !slices.Contains(w.own, e.Volume) {
		w.own = append(w.own, e.Volume)
	}
	if w == nil || slices.Contains(w.own, e.Volume) {
		// Held events of the same volume have happened earlier, so they go first.
		return append(ws.release(func(o *wave) bool { return o.held[e.Volume] }), e)
	}
	if w.held[e.Volume] || w.nameBytes > maxNameBytes {
		entries = ws.release(func(o *wave) bool { return o == w })
	}
	if len(w.held) == 0 {
		w.held, w.until = map[ids.Volume]bool{}, now.Add(w.holdTime())
	} else {
		e.Args.MoreVolumes = append(w.newest.Args.MoreVolumes, w.newest.Args.Volume)
	}
	w.held[e.Volume], w.newest = true, e
	w.nameBytes += len(e.Args.Volume) + len(`"",`)
	return entries
}

// waveOf returns the wave to which an event belongs, or nil if the event is never merged.
func (ws *waves) waveOf(e event.Event, now time.Time) *wave {
	if !e.MayMerge() {
		return nil
	}
	names := e.Args.Names()
	names.Volume = ""
	key := waveKey{e.Kind, e.Node, names.Encode(), e.Args.Error != ""}
	w := ws.all[key]
	if w == nil || w.isOver(now) {
		if ws.all == nil {
			ws.all = map[waveKey]*wave{}
		}
		w = &wave{began: now}
		ws.all[key] = w
	}
	w.last = now
	return w
}

func (w *wave) holdTime() time.Duration { return min(max(w.last.Sub(w.began), minHold), maxHold) }

// isOver tells whether a wave has had no event for so long that the next one has another cause.
func (w *wave) isOver(now time.Time) bool {
	quiet := now.Sub(w.last)
	return len(w.held) == 0 && (quiet > maxHold || len(w.own) == ownEntries && quiet > w.holdTime())
}

// due returns the entries that are due, or all of them, and forgets the waves that are over.
func (ws *waves) due(now time.Time, all bool) []timedEvent {
	isDue := func(w *wave) bool { return all || !now.Before(w.until) }
	for key, w := range ws.all {
		if w.isOver(now) {
			delete(ws.all, key)
		} else if len(w.held) == 1 && isDue(w) { // the wait was in vain, so the next events need not wait
			w.began, w.own = now, nil
		}
	}
	return ws.release(isDue)
}

// release returns the entries of the waves that hold events and are chosen, the oldest first.
func (ws *waves) release(isChosen func(*wave) bool) (entries []timedEvent) {
	for _, w := range ws.all {
		if len(w.held) > 0 && isChosen(w) {
			entries = append(entries, w.newest)
			w.held, w.newest, w.nameBytes = nil, timedEvent{}, 0
		}
	}
	slices.SortFunc(entries, func(a, b timedEvent) int { return a.at.Compare(b.at) })
	return entries
}

// next returns when the next entry is due, or the zero time if no event is held.
func (ws *waves) next() (at time.Time) {
	for _, w := range ws.all {
		if len(w.held) > 0 {
			at = earlier(at, w.until)
		}
	}
	return at
}

// earlier returns the earlier of two times. The zero time stands for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

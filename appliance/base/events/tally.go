package events

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These are the limits of a tally.
const (
	// passing is how many similar events in a row get entries of their own before the next ones are counted. After
	// that, one more may pass in each passEvery. So events that come less often are never counted.
	passing   = 4
	passEvery = 10 * time.Minute
	// minCount and maxCount are how long similar events are counted before one entry reports them. The time doubles
	// with each such entry.
	minCount = time.Minute
	maxCount = 15 * time.Minute
	// forgetAfter is how long a tally remembers a series without new events.
	forgetAfter = time.Hour
	// maxSeries is how many series about one subject are counted separately. Strangers can cause as many as
	// they like, for example by the names with which they try to log in.
	maxSeries = 24
	// maxAlike is how many series a tally remembers. Events beyond that are not counted, but get entries of their own.
	maxAlike = 8192
)

// tally counts similar events, so that a fault that repeats thousands of times does not push all other events out of
// the event log. It is pure: the caller has the clock and the lock.
type tally struct {
	alike  map[key]*series
	counts map[subject]int // how many series each subject has
}

// timed is an event with the time at which it happened.
type timed struct {
	event.Event
	at time.Time
}

// subject is what an event is about.
type subject struct {
	kind   event.Kind
	node   ids.Node
	volume ids.Volume
}

// key is the same for similar events: those about the same subject whose arguments have the same names.
type key struct {
	subject
	names string // empty: stands for all names beyond maxSeries
}

// series is what a tally remembers about similar events.
type series struct {
	// The limit for entries: each event that got an entry of its own moves it forward by passEvery.
	passed time.Time
	count  int           // how many events were counted since the last entry
	first  time.Time     // when the first of the counted events happened
	last   timed         // the last of the counted events
	window time.Duration // how long events are counted before an entry reports them
	end    time.Time     // when the present window ends
}

// takes counts an event. It returns false if the event gets an entry of its own.
func (t *tally) takes(e timed) bool {
	s := t.seriesOf(e)
	if s == nil {
		return false
	}
	if s.passed.Before(e.at) {
		s.passed = e.at
	}
	if s.count == 0 && s.passed.Sub(e.at) <= (passing-1)*passEvery {
		s.passed = s.passed.Add(passEvery)
		s.end = e.at.Add(s.window)
		return false
	}
	if s.count == 0 {
		s.first = e.at
	}
	s.count++
	s.last = e
	return true
}

// seriesOf returns the series of an event, or starts one. It returns nil if there is no room for another one.
func (t *tally) seriesOf(e timed) *series {
	of := subject{e.Kind, e.Node, e.Volume}
	k := key{of, e.Args.Names().Encode()}
	s, known := t.alike[k]
	if !known && t.counts[of] >= maxSeries && e.Kind != event.Command {
		k.names = ""
		s, known = t.alike[k]
	}
	if known {
		return s
	}
	if len(t.alike) >= maxAlike {
		return nil
	}
	if t.alike == nil {
		t.alike, t.counts = map[key]*series{}, map[subject]int{}
	}
	s = &series{window: minCount}
	t.alike[k] = s
	t.counts[of]++
	return s
}

// due returns an entry for each series whose window has ended and which has counted events. If all is true, it does so
// for every series that has counted events. It forgets series that had no events for a while.
func (t *tally) due(now time.Time, all bool) (entries []timed) {
	for k, s := range t.alike {
		over := !now.Before(s.end)
		switch {
		case s.count > 0 && (over || all):
			entries = append(entries, s.entry())
			s.count = 0
			s.window = min(2*s.window, maxCount)
			s.end = now.Add(s.window)
		case s.count == 0 && now.Sub(s.end) >= forgetAfter:
			delete(t.alike, k)
			if t.counts[k.subject]--; t.counts[k.subject] == 0 {
				delete(t.counts, k.subject)
			}
		}
	}
	return entries
}

// next returns when the next entry is due, or the zero time if nothing is being counted.
func (t *tally) next() (at time.Time) {
	for _, s := range t.alike {
		if s.count > 0 && (at.IsZero() || s.end.Before(at)) {
			at = s.end
		}
	}
	return at
}

// entry returns the event that reports the counted ones. It has the time and the arguments of the last one.
func (s *series) entry() timed {
	e := s.last
	if s.count > 1 {
		e.Args.Times, e.Args.First = s.count, s.first
	}
	return e
}

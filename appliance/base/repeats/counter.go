// Package repeats counts things that happen again and again, so that a log gets a few entries for thousands of them.
package repeats

import "time"

// These are the limits of a Counter.
const (
	// Burst and RefillInterval define a token bucket. Up to Burst similar items in a row get entries of their own, and
	// further ones are only counted. The bucket regains one entry in each RefillInterval, so rarer items always get
	// their own entries.
	Burst          = 4
	RefillInterval = 10 * time.Minute
	// minWindow and MaxWindow are how long similar items are counted before one entry reports them. The time doubles
	// with each such entry.
	minWindow = time.Minute
	MaxWindow = 15 * time.Minute
	// forgetAfter is how long a Counter remembers a series without new items.
	forgetAfter = time.Hour
	// MaxSeries is how many series about one subject are counted separately. The limit is needed because outsiders can
	// cause any number of series, for example by the names with which they try to log in.
	MaxSeries = 24
	// maxTotalSeries is how many series a Counter remembers. Items beyond that are not counted, but get entries of
	// their own.
	maxTotalSeries = 8192
)

// Counter counts similar items of the type T, which are about subjects of the type S. It reads no clock and takes no
// lock: the caller passes the time in, and serializes the calls. The zero value is ready for use.
type Counter[S comparable, T any] struct {
	series map[seriesKey[S]]*series[T]
	counts map[S]int // how many series each subject has
	// next is the result of Next, and sweepAt is when Due goes through all series at the latest. Callers ask after each
	// item, and there may be some series for each volume.
	next, sweepAt time.Time
}

// Key is the same for similar items.
type Key[S comparable] struct {
	Subject S
	Names   string // what tells the series of one subject apart; not empty
	// IsExact exempts the item from MaxSeries, so that it is never counted together with items of other names.
	IsExact bool
}

// Summary stands for the items of one series that were only counted.
type Summary[T any] struct {
	Last      T
	Count     int
	First, At time.Time // when the first and the last of them happened
	IsMixed   bool      // the items may have had different names, because their subject has too many series
}

type seriesKey[S comparable] struct {
	subject S
	names   string // empty: stands for all names beyond MaxSeries
}

// series is what a Counter remembers about similar items.
type series[T any] struct {
	// passed is the state of the token bucket: the time at which the bucket is full again. Each item that gets an
	// entry of its own moves this time forward by RefillInterval.
	passed  time.Time
	counted Summary[T]    // the items since the last entry
	window  time.Duration // how long items are counted before an entry reports them
	end     time.Time     // when the present window ends
}

// Suppresses reports whether an item is only counted, for a later Summary. It returns false if the item gets an entry
// of its own.
func (c *Counter[S, T]) Suppresses(key Key[S], item T, at time.Time) bool {
	s := c.seriesOf(key)
	if s == nil {
		return false
	}
	if s.passed.Before(at) {
		s.passed = at
	}
	if s.counted.Count == 0 && s.passed.Sub(at) <= (Burst-1)*RefillInterval {
		s.passed = s.passed.Add(RefillInterval)
		s.end = at.Add(s.window)
		return false
	}
	if s.counted.Count == 0 {
		s.counted.First = at
		c.noteEnd(s)
	}
	s.counted.Count++
	s.counted.Last, s.counted.At = item, at
	return true
}

// seriesOf returns the series of a key, or starts one. It returns nil if there are too many series already.
func (c *Counter[S, T]) seriesOf(key Key[S]) *series[T] {
	k := seriesKey[S]{key.Subject, key.Names}
	s, known := c.series[k]
	if !known && c.counts[k.subject] >= MaxSeries && !key.IsExact {
		k.names = ""
		s, known = c.series[k]
	}
	if known {
		return s
	}
	if len(c.series) >= maxTotalSeries {
		return nil
	}
	if c.series == nil {
		c.series, c.counts = map[seriesKey[S]]*series[T]{}, map[S]int{}
	}
	s = &series[T]{window: minWindow}
	c.series[k] = s
	c.counts[k.subject]++
	return s
}

// Due returns a Summary for each series whose window has ended and which has counted items. If the parameter all is
// true, it does so for every series that has counted items. It forgets series that had no items for a while.
func (c *Counter[S, T]) Due(now time.Time, all bool) (due []Summary[T]) {
	if !all && now.Before(c.sweepAt) && (c.next.IsZero() || now.Before(c.next)) {
		return nil
	}
	c.next, c.sweepAt = time.Time{}, now.Add(minWindow)
	for k, s := range c.series {
		over := !now.Before(s.end)
		switch {
		case s.counted.Count > 0 && (over || all):
			s.counted.IsMixed = k.names == "" && s.counted.Count > 1
			due = append(due, s.counted)
			s.counted = Summary[T]{}
			s.window = min(2*s.window, MaxWindow)
			s.end = now.Add(s.window)
		case s.counted.Count > 0:
			c.noteEnd(s)
		case now.Sub(s.end) >= forgetAfter:
			delete(c.series, k)
			if c.counts[k.subject]--; c.counts[k.subject] == 0 {
				delete(c.counts, k.subject)
			}
		}
	}
	return due
}

// Next returns when the next Summary is due, or the zero time if nothing is being counted.
func (c *Counter[S, T]) Next() time.Time { return c.next }

// noteEnd makes Next take the window of a series into account that has counted items.
func (c *Counter[S, T]) noteEnd(s *series[T]) {
	if c.next.IsZero() || s.end.Before(c.next) {
		c.next = s.end
	}
}

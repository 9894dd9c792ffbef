package httplimit

import (
	"cmp"
	"iter"
	"slices"
	"sync"
	"time"
)

const (
	// One source gets half of maxAnonymous and of maxAuthenticated.
	maxAnonymous     = 96
	maxAuthenticated = 1024
	maxWaiting       = 1024

	// While others wait, an anonymous connection may stay for grace in all, and may be idle for idleGrace.
	grace     = 5 * time.Second
	idleGrace = time.Second
	// recheckPause is how often the waiting connections look for one whose grace has ended.
	recheckPause = 100 * time.Millisecond
)

// admission decides which connections are served. A connection is first waiting, then anonymous, and then perhaps
// authenticated. It leaves its set when it is closed. The zero value is ready to use.
type admission struct {
	mu sync.Mutex // guards what follows, and the state of each conn

	waiting, anonymous, authenticated connSet

	unserved []*conn // the anonymous connections that their listeners have not returned yet
	arrivals uint64
	recheck  *time.Timer
}

func (a *admission) arrive(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.arrivals++
	c.arrival = a.arrivals
	a.waiting.add(c)
	a.admitWaiting()

	if a.waiting.count <= maxWaiting {
		return
	}

	longest := a.waiting.bySource[c.source]
	for _, list := range a.waiting.bySource {
		if len(list) > len(longest) {
			longest = list
		}
	}

	a.evict(longest[len(longest)-1])
}

// admitWaiting admits as many connections as it can. The caller holds a.mu.
func (a *admission) admitWaiting() {
	for a.waiting.count > 0 {
		c := a.nextWaiting()

		rivals, hasPlace := a.anonymous.rivalsOf(c.source, maxAnonymous)
		if !hasPlace {
			overdue := a.mostOverdue(rivals)
			if overdue == nil {
				a.recheckSoon()
				return
			}

			a.evict(overdue)
		}

		a.waiting.remove(c)
		a.anonymous.add(c)
		a.unserved = append(a.unserved, c)
		c.admitted = time.Now()

		select {
		case c.listener.wake <- struct{}{}:
		default:
		}
	}
}

// nextWaiting returns the oldest waiting connection of the sources with the fewest anonymous ones. The caller holds
// a.mu.
func (a *admission) nextWaiting() (next *conn) {
	for _, list := range a.waiting.bySource {
		c := list[0]
		if next == nil || cmp.Or(a.compareSources(c, next), cmp.Compare(c.arrival, next.arrival)) < 0 {
			next = c
		}
	}

	return next
}

// compareSources compares how many anonymous connections the sources of two connections have. The caller holds a.mu.
func (a *admission) compareSources(x, y *conn) int {
	return cmp.Compare(a.anonymous.countOf(x.source), a.anonymous.countOf(y.source))
}

// mostOverdue returns the anonymous connection that has to yield its place, or nil if all are within their grace. Idle
// ones go first, because closing them ends no request. The caller holds a.mu.
func (a *admission) mostOverdue(rivals iter.Seq[*conn]) (worst *conn) {
	if c := longestIdle(rivals); c != nil && time.Since(c.idleSince) >= idleGrace {
		return c
	}

	latest := time.Now().Add(-grace)
	for c := range rivals {
		if c.admitted.After(latest) {
			continue
		}

		if worst == nil || cmp.Or(a.compareSources(c, worst), cmp.Compare(worst.arrival, c.arrival)) > 0 {
			worst = c
		}
	}

	return worst
}

// longestIdle returns nil if no connection is idle. The caller holds admission.mu.
func longestIdle(conns iter.Seq[*conn]) (longest *conn) {
	for c := range conns {
		if !c.idleSince.IsZero() && (longest == nil || c.idleSince.Before(longest.idleSince)) {
			longest = c
		}
	}

	return longest
}

// recheckSoon makes admitWaiting run again. The caller holds a.mu.
func (a *admission) recheckSoon() {
	if a.recheck != nil {
		return
	}

	a.recheck = time.AfterFunc(recheckPause, func() {
		a.mu.Lock()
		defer a.mu.Unlock()

		a.recheck = nil
		a.admitWaiting()
	})
}

// authenticate notes that a connection has shown valid credentials, if there is a place for it.
func (a *admission) authenticate(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if !slices.Contains(a.anonymous.bySource[c.source], c) {
		return
	}

	if rivals, hasPlace := a.authenticated.rivalsOf(c.source, maxAuthenticated); !hasPlace {
		idle := longestIdle(rivals)
		if idle == nil {
			return
		}

		a.evict(idle)
	}

	a.anonymous.remove(c)
	a.authenticated.add(c)
	a.admitWaiting()
}

func (a *admission) setIdle(c *conn, isIdle bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	c.idleSince = time.Time{}
	if isIdle {
		c.idleSince = time.Now()
	}
}

// takeAdmitted returns a listener's next admitted connection, or nil.
func (a *admission) takeAdmitted(l *listener) *conn {
	a.mu.Lock()
	defer a.mu.Unlock()

	i := slices.IndexFunc(a.unserved, func(c *conn) bool { return c.listener == l })
	if i < 0 {
		return nil
	}

	c := a.unserved[i]
	a.unserved = slices.Delete(a.unserved, i, i+1)

	return c
}

// dropUnserved closes the connections that a closed listener has not returned.
func (a *admission) dropUnserved(l *listener) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, c := range slices.AppendSeq(slices.Clone(a.unserved), a.waiting.all()) {
		if c.listener == l {
			a.evict(c)
		}
	}

	a.admitWaiting()
}

// leave gives the place of a connection to another one.
func (a *admission) leave(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.forget(c)
	a.admitWaiting()
}

// evict closes a connection below TLS, which never waits for the client. The caller holds a.mu.
func (a *admission) evict(c *conn) {
	a.forget(c)
	c.Conn.Close()
}

// forget removes a connection from all sets. The caller holds a.mu.
func (a *admission) forget(c *conn) {
	a.waiting.remove(c)
	a.anonymous.remove(c)
	a.authenticated.remove(c)
	a.unserved = slices.DeleteFunc(a.unserved, func(other *conn) bool { return other == c })
}

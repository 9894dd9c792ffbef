package ioloop

import "time"

const (
	// defaultPatience is the time between two looks of the watchman. A step holds its loop for twice as long at most.
	defaultPatience = 10 * time.Millisecond
	// A step is slow if it takes this part of the patience. Plain steps take some microseconds.
	slowPart = 4
	// Slow steps may take one part in restFactor of a loop's time. Beyond that the loop rests, for up to longestRest.
	restFactor  = 10
	longestRest = 2 * time.Second
	// forgiven is the rest that a loop may owe without taking it. Any thread loses its processor now and then.
	forgiven = 200 * time.Millisecond
	// The number of active loops is adapted after so many looks.
	looksPerWeighing = 10
)

// watch is the watchman. It replaces the goroutine of a loop that is held, ends rests, and decides how many loops are
// needed. It sleeps while the loops have nothing to do.
func (g *Group) watch() {
	for {
		select {
		case <-g.awake:
		case <-g.quit:
			return
		}
		for g.watchAWhile() {
		}
		g.active.Store(1)
	}
}

// watchAWhile looks at the loops several times, and then weighs their load. It returns false if they need no watchman.
func (g *Group) watchAWhile() (isNeeded bool) {
	timer := time.NewTimer(g.patience)
	defer timer.Stop()
	began, worked := time.Now(), time.Duration(0)
	for range looksPerWeighing {
		select {
		case <-timer.C:
		case <-g.quit:
			return false
		}
		isNeeded = false
		for _, l := range g.loops {
			its, isWatched := l.look()
			worked, isNeeded = worked+its, isNeeded || isWatched
		}
		if !isNeeded {
			return false
		}
		timer.Reset(g.patience)
	}
	load := float64(worked) / float64(time.Since(began))
	g.active.Store(uint32(needed(int(g.active.Load()), len(g.loops), load)))
	return true
}

// needed returns how many loops should get new work, if the active ones have kept so many processors busy. Few loops
// are best, because work that passes from one loop to another may have to wake a thread.
func needed(active, most int, load float64) int {
	switch {
	case load > 0.75*float64(active):
		return min(active+1, most)
	case load < 0.5*float64(active-1):
		return active - 1
	}
	return active
}

// look is the watchman's look at a loop. It returns how long the steps have taken since the last look, and whether
// the loop needs another look.
func (l *Loop) look() (worked time.Duration, isWatched bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasMoved := l.taken != l.seen
	if !hasMoved && l.state == stepping {
		l.replace()
	}
	if l.held == 0 && !l.isClosed && l.now() >= l.restUntil {
		l.rests.Store(false)
	}
	worked, l.worked, l.seen = l.worked, 0, l.taken
	l.isWatched = hasMoved || l.rests.Load()
	return worked, l.isWatched
}

// callWatchman wakes the watchman if it has ceased to look at the loop. The lock is held.
func (l *Loop) callWatchman() {
	if l.isWatched {
		return
	}
	l.isWatched = true
	select {
	case l.group.awake <- struct{}{}:
	default:
	}
}

// replace gives the loop to a new goroutine, while the present one is in a step. The lock is held.
func (l *Loop) replace() {
	l.held++
	l.owner++
	l.state = between
	l.rest()
	go l.run(l.owner)
}

// charge notes how long a step has taken, and lets the loop rest if slow steps take too much of its time. The lock is
// held.
func (l *Loop) charge(took, now time.Duration) {
	if l.worked += took; took < l.group.patience/slowPart {
		return
	}
	l.restUntil = min(max(l.restUntil, now-forgiven)+restFactor*took, now+longestRest)
	if l.restUntil > now {
		l.rest()
	}
}

// rest takes all work from the loop: readers go home, and each step gets a goroutine. The lock is held.
func (l *Loop) rest() {
	l.rests.Store(true)
	for _, s := range l.seats {
		s.vacateLocked()
	}
	for step := l.pop(); step != nil; step = l.pop() {
		go step()
	}
}

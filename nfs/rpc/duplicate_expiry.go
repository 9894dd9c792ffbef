package rpc

import "time"

// ReplyLifetime is for how long a call that equals an earlier one counts as its retransmission. It is twice the longest
// wait of Linux between two attempts, and too short for the XIDs of any client to come round.
const ReplyLifetime = 20 * time.Minute

const (
	agingTick     = time.Minute
	lifetimeTicks = int64(ReplyLifetime / agingTick)
)

// agingClock measures the age of cached replies. It counts the ticks of a timer, because a duplicate may wait in its
// socket for as long as this process is suspended. The timer runs only until the newest reply has expired.
// duplicateCache.mu guards it.
type agingClock struct {
	now        int64
	lastExpiry int64
}

// newExpiry returns the tick at which a reply expires that is cached now. Called with mu.
func (a *duplicateCache) newExpiry() int64 {
	if a.isExpired(a.clock.lastExpiry) {
		time.AfterFunc(agingTick, a.tick)
	}

	a.clock.lastExpiry = a.clock.now + lifetimeTicks + 1 // The next tick may come at once.

	return a.clock.lastExpiry
}

func (a *duplicateCache) tick() {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.clock.now++
	if !a.isExpired(a.clock.lastExpiry) {
		time.AfterFunc(agingTick, a.tick)
	}
}

// isExpired tells whether the clock has reached a tick. Called with mu.
func (a *duplicateCache) isExpired(expiry int64) bool { return expiry <= a.clock.now }

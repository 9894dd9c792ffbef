package catalog

import (
	"slices"
	"time"
)

// Countdown measures a duration in the cluster's running time, which is State.ExpiryClock. No wall clock can shorten or
// prolong it (appliance/base/clustertime/DESIGN.md). The zero value was never started.
type Countdown struct {
	// Pending is a duration in seconds that begins with the next AdvanceExpiryClock. That command still counts seconds
	// from before the countdown was asked for, and these must not shorten it.
	Pending int64 `json:"Pending,omitempty"`
	// End is the value of State.ExpiryClock at which the countdown is over.
	End int64 `json:"End,omitempty"`
	// Date is when the end is expected. It is only for people, and follows when the clocks are set.
	Date time.Time `json:"Date,omitzero"`
	Over bool      `json:"Over,omitempty"`
}

const (
	// maxCountdownMargin is the most that a countdown lasts longer than it was asked for, in seconds. The margin covers
	// the time between a leader's measurement and the commit of its AdvanceExpiryClock.
	maxCountdownMargin = 120
	// dateTolerance is how far Countdown.Date may be off before it is corrected.
	dateTolerance = 10 * time.Minute
)

// IsRunning tells whether the countdown was started, and is not over.
func (c Countdown) IsRunning() bool { return c.Pending > 0 || c.End > 0 }

// prolonged returns a countdown that lasts at least from the date from to the date to. Only their difference counts.
// Before the upgrade to CountdownsSince is finished, it returns c.
func (s *State) prolonged(c Countdown, from, to time.Time) Countdown {
	seconds := to.Unix() - from.Unix()
	if s.Upgraded < CountdownsSince || seconds <= 0 {
		return c
	}

	if seconds+maxCountdownMargin >= c.secondsLeft(s.ExpiryClock) {
		c.Date = to.UTC()
	}
	c.Pending = max(c.Pending, seconds)
	c.Over = false

	return c
}

func (c Countdown) secondsLeft(clock int64) int64 { return max(c.Pending, c.End-clock) }

// advanced returns the countdown after State.ExpiryClock was set to clock, at the date now.
func (c Countdown) advanced(clock int64, now time.Time) Countdown {
	if !c.IsRunning() {
		return c
	}

	if c.Pending > 0 {
		margin := min(1+c.Pending/100, maxCountdownMargin)
		c.End = max(c.End, clock+c.Pending+margin)
		c.Pending = 0
	}

	if c.End <= clock {
		return Countdown{Date: c.Date, Over: true}
	}

	if c.isMisdated(clock, now) {
		c.Date = c.expectedEnd(clock, now)
	}

	return c
}

// expectedEnd returns the date at which the countdown ends if the cluster keeps running, rounded up to a minute.
func (c Countdown) expectedEnd(clock int64, now time.Time) time.Time {
	return time.Unix(now.Unix()+c.secondsLeft(clock), 0).UTC().Truncate(time.Minute).Add(time.Minute)
}

func (c Countdown) isMisdated(clock int64, now time.Time) bool {
	if now.IsZero() {
		return false
	}

	return !c.Date.After(now) || c.expectedEnd(clock, now).Sub(c.Date).Abs() > dateTolerance
}

// NextCountdown returns in how many seconds a countdown needs the next AdvanceExpiryClock, or 0 if none is running. A
// countdown that is pending, or whose date is off, needs it at once. The records of calls need a running clock, too.
func (s *State) NextCountdown(now time.Time) (seconds int64) {
	if len(s.Calls) > 0 {
		seconds = callLifetime
	}

	s.updateCountdowns(func(c Countdown) Countdown {
		if !c.IsRunning() {
			return c
		}

		left := max(c.End-s.ExpiryClock, 1)
		if c.Pending > 0 || c.isMisdated(s.ExpiryClock, now) {
			left = 1
		}
		if seconds == 0 || left < seconds {
			seconds = left
		}

		return c
	})

	return seconds
}

// advanceCountdowns brings all countdowns up to State.ExpiryClock.
func (s *State) advanceCountdowns(now time.Time) {
	s.updateCountdowns(func(c Countdown) Countdown { return c.advanced(s.ExpiryClock, now) })

	if s.Window.Countdown.Over {
		s.Window.Overdue = true
	}
}

// updateCountdowns replaces each countdown of the state by what update returns. It writes nothing where update returns
// its argument, so a reader may use it on a shared state.
func (s *State) updateCountdowns(update func(Countdown) Countdown) {
	hasOwnSnapshots := false
	for volume, list := range s.Snapshots {
		updated := withCountdowns(list, func(x *Snapshot) *Countdown { return &x.TimedLock }, update)
		if updated == nil {
			continue
		}

		if !hasOwnSnapshots {
			s.copySnapshots()
			hasOwnSnapshots = true
		}
		s.Snapshots[volume] = updated
	}

	tokens := withCountdowns(s.APITokens, func(a *APIToken) *Countdown { return &a.Countdown }, update)
	if tokens != nil {
		s.APITokens = tokens
	}

	joinTokens := withCountdowns(s.JoinTokens, func(t *JoinToken) *Countdown { return &t.Countdown }, update)
	if joinTokens != nil {
		s.JoinTokens = joinTokens
	}

	if window := update(s.Window.Countdown); window != s.Window.Countdown {
		s.Window.Countdown = window
	}

	if old := s.Pairing.Invitation; old != nil {
		invitation := *old
		invitation.Countdown = update(old.Countdown)
		if !old.Report.Promoted && s.Upgraded < untimedContactSince {
			invitation.AwaitsContact = update(old.AwaitsContact)
		}
		if invitation.Countdown != old.Countdown || invitation.AwaitsContact != old.AwaitsContact {
			s.Pairing.Invitation = &invitation
		}
	}
}

// withCountdowns returns a copy of a list with updated countdowns, or nil if none has changed.
func withCountdowns[T any](list []T, countdownOf func(*T) *Countdown, update func(Countdown) Countdown) []T {
	var updated []T
	for i := range list {
		old := *countdownOf(&list[i])
		next := update(old)
		if next == old {
			continue
		}

		if updated == nil {
			updated = slices.Clone(list)
		}
		*countdownOf(&updated[i]) = next
	}

	return updated
}

package diskqueue

import "time"

// speedometer measures how long a disk needs for each MB, while commands of hosts are in flight.
type speedometer struct {
	busy, busyAt time.Duration // how long they were in the present period, counted up to busyAt
	began        time.Duration // when that period began
	before       time.Duration // the load that was completed until then
	perMB        time.Duration // the result of the last period
}

// note is called when a command has ended. The parameter done is all load that the disk has completed.
func (s *speedometer) note(done, inFlight, now time.Duration) {
	s.busy += max(now-s.busyAt, 0) // The clock is read before the lock is taken.
	s.busyAt = max(now, s.busyAt)

	// Commands end in batches, so a period must be long beside what is in flight.
	if now-s.began >= time.Second && done-s.before > 2*inFlight {
		s.perMB = shareOf(timeAtLeastRate(1e6), s.busy, done-s.before)
		s.busy, s.began, s.before = 0, now, done
	}
}

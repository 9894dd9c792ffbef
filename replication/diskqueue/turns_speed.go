package diskqueue

import "time"

// If the commands of a period are shorter than shortCommand on average, seeks limit a healthy hard disk. Each command
// then counts as seekBytes, which such a disk would move in the time of a slow seek.
const shortCommand, seekBytes = 32 << 10, 1_000_000

// speedometer measures how long a disk needs for each MB, while commands of hosts are in flight.
type speedometer struct {
	busy, busyAt time.Duration // how long they were in the present period, counted up to busyAt
	began        time.Duration // when that period began
	before       time.Duration // the load that was completed until then
	commands     int64         // how many have ended since
	perMB        time.Duration // the result of the last period
}

// note is called when a command has ended. The parameter done is all load that the disk has completed.
func (s *speedometer) note(done, inFlight, now time.Duration) {
	s.busy += max(now-s.busyAt, 0) // The clock is read before the lock is taken.
	s.busyAt = max(now, s.busyAt)
	s.commands++

	// Commands end in batches, so a period must be long beside what is in flight.
	moved := done - s.before
	if now-s.began < time.Second || moved <= 2*inFlight {
		return
	}

	if moved < timeAtLeastRate(s.commands*shortCommand) {
		moved = timeAtLeastRate(s.commands * seekBytes)
	}

	s.perMB = shareOf(timeAtLeastRate(1e6), s.busy, moved)
	s.busy, s.began, s.before, s.commands = 0, now, done, 0
}

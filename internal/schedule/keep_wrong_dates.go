package schedule

import (
	"slices"
	"time"
)

// This file keeps dates from a wrong clock out of the retention (appliance/base/clustertime/DESIGN.md, "Retention").

// Trust tells how far the clock can be trusted that has dated the newest snapshots.
type Trust int

// Values of Trust.
const (
	Trusted  Trust = iota // it has run steadily for TrustAfter
	Unproven              // the process is younger than that, and cannot know of a jump before its start
	Jumped                // it has jumped within that time
)

const (
	// TrustAfter is how long the time must run steadily before it is trusted. A machine with a time service corrects a
	// wrong clock sooner: systemd-timesyncd asks for the time every 34 minutes.
	TrustAfter = time.Hour
	// JumpThreshold is by how much the time may be off without counting as a jump. The agreed time can change by a
	// minute when the clock of another node becomes the median.
	JumpThreshold = 2 * time.Minute
	// maxUnprovenJumps is how many jumps between the newest dates an Unproven clock is suspected of. The bound lets the
	// retention go on at a site that only runs now and then.
	maxUnprovenJumps = 3
)

// Retain is like Keep, but a clock that is wrong for less than TrustAfter makes it delete nothing. The times are in the
// order in which the snapshots were made, and every is their usual distance. A snapshot whose date is suspect is kept
// by the rule Last, and takes no other snapshot's place.
func (c Calendar) Retain(k Keep, times []time.Time, every time.Duration, trust Trust) []Rule {
	why := slices.Repeat([]Rule{Last}, len(times))
	if trust == Jumped {
		return why
	}

	corrected, isSuspect := CorrectDates(times, every)
	var positions []int
	var dates []time.Time
	for i, date := range corrected {
		if !isSuspect[i] {
			positions = append(positions, i)
			dates = append(dates, date)
		}
	}

	if trust == Unproven {
		dates = withoutRecentJumps(dates, every)
	}

	for i, rule := range c.Keep(k, dates) {
		why[positions[i]] = rule
	}

	return why
}

// CorrectDates finds the dates that a clock gave while it was wrong for a short time: they are close together, and
// out of order. They are replaced by the date that follows them. Until two dates follow, they are only suspect, because
// the first of these might be the wrong one. The parameter every is the usual distance of the dates.
func CorrectDates(times []time.Time, every time.Duration) (corrected []time.Time, isSuspect []bool) {
	corrected = slices.Clone(times)
	isSuspect = make([]bool, len(times))

	for i := 1; i < len(corrected); i++ {
		if !isStepBack(corrected[i-1], corrected[i]) {
			continue
		}

		first, end := wrongDatesAround(corrected, i, every)
		isConfirmed := end+1 < len(times) && !isStepBack(times[end], times[end+1])
		for j := first; j < end; j++ {
			if isConfirmed {
				corrected[j] = times[end]
			} else {
				isSuspect[j] = true
			}
		}
	}

	return corrected, isSuspect
}

func isStepBack(from, to time.Time) bool { return from.Sub(to) > JumpThreshold }

// wrongDatesAround explains the step back between the positions i-1 and i. Either the dates before it were ahead, or
// those after it were behind. The range is empty if neither lasted for only a short time.
func wrongDatesAround(dates []time.Time, i int, every time.Duration) (first, end int) {
	first = i - 1
	for first > 0 && dates[first-1].After(dates[i]) && areClose(dates[first-1], dates[i-1], every) {
		first--
	}

	end = i + 1
	for end < len(dates) && dates[end].Before(dates[i-1]) && areClose(dates[i], dates[end], every) {
		end++
	}

	mayBeAhead := first > 0 && !dates[first-1].After(dates[i])
	mayBeBehind := end < len(dates) && !dates[end].Before(dates[i-1])

	// A time that a clock has shown too early comes again. If it has not, the guess "behind" is the safer one: a date
	// from the past that passes as true displaces the true snapshot of its period, and one from the future does not.
	isLikelyBehind := mayBeBehind && dates[end].Sub(dates[i-1]) >= every

	switch {
	case mayBeAhead && !isLikelyBehind:
		return first, i
	case mayBeBehind:
		return i, end
	case first == 0:
		return first, i
	case end == len(dates):
		return i, end
	}

	return i, i
}

// areClose tells whether two snapshots may have been made within TrustAfter. A snapshot has the date at which it was
// due, which may be almost a whole interval before it was made.
func areClose(a, b time.Time, every time.Duration) bool { return a.Sub(b).Abs() <= every+TrustAfter }

// withoutRecentJumps cuts off the newest dates if they follow a step that may have been a jump of the clock.
func withoutRecentJumps(dates []time.Time, every time.Duration) []time.Time {
	isUsualStep := func(i int) bool {
		return !isStepBack(dates[i-1], dates[i]) && dates[i].Sub(dates[i-1]) <= every+TrustAfter
	}

	for range maxUnprovenJumps {
		i := len(dates) - 1
		for i > 0 && isUsualStep(i) && areClose(dates[i-1], dates[len(dates)-1], every) {
			i--
		}
		if i <= 0 || isUsualStep(i) {
			break
		}

		dates = dates[:i]
	}

	return dates
}

// Interval returns the usual time between two snapshots.
func (t Times) Interval() time.Duration { return time.Duration(t.Every) * time.Second }

// Age returns how old a stored date is, for a warning that something has not happened for too long. A date from the
// future is that of a wrong clock, and must not silence the warning until then. So it counts by its distance, too.
func Age(date, now time.Time) time.Duration { return now.Sub(date).Abs() }

package schedule

import "time"

// This file keeps the manual runs of a schedule apart from its scheduled ones (appliance/schedules/DESIGN.md).

// ManualRunTime returns the date of a run that somebody starts now. It is never a whole minute.
func ManualRunTime(now time.Time) time.Time {
	date := now.UTC().Truncate(time.Second)
	if !IsManualRun(date) {
		return date.Add(time.Second)
	}

	return date
}

// IsManualRun tells whether a date is that of a manual run. All scheduled times are whole minutes, so the answer stays
// right when the schedule's times change.
func IsManualRun(date time.Time) bool { return date.Unix()%60 != 0 }

// RetainRuns is like Retain for the runs of one schedule, but judges the scheduled runs as if there were no manual
// ones. A manual run is judged among all runs.
func (c Calendar) RetainRuns(k Keep, times []time.Time, trust Trust) []Rule {
	var positions []int
	var scheduled []time.Time
	for i, date := range times {
		if !IsManualRun(date) {
			positions = append(positions, i)
			scheduled = append(scheduled, date)
		}
	}

	why := c.Retain(k, times, c.every(), trust)
	for i, rule := range c.Retain(k, scheduled, c.every(), trust) {
		why[positions[i]] = rule
	}

	return why
}

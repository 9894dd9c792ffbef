package whatif

import (
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file finds what the histories of volumes do not show, because they describe schedules that have run for long.

func (c *comparison) compareSchedules() {
	for _, was := range c.before.State.SchedulesByName() {
		is, exists := c.after.State.Schedules[was.ID]
		if !exists {
			continue
		}

		c.add(!was.BackupTo.IsZero() && was.Freeze && !is.Freeze, event.OfBackups,
			"schedule %s freezes no more guests for its backups", was.Name)

		if was.Times != is.Times || was.Keep != is.Keep {
			c.comparePruning(was, is)
			c.compareNextRuns(was, is)
		}
	}
}

// comparePruning finds what new rules delete of the past. A schedule that is paused, or that a younger one stands in
// for, has a past, too.
func (c *comparison) comparePruning(was, is catalog.Schedule) {
	if was.BackupTo.IsZero() {
		more := expiredSnapshots(c.before.State, is) - expiredSnapshots(c.before.State, was)
		c.add(more > 0, "", "at its next run, schedule %s would delete %d more of its snapshots", was.Name, more)

		return
	}

	// The catalog does not list the backups, so they are assumed to be complete.
	every := was.Times.Interval()
	kept := historyOf("", min(every, is.Times.Interval()), is.Keep)
	_, keepsLess := kept.firstMissing(historyOf("", every, was.Keep))

	for _, id := range was.Repositories() {
		r := c.before.State.Repositories[id]
		c.add(keepsLess && len(r.Last) > 0, event.OfBackups,
			"at its next run, schedule %s deletes older backups in repository %s", was.Name, r.Name)
	}
}

// expiredSnapshots counts the snapshots of a schedule that its rules do not keep.
func expiredSnapshots(st *catalog.State, x catalog.Schedule) (n int) {
	calendar, err := x.Times.Calendar()
	if err != nil {
		return 0
	}

	for _, snapshots := range st.Snapshots {
		var times []time.Time
		for _, s := range snapshots {
			if s.Due != nil && s.Due.Schedule == x.ID && !s.Hidden {
				times = append(times, s.Due.At)
			}
		}

		for _, rule := range calendar.RetainRuns(x.Keep, times, schedule.Trusted) {
			if rule == schedule.None {
				n++
			}
		}
	}

	return n
}

// compareNextRuns allows another time of day, unless a whole run is left out. A run that is put off again and again
// would never come.
func (c *comparison) compareNextRuns(was, is catalog.Schedule) {
	former, _ := was.Times.Calendar()
	calendar, err := is.Times.Calendar()
	if err != nil || was.Times.Every != is.Times.Every || is.Paused || (was.BackupTo.IsZero() && was.LockDays == 0) {
		return
	}

	of := event.OfBackups
	if was.BackupTo.IsZero() {
		of = event.OfLocks
	}

	now, last := c.before.Facts.Now(), LastRun(c.before.State, was)
	next := calendar.Next(now)
	isLate := !last.IsZero() && next.Sub(last) > 2*is.Times.Interval()

	c.add(isLate && next.After(former.Next(now)), of, "schedule %s leaves out a run", was.Name)
}

// includes tells whether patterns match every name that another pattern matches. In doubt it says no.
func includes(patterns []string, other string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		hasOnlyStars := !strings.ContainsAny(p+other, `?[\`)

		return p == "*" || p == other || (hasOnlyStars && schedule.Matches([]string{p}, other))
	})
}

// compareHolds finds the snapshots that an acknowledgement releases.
func (c *comparison) compareHolds() {
	before := c.before.State

	for _, incident := range before.Incidents {
		for _, was := range before.Snapshots[incident.Volume] {
			if !was.Held {
				continue
			}

			is, err := c.after.State.SnapshotOf(was.Volume, was.ID.String())
			if err == nil && !is.Held {
				text := "snapshot " + was.Name + " of " + volumeName(before, was.Volume) + " is no longer held"
				c.found = append(c.found, Reduction{Of: event.OfLocks, Text: text, IsRoutine: true})
			}
		}
	}
}

func (c *comparison) compareRules() {
	was, is := c.before.State.Rules, c.after.State.Rules

	c.add(was.AdminsPurge && !is.AdminsPurge, event.OfBackups,
		"operators may delete backups and volumes permanently, and end the locking of schedules")
	c.add(was.LockDays > 0 && is.LongestLock() < was.LockDays, event.OfLocks,
		"the lock days of operators and plugins were lowered from %d to %d", was.LockDays, is.LongestLock())
}

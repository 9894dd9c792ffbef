package reductions

import (
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// compareSchedules finds what State.BackupReductions leaves out.
func (c *change) compareSchedules() {
	for _, was := range c.before.SchedulesByName() {
		is, exists := c.after.Schedules[was.ID]
		c.add(exists && !was.BackupTo.IsZero() && was.Freeze && !is.Freeze, event.OfBackups,
			"schedule %s freezes no more guests for its backups", was.Name)

		if was.LockDays == 0 {
			continue
		}

		if is.LockDays == 0 {
			c.add(true, event.OfLocks, "schedule %s locks no more snapshots", was.Name)
			continue
		}

		c.add(is.LockDays < was.LockDays, event.OfLocks, "schedule %s has lowered its lock days from %d to %d",
			was.Name, was.LockDays, is.LockDays)
		c.add(is.Paused && !was.Paused, event.OfLocks, "schedule %s was paused, and locks no snapshots", was.Name)
		c.add(is.Times != was.Times, event.OfLocks, "schedule %s locks snapshots at other times", was.Name)
		c.add(coversLess(was.Volumes, is.Volumes), event.OfLocks, "schedule %s may lock fewer volumes", was.Name)
	}
}

// coversLess tells whether new patterns may leave out a volume, also a future one, that the former patterns matched.
func coversLess(was, is []string) bool {
	return !slices.Contains(is, "*") && slices.ContainsFunc(was, func(p string) bool { return !slices.Contains(is, p) })
}

// compareVolumes finds the volumes that leave a schedule or the pair with a standby: by another name, also on their way
// out of the trash, by a label, or because they are suspended.
func (c *change) compareVolumes() {
	var changed []catalog.Volume

	for _, is := range c.after.Volumes {
		was, existed := c.formerVolume(is)
		isSame := was.Name == is.Name && was.IsSuspended() == is.IsSuspended() && maps.Equal(was.Labels, is.Labels)

		if existed && !isSame {
			changed = append(changed, is)
		}
	}

	slices.SortFunc(changed, func(a, b catalog.Volume) int { return strings.Compare(a.Name, b.Name) })
	for _, is := range changed {
		c.compareVolume(is)
	}
}

// formerVolume returns a volume as it was before the change.
func (c *change) formerVolume(v catalog.Volume) (was catalog.Volume, existed bool) {
	if t, wasDeleted := c.before.Trash[v.ID]; wasDeleted {
		return t.Volume, true
	}

	was, existed = c.before.Volumes[v.ID]

	return was, existed
}

func (c *change) compareVolume(is catalog.Volume) {
	was, _ := c.formerVolume(is)

	for _, x := range c.after.SchedulesByName() {
		if !x.Covers(was) || x.Covers(is) {
			continue
		}

		c.add(x.LockDays > 0, event.OfLocks, "schedule %s locks no more snapshots of %s", x.Name, was.Name)
		for _, r := range x.Repositories() {
			loss := catalog.BackupReduction{Case: event.NotTaken, Repository: r, Schedule: x.Name, Volume: is.ID}
			c.found = append(c.found, OfBackups(c.before, []catalog.BackupReduction{loss})...)
		}
	}

	pair := c.after.Pairing.Invitation
	c.add(pair.IsClaimed() && pair.Covers(was) && !pair.Covers(is), event.OfBackups,
		"the standby gets no more copies of %s", was.Name)
}

// compareHolds finds the snapshots that an acknowledgement releases.
func (c *change) compareHolds() {
	for _, incident := range c.before.Incidents {
		for _, was := range c.before.Snapshots[incident.Volume] {
			if !was.Held {
				continue
			}

			if is, err := c.after.SnapshotOf(was.Volume, was.ID.String()); err == nil && !is.Held {
				text := "snapshot " + was.Name + " of " + volumeName(c.before, was.Volume) + " is no longer held"
				c.found = append(c.found, Reduction{Of: event.OfLocks, Text: text, IsRoutine: true})
			}
		}
	}
}

func (c *change) compareRules() {
	was, is := c.before.Rules, c.after.Rules

	c.add(was.AdminsPurge && !is.AdminsPurge, event.OfBackups,
		"operators may delete backups and volumes permanently, and end the locking of schedules")
	c.add(was.LockDays > 0 && is.LongestLock() < was.LockDays, event.OfLocks,
		"the lock days of operators and plugins were lowered from %d to %d", was.LockDays, is.LongestLock())
}

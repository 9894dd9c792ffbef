package whatif

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Reduction is one way in which data is less protected after a change.
type Reduction struct {
	// Of is event.OfBackups, event.OfLocks or event.OfAlerts if an intruder would gain by the reduction, so that it
	// raises the alarm. It is empty for one that only has to be accepted.
	Of       event.Case
	Text     string // for people; it has no secret
	Volumes  []string
	Receiver string // the receiver that is removed or changed, if any
	// IsRoutine marks a side effect of everyday work, which changes no setting. Receivers hear of it, but it is no
	// harm, and leaves no warning in the status.
	IsRoutine bool
}

// comparison collects the ways in which a later state is worse than an earlier one.
type comparison struct {
	before, after Protection
	found         []Reduction
	losses        map[loss][]string // the volumes that suffer each
	// byCoverage has the losses of the volumes that the same schedules cover, so that each such group is judged once.
	byCoverage map[string][]loss
}

// loss is a reduction that several volumes may share. Their names go between the two texts.
type loss struct {
	of         event.Case
	head, tail string
}

// Reductions returns the ways in which another state of the catalog protects less.
func (p Protection) Reductions(after *catalog.State) []Reduction {
	c := comparison{before: p, after: Protection{State: after, Facts: p.Facts}, losses: map[loss][]string{},
		byCoverage: map[string][]loss{}}

	c.compareVolumes()
	c.compareSchedules()
	c.compareRepositories()
	c.compareLimits()
	c.compareCatalogCopies()
	c.compareStandby()
	c.compareHolds()
	c.compareRules()
	c.compareReceivers()
	c.compareHeartbeat()
	c.compareUPS()

	return c.found
}

// add records a reduction if a condition holds.
func (c *comparison) add(condition bool, of event.Case, format string, args ...any) {
	if condition {
		c.found = append(c.found, Reduction{Of: of, Text: fmt.Sprintf(format, args...)})
	}
}

func (c *comparison) lose(volume string, losses ...loss) {
	for _, l := range losses {
		c.losses[l] = append(c.losses[l], volume)
	}
}

// laterVolumes stands for the volumes that do not exist yet.
const laterVolumes = "later volumes"

func (c *comparison) compareVolumes() {
	before, after := c.before.State, c.after.State
	if pair := &after.Pairing; before.Pairing.Primary == nil && hasSwappedRoles(pair) {
		return // The other site protects the volumes now.
	}

	hasSameRules := reflect.DeepEqual(before.Schedules, after.Schedules) &&
		before.Pairing.Invitation == after.Pairing.Invitation

	formerSchedules, schedules := before.SchedulesByName(), after.SchedulesByName()

	for id, is := range after.Volumes {
		was, existed := before.Volumes[id]
		if t, wasDeleted := before.Trash[id]; wasDeleted {
			was, existed = t.Volume, true
		} else if existed && was.Name != is.Name {
			is = heirOfName(after, was.Name, is)
		}

		isSame := hasSameRules && was.Name == is.Name && was.Memory == is.Memory && maps.Equal(was.Labels, is.Labels) &&
			(was.Standby == nil) == (is.Standby == nil)
		if existed && !isSame && is.Hidden == nil {
			c.compareVolume(was, is, coverage(formerSchedules, was)+coverage(schedules, is))
		}
	}

	for _, names := range c.losses {
		slices.Sort(names)
	}

	if !hasSameRules {
		c.compareLaterVolumes()
	}

	for l, names := range c.losses {
		names = slices.Compact(names)
		text := l.head + " " + humanize.Names(names) + l.tail
		volumes := slices.DeleteFunc(names, func(name string) bool { return name == laterVolumes })
		c.found = append(c.found, Reduction{Of: l.of, Text: text, Volumes: volumes})
	}

	slices.SortFunc(c.found, func(a, b Reduction) int { return strings.Compare(a.Text, b.Text) })
}

// heirOfName returns the volume that takes the place of a renamed one, as a clone can, or else the renamed one.
func heirOfName(st *catalog.State, name string, renamed catalog.Volume) catalog.Volume {
	heir, exists := st.VolumeNamed(name)
	if !exists {
		return renamed
	}

	return heir
}

// coverage returns a key that says which of some schedules cover a volume.
func coverage(schedules []catalog.Schedule, v catalog.Volume) string {
	key := make([]byte, len(schedules))
	for i := range schedules {
		if covers(&schedules[i], v) {
			key[i] = 1
		}
	}

	return string(key)
}

func (c *comparison) compareVolume(was, is catalog.Volume, coverage string) {
	if _, isJudged := c.byCoverage[coverage]; !isJudged {
		c.byCoverage[coverage] = c.compareHistories(c.before.HistoriesOf(was), c.after.HistoriesOf(is))
	}

	c.lose(was.Name, c.byCoverage[coverage]...)

	if is.Memory && !was.Memory {
		c.lose(was.Name, loss{"", "writes to", " that hosts have not flushed would be lost if all its replicas lose " +
			"power at once, and a host that has opened it does not flush until it rescans the disk"})
	}

	former, pair := c.before.State.Pairing.Invitation, c.after.State.Pairing.Invitation
	if former.IsClaimed() && pair.IsClaimed() && former.Covers(was) && !pair.Covers(is) {
		c.lose(was.Name, loss{event.OfBackups, "the standby gets no more copies of", ""})
	}
}

// compareLaterVolumes judges the backups and locks of the volumes that a pattern with a wildcard is there for.
func (c *comparison) compareLaterVolumes() {
	for _, x := range c.before.State.Schedules {
		for _, pattern := range x.Volumes {
			if !strings.ContainsAny(pattern, "*?[") {
				continue
			}

			applies := func(x *catalog.Schedule) bool { return includes(x.Volumes, pattern) }
			was := c.before.histories(applies)
			was.Points = nil
			c.lose(laterVolumes, c.compareHistories(was, c.after.histories(applies))...)
		}
	}
}

// compareHistories reports a series that has gone once, under the gravest of its aspects.
func (c *comparison) compareHistories(was, is Histories) (all []loss) {
	reported := map[string]bool{}
	compare := func(of event.Case, verb, things, where string, was, is History) {
		s, isMissing := is.firstMissing(was)
		if isMissing && (of != "" || !reported[s.Schedule]) {
			head, tail := describeLoss(s, is, verb, things)
			all = append(all, loss{of, "schedule " + s.Schedule + " " + head, where + tail})
			reported[s.Schedule] = true
		}
	}

	for r, backups := range was.Backups {
		where := " in repository " + c.before.State.Repositories[r].Name
		compare(event.OfBackups, "makes", "backups", where, backups, is.Backups[r])
	}

	compare(event.OfLocks, "locks", "snapshots", "", was.Locked, is.Locked)

	// A schedule that would exceed the limit of snapshots never reaches back as far as its rules say.
	if _, isMissing := is.Points.firstMissing(was.Points); isMissing {
		compare("", "makes", "snapshots", "", slices.DeleteFunc(was.Points, func(s Series) bool {
			return s.Reach > 0 && c.before.Facts.Warns(Fault{Of: Snapshots, Name: s.Schedule})
		}), is.Points)
	}

	return all
}

// describeLoss says what is left of a series. The names of the volumes go between the results.
func describeLoss(s Series, left History, verb, things string) (head, tail string) {
	age, reach := left.MaxAge(), left.Reach(s.Every)

	switch {
	case age == 0:
		return verb + " no more " + things + " of", ""
	case age > s.Every && (s.Reach == 0 || verb == "locks"):
		return verb + " fewer " + things + " of", ", so the newest can get " + span(age) + " old, not " + span(s.Every)
	case verb == "locks":
		return fmt.Sprintf("has lowered its lock days from %d to %d for", s.Reach/day, reach/day), ""
	}

	return "keeps fewer " + things + " of",
		fmt.Sprintf(", so those that are %s apart reach back %s, not %s", span(s.Every), span(reach), span(s.Reach))
}

// span writes a duration in the largest unit that divides it, as in 90m or 7d.
func span(d time.Duration) string {
	switch {
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}

	return fmt.Sprintf("%dm", d/time.Minute)
}

// Deletions converts the losses of existing or pending backups that the catalog foresees for a command. Its other cases
// are changes of schedules, which Reductions judges by their effect.
func Deletions(st *catalog.State, losses []catalog.BackupReduction) (all []Reduction) {
	for _, l := range losses {
		if !l.IsDeletion() {
			continue
		}

		e := event.Event{Kind: event.BackupsReduced, Args: event.Args{Case: l.Case, From: l.Schedule,
			Count: int64(l.Count), Name: st.Repositories[l.Repository].Name, Volume: volumeName(st, l.Volume)}}
		isRoutine := l.Case == event.Displaced || l.Incidental
		all = append(all, Reduction{Of: event.OfBackups, Text: e.Text(), IsRoutine: isRoutine})
	}

	return all
}

func volumeName(st *catalog.State, id ids.Volume) string {
	return cmp.Or(st.Trash[id].Volume.Name, st.Volumes[id].Name)
}

package warning

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about schedules for snapshots.

// ScheduleCause says what is wrong with a schedule. It is empty in the usual case, in which the schedule has missed
// snapshots.
type ScheduleCause string

// These are the further causes of ScheduleFails.
const (
	ScheduleZone    ScheduleCause = "zone"    // its time zone is not known, and Reason has the name
	SchedulePruning ScheduleCause = "pruning" // its old snapshots could not be deleted
)

// MissedSnapshot has the arguments of the warning ScheduleFails.
type MissedSnapshot struct {
	Schedule string    `json:"schedule"`
	Reason   string    `json:"reason"`
	Due      time.Time `json:"due,omitzero"`        // since when the schedule has been waiting for a snapshot
	ForADay  bool      `json:"for_a_day,omitempty"` // that is a day ago or more

	Cause ScheduleCause `json:"cause,omitempty"`
}

// Trouble says what is wrong, without the name of the schedule.
func (a MissedSnapshot) Trouble(s Subject) string { return a.describe(s).fullText() }

func (a MissedSnapshot) describe(s Subject) description {
	show := []Step{briefly("See why", "pmsapp schedule show "+humanize.Arguments("", a.Schedule))}

	switch {
	case a.Cause == ScheduleZone:
		return description{
			summary: "has an unknown time zone, and follows UTC",
			text:    fmt.Sprintf("its time zone %.64q is not known, so it follows UTC", a.Reason),
			steps: []Step{
				advise("Name another one", "pmsapp schedule set "+humanize.Arguments("--zone ZONE", a.Schedule)),
			},
		}
	case a.Cause == SchedulePruning:
		return description{
			summary: "could not delete its old snapshots",
			text:    "its old snapshots could not be deleted, which is tried again after the next one: " + a.Reason,
			steps:   show,
		}
	case s.Type == OfVolume:
		return description{
			summary: "was left out of the last snapshot",
			text:    fmt.Sprintf("%s was left out of the last snapshot: %s", s, a.Reason),
			steps:   show,
		}
	}

	return description{
		summary: "makes no snapshots",
		text:    "a snapshot has been overdue since " + minute(a.Due) + ": " + a.Reason,
		steps:   show,
	}
}

// ScheduleFails warns that a schedule does not work. Its subject is a schedule that makes no snapshots, or a volume
// that a schedule has left out.
var ScheduleFails = declare(declaration[MissedSnapshot]{
	Kind: "schedule", Level: Warn, Delay: 5, View: "schedules", Topic: service,
	Means:    "A schedule is 10 minutes late, has left a volume out, has an unknown time zone, or deletes nothing.",
	Example:  MissedSnapshot{Schedule: "NAME"},
	Note:     "A volume that was unavailable, or is a full share, gets its snapshot as soon as it can.",
	Worse:    "A snapshot has been overdue for a day.",
	part:     func(a MissedSnapshot) string { return strings.TrimSpace(a.Schedule + " " + string(a.Cause)) },
	severity: func(a MissedSnapshot) int { return severityIf(a.ForADay) },
	describe: func(s Subject, a MissedSnapshot) description {
		d := a.describe(s)
		d.text = "schedule " + a.Schedule + ": " + d.text

		return d
	},
	effect:   stopsNone + "They get no new snapshots to roll back to, and no backups of these.",
	resolved: "%s no longer misses its snapshots",
	causes: func(s Subject, _ MissedSnapshot, _ Dependencies) []ID {
		return []ID{VolumeWaits.ID(s), NoLeader.ID(Cluster())}
	},
	buttons: func(_ Subject, a MissedSnapshot) []Button { return []Button{scheduleButton(a.Schedule)} },
})

// TooManySnapshots has the arguments of the warning ScheduleLimit.
type TooManySnapshots struct {
	Snapshots int      `json:"snapshots"` // how many there will be
	Schedules []string `json:"schedules"` // the schedules that keep them
}

// ScheduleLimit warns that schedules will keep more snapshots than the maximum number allowed. Its subject is a volume,
// or the cluster if all volumes together will have too many snapshots.
var ScheduleLimit = declare(declaration[TooManySnapshots]{
	Kind: "schedule-limit", Level: Warn, Delay: 5, View: "schedules", Topic: inProgress,
	Means: "Schedules will keep more snapshots than are allowed.",
	describe: func(s Subject, a TooManySnapshots) description {
		who, limit := "all volumes together", catalog.MaxAllSnapshots
		if s.Type == OfVolume {
			who, limit = s.String(), catalog.MaxSnapshots
		}

		return description{
			summary: "will have more snapshots than are allowed",
			text: fmt.Sprintf("%s will need %d snapshots, but the limit is %d, and from then on nobody can make a "+
				"snapshot", who, a.Snapshots, limit),
			steps: []Step{
				briefly("Let the schedules keep fewer", "pmsapp schedule list"),
				step("Let "+strings.Join(a.Schedules, " or ")+" keep fewer", "pmsapp schedule set NAME --keep-last N"),
			},
		}
	},
	effect:   noneSoFar + "At the limit, guests get no new snapshots.",
	resolved: "%s stays within the limit of snapshots",
	buttons: func(_ Subject, a TooManySnapshots) []Button {
		var all []Button
		for _, name := range a.Schedules {
			all = append(all, scheduleButton(name))
		}

		return all
	},
})

// Pause has the arguments of the warning SchedulePaused.
type Pause struct {
	Last time.Time `json:"last"` // the time of the schedule's last snapshot
}

// SchedulePaused warns that a schedule is paused. Its subject is a schedule.
var SchedulePaused = declare(declaration[Pause]{
	Kind: "schedule-paused", Level: Info, Delay: 15, View: "schedules", Topic: inProgress,
	Means: "A schedule is paused, and has missed a snapshot for a day.",
	describe: func(s Subject, a Pause) description {
		return description{
			summary: "is paused, and makes no snapshots",
			text:    fmt.Sprintf("%s is paused, and has made no snapshots since %s", s, minute(a.Last)),
			steps: []Step{
				advise("Resume it", "pmsapp schedule resume "+humanize.Arguments("", s.Name)).withRemedy(Remedy{
					Label: "Resume", Path: pathOf("schedules", s), Body: Body{"paused": false},
					Effect: "Snapshots are made and deleted again."}),
			},
		}
	},
	effect:   stopsNone + "They get no snapshots or backups from it.",
	resolved: "%s is no longer paused",
	buttons:  func(s Subject, _ Pause) []Button { return []Button{remedyButton(), scheduleButton(s.Name)} },
})

package warning

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has the rows about schedules for snapshots.

// MissedSnapshot has the arguments of ScheduleFails.
type MissedSnapshot struct {
	Schedule string    `json:"schedule"`
	Reason   string    `json:"reason"`
	Due      time.Time `json:"due,omitzero"`        // since when the schedule has been waiting for a snapshot
	ForADay  bool      `json:"for_a_day,omitempty"` // that is a day ago or more
}

// Trouble says what is wrong, without the name of the schedule.
func (a MissedSnapshot) Trouble(s Subject) string {
	if s.Type == OfVolume {
		return fmt.Sprintf("%s was left out of the last snapshot: %s", s, a.Reason)
	}
	return fmt.Sprintf("a snapshot has been overdue since %s: %s", minute(a.Due), a.Reason)
}

// ScheduleFails is about a schedule that makes no snapshots, or about a volume that a schedule has left out.
var ScheduleFails = Of[MissedSnapshot]{
	Row: Row{Kind: "schedule", Level: Warn, Delay: 5, View: "schedules", Topic: service, Cases: []Case{
		{"A schedule makes no snapshots, or not of all volumes.", "`pmsapp schedule show NAME`."}},
		Note: "A snapshot is 10 minutes overdue, or a volume was not served, was being restored, or has 1,000 " +
			"snapshots. It gets its snapshot as soon as it can.",
		Worse: "A snapshot has been overdue for a day."},
	part:     func(a MissedSnapshot) string { return a.Schedule },
	severity: func(a MissedSnapshot) int { return worseIf(a.ForADay) },
	brief: func(s Subject, a MissedSnapshot) Brief {
		return Briefly(wordsIf(s.Type == OfVolume, "was left out of the last snapshot", "makes no snapshots"),
			"Look up the reason.", "pmsapp schedule show", a.Schedule)
	},
	text: func(s Subject, a MissedSnapshot) string { return "schedule " + a.Schedule + ": " + a.Trouble(s) },
}

// TooManySnapshots has the arguments of ScheduleLimit.
type TooManySnapshots struct {
	Snapshots int      `json:"snapshots"` // how many there will be
	Schedules []string `json:"schedules"` // the schedules that keep them
}

// ScheduleLimit is about a volume, or about the cluster if all volumes together will have too many snapshots.
var ScheduleLimit = Of[TooManySnapshots]{
	Row: Row{Kind: "schedule-limit", Level: Warn, Delay: 5, View: "schedules", Topic: begun, Cases: []Case{
		{"Schedules will keep more snapshots than are allowed.", "Keep fewer: `pmsapp schedule set`."}}},
	brief: func(Subject, TooManySnapshots) Brief {
		return Briefly("will have more snapshots than are allowed", "Let the schedules keep fewer.",
			"pmsapp schedule list")
	},
	text: func(s Subject, a TooManySnapshots) string {
		who, limit := "all volumes together", catalog.MaxAllSnapshots
		if s.Type == OfVolume {
			who, limit = s.String(), catalog.MaxSnapshots
		}
		return fmt.Sprintf("%s will need %d snapshots, but the limit is %d, and from then on nobody can make a "+
			"snapshot: let %s keep fewer (pmsapp schedule set)", who, a.Snapshots, limit,
			strings.Join(a.Schedules, " or "))
	},
}

// Pause has the arguments of SchedulePaused.
type Pause struct {
	Last time.Time `json:"last"` // the time of the schedule's last snapshot
}

// SchedulePaused is about a schedule.
var SchedulePaused = Of[Pause]{
	Row: Row{Kind: "schedule-paused", Level: Info, Delay: 15, View: "schedules", Topic: begun, Cases: []Case{
		{"A schedule is paused, and has missed a snapshot for a day.", "`pmsapp schedule resume NAME`"}}},
	brief: func(s Subject, _ Pause) Brief {
		return Briefly("is paused, and makes no snapshots", "Resume it.", "pmsapp schedule resume", s.Name)
	},
	text: func(s Subject, a Pause) string {
		return fmt.Sprintf("%s is paused, and has made no snapshots since %s: pmsapp schedule resume %s", s,
			minute(a.Last), s.Name)
	},
	remedy: func(s Subject, _ Pause) *Remedy {
		return &Remedy{Label: "Resume", Command: "pmsapp schedule resume " + s.Name, Path: pathOf("schedules", s),
			Body: Body{"paused": false}, Effect: "Snapshots are made and deleted again."}
	},
}

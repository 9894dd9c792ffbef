package whatif

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// Protection has everything that decides how well the data is protected against a loss.
type Protection struct {
	State *catalog.State
	Facts Facts
	// FoundAtNewNode is a repository whose new node has just opened it and found its last run, or zero.
	FoundAtNewNode ids.ID
}

// Facts tells what the catalog does not know. Most comparisons need nothing of it, so it is asked only on demand.
type Facts interface {
	Now() time.Time
	// Allocated returns how many bytes of a volume hold data, or its size if that is not known.
	Allocated(catalog.Volume) int64
	// Overwritten returns how many bytes were written between a snapshot and the next one, if that is known.
	Overwritten(catalog.Snapshot) (bytes int64, isKnown bool)
	// IsInMemory is false for a pool whose node does not report that.
	IsInMemory(ids.Pool) bool
	// Warns tells whether the status has such a warning now.
	Warns(Fault) bool
	// Settings returns what is in effect on a node. It is zero if only the node's file has it, and it does not answer.
	Settings(catalog.Node) NodeSettings
}

// NoFacts is the Facts of somebody who knows only the catalog.
type NoFacts struct{}

func (NoFacts) Now() time.Time                             { return time.Time{} }
func (NoFacts) Allocated(v catalog.Volume) int64           { return v.Size }
func (NoFacts) Overwritten(catalog.Snapshot) (int64, bool) { return 0, false }
func (NoFacts) IsInMemory(ids.Pool) bool                   { return false }
func (NoFacts) Warns(Fault) bool                           { return false }
func (NoFacts) Settings(catalog.Node) NodeSettings         { return NodeSettings{} }

const day = 24 * time.Hour

// Series is a row of snapshots or backups that are at most Every apart, and reach back as far as Reach.
type Series struct {
	Every, Reach time.Duration
	Schedule     string // the name of the schedule that makes them
}

// History says to which points in time a volume can go back.
type History []Series

// historyOf returns what a schedule keeps once it has run long enough. Each rule begins where the one before it ends.
func historyOf(name string, every time.Duration, k schedule.Keep) History {
	h := History{{Every: every, Schedule: name}} // Each rule keeps the newest one.
	periods := []time.Duration{0, time.Hour, day, 7 * day, 30 * day, 365 * day}

	for rule, count := range []int{k.Last, k.Hourly, k.Daily, k.Weekly, k.Monthly, k.Yearly} {
		if count > 0 {
			gap := max(every, periods[rule])
			h = append(h, Series{gap, h[len(h)-1].Reach + time.Duration(count)*gap, name})
		}
	}

	return h
}

// MaxAge returns how old the newest point can get, or 0 if there are none.
func (h History) MaxAge() (age time.Duration) {
	for _, s := range h {
		if age == 0 || s.Every < age {
			age = s.Every
		}
	}

	return age
}

// Reach returns how far back there are points that are at most some time apart.
func (h History) Reach(every time.Duration) (reach time.Duration) {
	for _, s := range h {
		if s.Every <= every {
			reach = max(reach, s.Reach)
		}
	}

	return reach
}

// firstMissing returns the first series of another history for which this one has none that is as dense and as long.
func (h History) firstMissing(other History) (_ Series, exists bool) {
	for _, s := range other {
		if !slices.ContainsFunc(h, func(own Series) bool { return own.Every <= s.Every && own.Reach >= s.Reach }) {
			return s, true
		}
	}

	return Series{}, false
}

// Histories says what the schedules do for one volume.
type Histories struct {
	Points  History            // its snapshots and its backups
	Locked  History            // the snapshots that nobody can delete
	Backups map[ids.ID]History // by repository
}

// HistoriesOf returns what the schedules do for a volume.
func (p Protection) HistoriesOf(v catalog.Volume) Histories {
	return p.histories(func(x *catalog.Schedule) bool { return covers(x, v) })
}

// covers counts a demoted volume as active: nothing is written to it, and the schedules go on when it resumes.
func covers(x *catalog.Schedule, v catalog.Volume) bool {
	v.Demoted = false

	return x.Covers(v)
}

func (p Protection) histories(applies func(*catalog.Schedule) bool) Histories {
	all := Histories{Backups: map[ids.ID]History{}}

	for _, x := range p.State.SchedulesByName() {
		if x.Paused || !applies(&x) {
			continue
		}

		kept := historyOf(x.Name, x.Times.Interval(), x.Keep)
		all.Points = append(all.Points, kept...)

		for _, r := range x.Repositories() {
			all.Backups[r] = append(all.Backups[r], kept...)
		}

		if x.LockDays > 0 {
			all.Locked = append(all.Locked, Series{x.Times.Interval(), time.Duration(x.LockDays) * day, x.Name})
		}
	}

	return all
}

// LastRun returns the time of a schedule's newest run of which the catalog has a trace, or zero.
func LastRun(st *catalog.State, x catalog.Schedule) (last time.Time) {
	note := func(by ids.ID, at time.Time) {
		if by == x.ID && at.After(last) {
			last = at
		}
	}

	for _, r := range x.Repositories() {
		for _, run := range st.Repositories[r].Ended {
			note(run.Schedule, run.Time)
		}
	}

	for _, snapshots := range st.Snapshots {
		for _, s := range snapshots {
			if s.Due != nil {
				note(s.Due.Schedule, s.Due.At)
			}
		}
	}

	return last
}

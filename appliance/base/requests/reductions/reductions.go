// Package reductions finds out whether a change of the catalog stops or reduces backups, locking or notifications. It
// compares the states before and after the change, so the answer does not depend on the call that has made it. It
// does no I/O and keeps no state. DESIGN.md has the argument.
package reductions

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Reduction is one way in which data is less protected after a change.
type Reduction struct {
	Of       event.Case // event.OfBackups, event.OfLocks or event.OfAlerts
	Text     string     // for people; it has no secret
	Receiver string     // the receiver that is removed or changed, if any
	// IsRoutine marks a side effect of everyday work, which changes no setting. Receivers hear of it, but it leaves no
	// warning in the status.
	IsRoutine bool
}

// change is the effect of one command.
type change struct {
	before, after *catalog.State
	found         []Reduction
}

// Of returns the reductions by a command that leads from one state to another.
func Of(command catalog.Body, before, after *catalog.State) []Reduction {
	c := change{before: before, after: after, found: OfBackups(before, before.BackupReductions(command))}

	c.compareSchedules()
	c.compareVolumes()
	c.compareRepositories()
	c.compareThrottle()
	c.compareCatalogCopies()
	c.compareStandby()
	c.compareHolds()
	c.compareRules()
	c.compareReceivers()
	c.compareHeartbeat()

	return c.found
}

// add records a reduction if a condition holds.
func (c *change) add(condition bool, of event.Case, format string, args ...any) {
	if condition {
		c.found = append(c.found, Reduction{Of: of, Text: fmt.Sprintf(format, args...)})
	}
}

// OfBackups converts the reductions that the catalog knows of.
func OfBackups(st *catalog.State, losses []catalog.BackupReduction) (all []Reduction) {
	for _, l := range losses {
		e := event.Event{Kind: event.BackupsReduced, Args: event.Args{Case: l.Case, From: l.Schedule,
			Count: int64(l.Count), Name: st.Repositories[l.Repository].Name, Volume: volumeName(st, l.Volume)}}
		all = append(all, Reduction{Of: event.OfBackups, Text: e.Text(), IsRoutine: isRoutine(l)})
	}

	return all
}

// isRoutine tells whether a loss comes from a run by hand, or from giving up a snapshot whose backup is pending.
func isRoutine(l catalog.BackupReduction) bool {
	return l.Case == event.Displaced || l.Case == event.GivenUp && l.Incidental
}

func volumeName(st *catalog.State, id ids.Volume) string {
	if t, isDeleted := st.Trash[id]; isDeleted {
		return t.Volume.Name
	}

	return st.Volumes[id].Name
}

// maxTexts is how many reductions an event spells out.
const maxTexts = 4

// Events returns the events which say that somebody has made these reductions: one for each kind of protection, and
// one for each receiver.
func Events(who string, all []Reduction) (events []event.Event) {
	var subjects []Reduction
	texts := map[Reduction][]string{}

	for _, r := range all {
		subject := Reduction{Of: r.Of, Receiver: r.Receiver, IsRoutine: r.IsRoutine}
		if texts[subject] == nil {
			subjects = append(subjects, subject)
		}
		if !slices.Contains(texts[subject], r.Text) {
			texts[subject] = append(texts[subject], r.Text)
		}
	}

	for _, subject := range subjects {
		named := texts[subject]
		if more := len(named) - maxTexts; more > 0 {
			named = append(named[:maxTexts], fmt.Sprintf("and %d more", more))
		}

		events = append(events, event.Event{Kind: event.ProtectionReduced, Args: event.Args{Case: subject.Of, By: who,
			Name: subject.Receiver, Why: strings.Join(named, "; "), IsRoutine: subject.IsRoutine}})
	}

	return events
}

// isTighter tells whether a limit, of which 0 means none, allows less than it did.
func isTighter[N int | int64](was, is N) bool { return is != 0 && (was == 0 || is < was) }

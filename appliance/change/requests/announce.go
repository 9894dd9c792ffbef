package requests

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file records who has reduced backups, locking or notifications (internal/whatif/DESIGN.md).

const (
	announceTimeout = 10 * time.Second // bounds the commit of an announcement that follows its change
	maxTexts        = 4                // how many reductions an event spells out
)

// Announce records the reductions of a change that somebody has just made, if Propose could not see them. It goes on
// if the caller has given up. It returns no error, because the change has succeeded.
func (p Proposer) Announce(ctx context.Context, who string, found []whatif.Reduction) {
	if who == "" || len(found) == 0 {
		return
	}

	commands := Announcement(p.Cluster.State(), who, found)
	if len(commands) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()

	c := catalog.Command{Request: ids.New().String(), Body: commands}
	_, _, _ = calls.Propose(ctx, p.Cluster, c, nil) // Only the loss of the leadership makes it fail.
}

// Announcement returns the commands that add the events about some reductions, and raise the alarm.
func Announcement(st *catalog.State, who string, found []whatif.Reduction) (commands catalog.Batch) {
	for _, e := range eventsOf(who, found) {
		entry := events.Entry(e, time.Now())
		commands = append(commands, catalog.AddEvents{Events: []catalog.Event{entry}})

		if !e.Args.IsRoutine && st.MayWrite(catalog.ReductionsSince) == nil {
			commands = append(commands, catalog.RecordReduction{Time: entry.Time, Text: entry.Text})
		}
	}

	return commands
}

// eventsOf returns one event for each kind of protection that is reduced, and one for each receiver.
func eventsOf(who string, found []whatif.Reduction) (all []event.Event) {
	var texts [][]string

	for _, r := range found {
		if r.Of == "" {
			continue
		}

		i := slices.IndexFunc(all, func(e event.Event) bool {
			return e.Args.Case == r.Of && e.Args.Name == r.Receiver && e.Args.IsRoutine == r.IsRoutine
		})
		if i < 0 {
			i, texts = len(all), append(texts, nil)
			all = append(all, event.Event{Kind: event.ProtectionReduced,
				Args: event.Args{Case: r.Of, By: who, Name: r.Receiver, IsRoutine: r.IsRoutine}})
		}

		if !slices.Contains(texts[i], r.Text) {
			texts[i] = append(texts[i], r.Text)
		}
	}

	for i, named := range texts {
		if more := len(named) - maxTexts; more > 0 {
			named = append(named[:maxTexts], fmt.Sprintf("and %d more", more))
		}

		all[i].Args.Why = strings.Join(named, "; ")
	}

	return all
}

// HarmsOf returns the reductions that a call has to accept, which are all but the routine ones.
func HarmsOf(found []whatif.Reduction) (harms []api.Harm) {
	for _, r := range found {
		if r.Of != "" {
			r.Text = `protection would be reduced, with the warning "` + r.Text + `"`
		}

		if !r.IsRoutine {
			harms = append(harms, api.Harm{Kind: api.ReducesProtection, Text: r.Text, Volumes: r.Volumes})
		}
	}

	return harms
}

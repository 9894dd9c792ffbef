package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// This file derives the warning protection-reduced from the event log, so it needs no new format of the catalog. The
// log drops its oldest events first, so an acknowledgement stays at least as long as the events that it ends.

// reductionsWarnFor is how long a reduction that nobody acknowledges is a warning.
const reductionsWarnFor = 7 * 24 * time.Hour

// openReductions returns the recent reductions since the last acknowledgement, without the routine ones.
func openReductions(st *catalog.State, now time.Time) (open warning.Reductions) {
	for _, e := range st.Events {
		switch event.Kind(e.Kind) {
		case event.ReductionsSeen:
			open = warning.Reductions{}
		case event.ProtectionReduced:
			if now.Sub(e.Time).Abs() > reductionsWarnFor || event.Decode(e.Args).IsRoutine {
				continue
			}

			if open.Count == 0 {
				open.Since = e.Time
			}

			open.Count, open.Text = open.Count+1, e.Text
		}
	}

	return open
}

func reductionWarnings(st *catalog.State, now time.Time) []warning.Warning {
	open := openReductions(st, now)
	if open.Count == 0 {
		return nil
	}

	return []warning.Warning{warning.ProtectionReduced.About(warning.Cluster(), open)}
}

func (b *Backend) acknowledgeReductions(ctx context.Context, request, volume string) (api.Acknowledged, error) {
	if volume != "" {
		return api.Acknowledged{}, api.Errorf(api.ErrInvalid.In("volume"), "leave the volume out",
			"volume: the warning %s is about the whole cluster", warning.ProtectionReduced.Kind)
	}

	st, now := b.Cluster.State(), time.Now()
	out := api.Acknowledged{Volumes: []string{}, Reductions: openReductions(st, now).Count}
	if out.Reductions == 0 {
		return out, nil
	}

	seen := events.Entry(event.Event{Kind: event.ReductionsSeen, Args: event.Args{By: api.Who(ctx)}}, now)
	command := catalog.AddEvents{Events: []catalog.Event{seen}}

	return out, b.Requests.Propose(ctx, catalog.Command{Request: request, Body: command})
}

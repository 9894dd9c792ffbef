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

// loggedReductionsLast is how long a reduction is a warning if only the event log has it.
const loggedReductionsLast = 7 * 24 * time.Hour

// openReductions returns the reductions that nobody has acknowledged. Until the upgrade to version 28 is finished, the
// catalog cannot record them, so the event log counts, too.
func openReductions(st *catalog.State, now time.Time) warning.Reductions {
	logged := loggedReductions(st, now)
	if logged.Count > st.Reductions.Count {
		return logged
	}

	return warning.Reductions(st.Reductions)
}

// loggedReductions returns the recent reductions since the last acknowledgement, without the routine ones.
func loggedReductions(st *catalog.State, now time.Time) (open warning.Reductions) {
	for _, e := range st.Events {
		switch event.Kind(e.Kind) {
		case event.ReductionsSeen:
			open = warning.Reductions{}
		case event.ProtectionReduced:
			if now.Sub(e.Time).Abs() > loggedReductionsLast || event.Decode(e.Args).IsRoutine {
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
	commands := []catalog.Body{catalog.AddEvents{Events: []catalog.Event{seen}}}

	if st.Reductions.Count > 0 {
		commands = append(commands, catalog.AcknowledgeReductions{Count: st.Reductions.Count})
	}

	return out, b.Requests.Commit(ctx, request, commands...)
}

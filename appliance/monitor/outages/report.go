package outages

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These thresholds decide which event is recorded for an outage (type wait).
const (
	minReportedWait       = time.Second      // a shorter wait gets no event
	maxFailoverTime       = 10 * time.Second // a longer wait is no normal failover, and is notified by default
	criticalWithoutLeader = time.Minute      // so long without a leader is critical, unless all nodes were off
)

// report returns the event for an outage, and whether the outage is worth reporting. The parameter answers has the
// nodes' reports of their last contact with a leader. Their durations are relative to the parameter now.
func report(st *catalog.State, w wait, answers map[ids.Node]ContactReport, now time.Time) (_ event.Event, isNews bool) {
	e := event.Event{Kind: event.Outage, Args: event.Args{Count: int64(w.count), Others: int64(w.others)}}
	e.Args.IsDemoted = st.HasDemotedVolumes()
	from := w.from
	var last ContactReport // the report with the most recent contact
	if w.isTakeOver {
		for _, a := range answers {
			if !a.Leader.IsZero() && (last.Leader.IsZero() || a.Ago < last.Ago) {
				last = a
			}
		}
	}
	if at := now.Add(-last.Ago); !last.Leader.IsZero() && at.Before(from) {
		from = at
		e.Args.Case, e.Args.Nodes = cause(st, answers, last)
	}
	if w.to.Sub(w.from) > maxFailoverTime && w.why != "" {
		e.Args.Volume, e.Args.Why = st.Volumes[w.volume].Name, w.why
	}
	took := w.to.Sub(from)
	e.Args.Since, e.Args.Until, e.Args.Seconds = from.UTC(), w.to.UTC(), took.Round(time.Millisecond).Seconds()
	switch {
	case w.from.Sub(from) >= criticalWithoutLeader && e.Args.Case != event.AllOff:
		e.Kind = event.NoLeader
	case took > maxFailoverTime:
	case took < minReportedWait || len(e.Args.Nodes) == 0: // the former leader is still there, as after a hand-over
		return event.Event{}, false
	default:
		e.Kind = event.Failover
	}
	return e, true
}

// cause says why no leader served volumes after the cluster's last contact with a leader, and names the offline nodes
// that caused this. A node counts as having been offline if it has restarted since that contact, or still does not
// answer.
func cause(st *catalog.State, answers map[ids.Node]ContactReport, last ContactReport) (event.Case, []string) {
	var away, former []string
	for id, n := range st.Nodes {
		if st.IsFormer(id) {
			former = append(former, n.Name)
		}
		if a, ok := answers[id]; !ok || a.Up < last.Ago {
			away = append(away, n.Name)
		}
	}
	slices.Sort(away)
	slices.Sort(former)
	switch leader := st.Nodes[last.Leader].Name; {
	case len(away) == len(st.Nodes) && len(former) == len(away)-1 && len(former) > 0:
		return event.NoQuorum, former // the survivor has restarted only to force quorum
	case len(away) == len(st.Nodes):
		return event.AllOff, away
	case 2*len(away) >= len(st.Nodes):
		return event.NoQuorum, away
	case slices.Contains(away, leader):
		return event.LeaderOffline, []string{leader}
	}
	return event.NoElection, nil
}

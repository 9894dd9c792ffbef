package maintenance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Show describes the node in maintenance: whether it may be shut down, and whether it has recovered. It returns nil if
// no node is in maintenance. The function canSpareVote tells whether the other voters are a quorum without a node.
func Show(f health.Facts, canSpareVote func(ids.Node) bool) *api.Maintenance {
	n, known := f.Node(f.State.Maintenance)
	if !known {
		return nil
	}
	w := f.State.Window
	m := &api.Maintenance{Node: n.Name, Since: w.Since.UTC(), Until: w.Until.UTC(), Overdue: w.Overdue}
	if !f.Leading {
		const unknown = "no leader has answered"
		m.StopWaits, m.WholeWaits, m.Text = unknown, unknown, n.Name+" is in maintenance."
		return m
	}
	m.StopWaits, m.WholeWaits = shutdownBlocker(f, n, canSpareVote(n.ID)), recoveryBlocker(f, n)
	m.MayStop, m.Whole = m.StopWaits == "", m.WholeWaits == ""
	switch {
	case !n.Answers():
		m.Text = n.Name + " is in maintenance, and is offline."
	case m.Whole:
		m.Text = fmt.Sprintf("%s is back from its maintenance, and has all its data: type pmsapp node maintenance %s "+
			"--end.", n.Name, n.Name)
	case hasRestarted(f, n):
		m.Text = fmt.Sprintf("%s is back from its maintenance, but %s.", n.Name, m.WholeWaits)
	case m.MayStop:
		m.Text = n.Name + " is in maintenance, and may be shut down."
	default:
		m.Text = fmt.Sprintf("%s is in maintenance. Do not shut it down yet: %s.", n.Name, m.StopWaits)
	}
	for _, risk := range f.LockRisks(n) {
		m.Locks = strings.TrimSpace(m.Locks + " Note that " + risk.Text + ".")
	}
	m.Text = strings.TrimSpace(m.Text + " " + m.Locks)
	return m
}

// shutdownBlocker returns the first reason why a node may not be shut down, or "".
func shutdownBlocker(f health.Facts, n health.Node, isVoteSpare bool) string {
	if why := health.Readiness(f, n.ID, health.Maintain).ForAdmin().Refusals; len(why) > 0 {
		return why[0].Text
	}
	for _, x := range f.LockFaults(n) {
		if x.Problem == warning.HeaderFails {
			return x.Text(n.Name)
		}
	}
	st := f.State
	var served, moving, copied []string
	for _, v := range f.Volumes {
		switch c := st.Volumes[v.ID]; {
		case st.ServerOf(c) == n.ID:
			served = append(served, v.Name)
		case v.IsChangingServer():
			moving = append(moving, v.Name)
		case n.Answers() && hasLastSnapshot(st, c, n.ID):
			copied = append(copied, v.Name)
		}
	}
	switch home, hasHome := st.HomeOf(n.ID); {
	case n.ID == f.Leader:
		return n.Name + " still leads"
	case st.Leader != f.Leader:
		return f.NodeName(f.Leader) + " has not taken over yet"
	case len(served) > 0:
		return fmt.Sprintf("%s still serves %s", n.Name, humanize.Names(served))
	case len(moving) > 0:
		return fmt.Sprintf("%s %s still unavailable", humanize.Names(moving), humanize.Plural(moving, "is", "are"))
	case f.Virtual != "" && !f.Bound:
		return f.NodeName(f.Leader) + " does not have the virtual address yet"
	case hasHome && !home.AtLeader:
		return n.Name + " still has its home address"
	case !isVoteSpare:
		return n.Name + " has not handed its vote over yet"
	case len(copied) > 0:
		return fmt.Sprintf("only %s has some snapshots of %s, which are still to be copied", n.Name,
			humanize.Names(copied))
	}
	return ""
}

// hasLastSnapshot tells whether the node n stores the only copy of some snapshot of a volume, although another replica
// of the volume is in sync.
func hasLastSnapshot(st *catalog.State, v catalog.Volume, n ids.Node) bool {
	own := slices.IndexFunc(v.InSync, func(p catalog.Place) bool { return p.Node == n })
	return own >= 0 && len(v.InSync) > 1 && slices.ContainsFunc(st.Snapshots[v.ID], func(x catalog.Snapshot) bool {
		return slices.Contains(x.CompleteIn, v.InSync[own].Pool) && !isCompleteElsewhere(x, v, n)
	})
}

// isCompleteElsewhere tells whether an in-sync replica on another node than n has a snapshot.
func isCompleteElsewhere(x catalog.Snapshot, v catalog.Volume, n ids.Node) bool {
	return slices.ContainsFunc(v.InSync, func(p catalog.Place) bool {
		return p.Node != n && slices.Contains(x.CompleteIn, p.Pool)
	})
}

// hasRestarted tells whether a node's process has restarted since its maintenance began.
func hasRestarted(f health.Facts, n health.Node) bool {
	return n.Answers() && n.Machine != nil && !n.Machine.Started.Equal(f.State.Window.Started)
}

// recoveryBlocker returns the first reason why a node has not yet recovered from its maintenance, or "".
func recoveryBlocker(f health.Facts, n health.Node) string {
	switch {
	case !n.Answers():
		return n.Name + " does not answer"
	case !hasRestarted(f, n):
		return n.Name + " has not been restarted"
	case n.Faulty():
		return n.Fault()
	}
	var behind, lacking []string
	for _, v := range f.State.AllVolumes() {
		i := slices.IndexFunc(v.Replicas, func(p catalog.Place) bool { return p.Node == n.ID })
		if i < 0 || v.Leaves(n.ID) {
			continue
		}
		p := v.Replicas[i]
		lacks := func(x catalog.Snapshot) bool {
			return !slices.Contains(x.CompleteIn, p.Pool) && isCompleteElsewhere(x, v, n.ID)
		}
		switch pool, _ := f.On(p); {
		case !pool.Works():
			return fmt.Sprintf("its pool %s does not work", pool.Path)
		case !slices.Contains(v.InSync, p):
			behind = append(behind, v.Name)
		case slices.ContainsFunc(f.State.Snapshots[v.ID], lacks):
			lacking = append(lacking, v.Name)
		}
	}
	switch {
	case len(behind) > 0:
		return fmt.Sprintf("its %s of %s %s not in sync yet", humanize.Plural(behind, "replica", "replicas"),
			humanize.Names(behind), humanize.Plural(behind, "is", "are"))
	case len(lacking) > 0:
		return "it still lacks snapshots of " + humanize.Names(lacking)
	}
	return ""
}

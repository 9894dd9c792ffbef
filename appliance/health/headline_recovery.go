package health

import (
	"fmt"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file finds out whether the cluster is already recovering from a problem, and how long that will take.

const keepRunning = "Wait, and keep all nodes running. The cluster does this by itself."

func (r Replica) isBeingResynced() bool {
	return r.State == Resyncing || r.State == Starting || r.State == Queued
}

// isCatchingUp tells whether a replica of a volume is being resynced, or is queued for its resync.
func (f Facts) isCatchingUp(v Volume) bool {
	return !f.State.Resync.Paused && v.Served() && slices.ContainsFunc(v.Replicas, Replica.isBeingResynced)
}

// briefDuringReplacement adjusts b, the Brief of a dead disk or node, which normally advises a replacement. That advice
// is dropped if the replacement has already begun. It is also dropped for a failed disk while hosts wait for data that
// only this disk stores.
func (f Facts) briefDuringReplacement(g *problemGroup, b warning.Brief) warning.Brief {
	if g.urgency == urgencyStopped {
		if g.causes[0].Kind == warning.PoolFailed.Kind {
			b.Do, b.Command = "Bring this disk back: it has the only good copy. Check its cable, and the kernel's log.",
				"dmesg -T"
		}
		return b
	}
	for _, w := range g.members {
		d, is := w.Args.(warning.Drain)
		if !is || !d.Finishes {
			continue
		}
		if b.Do, b.Command, b.Guide = w.Brief.Do, w.Brief.Command, "tasks"; f.State.Resync.Paused {
			b.Do, b.Command = "Resume the resyncs, so that its replacement can go on.", "pmsapp resync resume"
		} else if w.Brief.SelfHealing {
			b.Summary, b.SelfHealing = b.Summary+", and "+d.Progress(), true
		}
	}
	return b
}

// briefOfNodes returns the Brief of a problem that several nodes have. The parameter single is the Brief that one node
// would get. Its step is kept only if all the nodes are being replaced.
func (g *problemGroup) briefOfNodes(single warning.Brief) warning.Brief {
	var names []string
	needsAdmin := g.urgency == urgencyStopped

	for _, cause := range g.causes {
		names = append(names, cause.Subject.Name)
		needsAdmin = needsAdmin || !slices.ContainsFunc(g.members, func(w warning.Warning) bool {
			drain, is := w.Args.(warning.Drain)
			return is && drain.Finishes && w.Subject == cause.Subject
		})
	}
	slices.Sort(names)

	group := warning.GroupOf(g.causes[0])
	b := group.Brief(names)
	hasLastCopy := slices.ContainsFunc(g.members, isLastCopy)

	switch {
	case hasLastCopy && group == warning.OfflineNodes:
		b.Do = "Start " + humanize.Listed(names, "and") + " again: they may have the only good copy of some data."
	case !needsAdmin:
		single.Who, single.Summary = b.Who, b.Summary
		return single
	}

	return b
}

// volumesBeingFixed returns the volumes whose resyncs will fix the problem g. These are the volumes that g reports as
// degraded, and those with a replica that is moving off a node or pool that g reports as being drained.
func (f Facts) volumesBeingFixed(g *problemGroup) (all []Volume) {
	has := map[warning.ID]bool{}
	for _, w := range g.members {
		has[w.ID] = true
	}
	isDrained := func(r Replica) bool {
		p, n := f.On(r.Place)
		return r.Plan == Moves &&
			(has[warning.Draining.ID(f.subjectOf(p))] || has[warning.Draining.ID(warning.Node(n.Name))])
	}
	for _, v := range f.Volumes {
		if has[warning.ReplicaMissing.ID(warning.Volume(v.Name))] || slices.ContainsFunc(v.Replicas, isDrained) {
			all = append(all, v)
		}
	}
	return all
}

// describeResyncETA estimates how long the resyncs that fix a problem will take. It returns "" if that is not known.
func (f Facts) describeResyncETA(g *problemGroup) string {
	var left, rate, longest float64
	about := "about"
	for _, v := range f.volumesBeingFixed(g) {
		for _, r := range v.Replicas {
			switch rest := float64(r.Total - r.Done); {
			case !r.isBeingResynced():
			case r.Total <= 0:
				about = "at least"
			case r.State != Queued && r.Seconds > 0:
				left, rate, longest = left+rest, rate+rest/r.Seconds, max(longest, r.Seconds)
			default:
				left += rest
			}
		}
	}
	if rate <= 0 {
		return ""
	}
	return fmt.Sprintf("The copies will take %s %s.", about, formatETA(max(left/rate, longest)))
}

// formatETA puts an estimated time into words.
func formatETA(seconds float64) string {
	switch minutes := math.Round(seconds / 60); {
	case seconds < 50:
		return fmt.Sprintf("%.0f seconds", math.Ceil(seconds/10)*10)
	case minutes < 2:
		return "a minute"
	case minutes < 120:
		return fmt.Sprintf("%.0f minutes", minutes)
	}
	return fmt.Sprintf("%.0f hours", seconds/3600)
}

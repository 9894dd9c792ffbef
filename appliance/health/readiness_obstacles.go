package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file finds the obstacles of Readiness that exist in the cluster now, regardless of which node the command is
// about.

// Work lists the long-running tasks that are in progress.
type Work struct {
	Titles []string // as in "backup of vm1 to offsite"
}

// otherMaintenance returns an obstacle if a node other than n is in maintenance mode.
func (f Facts) otherMaintenance(n Node) []Obstacle {
	other, is := f.Node(f.State.Maintenance)
	if !is || other.ID == n.ID {
		return nil
	}
	return []Obstacle{{Kind: InMaintenance, Node: other.Name,
		Text: other.Name + " is in maintenance, and only one node may be offline at a time",
		Todo: fmt.Sprintf("pmsapp node maintenance %s --end waits until it is back, and ends that", other.Name)}}
}

// restartInProgress returns an obstacle if some node holds the restart lock, even if that node is not seen as offline
// yet.
func (f Facts) restartInProgress() []Obstacle {
	for _, a := range f.State.APITokens {
		if a.IsRestartTurn(f.Now) {
			return []Obstacle{{Kind: Restarting, Text: "a node is being restarted",
				Todo: fmt.Sprintf("wait until it is back; if that was given up, its lock ends by itself in %v, or at "+
					"once with pmsapp token remove %s", a.Expires.Sub(f.Now).Round(time.Second), a.Name)}}
		}
	}
	return nil
}

// absences maps each state of a node that is not alive to its name in messages.
var absences = map[NodeState]string{Suspect: "suspect", Dead: "dead", NotJoined: "not joined"}

// unhealthyNodes returns obstacles for the nodes that are offline, are faulty, have no vote or are being drained. It
// adds one if the nodes run different releases.
func (f Facts) unhealthyNodes() (all []Obstacle) {
	for _, n := range f.Nodes {
		add := func(kind ObstacleKind, todo, format string, a ...any) {
			all = append(all, Obstacle{Kind: kind, Node: n.Name, Text: fmt.Sprintf(format, a...), Todo: todo})
		}
		away := NodeOffline
		if !n.Votes {
			away = NoVote
		}
		switch {
		case n.State != Alive:
			add(away, "start it first", "node %s is %s: it does not answer", n.Name, absences[n.State])
		case !n.Answers():
			add(away, "repeat the command in a few seconds", "node %s does not answer", n.Name)
		case n.Faulty():
			add(NodeFault, "pmsapp status shows what to do", "the cluster cannot count on node %s: %s", n.Name,
				n.Fault())
		case !n.Votes && f.State.InMaintenance(n.ID):
			add(NoVote, "", "node %s has no vote until its maintenance is ended", n.Name)
		case !n.Votes:
			add(NoVote, "", "node %s does not vote yet", n.Name)
		}
		if n.Draining || slices.ContainsFunc(n.Pools, func(p Pool) bool { return p.Draining }) {
			add(Emptying, "", "%s is being emptied", n.Name)
		}
	}
	if slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Release != f.Nodes[0].Release }) {
		all = append(all, Obstacle{Kind: MixedReleases, Text: "the nodes have different releases"})
	}
	return all
}

// unhealthyVolumes returns obstacles for the volumes that hosts cannot use or that lack a replica. It also returns one
// for each replica that is not in sync, is in a failed pool, or lacks snapshots.
func (f Facts) unhealthyVolumes() (all []Obstacle) {
	for _, v := range f.Volumes {
		add := func(kind ObstacleKind, node, todo, format string, a ...any) {
			all = append(all, Obstacle{Kind: kind, Node: node, Volumes: []string{v.Name},
				Text: fmt.Sprintf(format, a...), Todo: todo})
		}
		const wait = "pmsapp cluster wait ends when all replicas are complete"
		for _, r := range v.Replicas {
			switch p, n := f.On(r.Place); {
			case r.State != InSync:
				add(ReplicaBehind, n.Name, wait, "the replica of %s on %s is not in sync", v.Name, n.Name)
			case p.IsFailing() || !p.Works():
				add(ReplicaBehind, n.Name, "pmsapp status shows what to do", "the replica of %s on %s is in the pool "+
					"%s, which does not work", v.Name, n.Name, p.Path)
			case r.Missed > 0:
				add(SnapshotsBehind, n.Name, wait, "the replica of %s on %s has yet to get %d of its snapshots", v.Name,
					n.Name, r.Missed)
			}
		}
		if len(v.Replicas) < v.Wanted {
			add(ReplicaMissing, "", wait, "%s has %d of %d replicas", v.Name, len(v.Replicas), v.Wanted)
		}
		if show := "pmsapp volume show " + humanize.Word(v.Name) + " shows why"; !v.Served() {
			add(VolumeStopped, "", show, "%s is unavailable", v.Name)
		} else if v.PauseReason != "" {
			add(VolumePaused, "", show, "hosts cannot use %s at present", v.Name)
		}
	}
	return all
}

// runningTasks finds the tasks that a hand-over would interrupt.
func (f Facts) runningTasks() (all []Obstacle) {
	if f.Work == nil {
		return []Obstacle{{Kind: LongWork, Text: "the tasks under way are not known"}}
	}
	for _, title := range f.Work.Titles {
		all = append(all, Obstacle{Kind: LongWork, Text: fmt.Sprintf("the %s is under way", title)})
	}
	return all
}

package replace

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// maxObstacles is how many obstacles a response has at most.
const maxObstacles = 8

// addProgress adds to a response the progress of the replicas that are not complete yet. The function counts selects
// which replicas are included.
func addProgress(out *api.Emptying, st *catalog.State, g decommission, counts func(catalog.Volume,
	catalog.Place) bool) {
	statuses := map[ids.Volume]controller.VolumeStatus{}
	for _, s := range g.controllerStatus.Volumes {
		statuses[s.Volume] = s
	}

	for _, v := range st.AllVolumes() {
		for _, p := range v.Replicas {
			if g.contains(p) || isLeavingAlready(v, p.Node) || !counts(v, p) {
				continue
			}

			if g.awaitsRewrite(v, p.Node) {
				out.OutOfSync = append(out.OutOfSync, v.Name)
				continue
			}

			progress := g.progressOf(st, v, statuses[v.ID], p)
			if progress.isComplete {
				continue
			}

			out.Copying++
			out.BytesLeft += progress.bytesLeft
			if progress.obstacle != "" {
				out.Obstacles = append(out.Obstacles, fmt.Sprintf("the copy of %s on %s: %s", v.Name,
					st.Nodes[p.Node].Name, progress.obstacle))
			}
		}
	}

	out.Obstacles = out.Obstacles[:min(len(out.Obstacles), maxObstacles)]
}

// awaitsRewrite tells whether the new replica on a node cannot get in sync until hosts have written the blocks again
// that no replica can read, and the old replica is of no help.
func (g decommission) awaitsRewrite(v catalog.Volume, node ids.Node) bool {
	isUnreadable := func(p controller.SyncProblem) bool {
		return p.Node == node && p.Cause == controller.CauseUnreadable
	}
	awaits := func(s controller.VolumeStatus) bool {
		return s.Volume == v.ID && slices.ContainsFunc(s.SyncProblems, isUnreadable)
	}

	return !g.hasWorkingReplica(v) && slices.ContainsFunc(g.controllerStatus.Volumes, awaits)
}

// copyProgress says how far the copy to a replica is.
type copyProgress struct {
	isComplete bool
	bytesLeft  int64  // an estimate
	obstacle   string // why the copy is stalled; empty: it is not
}

// progressOf judges a replica by the catalog and by the controller's status, either of which may be the older one. What
// is not known never counts as complete (DESIGN.md, "When a replacement is done").
func (g decommission) progressOf(st *catalog.State, v catalog.Volume, s controller.VolumeStatus,
	p catalog.Place) copyProgress {
	var progress copyProgress
	if g.broken[p.Pool] {
		progress.obstacle = "its node or its disk does not work"
	} else if s.State == controller.Waits || s.State == controller.NeedsForce || s.State == controller.Holding {
		progress.obstacle = "the volume is not served: " + s.Reason
	}

	missed := slices.IndexFunc(s.Missed, func(m controller.MissedStatus) bool { return m.Node == p.Node })
	isListed, isKnown := slices.Contains(v.InSync, p), slices.Contains(s.InSync, p)

	switch {
	case !isListed && !isKnown:
		progress.addResync(g, v, s, p.Node)
	case missed >= 0:
		progress.addTransfer(s.Missed[missed])
		if s.Missed[missed].WaitsForSpace {
			progress.obstacle = "its pool has no space for the snapshots (" + g.largerPoolHint(st, v, p) + ")"
		}
	case isListed && isKnown && s.State == controller.Serving && progress.obstacle == "":
		progress.obstacle = g.unreachableSnapshot(st, v, p)
		progress.isComplete = progress.obstacle == ""
	}

	return progress
}

func (c *copyProgress) addResync(g decommission, v catalog.Volume, s controller.VolumeStatus, node ids.Node) {
	c.bytesLeft, _ = g.used.Allocated(v)

	for _, r := range s.Resyncs {
		if r.Node == node && r.Total > 0 {
			c.bytesLeft = task.Progress{Done: r.Done, Total: r.Total}.Within(c.bytesLeft).Total - r.Done
		}
		if r.Node == node && r.State == "failed" {
			c.obstacle = cmp.Or(c.obstacle, r.Err)
		}
	}
}

func (c *copyProgress) addTransfer(missed controller.MissedStatus) {
	c.bytesLeft, c.obstacle = max(missed.Left, 0), cmp.Or(c.obstacle, missed.Err)
}

// unreachableSnapshot describes a snapshot that a replica lacks, and that a replica out of reach has. The controller
// lists only the snapshots that it can send now. The result is empty if there is none.
func (g decommission) unreachableSnapshot(st *catalog.State, v catalog.Volume, p catalog.Place) string {
	for _, source := range v.Replicas {
		isReached := func(n controller.NodeStatus) bool { return slices.Contains(n.Fenced, source.Pool) }
		if g.contains(source) || slices.ContainsFunc(g.controllerStatus.Nodes, isReached) {
			continue
		}

		for _, x := range st.Snapshots[v.ID] {
			if slices.Contains(x.CompleteIn, source.Pool) && !slices.Contains(x.CompleteIn, p.Pool) {
				return fmt.Sprintf("it lacks the snapshot %s, whose copy on %s cannot be reached", x.Name,
					st.Nodes[source.Node].Name)
			}
		}
	}

	return ""
}

// isNew reports whether a replica has never been in sync.
func isNew(v catalog.Volume, p catalog.Place) bool {
	b, _ := v.StaleReplicaIn(p.Pool)
	return !slices.Contains(v.InSync, p) && !b.Synced
}

// snapshotObstacles explains why replicas in a broken pool or on a dead node cannot be removed yet: each holds the only
// copy of a snapshot.
func snapshotObstacles(st *catalog.State, g decommission) (why []string) {
	for _, v := range st.AllVolumes() {
		if g.hasReplicaOf(v) && !g.hasWorkingReplica(v) && v.Leaves(g.node.ID) {
			if err := g.mayRetire(v.ID); err != nil {
				why = append(why, fmt.Sprintf("%s: %v", v.Name, err))
			}
		}
	}
	return why
}

// isOpening reports whether a volume is about to be served. That is no obstacle worth reporting.
func isOpening(known controller.Status, v ids.Volume) bool {
	return slices.ContainsFunc(known.Volumes, func(s controller.VolumeStatus) bool {
		return s.Volume == v && (s.State == controller.TakingOver || s.State == controller.Opening)
	})
}

package replace

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// This file plans the copies that the new node or the new pool gets.

// newCopy is a volume that gets a replica, and the pool for it.
type newCopy struct {
	volume catalog.Volume
	pool   ids.Pool
}

// copyPlan says which replicas are added now.
type copyPlan struct {
	now     []newCopy
	later   int              // how many wait for their parent, for a deletion, or for the end of other copies
	noSpace []catalog.Volume // volumes for which no pool has space; empty while copies are under way
}

// totalCopySize returns how many bytes the copies of some volumes are known to take.
func (g decommission) totalCopySize(all []catalog.Volume) (sum int64) {
	for _, v := range all {
		if bytes, known := g.used.Allocated(v); known {
			sum += bytes
		}
	}
	return sum
}

// usableSpace returns the pools of a scope that work and are not drained, each with the free bytes that new replicas
// may use there.
func (g decommission) usableSpace(to scope) (all []placement.PoolSpace) {
	for _, s := range g.space {
		drained := func(p catalog.Pool) bool { return p.ID == s.Pool && p.Draining }
		at := catalog.Place{Node: s.Node, Pool: s.Pool}
		if to.contains(at) && !g.contains(at) && !slices.ContainsFunc(to.node.Pools, drained) {
			s.Free, s.Reserved = s.Free-s.Reserved, 0
			all = append(all, s)
		}
	}
	return all
}

func totalFree(all []placement.PoolSpace) (sum int64) {
	for _, s := range all {
		sum += max(s.Free, 0)
	}
	return sum
}

// copiesTo returns the goal to give a scope the replicas of some volumes, with all their snapshots. A volume that was
// not measured counts as full if the parameter isCautious is set, and otherwise as empty.
func (g decommission) copiesTo(to scope, all []catalog.Volume, isCautious bool) (goal placement.Copies) {
	for i, v := range all {
		need, isKnown := g.used.Allocated(v)
		if need == 0 || !isKnown && !isCautious {
			need = 1
		}

		goal = append(goal, placement.NewReplicas{Volume: &all[i], Size: placement.CopySize{Full: need, Linked: need},
			Nodes: []ids.Node{to.node.ID}, Pool: to.pool, AllowsMaintenance: true, Instead: g.node.ID, MayStay: true})
	}

	return goal
}

// checkCanTake returns an error if it is already clear that a scope cannot take the replicas of these volumes. It is
// called before the first copy begins.
func (g decommission) checkCanTake(st *catalog.State, to scope, all []catalog.Volume, hint string) error {
	planner, goal := g.planner(st), g.copiesTo(to, all, false)
	unplaced := planner.Plan(goal).Unplaced

	for i, v := range all {
		takers, isUnplaced := unplaced[v.ID]
		switch {
		case !isUnplaced:
			continue
		case g.controllerStatus.NodeReport(&v, to.node.ID).HasForeign:
			return api.Errorf(api.ErrInvalid, "name another node; pmsapp status shows that copy",
				"%s cannot take the replica of %s, because it has a copy of another lineage", to.node.Name, v.Name)
		case takers.HasUnencrypted:
			return UnencryptedTargetError(v)
		case len(planner.Predict(goal[i]).Eligible) > 0: // It would fit alone.
			if err := g.checkFits(all, totalFree(g.usableSpace(to)), to.node.Name, hint); err != nil {
				return err
			}
		case v.Class != "":
			hint += "; pmsapp volume set " + v.Argument() + " --class any lets it lie in any pool"
		}

		need, _ := g.used.Allocated(v)

		return api.Errorf(api.ErrConflict, hint, "no pool of %s that works%s has %s free for the replica of %s",
			to.node.Name, classSuffix(v), humanize.Bytes(need), v.Name)
	}

	return nil
}

func classSuffix(v catalog.Volume) string {
	if v.Class == "" {
		return ""
	}
	return " and has the class " + v.Class
}

// checkFits returns an error if the copies of some volumes take more than freeSpace bytes.
func (g decommission) checkFits(all []catalog.Volume, freeSpace int64, where, hint string) error {
	if need := g.totalCopySize(all); need > freeSpace {
		return api.Errorf(api.ErrConflict, hint, "the replicas take %s, and %s has space for %s", humanize.Bytes(need),
			where,
			humanize.Bytes(max(freeSpace, 0)))
	}
	return nil
}

// planCopies plans the replicas that some volumes get in the destination scope. A clone waits until its parent has been
// placed, and then goes to the same pool, so that the two keep sharing data.
func planCopies(st *catalog.State, g decommission, to scope, wanted []catalog.Volume) (c copyPlan) {
	isWanted := map[ids.Volume]bool{}
	for _, v := range wanted {
		isWanted[v.ID] = true
	}

	var ready, waitForParent []catalog.Volume
	for _, v := range wanted {
		isInTheWay := func(p catalog.Place) bool {
			return p.Node == to.node.ID && g.controllerStatus.NodeReport(&v, p.Node).IsToBeDeleted(p.Pool)
		}

		switch {
		case catalog.HasNode(v.Replicas, to.node.ID) || slices.ContainsFunc(v.Retired, isInTheWay):
			c.later++ // The old replica is leaving this node.
		case v.Source != nil && isWanted[v.Source.Volume]:
			waitForParent = append(waitForParent, v)
		default:
			ready = append(ready, v)
		}
	}

	plan := g.planner(st).Plan(g.copiesTo(to, ready, true))
	for _, m := range plan.Moves {
		c.now = append(c.now, newCopy{st.Volumes[m.Volume], m.To.Pool})
	}

	c.noSpace = slices.DeleteFunc(ready, func(v catalog.Volume) bool {
		_, isUnplaced := plan.Unplaced[v.ID]
		return !isUnplaced
	})

	isCopying := len(c.now) > 0 || slices.ContainsFunc(st.AllVolumes(), func(v catalog.Volume) bool {
		return slices.ContainsFunc(v.Replicas, func(p catalog.Place) bool {
			return to.contains(p) && spaceclaim.IsInitialSync(&v, p)
		})
	})
	if c.noSpace = append(c.noSpace, waitForParent...); isCopying || c.later > 0 {
		c.later, c.noSpace = c.later+len(c.noSpace), nil
	}
	return c
}

// obstacles returns a message that names the volumes for which no pool of the destination has space, or nil.
func (c copyPlan) obstacles(st *catalog.State, g decommission, to scope) []string {
	if len(c.noSpace) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("no pool of %s that works has space for %s (%s)", to.node.Name,
		humanize.Names(volumeNames(c.noSpace)), g.addDiskHint(st, to.node.Name, c.noSpace))}
}

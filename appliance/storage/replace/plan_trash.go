package replace

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// trashPlan says what happens to the deleted volumes that have a replica in a scope that is decommissioned. A deleted
// volume that is in none of the lists has a good replica elsewhere, and loses the replica in the scope when the scope
// is removed.
type trashPlan struct {
	wakes  []catalog.TrashedVolume // to be served again, hidden from hosts, so that their replicas can move
	awake  []catalog.Volume        // already served, and their replicas have yet to leave
	drops  []catalog.Volume        // those in the list awake whose replicas cannot move, and are dropped
	purges []catalog.TrashedVolume // their last good copy cannot be saved, and an admin has accepted that
	// refusal is the error for the first volume that blocks the decommissioning, for example because its last good copy
	// would be lost. The lists above are filled in even then.
	refusal error
}

// isUnneededTrash reports whether a volume is served although it is deleted, and no clone needs it.
func isUnneededTrash(st *catalog.State, v catalog.Volume) bool {
	return v.Hidden != nil && !st.HasClones(v.ID)
}

// planTrash decides what happens to the replicas of deleted volumes on a node or pool that is decommissioned. A replica
// that works moves if there is space for it. If a deleted volume has a good replica elsewhere, the decommissioning
// never waits for free space or for an offline node on its behalf.
func planTrash(st *catalog.State, g decommission) (p trashPlan) {
	all := st.AllTrash()
	slices.SortFunc(all, func(a, b catalog.TrashedVolume) int { return cmp.Compare(a.Since, b.Since) })
	for _, t := range all {
		v, isAwake := t.Volume, t.Volume.Hidden != nil
		if !g.hasReplicaOf(v) || isAwake && !isUnneededTrash(st, v) {
			continue
		}
		moves := g.movesTrash(st, v)
		switch {
		case isAwake && (moves || isLeavingAlready(v, g.node.ID) || v.Hidden.Purged), moves && g.withinNode:
			p.awake = append(p.awake, v)
		case moves:
			p.wakes = append(p.wakes, t)
		case g.mayDoWithout(st, v) && isAwake:
			if p.awake = append(p.awake, v); g.mayRetire(v.ID) == nil {
				p.drops = append(p.drops, v)
			}
		case g.mayDoWithout(st, v):
		case g.mayPurge(t), g.losses.isGivenUp(st, v.ID):
			p.purges = append(p.purges, t)
		default:
			p.refusal = cmp.Or(p.refusal, lastTrashCopyError(st, v))
		}
	}
	return p
}

// movesTrash reports whether the replica of a deleted volume can be read, and has a place to go.
func (g decommission) movesTrash(st *catalog.State, v catalog.Volume) bool {
	if !g.hasWorkingReplica(v) || v.Foreign {
		return false
	}
	if g.withinNode {
		return g.takesTrash
	}
	if v.Hidden == nil && !slices.ContainsFunc(v.InSync, g.contains) {
		return false
	}
	return g.takesTrash && g.goesToSuccessor(v) || len(g.candidateNodes(st, v).Eligible) > 0
}

// mayDoWithout reports whether a deleted volume stays in the trash without its replica in the scope: nothing is lost
// with that replica, or only what an admin has given up.
func (g decommission) mayDoWithout(st *catalog.State, v catalog.Volume) bool {
	return g.isRedundant(st, v) || g.losses.isGivenUp(st, v.ID) && g.hasOtherMember(v)
}

func (g decommission) hasOtherMember(v catalog.Volume) bool {
	all, _ := g.countOtherReplicas(v)
	return all > 0
}

// isRedundant reports whether a deleted volume can lose its replica in the scope without losing data: it has another
// good replica, with the same snapshots. While the replica in the scope works, the other one has to work, too.
func (g decommission) isRedundant(st *catalog.State, v catalog.Volume) bool {
	here := v.Replicas[slices.IndexFunc(v.Replicas, g.contains)]
	counts := func(p catalog.Place) bool {
		return !g.contains(p) && !v.Leaves(p.Node) && (!g.broken[p.Pool] || !g.hasWorkingReplica(v) ||
			!slices.Contains(v.InSync, here))
	}
	isOnlyHere := func(x catalog.Snapshot) bool {
		return slices.Contains(x.CompleteIn, here.Pool) && !slices.ContainsFunc(v.Replicas, func(p catalog.Place) bool {
			return counts(p) && slices.Contains(x.CompleteIn, p.Pool)
		})
	}
	return slices.ContainsFunc(v.InSync, counts) && !slices.ContainsFunc(st.Snapshots[v.ID], isOnlyHere)
}

func lastTrashCopyError(st *catalog.State, v catalog.Volume) error {
	name := v.Name
	if len(st.TrashNamed(name)) > 1 {
		name = v.ID.String()
	}
	return api.Errorf(api.ErrConflict, "--yes purges it, and so does pmsapp volume purge "+name,
		"a replica of %s, which is in the trash, is there: it cannot be moved, and no other one has all its data",
		v.Name)
}

// commands returns the commands of the catalog that carry the plan out.
func (p trashPlan) commands(st *catalog.State, s scope) (all []catalog.Body) {
	for _, t := range p.wakes {
		all = append(all, catalog.ActivateTrashed{Volume: t.Volume.ID, Since: t.Since})
	}
	for _, v := range p.drops {
		all = append(all, retireCommand(st, v, s))
	}
	for _, t := range p.purges { // a hidden volume that is not served would otherwise stay
		all = append(all, catalog.PurgeVolume{Volume: t.Volume.ID, Since: t.Since, Flatten: t.Volume.Hidden != nil})
	}
	return all
}

// purged returns the names of the volumes that are purged.
func (p trashPlan) purged() (names []string) {
	for _, t := range p.purges {
		names = append(names, t.Volume.Name)
	}
	return names
}

package replace

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// poolReplacement is the current state of the replacement of one pool: the old pool, the new one, and whether the work
// has begun.
type poolReplacement struct {
	decommission        // the old pool. Its scope is zero when the pool has been removed
	path         string // the new pool, as the admin has named it; empty: existing pools take over
	to           scope  // the node, and the new pool if the node has it yet
	hasBegun     bool   // an earlier call has been accepted
	keep         bool   // the old pool is not closed
	isCall       bool   // an admin's call takes this step, and not the leader
	finish       bool   // that call asks the leader to take the last step, too

	spare *catalog.SpareDisk // the spare disk, if the pool is replaced to encrypt it; else nil
}

// newPoolReplacement works out what has to be done to replace the pool of g by the one at path. g has no pool if the
// old one is no longer in the catalog. The parameter recorded says that an earlier API call to replace this pool has
// been accepted.
func newPoolReplacement(st *catalog.State, g decommission, path string, recorded bool) (poolReplacement, error) {
	s := poolReplacement{decommission: g, path: path, to: scope{node: st.Nodes[g.node.ID]}}
	s.node = s.to.node
	s.to.pool, _ = PoolOf(s.to.node, path)
	if path != "" && s.to.pool == g.pool && !g.pool.IsZero() {
		switch {
		case g.broken[g.pool] || g.isDrained(st): // a new disk is to take the path of the dead one
			s.path, s.to.pool = pathOf(g.scope), ids.Pool{}
			if !g.broken[g.pool] && slices.ContainsFunc(st.AllVolumes(), func(v catalog.Volume) bool {
				return g.hasReplicaOf(v) && !v.Leaves(g.node.ID)
			}) {
				return s, selfReplacementError(s)
			}
		case recorded: // the new disk has already taken the old pool's path
			s.pool = ids.Pool{}
		default:
			return s, selfReplacementError(s)
		}
	}
	if s.pool.IsZero() {
		s.scope, s.losses = scope{}, losses{}
	}
	s.hasBegun = recorded && (s.isGone() || s.isDrained(st) || s.isOffline)
	if s.to.node.Draining || !s.to.pool.IsZero() && s.to.isDrained(st) {
		return s, api.Errorf(api.ErrConflict, "pmsapp status shows how to cancel that",
			"%s, or its new pool, is being emptied", s.to.node.Name)
	}
	s.withinNode = g.withinNode || path != ""
	s.poolClass, s.classedPool = s.newClass(st), s.to.pool
	if !g.withinNode { // otherwise the moves that are under way have decided it
		s.takesTrash = s.needsPool() || s.checkCanTake(st, s.to, s.allVolumes(st), "") == nil
	}
	return s, nil
}

func selfReplacementError(s poolReplacement) error {
	return api.Errorf(api.ErrInvalid.In("by"), "name another path", "%s works, so it cannot be replaced by itself",
		s.path)
}

func pathOf(s scope) string {
	if i := slices.IndexFunc(s.node.Pools, func(p catalog.Pool) bool { return p.ID == s.pool }); i >= 0 {
		return s.node.Pools[i].Path
	}
	return ""
}

// isGone reports whether the old pool has been removed.
func (s poolReplacement) isGone() bool { return s.pool.IsZero() }

// needsPool reports whether the new pool has yet to be added.
func (s poolReplacement) needsPool() bool { return s.path != "" && s.to.pool.IsZero() }

// isInPlace reports whether the new pool is to have the path of the old one, which has to be removed first.
func (s poolReplacement) isInPlace() bool { return s.needsPool() && s.path == pathOf(s.scope) }

// allVolumes returns the volumes with a replica in the old pool, also those in the trash.
func (s poolReplacement) allVolumes(st *catalog.State) []catalog.Volume {
	return append(volumesWhere(st, s.hasReplicaOf), inTrash(st, s.scope)...)
}

// liveVolumes returns the volumes with a replica in the old pool, except deleted volumes that no clone depends on.
func (s poolReplacement) liveVolumes(st *catalog.State) []catalog.Volume {
	return volumesWhere(st, func(v catalog.Volume) bool { return s.hasReplicaOf(v) && !isUnneededTrash(st, v) })
}

// mustFit returns the volumes for which the new pool needs space. For a spare disk that includes the volumes in the
// trash, so that none of them loses a replica.
func (s poolReplacement) mustFit(st *catalog.State) []catalog.Volume {
	if s.spare != nil {
		return s.allVolumes(st)
	}
	return s.liveVolumes(st)
}

// degradedVolumes returns the volumes that have too few replicas and could get one in the new pool, because they have
// no replica on its node, or only one that is leaving.
func (s poolReplacement) degradedVolumes(st *catalog.State) []catalog.Volume {
	return volumesWhere(st, func(v catalog.Volume) bool {
		n := s.to.node.ID
		return !v.Foreign && !isUnneededTrash(st, v) && v.MissingReplicas() > 0 &&
			(!catalog.HasNode(v.Replicas, n) || v.Leaves(n))
	})
}

// mayEmpty returns an error if the replicas in the old pool cannot all be made elsewhere. It checks free space only
// before the replacement has begun. If the new pool has yet to be added, checkReplacement checks its space instead.
func (s poolReplacement) mayEmpty(st *catalog.State) error {
	plan, err := planEvacuation(st, s.decommission)
	if err == nil {
		err = rehearse(st, append(plan.commands(st, s.scope), s.commands(st)...))
	}
	if err != nil || s.hasBegun || s.needsPool() {
		return err
	}
	if s.withinNode {
		return s.checkCanTake(st, s.to, s.mustFit(st), s.largerDiskHint(st))
	}
	for _, v := range s.liveVolumes(st) {
		if good, _ := s.countOtherReplicas(v); good == 0 && !s.hasWorkingReplica(v) {
			return unreadableError(v)
		}
		if s.hasOnlyUnencryptedSpace(st, v) && !s.hasSpaceInSiblingPool(st, v) {
			return UnencryptedTargetError(v)
		}
	}
	hint := "name a new disk of at least " + s.diskFor(st, s.mustFit(st)).Size() + ": pmsapp pool replace " +
		s.node.Name + " " + humanize.Word(pathOf(s.scope)) + " NEW"
	if stuck := volumeNames(slices.Concat(plan.stays, plan.fewer)); len(stuck) > 0 {
		return api.Errorf(api.ErrConflict, hint, "no other node has space for the replicas of %s",
			humanize.Names(stuck))
	}
	if len(plan.waits) > 0 {
		return api.Errorf(api.ErrConflict, "start it, or "+hint, "only %s might have space, and is offline",
			humanize.Listed(plan.waits, "or"))
	}
	return s.checkCanTake(st, s.to, plan.drops, hint)
}

// commands returns the catalog commands that are needed in addition to the evacuation of the old pool.
func (s poolReplacement) commands(st *catalog.State) []catalog.Body {
	return slices.Concat(s.classCommands(st), s.moveCommands(st), s.orderCommands(), s.recordCommands(st))
}

// removal returns the record of the replacement.
func (s poolReplacement) removal() catalog.Removal {
	return catalog.Removal{Node: s.to.node.ID, Pool: s.pool, Path: pathOf(s.scope), Replace: true, NewPath: s.path,
		NewPool: s.to.pool}
}

// recordCommands records the replacement of a dead pool together with its drain. A drain alone would make the
// controller rebuild on other nodes those replicas that cannot be retired at this moment.
func (s poolReplacement) recordCommands(st *catalog.State) []catalog.Body {
	if !s.isCall || s.path == "" || !s.broken[s.pool] || s.isDrained(st) {
		return nil
	}

	r := asAsked(st, s.removal(), s.finish)
	if r.Keep && st.MayWrite(catalog.TaskResultsSince) != nil {
		return nil
	}

	return []catalog.Body{catalog.PutRemoval{Removal: r}}
}

// newClass returns the class that the new pool inherits, or "". It inherits a class that an admin has given to the old
// pool, or that its volumes need. A pool that has replicas, or a class from an admin, keeps its own.
func (s poolReplacement) newClass(st *catalog.State) string {
	if s.to.pool.IsZero() || st.Classes[s.to.pool].Named || slices.ContainsFunc(st.AllVolumes(), s.to.hasReplicaOf) {
		return ""
	}
	old := st.Classes[s.pool]
	if old.Named {
		return old.Class
	}
	for _, v := range append(s.liveVolumes(st), s.degradedVolumes(st)...) {
		if v.Class != "" && (s.isGone() || v.Class == old.Class) && v.Class != st.ClassOf(s.to.pool) {
			return v.Class
		}
	}
	return ""
}

func (s poolReplacement) classCommands(st *catalog.State) []catalog.Body {
	if class := s.newClass(st); class != "" {
		return []catalog.Body{catalog.SetPoolClass{Pool: s.to.pool, Class: class}}
	}
	return nil
}

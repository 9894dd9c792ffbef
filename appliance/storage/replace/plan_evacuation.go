package replace

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// evacuation says what happens to the replicas on a node, or in one of its pools, when that is decommissioned.
type evacuation struct {
	left  int              // how many replicas still have to leave; the field gone is not counted
	gone  []catalog.Volume // volumes whose retired replicas still have data there
	dying int              // how many of these retired replicas are in working pools, and will be deleted
	drops []catalog.Volume // volumes whose replicas are dropped now, before they are replaced
	stays []catalog.Volume // volumes whose replicas stay until another node has space for them
	fewer []catalog.Volume // volumes whose replicas leave before the controller makes them in another pool of the node
	waits []string         // the names of nodes that are offline, and might have space
	trash trashPlan
	// givenUp has the volumes for which no other node has space, if the call lets their replicas be dropped. Each
	// has the number of its other sound copies.
	givenUp map[ids.Volume]int
	// obstacles says which replicas cannot be dropped at this moment. The next call tries it again.
	obstacles []string
}

// planEvacuation decides what happens to each replica of a node or a pool that is decommissioned. It returns an error
// if a volume would lose its last good replica, or a snapshot. A working replica stays until its replacement exists,
// unless an admin has allowed dropping it now. The same holds for a replica on an offline node, because the node may
// come back. A replica in a broken pool is useless, so it may be dropped at once.
func planEvacuation(st *catalog.State, g decommission) (e evacuation, err error) {
	if e.trash = planTrash(st, g); e.trash.refusal != nil {
		return e, e.trash.refusal
	}
	g = g.withDrainPlan(st)
	e.left = len(e.trash.wakes) + len(e.trash.awake)
	for _, v := range st.AllVolumes() {
		if i := slices.IndexFunc(v.Retired, g.contains); i >= 0 {
			if e.gone = append(e.gone, v); !g.broken[v.Retired[i].Pool] {
				e.dying++
			}
		}
		if !g.hasReplicaOf(v) || isUnneededTrash(st, v) {
			continue
		}
		e.left++
		if err := e.decide(st, g, v); err != nil {
			return e, err
		}
	}
	return e, nil
}

// decide adds to the plan what happens to the replica of one volume.
func (e *evacuation) decide(st *catalog.State, g decommission, v catalog.Volume) error {
	if v.Foreign {
		return api.Errorf(api.ErrConflict, "pmsapp volume force "+v.Argument()+" shows which replicas there are",
			"%s waits for volume force", v.Name)
	}
	works := g.hasWorkingReplica(v)
	if isLeavingAlready(v, g.node.ID) || g.goesToSuccessor(v) || g.withinNode && works {
		return nil
	}
	useful := works || g.isOffline
	good, sound := g.countOtherReplicas(v)
	takers := g.candidateNodes(st, v)
	if g.dropNow && len(takers.Eligible) == 0 {
		if e.givenUp == nil {
			e.givenUp = map[ids.Volume]int{}
		}

		e.givenUp[v.ID] = sound
	}

	// Nobody watches the leader's steps, so they wait for a node that may only be restarting.
	g.dropNow = g.dropNow || (g.hasConsentToDrop(v.ID, sound) && len(takers.Unavailable) == 0)

	switch {
	case g.withinNode && good == 0:
		return unreadableError(v)
	case g.withinNode:
		return e.drop(g, v)
	case len(takers.Eligible) > 0:
	case (g.dropNow || !useful) && g.fitsAlone(st, v): // It is dropped only when the space has really gone.
	case g.dropNow && g.mayDropReplica(v) != nil:
		return g.mayDropReplica(v)
	case useful && g.dropNow && good > 0:
		return e.drop(g, v)
	case works && g.movesWithinNode(st, v, sound):
		e.fewer = append(e.fewer, v)
	case len(takers.Unavailable) > 0:
		e.waits = appendNodeNames(e.waits, st, takers.Unavailable)
	case useful && good > 0:
		e.stays = append(e.stays, v)
	case good > 0:
		return e.drop(g, v)
	default:
		return g.lastReplicaError(st, v)
	}
	return nil
}

// drop adds to the plan that the replica of a volume leaves now. It returns an error if a snapshot would be lost with
// it (invariant 27).
func (e *evacuation) drop(g decommission, v catalog.Volume) error {
	switch err := g.mayRetire(v.ID); {
	case err == nil:
		e.drops = append(e.drops, v)
	case errors.Is(err, controller.ErrBusy):
	case errors.Is(err, controller.ErrNotServed):
		e.obstacles = append(e.obstacles, fmt.Sprintf("%s: %v", v.Name, err))
	default:
		return err
	}
	return nil
}

// commands returns the commands of the catalog that carry the plan out. They set the node or pool to drained, so that
// the controller moves the other replicas.
func (e evacuation) commands(st *catalog.State, s scope) (all []catalog.Body) {
	if !s.isDrained(st) {
		all = append(all, catalog.SetDrain{Node: s.node.ID, Pool: s.pool, On: true})
	}
	for _, v := range e.drops {
		all = append(all, retireCommand(st, v, s))
	}
	return append(all, e.trash.commands(st, s)...)
}

// retireCommand returns the catalog command that drops a replica. The volume's configured replica count does not
// change, so the volume gets a new replica when there is space.
func retireCommand(st *catalog.State, v catalog.Volume, s scope) catalog.Body {
	return catalog.RetireReplica{Epoch: st.Epoch, Volume: v.ID, Version: v.Version, Node: s.node.ID,
		Why: catalog.WhyDrain}
}

// toAPI returns the plan as the API describes it.
func (e evacuation) toAPI(now health.Facts, g decommission) api.Emptying {
	again := slices.DeleteFunc(slices.Concat(e.stays, e.drops, e.fewer),
		func(v catalog.Volume) bool { return !g.hasSpaceInSiblingPool(now.State, v) })
	return api.Emptying{Left: e.left + e.dying, Waits: e.waits, Stays: volumeNames(e.stays),
		Fewer: volumeNames(slices.Concat(e.fewer, e.drops)), OtherPool: volumeNames(again),
		Unreadable: now.OnlyCopies(g.node.ID, g.pool), Purged: e.trash.purged(),
		Obstacles: slices.Concat(e.obstacles, g.losses.keptObstacles()), SpaceHint: e.spaceHint(now.State, g)}
}

// spaceHint advises the disk for the replicas that have nowhere to go. It is empty if there are none.
func (e evacuation) spaceHint(st *catalog.State, g decommission) string {
	if len(e.stays) > 0 {
		return g.addDiskElsewhereHint(st, e.stays[0])
	}

	for _, v := range e.drops {
		if !g.withinNode && !g.hasSpaceInSiblingPool(st, v) {
			return g.addDiskElsewhereHint(st, v)
		}
	}

	return ""
}

// mayLeave checks that every replica on a node, or in one pool of it, can move to another node. It returns an error if
// some replica has no possible destination. Otherwise it returns the names of the offline nodes that have to come back
// before all replicas can move.
func mayLeave(st *catalog.State, g decommission) (waits []string, err error) {
	m := g.node
	g = g.withDrainPlan(st)
	for _, v := range st.AllVolumes() {
		if !g.needsOtherNode(st, v) {
			continue
		}
		takers := g.candidateNodes(st, v)
		switch {
		case len(takers.Eligible) > 0:
		case g.hasOnlyUnencryptedSpace(st, v):
			return nil, UnencryptedTargetError(v)
		case takers.None():
			return nil, api.Errorf(api.ErrConflict,
				fmt.Sprintf("add a node, or give up the replica: pmsapp volume replica remove %s --node %s; "+
					"for a restart or a repair nothing has to move: pmsapp hand-over", v.Argument(), m.Name),
				"%s cannot be emptied: every other node that might take its replica of %s has one, or is being drained",
				m.Name, v.Name)
		case len(takers.Unavailable) == 0:
			beside := ""
			if g.fitsAlone(st, v) {
				beside = ", beside the other replicas that move"
			}
			return nil, api.Errorf(api.ErrConflict,
				g.addDiskElsewhereHint(st, v)+"; or delete and purge what is not needed",
				"%s cannot be emptied: no other node has %s free for its replica of %s%s", m.Name,
				g.describeCopySize(st, v), v.Name, beside)
		default:
			waits = appendNodeNames(waits, st, takers.Unavailable)
		}
	}
	return waits, nil
}

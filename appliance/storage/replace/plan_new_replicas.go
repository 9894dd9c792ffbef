package replace

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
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

// checkCanTake returns an error if it is already clear that a scope cannot take the replicas of these volumes. It is
// called before the first copy begins.
func (g decommission) checkCanTake(to scope, all []catalog.Volume, hint string) error {
	freeSpace := g.usableSpace(to)
	for _, v := range all {
		node := g.placementNodes([]catalog.Node{to.node}, v)[0]
		need, _ := g.used.Allocated(v)
		if node.HasForeign {
			return api.Errorf(api.ErrInvalid, "name another node; pmsapp status shows that copy",
				"%s cannot take the replica of %s, because it has a copy of another lineage", to.node.Name, v.Name)
		}
		size := placement.CopySize{Full: g.totalCopySize([]catalog.Volume{v})}
		if _, found := placement.ChooseOnSameNode(&v, node, g.pool, freeSpace, size); !found {
			node.Encryption.From = ids.Pool{}
			if _, isUnencrypted := placement.ChooseOnSameNode(&v, node, g.pool, freeSpace, size); isUnencrypted {
				return UnencryptedTargetError(v)
			}
			if v.Class != "" {
				hint += "; pmsapp volume set " + v.Argument() + " --class any lets it lie in any pool"
			}
			return api.Errorf(api.ErrConflict, hint, "no pool of %s that works%s has %s free for the replica of %s",
				to.node.Name, classSuffix(v), humanize.Bytes(need), v.Name)
		}
	}
	return g.checkFits(all, totalFree(freeSpace), to.node.Name, hint)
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

// planCopies chooses the pools in the destination scope for the volumes that want a replica there. A pool must have
// space for all that is being copied to it, because a pool that fills up stops the volumes that are there. A clone
// waits until its parent has been placed, and then goes to the same pool, so that the two keep sharing data.
func planCopies(st *catalog.State, g decommission, to scope, wanted []catalog.Volume) (c copyPlan) {
	freeSpace, isCopying := g.usableSpace(to), false
	reserve := func(pool ids.Pool, v catalog.Volume) {
		if i := slices.IndexFunc(freeSpace, func(s placement.PoolSpace) bool { return s.Pool == pool }); i >= 0 {
			need, _ := g.used.Allocated(v)
			freeSpace[i].Free, isCopying = freeSpace[i].Free-need, true
			if !v.HasReplicaIn(pool) { // The copy is only planned, so the catalog has not promised it.
				freeSpace[i].Promised += v.Size
				freeSpace[i].Written += min(need, v.Size)
			}
		}
	}
	isWanted := map[ids.Volume]bool{}
	for _, v := range wanted {
		isWanted[v.ID] = true
	}
	for _, v := range st.Volumes {
		for _, p := range v.Replicas {
			if b, _ := v.StaleReplicaIn(p.Pool); to.contains(p) && !slices.Contains(v.InSync, p) && !b.Synced {
				reserve(p.Pool, v)
			}
		}
	}
	var waitForParent []catalog.Volume
	for _, v := range wanted {
		node := g.placementNodes([]catalog.Node{to.node}, v)[0]
		if catalog.HasNode(v.Replicas, node.ID) || node.HasRemains(&v) { // the old replica is leaving this node
			c.later++
			continue
		}
		if v.Source != nil && isWanted[v.Source.Volume] {
			waitForParent = append(waitForParent, v)
			continue
		}
		for i, p := range node.Pools {
			node.Pools[i].IsSource = v.Source != nil &&
				slices.Contains(st.Volumes[v.Source.Volume].Replicas, catalog.Place{Node: node.ID, Pool: p.ID})
		}
		need, _ := g.used.Allocated(v)
		// nil would mean unlimited space
		options := placement.Options(&v, []placement.Node{node}, append([]placement.PoolSpace{}, freeSpace...))
		if places, _ := placement.Choose(options, 1, max(need, 1)); len(places) > 0 {
			reserve(places[0].Pool, v)
			c.now = append(c.now, newCopy{v, places[0].Pool})
		} else {
			c.noSpace = append(c.noSpace, v)
		}
	}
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

package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file decides which pools may get a replica. Every goal passes through options.

// Obstacle says why a replica cannot go to a pool. Its value is a clause for the admin.
type Obstacle string

// These obstacles concern the new pool. Those of the replica that is to move are in move_check.go.
const (
	PoolOffline       Obstacle = "that is no other working pool"
	PoolDraining      Obstacle = "that pool is being emptied"
	PoolTooFull       Obstacle = "that pool lacks the space"
	PoolOtherClass    Obstacle = "that pool has another class than the volume"
	PoolUnencrypted   Obstacle = "that pool is unencrypted, and no encrypted replica moves there"
	NodeInMaintenance Obstacle = "that node is in maintenance"
	NodeHasReplica    Obstacle = "that node has a replica of the volume, or gets one"
	NodeHasRemains    Obstacle = "a former replica on that node is not deleted yet"
	NodeHasForeign    Obstacle = "that node has a copy of another lineage"

	PoolOverprovisioned Obstacle = "that pool would provision more than volumes.over_subscription allows"
)

// UnencryptedHint is the advice for the obstacle PoolUnencrypted.
const UnencryptedHint = "use an encrypted pool, or replace the unencrypted one first; pmsapp encryption status lists " +
	"the unencrypted ones"

// Unencrypts tells whether a move between two pools would take encrypted data to an unencrypted disk. A replica that
// works never makes such a move (docs/adr/conversion.md).
func Unencrypts(unencrypted []ids.Pool, from, to ids.Pool) bool {
	return !slices.Contains(unencrypted, from) && slices.Contains(unencrypted, to)
}

// headroomFactor is how many times a copy must fit into a pool, so that the pool ranks as if the whole volume did. A
// pool that barely holds the copy would soon be full, and stop its guests.
const headroomFactor = 2

// option is a pool that may get a new replica, unless there is an obstacle.
type option struct {
	PoolSpace
	obstacle Obstacle
	takes    int64 // how many bytes the replica gets at once, as far as that is known

	isSource      bool // the pool has the source snapshot of the volume, which is a clone
	isSameClass   bool // a replica of the volume lies in a pool of the same class
	isUnencrypted bool // the cluster encrypts its disks, but not yet this one
	sharesRoom    bool // a replica of the volume that stays is in the room of the pool's node
	holdsCopy     bool // the data that the volume has now fits beside the reserve for hosts
	hasHeadroom   bool // the volume can grow there today
	keepsPromises bool // it can also when the pool's other volumes are full
}

func (o option) refusal(v ids.Volume) Refusal {
	return Refusal{Volume: v, Place: o.place(), Why: o.obstacle, Free: max(o.Free-o.Reserved, 0), Need: o.takes}
}

// options lists the pools that a goal considers, in the order of the view, each with its obstacle.
func (c *Cluster) options(g NewReplicas) (all []option) {
	v, from := g.Volume, catalog.PlaceOn(g.Volume.Replicas, g.Instead)
	staying := slices.DeleteFunc(v.StayingPlaces(), func(p catalog.Place) bool { return p == from })
	isOverpromised := c.isOverpromised(v)

	for _, n := range c.View.Nodes {
		if len(g.Nodes) > 0 && !slices.Contains(g.Nodes, n.ID) {
			continue
		}

		report := c.report(v, n.ID)
		for _, pool := range n.Pools {
			o := option{Node: n.ID, Pool: pool, takes: g.Size.In(pool),
				isSource: slices.Contains(g.Size.SourcePools, pool)}
			isNamed := g.Pool.IsZero() || pool == g.Pool
			if !isNamed || g.MayStay && pool == from.Pool || g.Fit == AtSource && !o.isSource {
				continue
			}

			if i := c.index(pool); i >= 0 {
				o.PoolSpace = c.Pools[i]
			}

			o.Class = cmp.Or(c.View.ClassOf(pool), o.Class)
			o.isSameClass = o.Class != "" && slices.ContainsFunc(v.Replicas, func(r catalog.Place) bool {
				return c.View.ClassOf(r.Pool) == o.Class
			})
			o.isUnencrypted = slices.Contains(c.View.UnencryptedPools, pool)
			o.sharesRoom = c.View.Rooms.Shares(n.ID, staying)
			o.judgeSpace(v, isOverpromised)
			o.obstacle = cmp.Or(c.nodeObstacle(g, n.ID, report), c.poolObstacle(g, n, report, o))

			all = append(all, o)
		}
	}

	return all
}

// judgeSpace sets the fields that say how well a volume fits.
func (o *option) judgeSpace(v *catalog.Volume, isOverpromised bool) {
	free, unpromised := o.Free-o.Reserved, min(o.Free, o.remaining())-o.Reserved
	canDouble := o.takes > 0 && free >= headroomFactor*o.takes

	o.holdsCopy = o.takes == 0 || free >= o.takes
	o.hasHeadroom = free >= v.Size || canDouble
	o.keepsPromises = unpromised >= v.Size || o.takes > 0 && o.hasHeadroom && isOverpromised

	if v.Restoring != nil { // Most of its data may be still to come.
		o.takes = max(o.takes, v.Size)
	}
}

// isOverpromised tells whether no replica of a volume is known to work, or one is in a pool that cannot keep its
// promises. A larger but slower pool for a further replica would then give the volume nothing.
func (c *Cluster) isOverpromised(v *catalog.Volume) bool {
	isKnown := false
	for _, s := range c.Pools {
		if !v.HasReplicaIn(s.Pool) {
			continue
		}

		if s.remaining() < s.Reserved {
			return true
		}

		isKnown = true
	}

	return !isKnown
}

// nodeObstacle returns the obstacle that applies to all pools of a node, if any.
func (c *Cluster) nodeObstacle(g NewReplicas, n ids.Node, report NodeReport) Obstacle {
	switch hasReplica := catalog.HasNode(g.Volume.Replicas, n); {
	case hasReplica && g.MayStay && n == g.Instead:
	case hasReplica:
		return NodeHasReplica
	case slices.ContainsFunc(g.Volume.Retired, func(p catalog.Place) bool {
		return p.Node == n && report.IsToBeDeleted(p.Pool) && !(g.awaitsDeletions && c.works(p))
	}):
		return NodeHasRemains
	case report.HasForeign:
		return NodeHasForeign
	}

	return ""
}

// IsToBeDeleted tells whether a former replica in a pool must be deleted before the node gets a new one. A replica
// whose disk is offline need not, since the disk may be lost for good.
func (r NodeReport) IsToBeDeleted(pool ids.Pool) bool {
	return pool != r.Reusable && (!r.Up || slices.Contains(r.Reported, pool))
}

// poolObstacle returns the obstacle of a single pool, if any.
func (c *Cluster) poolObstacle(g NewReplicas, n catalog.NodeView, report NodeReport, o option) Obstacle {
	v, from := g.Volume, catalog.PlaceOn(g.Volume.Replicas, g.Instead)
	// Only its resync finds out how much a kept replica lacks, and then waits for that space.
	isKept := !report.Reusable.IsZero() && o.Pool == report.Reusable
	isTooFull := g.Fit == NotFull && o.Free <= 0 || g.Fit == WholeCopy && o.Free < g.Size.Needs(o.PoolSpace)

	switch {
	case !v.AllowsClass(o.Class):
		return PoolOtherClass
	case slices.Contains(n.Draining, o.Pool) || report.IsRemoved:
		return PoolDraining
	case n.Maintenance && !g.AllowsMaintenance:
		return NodeInMaintenance
	case Unencrypts(c.View.UnencryptedPools, from.Pool, o.Pool) && !from.Pool.IsZero() && c.works(from):
		return PoolUnencrypted
	case !c.works(o.place()) || c.Pools != nil && c.index(o.Pool) < 0:
		return PoolOffline
	case !isKept && (!report.Reusable.IsZero() || slices.Contains(v.Retired, o.place()) && !g.awaitsDeletions):
		return NodeHasRemains
	case !isKept && isTooFull:
		return PoolTooFull
	case o.Overprovisioned:
		return PoolOverprovisioned
	}

	return ""
}

package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Obstacle says why a pool cannot get a replica of a volume.
type Obstacle string

// The obstacles.
const (
	PoolOffline  Obstacle = "away"          // the node cannot be reached, or does not have the pool at present
	PoolDraining Obstacle = "being emptied" // the pool is being emptied, or its node is being removed from the cluster
	// NodeHasReplica means that the pool's node has a replica of the volume, and a second one there would protect
	// nothing.
	NodeHasReplica Obstacle = "has a replica"
	NodeHasRemains Obstacle = "has remains" // a former replica on the node is not deleted yet
	// NodeHasForeign means that the pool's node has a replica of another lineage, which is kept until a person gives it
	// up.
	NodeHasForeign Obstacle = "has another copy"
	PoolTooFull    Obstacle = "lacks space"
	// PoolOverprovisioned means that, if all its volumes were full, the pool would need more space than its
	// over-subscription allows.
	PoolOverprovisioned Obstacle = "promised too much"
	// PoolOtherClass means that the volume names a class, and the pool has another one.
	PoolOtherClass Obstacle = "has another class"
	// PoolUnencrypted means that the replica would move from an encrypted pool to an unencrypted one.
	PoolUnencrypted Obstacle = "is plain"
)

// Node is what is known of a storage node, with regard to one volume.
type Node struct {
	ID    ids.Node
	Pools []Pool // its pools according to the catalog
	// Up says that the leader has a session with the node. Reported lists the pools that the node has reported in that
	// session.
	Up       bool
	Reported []ids.Pool
	// HasForeign says that the node has a foreign replica of the volume: one of another lineage.
	HasForeign bool
	Encryption EncryptionRule
	Rooms      RoomRule
	// Reusable is the pool with a former replica that is kept, and that can become the node's new one. Then no other
	// pool of the node can get one. It is zero if there is no such replica.
	Reusable ids.Pool
}

// Pool is a pool of a Node.
type Pool struct {
	ID       ids.Pool
	Draining bool // it is being emptied, or its node is being removed
	Offline  bool // the leader cannot use it now
	// IsSource says that the volume is a clone, and that the pool has its source snapshot. Such a pool is preferred,
	// because the new replica copies only what was written since.
	IsSource bool
	Class    string // according to the catalog; empty: it has none
}

// Option is a pool that may get a new replica, unless there is an obstacle.
type Option struct {
	PoolSpace
	Obstacle      Obstacle // why the pool is ruled out; empty: it is not, but Choose still checks space
	IsSource      bool     // the pool has the source snapshot of the volume, which is a clone
	IsSameClass   bool     // a replica of the volume lies in a pool of the same class
	IsUnencrypted bool     // the cluster encrypts its disks, but not yet this one
	// HasHeadroom says that the whole volume fits into the pool without using the reserve for hosts. ChooseForCopy also
	// accepts less.
	HasHeadroom bool

	Room       string // of its node; empty: it has none
	SharesRoom bool   // a replica of the volume that stays is in that room
	// Takes is how many bytes the new replica may get at once, as far as that is known. Only roomRank reads it.
	Takes int64
	// HasData says that the pool is Node.Reusable. It is not refused for lack of space: only the resync finds out how
	// much the replica lacks, and then waits for that space.
	HasData bool
}

// Options lists the pools of all nodes, each with its obstacle to a new replica of the volume, if any. The parameter
// space gives the free space of the pools that are reachable and working. If it is nil, free space is ignored.
func Options(v *catalog.Volume, nodes []Node, space []PoolSpace) (out []Option) {
	used := classesOf(v, nodes...)
	for _, n := range nodes {
		why := n.obstacle(v)
		for _, o := range n.options(v, space, used) {
			if why != "" {
				o.Obstacle = why
			}
			out = append(out, o)
		}
	}
	return out
}

// ChooseOnSameNode chooses another pool of the same node for a replica that is to leave the pool `from`. The parameter
// space gives the free space of the pools that are reachable and working.
func ChooseOnSameNode(v *catalog.Volume, n Node, from ids.Pool, space []PoolSpace, size CopySize) (p catalog.Place,
	found bool) {
	others := slices.DeleteFunc(n.options(v, space, classesOf(v, n)), func(o Option) bool { return o.Pool == from })
	places, _ := ChooseForCopy(others, size)
	if len(places) > 0 {
		return places[0], true
	}
	return p, false
}

// obstacle returns the obstacle that applies to all pools of the node, if any.
func (n Node) obstacle(v *catalog.Volume) Obstacle {
	switch {
	case catalog.HasNode(v.Replicas, n.ID):
		return NodeHasReplica
	case n.HasRemains(v):
		return NodeHasRemains
	case n.HasForeign:
		return NodeHasForeign
	}
	return ""
}

// HasRemains reports whether a former replica of the volume on the node is still to be deleted. A replica whose disk is
// offline does not count, since the disk may be lost for good.
func (n Node) HasRemains(v *catalog.Volume) bool {
	return slices.ContainsFunc(v.Retired, func(p catalog.Place) bool {
		return p.Node == n.ID && p.Pool != n.Reusable && (!n.Up || slices.Contains(n.Reported, p.Pool))
	})
}

// classesOf returns the classes of the pools of these nodes in which the volume has replicas.
func classesOf(v *catalog.Volume, nodes ...Node) (classes []string) {
	for _, n := range nodes {
		for _, p := range n.Pools {
			if p.Class != "" && slices.Contains(v.Replicas, catalog.Place{Node: n.ID, Pool: p.ID}) {
				classes = append(classes, p.Class)
			}
		}
	}
	return classes
}

// options lists the pools of the node, with the obstacles that concern a single pool and not the whole node. The
// parameter used lists the classes of the pools that already store replicas of the volume.
func (n Node) options(v *catalog.Volume, space []PoolSpace, used []string) (out []Option) {
	for _, p := range n.Pools {
		o := Option{PoolSpace: PoolSpace{Node: n.ID, Pool: p.ID}, IsSource: p.IsSource}
		i := slices.IndexFunc(space, func(s PoolSpace) bool { return s.Node == n.ID && s.Pool == p.ID })
		if i >= 0 {
			o.PoolSpace = space[i]
		}
		o.Class = cmp.Or(p.Class, o.Class)
		o.IsSameClass, o.HasHeadroom = slices.Contains(used, o.Class), o.Free-o.Reserved >= v.Size
		o.HasData = !n.Reusable.IsZero() && p.ID == n.Reusable
		o.IsUnencrypted = slices.Contains(n.Encryption.Unencrypted, p.ID)
		o.Room, o.SharesRoom = n.Rooms.Rooms[n.ID], n.Rooms.Shares(v, n.ID)
		if v.Restoring != nil {
			o.Takes = v.Size
		}

		switch {
		case !v.AllowsClass(o.Class):
			o.Obstacle = PoolOtherClass
		case p.Draining:
			o.Obstacle = PoolDraining
		case n.Encryption.Forbids(p.ID):
			o.Obstacle = PoolUnencrypted
		case p.Offline || i < 0 && space != nil:
			o.Obstacle = PoolOffline
		case o.HasData:
		case !n.Reusable.IsZero(), slices.Contains(v.Retired, catalog.Place{Node: n.ID, Pool: p.ID}):
			o.Obstacle = NodeHasRemains
		}
		out = append(out, o)
	}
	return out
}

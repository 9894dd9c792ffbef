package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Fit says how much space a pool must have for a new replica.
type Fit int

// These are the values of Fit.
const (
	WholeCopy Fit = iota // the copy fits beside the reserve for hosts
	NotFull              // any free space will do, as for a thin volume that is empty, or if an admin insists
	AtSource             // the pool has the source of the new clone, which takes hardly any space
)

// NewReplicas is the goal to give one volume further replicas, each on another node. The plan may have fewer moves than
// were asked for. It has a refusal for each pool that is ruled out.
type NewReplicas struct {
	Volume *catalog.Volume
	Count  int // 0 means 1
	Size   CopySize
	Fit    Fit

	Nodes []ids.Node // only these are considered; empty: all are
	Pool  ids.Pool   // only this is considered; zero: all are
	// AllowsMaintenance lets a node in maintenance get the replica. The admin may have replaced its disk.
	AllowsMaintenance bool

	// Instead is the node whose replica the new one replaces, or zero. With MayStay, its other pools are considered.
	Instead ids.Node
	MayStay bool

	// awaitsDeletions says that former replicas in working pools are no obstacle, because they go within seconds.
	awaitsDeletions bool
}

func (g NewReplicas) plan(p *planner) {
	options := p.options(g)
	for _, o := range options {
		if o.obstacle != "" {
			p.result.Refused = append(p.result.Refused, o.refusal(g.Volume.ID))
		}
	}

	for range max(g.Count, 1) {
		chosen, isFound := best(options, p.result.Places())
		if !isFound {
			return
		}

		p.result.Moves = append(p.result.Moves, g.moveTo(chosen))
		for i, o := range options {
			options[i].sharesRoom = o.sharesRoom || p.View.Rooms.Shares(o.Node, p.result.Places())
		}
	}
}

func (g NewReplicas) moveTo(o option) Move {
	v := g.Volume

	return Move{Volume: v.ID, From: catalog.PlaceOn(v.Replicas, g.Instead), To: o.place(), Takes: o.takes,
		volumes: []*catalog.Volume{v}, promises: v.Size, written: min(o.takes, v.Size)}
}

// Prediction groups the nodes that might get a new replica, each list in the order of their names. The other nodes
// cannot get it until an admin changes something.
type Prediction struct {
	Eligible    []ids.Node // they can get it
	Unavailable []ids.Node // they or their disks have to work again first, or their maintenance has to end
	Full        []ids.Node // they have too little free space
	// HasUnencrypted says that a pool has the space, but is ruled out because it is not encrypted.
	HasUnencrypted bool
}

// None reports whether no node might get the replica, however much space it had.
func (o Prediction) None() bool { return len(o.Eligible)+len(o.Unavailable)+len(o.Full) == 0 }

// Predict returns the nodes among which a plan for the goal will choose, if no other copy takes their space first. Its
// cost does not grow with the number of volumes.
func (c Cluster) Predict(g NewReplicas) Prediction {
	g.awaitsDeletions = true

	return c.predict(c.options(g))
}

func (c *Cluster) predict(options []option) (out Prediction) {
	byName := func(a, b catalog.NodeView) int { return cmp.Compare(a.Name, b.Name) }

	for _, n := range slices.SortedStableFunc(slices.Values(c.View.Nodes), byName) {
		has := func(why ...Obstacle) bool {
			return slices.ContainsFunc(options, func(o option) bool {
				return o.Node == n.ID && slices.Contains(why, o.obstacle)
			})
		}

		switch {
		case len(n.Draining) == len(n.Pools):
		case has(""):
			out.Eligible = append(out.Eligible, n.ID)
		case has(PoolTooFull, PoolOverprovisioned):
			out.Full = append(out.Full, n.ID)
		case has(PoolOffline, NodeHasRemains, NodeInMaintenance):
			out.Unavailable = append(out.Unavailable, n.ID)
		}
	}

	out.HasUnencrypted = slices.ContainsFunc(options, func(o option) bool {
		return o.obstacle == PoolUnencrypted && o.holdsCopy && c.works(o.place())
	})

	return out
}

// Copies is the goal to give several volumes one new replica each, as for a drain or after the loss of a disk. Each
// gets only the space that the earlier ones leave. Parents come before their clones, which can then share their data.
// Otherwise volumes with one replica in sync come first, as they do in the controller.
type Copies []NewReplicas

func (g Copies) plan(p *planner) {
	p.result.Unplaced = map[ids.Volume]Prediction{}

	for _, one := range slices.SortedStableFunc(slices.Values(g), func(a, b NewReplicas) int {
		return cmp.Or(p.countAncestors(a.Volume)-p.countAncestors(b.Volume),
			trueFirst(len(a.Volume.InSync) == 1, len(b.Volume.InSync) == 1),
			slices.Compare(a.Volume.ID[:], b.Volume.ID[:]))
	}) {
		one.awaitsDeletions = true
		one.Size.SourcePools = slices.Concat(one.Size.SourcePools, p.poolsOfParent(one.Volume))

		options := p.options(one)
		if chosen, isFound := best(options, nil); isFound {
			p.add(one.moveTo(chosen))
		} else {
			p.result.Unplaced[one.Volume.ID] = p.predict(options)
		}
	}
}

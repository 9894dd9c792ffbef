package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// PoolSpace is the free space of a pool.
type PoolSpace struct {
	Node ids.Node
	Pool ids.Pool
	Size int64 // bytes; 0: not known
	Free int64 // bytes
	// Promised is the sum of the sizes of the pool's volumes (see Promises), and Written how much of that they have
	// filled already.
	Promised, Written int64
	// Reserved is how many bytes of the pool are reserved for hosts' writes, and must not be used by resyncs (invariant
	// 28).
	Reserved int64
	// Overprovisioned says that the pool would exceed its limit of provisioned space if it got the new replica. Such a
	// pool is not chosen.
	Overprovisioned bool
	// Discouraged says that the pool is in memory or on the system's disk, which is probably a mistake. Such a pool is
	// chosen only if no other one has space, or if its class ranks better (see sortBest).
	Discouraged bool
	// Class is the class that the pool's node reports. It is used if the catalog has no class for the pool. Rotates
	// says that the pool lies on a rotating disk.
	Class   string
	Rotates bool
	// Preferred says that the caller wants a replica on the pool's node. In the ranking of pools this counts more than
	// free space, but less than the pool's class and room.
	Preferred bool
}

// trueFirst compares two booleans so that true sorts before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// sortBest sorts pools so that the best one for a new replica comes first. A new thin volume takes no space, so
// pools that are otherwise alike are ranked by the space that remains when their volumes are full. But guests may never
// claim what was promised, so a pool that lacks space today comes after one that only may lack it later.
func sortBest(options []Option) {
	tier, exposed, room := classRank(options), encryptionRank(options), roomRank(options)

	// A clone goes to its source, to save space, unless that would keep it out of another room.
	canSpread := slices.ContainsFunc(options, func(o Option) bool { return room(o) == 0 })
	followsSource := func(o Option) bool { return o.IsSource && !(o.SharesRoom && canSpread) }

	slices.SortStableFunc(options, func(a, b Option) int {
		return cmp.Or(trueFirst(followsSource(a), followsSource(b)), trueFirst(a.Free > 0, b.Free > 0),
			cmp.Compare(exposed(a), exposed(b)), cmp.Compare(tier(a), tier(b)),
			trueFirst(!a.Discouraged, !b.Discouraged), cmp.Compare(room(a), room(b)),
			trueFirst(a.IsSource, b.IsSource), trueFirst(a.Preferred, b.Preferred),
			trueFirst(a.HasHeadroom, b.HasHeadroom), trueFirst(!a.isLow(), !b.isLow()),
			cmp.Compare(b.remaining(), a.remaining()))
	})
}

// Refusal says why one pool cannot get a new replica.
type Refusal struct {
	Place      catalog.Place
	Why        Obstacle
	Free, Need int64 // bytes, if Why is PoolTooFull
}

// Choose chooses places for new replicas, each on a different node, in pools with at least `need` bytes free. The best
// pools are chosen first (see sortBest); among equal pools the first in the list wins. The result refused lists the
// unsuitable pools, each with the reason.
func Choose(options []Option, replicas int, need int64) (places []catalog.Place, refused []Refusal) {
	return choose(options, replicas, func(PoolSpace) int64 { return need })
}

func choose(options []Option, replicas int, need func(PoolSpace) int64) (places []catalog.Place, refused []Refusal) {
	var fit []Option
	for _, s := range options {
		r := Refusal{Place: catalog.Place{Node: s.Node, Pool: s.Pool}, Why: s.Obstacle}
		switch {
		case s.Obstacle != "":
		case s.Free < need(s.PoolSpace) && !s.HasData:
			r.Why, r.Free, r.Need = PoolTooFull, s.Free, need(s.PoolSpace)
		case s.Overprovisioned:
			r.Why = PoolOverprovisioned
		default:
			fit = append(fit, s)
			continue
		}
		refused = append(refused, r)
	}

	for len(places) < replicas { // Each choice changes the rank of the pools in its room.
		sortBest(fit)
		// The resync of a kept replica may wait for space for ever, so any pool that holds a whole copy is better.
		slices.SortStableFunc(fit, func(a, b Option) int {
			return trueFirst(a.Free >= need(a.PoolSpace), b.Free >= need(b.PoolSpace))
		})

		i := slices.IndexFunc(fit, func(s Option) bool { return !catalog.HasNode(places, s.Node) })
		if i < 0 {
			break
		}

		places = append(places, catalog.Place{Node: fit[i].Node, Pool: fit[i].Pool})
		occupyRoom(fit, fit[i].Room)
	}

	return places, refused
}

package capacity

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file decides how a pool gets more space without a deletion. All warnings and refusals about a pool's space take
// their advice from it. relief_text.go has the sentences.

// Way is a way to more space.
type Way int

// These are the ways, in the order in which they are preferred.
const (
	AwaitMoves   Way = iota + 1 // the moves that have begun are enough
	RaiseSize                   // the pool needs the size Relief.Bytes, for which there is space below it
	MoveReplicas                // Relief.Moves
	EnlargeLayer                // the thin pool or zpool below the pool needs Relief.Bytes more
	ExtendPool                  // the joined pool needs a disk of Relief.Bytes
	JoinEmpty                   // the node's empty pools are large enough together
	JoinAll                     // they are with the full pool, whose replicas are then rebuilt
	AddDisk                     // the node needs a disk of Relief.Bytes
	ReplaceDisk                 // the pool needs the size Relief.Bytes
)

// Relief is what gives a pool more space.
type Relief struct {
	Way   Way
	Pool  Pool
	Bytes int64
	Moves []placement.Move // those out of the pool
	Class string           // that a new disk must have; empty: any

	// Outgrown is the volume that fills the pool, and that can take more than the pool has. Its name is empty if there
	// is none. Snapshots is how many bytes its snapshots take.
	Outgrown  catalog.Volume
	Snapshots int64

	state *catalog.State
}

// Need is the space that an operation lacks in a pool.
type Need struct {
	Volume ids.Volume // that the operation writes to; it need not exist yet
	Lacks  int64      // how many more bytes have to be free
}

// Advisor returns a function that finds the relief for a pool that is filling up. The moves are planned at most once.
func (c Cluster) Advisor() func(Pool) Relief {
	var relieved []ids.Pool
	var planned Relief

	return func(p Pool) Relief {
		if planned.Way == 0 {
			relieved, planned = c.Placement().Relieved(), c.PlannedMoves()
		}

		r, lacks := Relief{Pool: p, state: c.State}, p.space().FreeAt(placement.ComfortableFill)-p.Free
		isElsewhere := func(m placement.Move) bool { return m.From.Pool != p.ID }
		r.Moves = slices.DeleteFunc(slices.Clone(planned.Moves), isElsewhere)
		r.Outgrown, r.Snapshots = c.outgrown(p)

		switch {
		case slices.Contains(relieved, p.ID):
			r.Way, r.Moves = AwaitMoves, nil
		case p.canGrow() && !poolspace.IsLow(p.Size+p.Bounds.Growable, p.Free+p.Bounds.Growable, true):
			r.Way, r.Bytes, r.Moves = RaiseSize, p.Size+min(withMargin(max(lacks, fullBelow)), p.Bounds.Growable), nil
		case len(r.Moves) > 0:
			r.Way = MoveReplicas
		case p.IsLimited:
			r.Way, r.Bytes = EnlargeLayer, withMargin(max(lacks, fullBelow))
		default:
			c.chooseDisks(&r, lacks)
		}

		return r
	}
}

// canGrow tells whether a larger size would give the pool more space.
func (p Pool) canGrow() bool { return !p.IsLimited && p.Bounds.Growable > 0 }

// TightestBound names the size or the reserve at which the pool stops, as in "its reserve of 16 GiB". It is empty if
// something else limits the pool, such as a layer below a directory.
func (p Pool) TightestBound() string {
	switch b := p.Bounds; {
	case p.canGrow():
		return "its size of " + humanize.Bytes(b.Size)
	case b.Reserve > 0 && p.IsLimited == b.OnThinVolume:
		return "its reserve of " + humanize.Bytes(b.Reserve)
	}

	return ""
}

// PlannedMoves returns all moves for space of `pool rebalance` as a relief.
func (c Cluster) PlannedMoves() Relief {
	plan := c.Placement().Plan(placement.Rebalance{OnlyForSpace: true})

	return Relief{Way: MoveReplicas, Moves: plan.Moves, state: c.State}
}

// MovesUnderWayRelieve tells whether the moves that have begun will give a pool enough space.
func (c Cluster) MovesUnderWayRelieve(p Pool) bool {
	return slices.Contains(c.Placement().Relieved(), p.ID)
}

// ReliefFor finds the relief for an operation that lacks space in a pool.
func (c Cluster) ReliefFor(p Pool, need Need) Relief {
	r := Relief{Pool: p, Bytes: withMargin(max(need.Lacks, fullBelow)), state: c.State}
	if p.IsLimited {
		r.Way = EnlargeLayer
		return r
	}

	if p.canGrow() && p.Bounds.Growable >= r.Bytes {
		r.Way, r.Bytes = RaiseSize, p.Size+r.Bytes
		return r
	}

	// The pool need not be crowded, so `pool rebalance` might do nothing. Only a single move has a command.
	plan := c.Placement().Plan(placement.FreeBytes{Pool: p.ID, Bytes: need.Lacks, Keep: need.Volume})
	if len(plan.Moves) > 0 {
		r.Way, r.Moves = MoveReplicas, plan.Moves
		return r
	}

	if joinedpath.Is(p.Path) {
		r.Way = ExtendPool
		return r
	}

	// The disk replaces the pool, because nothing would move to a further one by itself.
	r.Way, r.Bytes = ReplaceDisk, roundUp(p.Size+withMargin(max(need.Lacks, p.HostReserve())))

	return r
}

// chooseDisks completes a relief for which a node needs more disks. The pool lacks so many free bytes.
func (c Cluster) chooseDisks(r *Relief, lacks int64) {
	p, used := r.Pool, r.Pool.Size-r.Pool.Free
	leaving := c.familiesToLeave(p, lacks)

	r.Way, r.Class = AddDisk, leaving.class
	r.Bytes = c.diskFor(cmp.Or(leaving.bytes, used), leaving.promised)
	if r.Outgrown.Name == "" {
		return
	}

	whole := r.Outgrown.Size + r.Snapshots
	if r.Snapshots > 0 { // After the move they save overwritten data again (replication/undo, continuation logs).
		whole += c.Used.AllocatedIn(r.Outgrown.ID, p.ID) - r.Snapshots
	}

	r.Bytes = max(r.Bytes, c.diskFor(used-c.OtherFiles(p), r.Outgrown.Size), roundUp(whole+whole/4))
	r.Class = cmp.Or(r.Class, r.Outgrown.Class)

	empty, count := c.emptySiblings(p)
	isEnough := func(size int64) bool { return used <= size/100*placement.QuietFill }

	switch {
	case joinedpath.Is(p.Path):
		r.Way, r.Bytes = ExtendPool, roundUp(max(r.Bytes-p.Size, p.Size/4))
	case count > 1 && isEnough(empty): // The replicas move to the joined pool before their own disk can extend it.
		r.Way, r.Bytes = JoinEmpty, 0
	case count > 0 && isEnough(empty+p.Size) && p.isDevice() && c.hasOtherCopies(p):
		r.Way, r.Bytes = JoinAll, 0
	}
}

// load is what some volumes bring to a pool.
type load struct {
	bytes    int64  // with their snapshots
	promised int64  // their sizes
	class    string // that one of them demands
}

// familiesToLeave returns the load of the families that the leader would move to a new disk, to free some bytes: the
// smallest one that is enough, or else the largest, and so on.
func (c Cluster) familiesToLeave(p Pool, lacks int64) (sum load) {
	var all []load
	for _, family := range c.State.View().Families(p.ID) {
		var l load
		for _, v := range family {
			l = load{l.bytes + c.Used.AllocatedIn(v.ID, p.ID), l.promised + v.Size, cmp.Or(l.class, v.Class)}
		}
		all = append(all, l)
	}
	slices.SortStableFunc(all, func(a, b load) int { return cmp.Compare(a.bytes, b.bytes) })

	for len(all) > 0 && sum.bytes < lacks {
		i := slices.IndexFunc(all, func(l load) bool { return sum.bytes+l.bytes >= lacks })
		if i < 0 {
			i = len(all) - 1
		}

		sum = load{sum.bytes + all[i].bytes, sum.promised + all[i].promised, cmp.Or(sum.class, all[i].class)}
		all = slices.Delete(all, i, i+1)
	}

	if _, isKnown := c.UsedByReplicas(p); !isKnown || sum.bytes < lacks && p.isDevice() {
		sum.bytes = 0 // The figures are missing or outdated.
	}

	return sum
}

// outgrown finds a volume that takes most of a pool's used space, and that would keep such a pool low on space when it
// is full. The figures may be a minute old, and miss a fast writer. So the volume is taken to have all that the others
// do not account for.
func (c Cluster) outgrown(p Pool) (found catalog.Volume, snapshots int64) {
	var own, all int64

	for _, v := range c.State.Volumes {
		if !p.Has(v.Replicas) || v.Hidden != nil {
			continue
		}

		used, _ := c.Used.At(v.ID, p.ID)
		all += used.Data + used.Undo

		isLargest := cmp.Or(cmp.Compare(used.Data+used.Undo, own), cmp.Compare(v.Name, found.Name)) > 0
		if isLargest && poolspace.IsLow(p.Size, max(p.Size-v.Size-used.Undo, 0), false) {
			found, own, snapshots = v, used.Data+used.Undo, used.Undo
		}
	}

	if measured, isKnown := c.UsedByReplicas(p); isKnown {
		all = measured
	}
	if all-own+c.OtherFiles(p) > (p.Size-p.Free)/4 {
		return catalog.Volume{}, 0
	}

	return found, snapshots
}

// emptySiblings returns the bytes and the number of the devices without replicas that have the node and the class of a
// pool.
func (c Cluster) emptySiblings(p Pool) (size int64, count int) {
	for _, other := range c.Pools {
		isAlike := other.Node == p.Node && other.ClassIn(c.State) == p.ClassIn(c.State)
		isDisk := other.isDevice() && !joinedpath.Is(other.Path) && !other.IsLimited
		if isAlike && isDisk && !c.State.PoolHasReplicas(other.ID) {
			size += other.Size
			count++
		}
	}

	return size, count
}

// hasOtherCopies tells whether all that a pool has is also in sync on another node.
func (c Cluster) hasOtherCopies(p Pool) bool {
	isElsewhere := func(r catalog.Place) bool { return r.Pool != p.ID }

	return !slices.ContainsFunc(slices.Concat(c.State.View().Families(p.ID)...), func(v *catalog.Volume) bool {
		return !slices.ContainsFunc(v.InSync, isElsewhere)
	})
}

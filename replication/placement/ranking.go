package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file decides which of the possible pools is the best.

// speed orders pools from the fastest to the slowest.
type speed int

// A custom class says nothing about speed, so such a pool is ranked by whether its disk rotates. The pool is probably
// meant for the volumes that name its class, so it comes after the standard class of its kind of disk.
const (
	nvme speed = iota
	ssd
	otherSolid
	hdd
	otherRotating
	slowest = otherRotating
)

// isSlow tells whether a pool ranks as a hard disk.
func (s PoolSpace) isSlow() bool { return s.speed() >= hdd }

func (s PoolSpace) speed() speed {
	switch {
	case s.Class == "nvme":
		return nvme
	case s.Class == catalog.SSD:
		return ssd
	case s.Class == catalog.HDD, s.Class == "": // nothing says that a pool without a class is fast
		return hdd
	case s.Rotates:
		return otherRotating
	}
	return otherSolid
}

// classRank orders the classes of the volume's existing replicas first, because a write waits for its slowest replica.
// The others follow by speed.
func (o option) classRank() speed {
	if o.isSameClass {
		return o.speed() - slowest - 1
	}

	return o.speed()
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

// ranking has what the options of one choice have in common. A rule is left out if it tells none of them apart, so
// that its exception for lack of space does not outrank the later rules.
type ranking struct {
	hasUnencrypted, hasClasses, sharesRoom bool
	canSpread                              bool // a pool in another room has space
}

func rankingOf(options []option) (r ranking) {
	for _, o := range options {
		r.hasUnencrypted = r.hasUnencrypted || o.isUnencrypted
		r.hasClasses = r.hasClasses || o.classRank() != options[0].classRank()
		r.sharesRoom = r.sharesRoom || o.sharesRoom
	}

	r.canSpread = slices.ContainsFunc(options, func(o option) bool { return !o.sharesRoom && r.fitsRoom(o) })

	return r
}

func (r ranking) fitsRoom(o option) bool { return !r.sharesRoom || o.Free-o.Reserved > o.takes }

// tier is classRank, but demotes pools without headroom, and discouraged ones without a class, which may be in memory.
func (r ranking) tier(o option) speed {
	if r.hasClasses && (!o.hasHeadroom || o.Discouraged && o.Class == "") {
		return slowest + 1
	}

	return o.classRank()
}

// compareData orders pools by what counts more than their class: the copy fits, a clone shares the data of its source
// unless that keeps it out of another room, and the data is encrypted unless only an unencrypted pool has headroom.
func (r ranking) compareData(a, b option) int {
	followsSource := func(o option) bool { return o.isSource && !(o.sharesRoom && r.canSpread) }

	return cmp.Or(trueFirst(a.holdsCopy, b.holdsCopy), trueFirst(followsSource(a), followsSource(b)),
		trueFirst(a.Free > 0, b.Free > 0),
		trueFirst(a.hasHeadroom || !r.hasUnencrypted, b.hasHeadroom || !r.hasUnencrypted),
		trueFirst(!a.isUnencrypted, !b.isUnencrypted))
}

// compareLocation orders proper disks first, and then other rooms, unless the replica's data would fill the pool there.
// It never rules a pool out: two replicas in one room are better than one (docs/adr/rooms.md).
func (r ranking) compareLocation(a, b option) int {
	return cmp.Or(trueFirst(!a.Discouraged, !b.Discouraged), trueFirst(r.fitsRoom(a), r.fitsRoom(b)),
		trueFirst(!a.sharesRoom, !b.sharesRoom), trueFirst(a.isSource, b.isSource))
}

// compare orders the best pool first. A new thin volume takes no space, so pools that are otherwise alike are ranked by
// the space that remains when their volumes are full. But guests may never claim what was promised, so a pool that
// lacks space today comes after one that only may lack it later.
func (r ranking) compare(a, b option) int {
	return cmp.Or(r.compareData(a, b), cmp.Compare(r.tier(a), r.tier(b)), r.compareLocation(a, b),
		trueFirst(a.Preferred, b.Preferred), trueFirst(a.hasHeadroom, b.hasHeadroom),
		trueFirst(!a.isLow(), !b.isLow()), cmp.Compare(b.remaining(), a.remaining()))
}

// best returns the best option that has no obstacle and is not on one of the given nodes; among equals, the first. If
// its pool has promised the space that the volume needs, it yields to one of any class that has not, but never at the
// cost of encryption or of a room.
func best(options []option, taken []catalog.Place) (_ option, isFound bool) {
	options = slices.DeleteFunc(slices.Clone(options), func(o option) bool { return o.obstacle != "" })
	r := rankingOf(options)

	options = slices.DeleteFunc(options, func(o option) bool { return catalog.HasNode(taken, o.Node) })
	if len(options) == 0 {
		return option{}, false
	}

	slices.SortStableFunc(options, r.compare)

	first := options[0]
	for _, o := range options {
		isAsSafe := r.compareData(o, first) <= 0 && r.compareLocation(o, first) <= 0 &&
			(first.sharesRoom || !o.sharesRoom) && r.tier(o) <= slowest
		if r.hasClasses && o.keepsPromises && isAsSafe {
			return o, true
		}
	}

	return first, true
}

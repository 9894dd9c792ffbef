package placement

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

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

// IsSlow tells whether a pool ranks as a hard disk.
func (s PoolSpace) IsSlow() bool { return s.speed() >= hdd }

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

// classRank returns a function that ranks a pool by its class; the lowest number is the best. The classes of the
// volume's existing replicas come first, because a write waits for its slowest replica. The others follow by speed.
// Two kinds of pool are demoted to the last rank: those without headroom for the volume, and discouraged pools
// without a class, which may be in memory. Nothing is demoted if all pools would otherwise have the same rank.
func classRank(options []Option) func(Option) speed {
	own := func(o Option) speed {
		if o.IsSameClass {
			return o.speed() - slowest - 1
		}
		return o.speed()
	}
	differ := slices.ContainsFunc(options, func(o Option) bool { return own(o) != own(options[0]) })
	return func(o Option) speed {
		if differ && (!o.HasHeadroom || o.Discouraged && o.Class == "") {
			return slowest + 1
		}
		return own(o)
	}
}

package place

import "github.com/pmsapp/pmsapp/internal/catalog"

// speed orders pools from the fastest to the slowest.
type speed int

// A class that an admin has made up says nothing about speed, so the pool's disk decides. Such a pool is probably meant
// for the volumes that name it, so it comes after the plain class of its kind of disk.
const (
	nvme speed = iota
	ssd
	otherSolid
	hdd
	otherRotating
	slowest = otherRotating
)

func (s Space) speed() speed {
	switch {
	case s.Class == "nvme":
		return nvme
	case s.Class == catalog.SSD:
		return ssd
	case s.Class == catalog.HDD:
		return hdd
	case s.Rotates:
		return otherRotating
	}
	return otherSolid
}

// tiers returns a function that tells how much the class of a pool speaks for it; the lowest number is the best. The
// classes in which the volume lies already come first, because a write waits for its slowest replica. The others follow
// by speed. A class speaks only for a pool with room for the whole volume: any other pool counts as one of the slowest.
func tiers(options []Option) func(Option) speed {
	own := func(o Option) speed {
		if o.IsAlike {
			return o.speed() - slowest - 1
		}
		return o.speed()
	}
	last := -slowest - 1
	for _, o := range options {
		last = max(last, own(o))
	}
	return func(o Option) speed {
		if !o.HoldsAll {
			return last
		}
		return own(o)
	}
}

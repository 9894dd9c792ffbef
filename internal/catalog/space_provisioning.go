package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Provisioned is the sum of the full sizes of the volumes in a pool, in bytes (thin provisioning). Retired replicas
// count until they are deleted. Trash is the part of All that belongs to volumes in the trash, and to hidden ones.
type Provisioned struct{ All, Trash int64 }

// ProvisionLimit is how much may be provisioned in a pool, in bytes. The leader that proposes a command calculates it
// as a multiple of the pool's size, which the catalog does not know. The limit is compared with what is provisioned
// when the command is applied, so two commands at the same time cannot exceed it together.
type ProvisionLimit struct {
	Pool     ids.Pool `json:"Pool"`
	MaxBytes int64    `json:"Most"`
	// The field Live excludes deleted volumes from the sum, because the leader has already subtracted their used space
	// from MaxBytes. If Live is false, they count with their provisioned sizes (DESIGN.md, "Space").
	Live bool `json:"Live,omitempty"`
}

// maxLimits bounds the number of Limits in a command.
const maxLimits = 256

// Provisioned returns what is provisioned in each pool if every replica counts with the whole size of its volume. What
// deleted volumes really use is not in the catalog.
func (s *State) Provisioned() map[ids.Pool]Provisioned {
	out := map[ids.Pool]Provisioned{}
	add := func(v Volume, trash bool) {
		for _, p := range slices.Concat(v.Replicas, v.Retired) {
			x := out[p.Pool]
			if x.All += v.Size; trash {
				x.Trash += v.Size
			}
			out[p.Pool] = x
		}
	}
	for _, v := range s.Volumes {
		add(v, v.Hidden != nil)
	}
	for _, t := range s.Trash {
		add(t.Volume, true)
	}
	if s.Upgraded >= DegradedCreationSince {
		s.addMissingReplicas(out)
	}
	return out
}

// addMissingReplicas counts each missing replica in the least provisioned pool that could get it. Otherwise new volumes
// could take the space that a returning node needs for the replicas that it lacks.
func (s *State) addMissingReplicas(sums map[ids.Pool]Provisioned) {
	var degraded []Volume
	for _, v := range s.Volumes {
		if v.MissingReplicas() > 0 && v.Hidden == nil {
			degraded = append(degraded, v)
		}
	}

	slices.SortFunc(degraded, func(a, b Volume) int { return slices.Compare(a.ID[:], b.ID[:]) })

	for _, v := range degraded {
		places := s.placesForMissing(v)
		slices.SortStableFunc(places, func(a, b Place) int { return cmp.Compare(sums[a.Pool].All, sums[b.Pool].All) })

		var chosen []Place
		for _, p := range places {
			if len(chosen) < v.MissingReplicas() && !HasNode(chosen, p.Node) {
				chosen = append(chosen, p)
				sums[p.Pool] = Provisioned{sums[p.Pool].All + v.Size, sums[p.Pool].Trash}
			}
		}
	}
}

// placesForMissing returns the pools that could get a further replica of a volume, in a fixed order.
func (s *State) placesForMissing(v Volume) (places []Place) {
	for _, n := range s.NodesByName() {
		if n.Draining || HasNode(v.Replicas, n.ID) || HasNode(v.Retired, n.ID) {
			continue
		}

		for _, p := range n.Pools {
			if !p.Draining && v.AllowsClass(s.ClassOf(p.ID)) {
				places = append(places, Place{Node: n.ID, Pool: p.ID})
			}
		}
	}

	return places
}

// checkProvisioning returns an error if provisioning additional bytes (the parameter more) would exceed the
// provisioning limit of the pool of one of the places. A pool without an entry in the list limits is not checked.
func (s *State) checkProvisioning(limits []ProvisionLimit, places []Place, more int64) error {
	if len(limits) == 0 {
		return nil
	}
	if len(limits) > maxLimits {
		return invalid("%d limits", len(limits))
	}
	have := s.Provisioned()
	for _, l := range limits {
		all := have[l.Pool].All + more
		if l.Live {
			all -= have[l.Pool].Trash
		}
		if all > l.MaxBytes && slices.ContainsFunc(places, func(p Place) bool { return p.Pool == l.Pool }) {
			return fmt.Errorf("pool %s would have provisioned %d bytes, and may provision %d: %w", l.Pool, all,
				l.MaxBytes,
				ErrOverProvisioned)
		}
	}
	return nil
}

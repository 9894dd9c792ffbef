package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// HostLUNs is what the catalog knows of the LUN numbers of one host, for choosing the number of one volume.
type HostLUNs struct {
	taken   map[uint16]bool // the numbers that are mapped to the host now
	foreign map[uint16]bool // the numbers under which the host may still have the disk of another volume
	own     []uint16        // the numbers that the volume had at this host, the oldest first
	ended   map[uint16]int  // for recently unmapped numbers: the order of unmapping, from 1
}

// LUNsOf returns the LUN numbers of a host, for choosing the number of the volume v.
func (s *State) LUNsOf(host string, v ids.Volume) HostLUNs {
	return s.lunsOf(host, s.Hosts[host].IQNs, v)
}

// lunsOf is like LUNsOf, as if the host had these initiators.
func (s *State) lunsOf(host string, iqns []string, v ids.Volume) HostLUNs {
	h := HostLUNs{taken: s.mappedLUNs(host), foreign: map[uint16]bool{}, ended: map[uint16]int{}}
	former := s.LUNHistory.Former
	var presumed []uint16
	if s.Upgraded < IdentitiesSince {
		presumed = lunGaps(h.taken)
	}
	for _, iqn := range iqns {
		last := map[uint16]ids.Volume{} // zero: the volume is not known
		for _, n := range presumed {
			last[n] = ids.Volume{}
		}
		used := s.LUNHistory.Used[iqn]
		for n := range uint16(8 * len(used.Bits)) {
			if used.has(n) {
				last[n] = ids.Volume{}
			}
		}
		for i, f := range former {
			if f.Initiator != iqn {
				continue
			}
			last[f.LUN], h.ended[f.LUN] = f.Volume, max(h.ended[f.LUN], i+1)
			if f.Volume == v {
				h.own = append(h.own, f.LUN)
			}
		}
		for n, o := range last {
			h.foreign[n] = h.foreign[n] || o != v || o.IsZero()
		}
	}
	return h
}

// WasOtherVolume reports whether the host may still have the disk of another volume under this number.
func (h HostLUNs) WasOtherVolume(n uint16) bool { return h.foreign[n] }

// IsSafe reports whether the number is free, and the host has never had another volume under it.
func (h HostLUNs) IsSafe(n uint16) bool { return !h.taken[n] && !h.foreign[n] }

// ChooseLUN returns the number that a volume gets at a host if the admin names none. It is the first of these that is
// free, and that the host has never had for another volume:
//
//  1. the number that the volume had at this host before;
//  2. a number that the volume has at another host;
//  3. the lowest number from 1 of which the same is true at the hosts in next, which are about to get the volume, too;
//  4. the lowest number from 1.
//
// If the host has had all numbers, the result is the free number that was unmapped longest ago.
func (s *State) ChooseLUN(host string, v ids.Volume, next ...string) uint16 {
	h := s.LUNsOf(host, v)
	wanted := slices.Clone(h.own)
	slices.Reverse(wanted)
	for _, m := range s.Maps[v] {
		wanted = append(wanted, m.LUN)
	}
	if i := slices.IndexFunc(wanted, h.IsSafe); i >= 0 {
		return wanted[i]
	}
	var others []HostLUNs
	for _, name := range next {
		others = append(others, s.LUNsOf(name, v))
	}
	var lowest, oldest uint16
	for n := uint16(1); n <= MaxLUN; n++ {
		switch {
		case h.taken[n]:
		case h.foreign[n]:
			if oldest == 0 || h.ended[n] < h.ended[oldest] {
				oldest = n
			}
		case !slices.ContainsFunc(others, func(o HostLUNs) bool { return !o.IsSafe(n) }):
			return n
		case lowest == 0:
			lowest = n
		}
	}
	if lowest != 0 {
		return lowest
	}
	return oldest // A free number exists, because MaxVolumes is lower than MaxLUN.
}

// restoredMap returns the LUN mapping for a volume that is restored from a backup, where m is the mapping in the
// backup. It chooses another number if the host may still have another volume's disk under m's number.
func (s *State) restoredMap(v ids.Volume, m Mapping) Mapping {
	if s.Upgraded >= IdentitiesSince && s.LUNsOf(m.Host, v).WasOtherVolume(m.LUN) {
		m.LUN = s.ChooseLUN(m.Host, v)
	}
	return m
}

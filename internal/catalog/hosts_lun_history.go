package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A host keeps its SCSI device when the LUN is unmapped, and would write to the next volume that gets the number. So
// the catalog remembers which numbers each initiator has had (docs/adr/reused-identities.md).

const (
	// MaxFormerLUNs bounds LUNHistory.Former. If a volume's entry is evicted, the volume gets a new LUN number when it
	// is mapped again.
	MaxFormerLUNs = 4096
	// maxUsedLUNs bounds LUNHistory.Used. It is enough for the initiators of all hosts, and of some removed ones.
	maxUsedLUNs = MaxHosts*MaxHostIQNs + 1024
	// MaxCommonLUN is the highest LUN number that all kinds of hosts scan for.
	MaxCommonLUN = 254
	// skippedLUNs is how many LUN numbers are skipped for each host after a restore of the catalog, because they may
	// have been assigned since the backup.
	skippedLUNs = 32
	// maxGaps is how many unassigned LUN numbers of a host are presumed used if there is no history (lunGaps).
	maxGaps = 32
)

// LUNHistory records the LUN mappings that were removed. It is keyed by initiator name rather than by host, because a
// host can be removed, and added again under another name. Nothing in it is changed in place.
type LUNHistory struct {
	Used   map[string]UsedLUNs `json:"used,omitempty"`   // by the name of the initiator
	Former []FormerLUN         `json:"former,omitempty"` // the oldest first; one at most for an initiator's number
}

// UsedLUNs is the set of LUN numbers under which an initiator may still have a disk.
type UsedLUNs struct {
	Bits  []byte `json:"bits"`  // bit n%8 of byte n/8 stands for the number n
	Index uint64 `json:"index"` // the log index of the last change
}

// FormerLUN names the last volume that an initiator had under a LUN number.
type FormerLUN struct {
	Initiator string     `json:"initiator"`
	LUN       uint16     `json:"lun"`
	Volume    ids.Volume `json:"volume"`
}

func (u UsedLUNs) has(n uint16) bool { return int(n/8) < len(u.Bits) && u.Bits[n/8]&(1<<(n%8)) != 0 }

// markLUNsUsed records LUN numbers in LUNHistory.Used, for each initiator of a host.
func (s *State) markLUNsUsed(host string, numbers ...uint16) {
	if len(numbers) == 0 {
		return
	}
	all := map[string]UsedLUNs{}
	maps.Copy(all, s.LUNHistory.Used)
	for _, iqn := range s.Hosts[host].IQNs {
		bits := make([]byte, max(len(all[iqn].Bits), int(slices.Max(numbers)/8)+1))
		copy(bits, all[iqn].Bits)
		for _, n := range numbers {
			bits[n/8] |= 1 << (n % 8)
		}
		all[iqn] = UsedLUNs{bits, s.Index}
	}
	if over := len(all) - maxUsedLUNs; over > 0 {
		removed := maps.Clone(all)
		for _, h := range s.Hosts {
			for _, iqn := range h.IQNs {
				delete(removed, iqn)
			}
		}
		for _, iqn := range slices.SortedFunc(maps.Keys(removed), func(a, b string) int {
			return cmp.Or(cmp.Compare(all[a].Index, all[b].Index), cmp.Compare(a, b))
		})[:over] {
			delete(all, iqn)
		}
	}
	s.LUNHistory.Used = all
}

// appendFormerLUN returns a copy of a list of removed LUN mappings, with the mapping m of the volume v added. If the
// list is full, the oldest entry of a purged volume is evicted. If there is no such entry, the oldest of all entries is
// evicted.
func (s *State) appendFormerLUN(list []FormerLUN, v ids.Volume, m Mapping) []FormerLUN {
	iqns := s.Hosts[m.Host].IQNs
	list = slices.DeleteFunc(slices.Clone(list), func(f FormerLUN) bool {
		return f.LUN == m.LUN && slices.Contains(iqns, f.Initiator)
	})
	for _, iqn := range iqns {
		if len(list) >= MaxFormerLUNs {
			i := max(0, slices.IndexFunc(list, func(f FormerLUN) bool {
				_, exists := s.Volumes[f.Volume]
				_, trashed := s.Trash[f.Volume]
				return !exists && !trashed
			}))
			list = slices.Delete(list, i, i+1)
		}
		list = append(list, FormerLUN{iqn, m.LUN, v})
	}
	return list
}

// noteUnmapped records in the LUN history that the LUN mapping m of a volume is removed.
func (s *State) noteUnmapped(v ids.Volume, m Mapping) {
	if s.Upgraded >= IdentitiesSince {
		s.markLUNsUsed(m.Host, m.LUN)
		s.LUNHistory.Former = s.appendFormerLUN(s.LUNHistory.Former, v, m)
	}
}

// beginLUNHistory is called when the upgrade is finished. It records as used the gaps between each host's mapped LUN
// numbers, because the host may have had disks there before the history began.
func (s *State) beginLUNHistory() {
	for _, host := range slices.Sorted(maps.Keys(s.Hosts)) {
		s.markLUNsUsed(host, lunGaps(s.mappedLUNs(host))...)
	}
}

// skipLUNs marks the next LUN numbers of each host as used. It is called for a new lineage, whose catalog may not know
// the numbers that the former lineage assigned last.
func (s *State) skipLUNs() {
	if s.Upgraded < IdentitiesSince {
		return
	}
	for _, host := range slices.Sorted(maps.Keys(s.Hosts)) {
		has, next := s.LUNsOf(host, ids.Volume{}), []uint16(nil)
		for n := uint16(1); n <= MaxLUN && len(next) < skippedLUNs; n++ {
			if has.IsSafe(n) {
				next = append(next, n)
			}
		}
		s.markLUNsUsed(host, next...)
	}
}

// mappedLUNs returns the numbers of a host's LUNs.
func (s *State) mappedLUNs(host string) map[uint16]bool {
	taken := map[uint16]bool{}
	for _, all := range s.Maps {
		for _, m := range all {
			if m.Host == host {
				taken[m.LUN] = true
			}
		}
	}
	return taken
}

// lunGaps returns the free LUN numbers below a host's highest mapped number. Without a LUN history, these are presumed
// to have been used. Only the lowest maxGaps count, and numbers from MaxCommonLUN on are ignored. Otherwise one high
// number that an admin has chosen would give the next volumes numbers that some hosts do not scan for.
func lunGaps(taken map[uint16]bool) (free []uint16) {
	highest := uint16(MaxCommonLUN - 1)
	for highest > 0 && !taken[highest] {
		highest--
	}
	for n := uint16(1); n < highest && len(free) < maxGaps; n++ {
		if !taken[n] {
			free = append(free, n)
		}
	}
	return free
}

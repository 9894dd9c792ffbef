package catalog

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A host that runs while the content of its disk goes back has caches that describe the newer content. So it must open
// the disk again before any I/O ("Fencing hosts" in DESIGN.md).

// HostFence records the last command that took a volume's content back. Nothing in it is changed in place.
type HostFence struct {
	Index uint64 `json:"Index"` // the log index of that command
	// Initiators had the volume as a mapped LUN by then, and no admin has lifted their bar. The list is sorted.
	Initiators []string `json:"Initiators,omitempty"`
	// Openers are the ports of these initiators that have opened the LUN since, the oldest first.
	Openers []Opener `json:"Openers,omitempty"`
}

// FenceHosts makes the hosts of a volume open it before any I/O. It is for a volume that has got the LUN numbers of
// another one.
type FenceHosts struct {
	Volume ids.Volume `json:"Volume"`
}

func (b FenceHosts) apply(s *State, _ Command) (Result, error) {
	if _, ok := s.Volumes[b.Volume]; !ok {
		return Result{}, ErrNoVolume
	}

	s.fenceHosts(b.Volume)

	return Result{}, nil
}

// LiftBar lets the hosts to which a volume is mapped use it without opening it again. Fence is the HostFence.Index that
// the admin has seen.
type LiftBar struct {
	Volume ids.Volume `json:"Volume"`
	Fence  uint64     `json:"Fence"`
}

func (b LiftBar) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return Result{}, ErrNoVolume
	}

	if err := v.checkHostFence(b.Fence); err != nil {
		return Result{}, err
	}

	mapped := s.mappedInitiators(v.ID)
	isMapped := func(iqn string) bool { return slices.Contains(mapped, iqn) }

	f := &v.HostFence
	f.Initiators = without(f.Initiators, isMapped)
	f.Openers = without(f.Openers, func(o Opener) bool { return isMapped(o.Initiator) })
	s.setVolume(v)

	return Result{}, nil
}

// forgetOpenedInitiators is called when a LUN is unmapped. It takes those of its initiators out of the fence whose
// kernel has opened it. If it is mapped again, they find it by a rescan, perhaps in a session that was never checked.
func (s *State) forgetOpenedInitiators(id ids.Volume, initiators []string) {
	v := s.Volumes[id]
	old := v.HostFence
	hasOpened := func(iqn string) bool {
		return slices.Contains(initiators, iqn) &&
			slices.ContainsFunc(old.Openers, func(o Opener) bool { return o.Initiator == iqn && o.ISID != "" })
	}

	if slices.ContainsFunc(old.Initiators, hasOpened) {
		v.HostFence.Initiators = without(old.Initiators, hasOpened)
		v.HostFence.Openers = without(old.Openers, func(o Opener) bool { return hasOpened(o.Initiator) })
		s.setVolume(v)
	}
}

// checkHostFence refuses a command that was decided before the volume's content last went back.
func (v *Volume) checkHostFence(index uint64) error {
	if v.HostFence.Index != index {
		return fmt.Errorf("the content of %s has gone back meanwhile: %w", v.Name, ErrInUse)
	}

	return nil
}

// fenceHosts makes every host open a volume again, by whichever way it had it, even if the volume is exported only
// later. Each command that takes a volume's content back calls it after it has stored the volume.
func (s *State) fenceHosts(id ids.Volume) {
	if s.Upgraded < HostFenceSince {
		return
	}

	v := s.Volumes[id]
	if v.Share {
		// The lineage keeps a restored catalog from repeating a mask that was in use after its backup.
		mask := crc32.ChecksumIEEE(fmt.Appendf(nil, "%s %d", s.Lineage, s.Index)) | 1
		if mask == v.HandleMask {
			mask += 2
		}

		v.HandleMask = mask
		s.setVolume(v)

		return
	}

	initiators := s.mappedInitiators(id)
	for _, f := range s.LUNHistory.Former {
		if f.Volume == id {
			initiators = append(initiators, f.Initiator)
		}
	}

	slices.Sort(initiators)
	v.HostFence = HostFence{Index: s.Index, Initiators: slices.Compact(initiators)}
	s.setVolume(v)

	// The volume may get a former name again.
	for name, u := range s.TargetHistory.Names {
		if u.Disk == ids.ID(id) {
			s.setTargetUse(name, TargetUse{Disk: u.Disk, Index: u.Index, Reused: true})
		}
	}
}

// mappedInitiators returns the initiators of the hosts to which a volume is mapped.
func (s *State) mappedInitiators(v ids.Volume) (all []string) {
	for _, m := range s.Maps[v] {
		all = append(all, s.Hosts[m.Host].IQNs...)
	}

	return all
}

// BarredHosts returns the hosts to which a volume is mapped, and of which an initiator has yet to open it again.
func (s *State) BarredHosts(v Volume) (hosts []string) {
	isBarred := func(iqn string) bool {
		return slices.Contains(v.HostFence.Initiators, iqn) &&
			!slices.ContainsFunc(v.HostFence.Openers, func(o Opener) bool { return o.Initiator == iqn })
	}

	for _, m := range s.Maps[v.ID] {
		if !v.IsSuspended() && slices.ContainsFunc(s.Hosts[m.Host].IQNs, isBarred) {
			hosts = append(hosts, m.Host)
		}
	}

	return hosts
}

package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A target's name is derived from the name of its volume or snapshot, so a later volume or snapshot of the same name
// gets the same target. A host that still has a device for the former one logs in again automatically, and would reach
// other data. So the catalog records which target names were reused, and which initiators have opened the present disk
// (docs/adr/reused-identities.md).

const (
	// maxTargets bounds TargetHistory.Names. It is higher than the number of targets that can exist at once.
	maxTargets = MaxVolumes + MaxSnapshotExports + 1024
	// maxOpeners bounds TargetUse.Openers.
	maxOpeners = 512
)

// TargetHistory records the names of present and former iSCSI targets. Nothing in it is changed in place.
type TargetHistory struct {
	// Names has the history of each target. The key of a volume's target is the volume's name in lower case. The key of
	// a snapshot's target is the target's name.
	Names map[string]TargetUse `json:"names,omitempty"`
	// Partial is set if Names is incomplete, so that a name that it lacks may still have been used.
	Partial bool `json:"partial,omitempty"`
}

// TargetUse records the disk (a volume or a snapshot) that a target exports, or has exported last.
type TargetUse struct {
	Disk  ids.ID `json:"disk"`  // the id of the volume or the snapshot
	Index uint64 `json:"index"` // the log index at which the disk has got the target last
	// Reused is set if hosts may still have a device for an earlier disk under this target name, or caches of content
	// that has gone back. Then Openers has the initiator ports that have opened the present disk, the oldest first.
	Reused  bool     `json:"reused,omitempty"`
	Openers []Opener `json:"openers,omitempty"`
}

// Opener is an initiator port. ISID is empty for an initiator that chooses a random one at each login.
type Opener struct {
	Initiator string `json:"initiator"` // in lower case
	ISID      string `json:"isid,omitempty"`
}

// OpenTarget records that an initiator port has opened the volume or the snapshot behind a reused target, or a mapped
// LUN that has a HostFence. The command has no epoch, because the fact that it records does not depend on which node
// leads. If the command is repeated, it succeeds again.
type OpenTarget struct {
	Disk   ids.ID `json:"disk"`
	Opener Opener `json:"opener"`
	Fence  uint64 `json:"fence,omitempty"` // the HostFence.Index of the content that was opened
}

func (b OpenTarget) apply(s *State, _ Command) (Result, error) {
	if n := len(b.Opener.Initiator); n == 0 || n > 223 || len(b.Opener.ISID) > 12 {
		return Result{}, invalid("an initiator's name of %d bytes, with the ISID %.20q", n, b.Opener.ISID)
	}

	v := s.Volumes[ids.Volume(b.Disk)]
	if err := v.checkHostFence(b.Fence); err != nil {
		return Result{}, err
	}

	if b.Fence != 0 && len(s.Maps[v.ID]) > 0 {
		if slices.Contains(v.HostFence.Initiators, b.Opener.Initiator) { // an admin may just have lifted the bar
			v.HostFence.Openers = withOpener(v.HostFence.Openers, b.Opener)
			s.setVolume(v)
		}

		return Result{}, nil
	}

	for name, disk := range s.presentTargets() {
		if u := s.TargetHistory.Names[name]; disk == b.Disk && u.Disk == disk && u.Reused {
			u.Openers = withOpener(u.Openers, b.Opener)
			s.setTargetUse(name, u)
			return Result{}, nil
		}
	}
	return Result{}, fmt.Errorf("no reused target leads to %s: %w", b.Disk, ErrNoVolume)
}

// withOpener adds o to a list. If the list is full, it evicts the oldest port of the initiator with the most ports.
// Linux uses a new ISID for each login, so a host that often logs in and out would otherwise evict the hosts that stay
// logged in.
func withOpener(list []Opener, o Opener) []Opener {
	list = append(slices.DeleteFunc(slices.Clone(list), func(p Opener) bool { return p == o }), o)
	if len(list) <= maxOpeners {
		return list
	}
	ports, most := map[string]int{}, 0
	for _, p := range list {
		ports[p.Initiator]++
		most = max(most, ports[p.Initiator])
	}
	i := slices.IndexFunc(list, func(p Opener) bool { return ports[p.Initiator] == most })
	return slices.Delete(list, i, i+1)
}

// VolumeTarget returns the history of the target of an exported volume.
func (s *State) VolumeTarget(v Volume) TargetUse { return s.targetUse(targetKey(v.Name), ids.ID(v.ID)) }

// SnapshotTarget returns the history of the target of an exported snapshot.
func (s *State) SnapshotTarget(x Snapshot) TargetUse { return s.targetUse(x.Export.Target, x.ID) }

func (s *State) targetUse(name string, disk ids.ID) TargetUse {
	if u := s.TargetHistory.Names[name]; u.Disk == disk {
		return u
	}
	return TargetUse{Disk: disk}
}

// targetKey returns the key of a volume's target in TargetHistory.Names. It has no colon, unlike those of snapshots.
func targetKey(volume string) string { return strings.ToLower(volume) }

// presentTargets returns the disks that have a target now, by the keys of TargetHistory.Names.
func (s *State) presentTargets() map[string]ids.ID {
	all := map[string]ids.ID{}
	for id := range s.Exports {
		// Older programs allowed two volumes with the same target. Then each node has to choose the same one.
		name := targetKey(s.Volumes[id].Name)
		if other, twin := all[name]; !twin || slices.Compare(id[:], other[:]) < 0 {
			all[name] = ids.ID(id)
		}
	}
	for _, x := range s.SnapshotExports() {
		all[x.Export.Target] = x.ID
	}
	return all
}

// claimTarget records that a target leads to a disk from now on. Each command that begins a target, or renames one,
// calls it after the change.
func (s *State) claimTarget(name string, disk ids.ID) {
	if s.Upgraded < IdentitiesSince {
		return
	}
	u, known := s.TargetHistory.Names[name]
	if u.Disk != disk {
		// A restored volume may get a name that it had in another cluster.
		isRestored := !s.Volumes[ids.Volume(disk)].RestoredFrom.IsZero()
		u = TargetUse{Disk: disk, Reused: known || s.TargetHistory.Partial || isRestored}
	}
	u.Index = s.Index
	s.setTargetUse(name, u)
}

// reuseTarget marks a volume's target as reused, so that hosts must open the volume again before they use it. This also
// applies if the volume is exported only later.
func (s *State) reuseTarget(v Volume) {
	if v.Share || s.Upgraded < IdentitiesSince {
		return
	}
	name, disk := targetKey(v.Name), ids.ID(v.ID)
	if present := s.presentTargets()[name]; present.IsZero() || present == disk {
		s.setTargetUse(name, TargetUse{Disk: disk, Index: s.Index, Reused: true})
	}
}

// dropOpeners removes the openers of a disk that is deleted for good. Its targets stay known.
func (s *State) dropOpeners(disk ids.ID) {
	for name, u := range s.TargetHistory.Names {
		if len(u.Openers) > 0 && u.Disk == disk {
			u.Openers = nil
			s.setTargetUse(name, u)
		}
	}
}

// setTargetUse sets the history of a target. If the history then exceeds maxTargets, the oldest entry of a target that
// no longer exists is evicted.
func (s *State) setTargetUse(name string, u TargetUse) {
	all := make(map[string]TargetUse, len(s.TargetHistory.Names)+1)
	maps.Copy(all, s.TargetHistory.Names)
	all[name] = u
	if len(all) > maxTargets {
		present := s.presentTargets()
		ended := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(n string) bool { return !present[n].IsZero() })
		delete(all, slices.MinFunc(ended, func(a, b string) int {
			return cmp.Or(cmp.Compare(all[a].Index, all[b].Index), cmp.Compare(a, b))
		}))
		s.TargetHistory.Partial = true
	}
	s.TargetHistory.Names = all
}

// beginTargetHistory is called when the upgrade is finished. It records the targets that exist, and those that the
// other volumes, also the ones in the trash, may have had.
func (s *State) beginTargetHistory() {
	disks := s.presentTargets()
	deleted := s.AllTrash()
	slices.SortFunc(deleted, func(a, b TrashedVolume) int {
		return cmp.Or(cmp.Compare(b.Since, a.Since), slices.Compare(a.Volume.ID[:], b.Volume.ID[:]))
	})
	var volumes []Volume
	for _, t := range deleted {
		volumes = append(volumes, t.Volume)
	}
	for _, v := range append(volumes, s.sortedVolumes()...) {
		if name := targetKey(v.Name); disks[name].IsZero() && !v.Share {
			disks[name] = ids.ID(v.ID)
		}
	}
	s.TargetHistory.Partial = len(s.Deleted) > 0 // The names of purged volumes are not known.
	if len(disks) > 0 {
		s.TargetHistory.Names = map[string]TargetUse{}
	}
	for name, disk := range disks {
		s.TargetHistory.Names[name] = TargetUse{Disk: disk, Index: s.Index}
	}
}

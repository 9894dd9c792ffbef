package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps deleted volumes and snapshots for as long as clones read them: DESIGN.md, "Clones".

// HiddenVolume says that people have deleted a volume whose snapshots clones read. Such a volume stays in
// State.Volumes, so that the leader goes on copying and scrubbing it, but no host can use it. People see it in the
// trash.
type HiddenVolume struct {
	// Since is the log index of the deletion, and Time is its time. Until is the value of State.ExpiryClock from which
	// the volume may be purged.
	Since uint64    `json:"Since"`
	Time  time.Time `json:"Time"`
	Until int64     `json:"Until"`
	// Purged says that people cannot restore the volume. The leader deletes it when no clone reads it any more.
	Purged bool `json:"Purged,omitempty"`
}

// asTrashed returns a hidden volume as people see it, in the trash.
func (v Volume) asTrashed() TrashedVolume {
	h := v.Hidden
	return TrashedVolume{Volume: v, Since: h.Since, Time: h.Time, Until: h.Until}
}

// HasClones tells whether clones may read a snapshot of the volume. Deleted clones count until they are purged.
func (s *State) HasClones(v ids.Volume) bool {
	for _, c := range s.Volumes {
		if c.Source != nil && c.Source.Volume == v {
			return true
		}
	}
	for _, t := range s.Trash {
		if c := t.Volume; c.Source != nil && c.Source.Volume == v {
			return true
		}
	}
	return false
}

// HasClones tells whether clones may read a snapshot of the volume. Clones in the trash are included.
func (v *View) HasClones(source ids.Volume) bool {
	reads := func(c Volume) bool { return c.Source != nil && c.Source.Volume == source }
	return slices.ContainsFunc(v.Volumes, reads) || slices.ContainsFunc(v.Trashed, reads)
}

// checkNotHidden returns ErrInUse if people have deleted the volume, and it is only there for its clones.
func (v *Volume) checkNotHidden() error {
	if v.Hidden == nil {
		return nil
	}
	return fmt.Errorf("%s is deleted, and only kept for its clones: %w", v.Name, ErrInUse)
}

// deleteSnapshots deletes the snapshots of a volume for which the function gone returns true. A snapshot that clones
// still read is kept instead, with Hidden set.
func (s *State) deleteSnapshots(v ids.Volume, gone func(*Snapshot) bool) {
	s.copySnapshots()
	s.deleteOrHideSnapshots(v, s.Clones(), gone)
}

// deleteOrHideSnapshots is deleteSnapshots for a command about many volumes, which calls copySnapshots and Clones once.
func (s *State) deleteOrHideSnapshots(v ids.Volume, clones map[ids.ID][]Volume, gone func(*Snapshot) bool) {
	left, changed := make([]Snapshot, 0, len(s.Snapshots[v])), false
	for _, x := range s.Snapshots[v] {
		if x.Hidden || !gone(&x) {
			left = append(left, x)
			continue
		}
		changed = true
		if slices.ContainsFunc(clones[x.ID], func(c Volume) bool { return c.isCloneOf(v, x.ID) }) {
			x.Hidden, x.Until, x.Due, x.Export, x.BackupTo = true, 0, nil, nil, ids.ID{}
			left = append(left, x)
		}
	}
	if changed {
		s.putSnapshots(v, left)
		s.dropLostBackups(v)
	}
}

// releaseSource is called when a volume has no source any more, or has been deleted for good. It deletes the volume's
// former source snapshot, if that snapshot is hidden and no other clone reads it.
func (s *State) releaseSource(was *CloneSource) {
	if was == nil || len(s.Readers(was.Volume, was.Snapshot)) > 0 {
		return
	}
	list := s.Snapshots[was.Volume]
	left := slices.DeleteFunc(slices.Clone(list), func(x Snapshot) bool { return x.Hidden && x.ID == was.Snapshot })
	if len(left) < len(list) {
		s.setSnapshots(was.Volume, left)
	}
}

// hideVolume keeps a volume that is being deleted, because clones read it. If the parameter purged is true, the
// snapshots that no clone reads are deleted permanently.
func (s *State) hideVolume(t TrashedVolume, purged bool) {
	v := t.Volume
	v.Hidden = &HiddenVolume{Since: t.Since, Time: t.Time, Until: t.Until, Purged: purged}
	if !purged {
		s.setVolume(v)
		return
	}
	v.Rollback, v.Cursors.Rollback = nil, 0
	s.setVolume(v)
	s.deleteSnapshots(v.ID, func(*Snapshot) bool { return true })
}

// deleteHidden applies DeleteVolume to a hidden volume. The leader proposes that command when the volume is purged and
// no clone reads it any more. At any earlier time, the command is a duplicate of the DeleteVolume that has hidden the
// volume, and changes nothing.
func (s *State) deleteHidden(v Volume, b DeleteVolume) error {
	if !v.Hidden.Purged || s.HasClones(v.ID) {
		return nil
	}
	if v.Version != b.Version {
		return fmt.Errorf("%s: version %d, the set has %d: %w", v.Name, b.Version, v.Version, ErrVersion)
	}
	s.dropVolume(v.ID)
	s.eraseVolume(v)
	return nil
}

// purgeHidden purges a hidden volume, which has no locked snapshot. With b.Flatten the volume is removed from the
// catalog. Otherwise it stays, with only the snapshots that clones read.
func (s *State) purgeHidden(t TrashedVolume, b PurgeVolume) {
	if !b.Flatten {
		s.hideVolume(t, true)
		return
	}
	s.dropVolume(t.Volume.ID)
	s.eraseVolume(t.Volume)
}

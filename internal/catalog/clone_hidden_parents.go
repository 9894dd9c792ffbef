package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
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

// asHidden returns a deleted volume as it is kept for its clones.
func (t TrashedVolume) asHidden() Volume {
	v := t.Volume
	v.Hidden = &HiddenVolume{Since: t.Since, Time: t.Time, Until: t.Until}

	return v
}

// isPurged tells whether the volume is hidden, and cannot be restored.
func (v *Volume) isPurged() bool { return v.Hidden != nil && v.Hidden.Purged }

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

// deleteHidden applies DeleteVolume to a hidden volume. The leader proposes that command when the volume is purged and
// no clone reads it any more. At any earlier time, the command is a duplicate of the DeleteVolume that has hidden the
// volume, and changes nothing.
func (s *State) deleteHidden(c Command, v Volume, b DeleteVolume) error {
	if !v.Hidden.Purged || s.HasClones(v.ID) {
		return nil
	}
	if v.Version != b.Version {
		return fmt.Errorf("%s: version %d, the set has %d: %w", v.Name, b.Version, v.Version, ErrVersion)
	}
	return s.eraseVolume(v.asTrashed(), erasure.Unused, c.Time)
}

// Argument returns the name or id by which a command has to refer to a volume. A deleted volume that is kept for its
// clones is found only by its id, because another volume may have its name.
func (v Volume) Argument() string {
	if v.Hidden != nil {
		return v.ID.String()
	}
	return v.Name
}

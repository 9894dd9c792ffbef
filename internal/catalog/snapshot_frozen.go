package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the snapshots of frozen guests (appliance/schedules/DESIGN.md, "Freezing guests").

// FrozenSnapshot names an existing snapshot that was taken while the guest of its volume was frozen.
type FrozenSnapshot struct {
	Volume   ids.Volume `json:"Volume"`
	Snapshot ids.ID     `json:"Snapshot"`
}

// FreezeFailures counts the consecutive runs of schedules in which a guest could not be frozen.
type FreezeFailures struct {
	Count int    `json:"Count"`
	Why   string `json:"Why"` // of the last failure
}

// RecordFreezes records which guests a run could freeze. Each guest is named by the volume that has its record. The
// value is the reason of the failure, or empty if there was none. Volumes without a record are ignored.
type RecordFreezes struct {
	Outcomes map[ids.Volume]string `json:"Outcomes"`
}

// freezesMinVersion returns FreezesSince if the command uses a field that was added in that catalog version, and
// otherwise 0.
func freezesMinVersion(b Body) int {
	var hasOne bool
	switch b := b.(type) {
	case PutSchedule:
		hasOne = b.Schedule.Freeze
	case TakeSnapshot:
		hasOne = len(b.Frozen) > 0
	}
	if hasOne {
		return FreezesSince
	}
	return firstVersion
}

func (b RecordFreezes) apply(s *State, _ Command) (Result, error) {
	var changed []Volume
	for id, why := range b.Outcomes {
		if len(why) > MaxText {
			return Result{}, invalid("the reason may have at most %d bytes", MaxText)
		}
		v := s.Volumes[id]
		if v.Guest == nil {
			continue
		}
		g := *v.Guest
		if g.FreezeFailures = (FreezeFailures{g.FreezeFailures.Count + 1, why}); why == "" {
			g.FreezeFailures = FreezeFailures{}
		}
		v.Guest = &g
		changed = append(changed, v)
	}
	s.setVolumes(changed)
	return Result{}, nil
}

// IsFrozen tells whether the guest of the volume was frozen when the snapshot was taken.
func (x *Snapshot) IsFrozen() bool { return !x.FrozenFor.IsZero() }

// FrozenSnapshots returns the snapshots of frozen guests that the TakeSnapshot with this Group has adopted.
func (s *State) FrozenSnapshots(group ids.ID) (out []Snapshot) {
	for _, v := range s.VolumesByName() {
		for _, x := range s.Snapshots[v.ID] {
			if x.IsFrozen() && x.FrozenFor == group {
				out = append(out, x)
			}
		}
	}
	return out
}

// adoptFrozen gives the snapshots b.Frozen to the schedule, as if the command had made them. It fails if one of them is
// gone, so that a guest's disks are adopted together or not at all. It returns the points of the command, followed by
// one for each adopted snapshot. The command has called copySnapshots.
func (s *State) adoptFrozen(b TakeSnapshot) ([]SettledPoint, error) {
	all := slices.Clone(b.Points)
	for _, f := range b.Frozen {
		x, i, err := s.changeSnapshot(b.Epoch, f.Volume, f.Snapshot)
		v, isThere := s.Volumes[f.Volume]
		switch {
		case err != nil:
			return nil, fmt.Errorf("the snapshot of a frozen guest: %w", err)
		case !isThere || v.Hidden != nil:
			return nil, ErrNoVolume
		case b.Due == nil || x.Due != nil || !x.BackupTo.IsZero():
			return nil, invalid("%s: only a schedule adopts a snapshot, and only a free one", v.Name)
		}
		if err := s.checkSnapshotNameFree(v.ID, b.Name, x.ID); err != nil {
			return nil, err
		}
		x.Name, x.Due, x.BackupTo, x.Until, x.FrozenFor = b.Name, b.Due, s.backupTarget(b), 0, b.Group
		list := slices.Clone(s.Snapshots[v.ID])
		list[i] = x
		s.putSnapshots(v.ID, list)
		all = append(all, SettledPoint{ID: x.ID, Volume: v.ID})
	}
	return all, nil
}

package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file is about the snapshots that keep a returning replica's version of blocks which no member can read
// (invariant 48; docs/adr/lost-blocks.md).

// keptGrace is for how many seconds such a snapshot stays when it is no longer needed. The list of unreadable ranges
// lags, so it may lack a range for a moment.
const keptGrace = schedule.Day

// KeepBlocks lists a snapshot point of the replica in Pool as a snapshot that keeps its version of Ranges. It changes
// nothing if the snapshot is listed.
type KeepBlocks struct {
	Epoch    uint64         `json:"Epoch"`
	Volume   ids.Volume     `json:"Volume"`
	Pool     ids.Pool       `json:"Pool"`
	Snapshot ids.ID         `json:"Snapshot"`
	Size     int64          `json:"Size"` // at the snapshot point, in bytes
	Ranges   []block.Extent `json:"Ranges"`
	Note     string         `json:"Note"`
}

// KeptName returns the name that a KeepBlocks gives its snapshot.
func KeptName(snapshot ids.ID) string { return fmt.Sprintf("kept-%x", snapshot[12:]) }

func (b KeepBlocks) apply(s *State, c Command) (Result, error) {
	isIt := func(x Snapshot) bool { return x.ID == b.Snapshot }

	switch {
	case len(b.Ranges) == 0 || !isRangeList(b.Ranges):
		return Result{}, invalid("a list of %d kept ranges", len(b.Ranges))
	case slices.ContainsFunc(s.Snapshots[b.Volume], isIt):
		return Result{}, s.checkEpoch(b.Epoch)
	}

	err := s.addRescuedSnapshot(c, RescueReplica{Epoch: b.Epoch, Volume: b.Volume, Pool: b.Pool, Snapshot: b.Snapshot,
		Size: b.Size, Name: KeptName(b.Snapshot), Note: b.Note})
	if err != nil {
		return Result{}, err
	}

	list := slices.Clone(s.Snapshots[b.Volume])
	list[slices.IndexFunc(list, isIt)].KeptBlocks = b.Ranges
	s.setSnapshots(b.Volume, list)
	s.updateKeptExpiry(b.Volume)

	return Result{}, nil
}

// KeptSnapshots returns the snapshots of a list that keep a version of some of the ranges, the newest first.
func KeptSnapshots(list []Snapshot, ranges []block.Extent) (kept []Snapshot) {
	for _, x := range slices.Backward(list) {
		if x.keepsAnyOf(ranges) {
			kept = append(kept, x)
		}
	}

	return kept
}

func (x *Snapshot) keepsAnyOf(ranges []block.Extent) bool {
	return !x.Hidden && len(x.KeptBlocks) > 0 && len(block.Intersect(x.KeptBlocks, ranges)) > 0
}

// updateKeptExpiry lets the snapshots of a volume expire whose kept blocks are all readable again or accepted as lost,
// and lets the others stay. It leaves a snapshot alone that an admin has renamed.
func (s *State) updateKeptExpiry(id ids.Volume) {
	lost := s.Volumes[id].Corruption.OrNone().Unaccepted()

	for i, x := range s.Snapshots[id] {
		if len(x.KeptBlocks) == 0 || x.Hidden || x.Name != KeptName(x.ID) {
			continue
		}

		switch isNeeded := x.keepsAnyOf(lost); {
		case isNeeded && x.Until != 0:
			x.Until = 0
		case !isNeeded && x.Until == 0:
			x.Until = s.ExpiryClock + keptGrace
		default:
			continue
		}

		list := slices.Clone(s.Snapshots[id])
		list[i] = x
		s.setSnapshots(id, list)
	}
}

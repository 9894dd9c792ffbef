package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Rollback is set while a volume is being rolled back to a snapshot. Some of its blocks are those of the snapshot
// already and others are not, so no host is served (invariant 26).
type Rollback struct {
	To     ids.ID `json:"To"`     // the snapshot
	Before ids.ID `json:"Before"` // a snapshot of the volume as it was before
	// Discard says that the former content is given up, so that the rollback needs no second copy of the data. Before
	// is then equal to To.
	Discard bool `json:"Discard,omitempty"`
	// AcceptLoss lets such a rollback finish although no node can read some blocks of the snapshot.
	AcceptLoss bool `json:"AcceptLoss,omitempty"`
}

type (
	// BeginRollback begins to roll a volume back to one of its snapshots. It is committed before the first byte
	// changes. Rollback.Before is a snapshot that was made after the last host was disconnected. If a rollback is in
	// progress already, the command only replaces its target snapshot.
	BeginRollback struct {
		Epoch    uint64     `json:"Epoch"`
		Volume   ids.Volume `json:"Volume"`
		Rollback Rollback   `json:"Back"`
		// Discarded lists newer snapshots that are deleted. It needs Rollback.Discard, with which the command replaces
		// all of a rollback that is in progress.
		Discarded []ids.ID `json:"Discarded,omitempty"`
		// Tree is for a share, which needs Rollback.Discard. It is the file tree of the target.
		Tree StagedTreeRef `json:"Tree,omitzero"`
	}
	// FinishRollback records that all bytes of the volume are durably those of the snapshot To. It succeeds if no
	// rollback is in progress.
	FinishRollback struct {
		Epoch  uint64     `json:"Epoch"`
		Volume ids.Volume `json:"Volume"`
		To     ids.ID     `json:"To"`
	}
)

func (b BeginRollback) apply(s *State, c Command) (Result, error) {
	return Result{}, s.beginRollback(c, b)
}

func (b FinishRollback) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.finishRollback(b)
}

func (s *State) beginRollback(c Command, b BeginRollback) error {
	if err := s.mayExport(b.Epoch, b.Volume); err != nil {
		return err
	}
	v := s.Volumes[b.Volume]
	if v.Share && !b.Rollback.Discard {
		return fmt.Errorf("%s: %w", v.Name, ErrOnlyFiles)
	}
	switch {
	case b.Rollback.Discard:
		b.Rollback.Before = b.Rollback.To
	case b.Rollback.AcceptLoss || len(b.Discarded) > 0:
		return invalid("%s: an ordinary rollback gives nothing up", v.Name)
	case v.Rollback != nil && v.Rollback.Discard:
		return fmt.Errorf("%s: %w", v.Name, ErrDiscarding)
	case v.Rollback != nil:
		b.Rollback.Before = v.Rollback.Before
	}
	for _, id := range []ids.ID{b.Rollback.To, b.Rollback.Before} {
		x, _, err := s.changeSnapshot(b.Epoch, v.ID, id)
		if err != nil {
			return fmt.Errorf("%s: %w", v.Name, err)
		}
		if err := v.MayRollBack(x); err != nil {
			return err
		}
	}
	s.endOutcomes(v.ID) // they describe writes that are undone now
	isFirst := v.Rollback == nil
	v.Rollback, v.Cursors.Rollback = &b.Rollback, 0
	v.RolledBackTo = ids.ID{}
	v.endFileRestore("the share was rolled back")
	s.setVolume(v)
	if v.Share {
		if err := s.beginShareRollback(&v, b.Tree); err != nil {
			return err
		}
	}
	if isFirst { // A host that has opened the volume during a rollback has read nothing yet.
		s.fenceHosts(v.ID)
	}
	if b.Rollback.Discard {
		return s.beginDiscard(c, b)
	}
	return nil
}

func (s *State) finishRollback(b FinishRollback) error {
	if err := s.checkServed(b.Epoch, b.Volume); err != nil {
		return err
	}
	v := s.Volumes[b.Volume]
	switch {
	case v.Rollback == nil:
		return nil
	case v.Rollback.To != b.To:
		return fmt.Errorf("%s is being rolled back to another snapshot: %w", v.Name, ErrInUse)
	}
	v.Rollback, v.Cursors.Rollback = nil, 0
	if s.Upgraded >= TaskResultsSince {
		v.RolledBackTo = b.To
	}
	s.setVolume(v)
	return nil
}

// canFinishIn tells whether the replica in a pool has the target snapshot of the rollback, or the snapshot that was
// made just before the rollback. A replica with neither was not a member when the rollback began. If the volume were
// forced to that replica, the rollback could never finish.
func (g *Rollback) canFinishIn(snapshots []Snapshot, p ids.Pool) bool {
	return slices.ContainsFunc(snapshots, func(x Snapshot) bool {
		return (x.ID == g.To || x.ID == g.Before) && slices.Contains(x.CompleteIn, p)
	})
}

package catalog

import (
	"bytes"
	"compress/flate"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file gives a share the file tree of a snapshot, for a clone, a rollback or a promotion, or that of a pool, for a
// force.

// StagedTreeRef names the StagedTree that a command takes. Its proposer has checked the tree.
type StagedTreeRef struct {
	ID   ids.ID `json:"ID"`
	Size int64  `json:"Size"` // in bytes, uncompressed
}

// takeStagedTree removes the staged tree from the state, and returns it. It is meant for the volume v.
func (s *State) takeStagedTree(v *Volume, ref StagedTreeRef) (*filetree.Tree, error) {
	staged := s.Pairing.Tree
	if staged == nil || staged.ID != ref.ID || ref.Size > 2*filetree.MaxMeta {
		return nil, fault.Because(ErrInUse, "the file tree of %s is not loaded", v.Name)
	}

	var parts []io.Reader
	for _, part := range staged.Parts {
		parts = append(parts, bytes.NewReader(part))
	}

	t, err := filetree.Read(flate.NewReader(io.MultiReader(parts...)), ref.Size, nil)
	if err != nil || t.Size() > v.Size {
		return nil, invalid("%s: the file tree is corrupt, or larger than the volume", v.Name)
	}

	// The tree may come from another site. Nodes of an earlier release cannot read it, and refuse the command, too.
	if err := s.MayWrite(UncertainFilesSince); err != nil && t.UncertainCount() > 0 {
		return nil, fmt.Errorf("the uncertain files of %s: %w", v.Name, err)
	}

	if !s.HasSpaceForTree(v.ID, t) {
		return nil, fmt.Errorf("%w files in the shares of this cluster", ErrLimit)
	}

	s.Pairing.Tree = nil

	return t, nil
}

// HasSpaceForTree tells whether all file trees stay within their limit if a volume gets the tree t.
func (s *State) HasSpaceForTree(v ids.Volume, t *filetree.Tree) bool {
	total := s.TreeMeta() + t.Meta()
	if former := s.Trees[v]; former != nil {
		total -= former.Meta()
	}

	return total <= filetree.MaxMeta
}

// installStagedTree makes the volume v a share with the staged tree, and stores it.
func (s *State) installStagedTree(v *Volume, ref StagedTreeRef) error {
	t, err := s.takeStagedTree(v, ref)
	if err != nil {
		return err
	}

	// The share's earlier snapshots are of another history, whose files may differ in spite of equal times.
	v.Share, v.Forced = true, s.Index
	s.setVolume(*v)
	s.setTree(v.ID, t.WithNewRootCtime(s.newestTreeImageTime(v.ID)))

	return nil
}

// beginShareRollback gives a share the tree of its rollback's target. That is done first, so that no limit can refuse
// the tree after the data was changed. The share stays closed until the rollback is finished.
func (s *State) beginShareRollback(v *Volume, tree StagedTreeRef) error {
	if _, isExported := s.Shares[v.ID]; isExported {
		return fmt.Errorf("share %s is exported: %w", v.Name, ErrInUse)
	}

	return s.installStagedTree(v, tree)
}

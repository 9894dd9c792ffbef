package share

import "github.com/pmsapp/pmsapp/internal/filetree"

// The file trees of all shares have one limit in the catalog. This file keeps its last part for the extents of disk
// images (DESIGN.md, "Space in the catalog").
const (
	// manyFiles is the number of files above which a share may use only metaForManyFiles.
	manyFiles        = 1 << 16
	metaForManyFiles = (filetree.MetaForNames + filetree.MaxMeta) / 2
)

// totalMeta returns how many bytes the trees of all shares take in the catalog. t is the tree of this share.
func (s *Share) totalMeta(t *filetree.Tree) int64 {
	if s.cfg.TotalMeta == nil {
		return t.Meta()
	}
	return s.cfg.TotalMeta()
}

// hasMetaSpace tells whether the operations may be proposed.
func (s *Share) hasMetaSpace(ops []filetree.Op) bool {
	t := s.cfg.Catalog.Tree()
	if t == nil {
		return true // The catalog rejects the proposal.
	}
	total := s.totalMeta(t)
	if total < filetree.MetaForNames {
		return true
	}
	isCrowded := total >= metaForManyFiles && t.Files() > manyFiles
	for i := range ops {
		if o := &ops[i]; addsName(t, o) || isCrowded && growsFile(t, o) {
			return false
		}
	}
	return true
}

// addsName tells whether an operation would add a name to the tree.
func addsName(t *filetree.Tree, o *filetree.Op) bool {
	if o.Kind != filetree.Create && o.Kind != filetree.Link {
		return false
	}
	_, exists := t.Lookup(o.Dir, o.Name)
	return !exists
}

// growsFile tells whether an operation would give a file an extent, a lock or a longer name. A longer name must not be
// refused as early as a new one: Linux deletes an open file by renaming it to ".nfs" and 24 digits.
func growsFile(t *filetree.Tree, o *filetree.Op) bool {
	if o.Kind == filetree.Rename {
		_, replaces := t.Lookup(o.Dir2, o.Name2)
		return !replaces && len(o.Name2) > len(o.Name)
	}
	return o.Kind == filetree.Lock || o.Kind == filetree.Write && len(o.Spans) > 0
}

package offline

import (
	"errors"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

var errNoTree = errors.New("this disk has no copy of it")

// shareTree is the file tree of a share or of its snapshot.
type shareTree struct {
	*filetree.Tree
	// mayBeReused reports whether a range of the volume may have left the file to which the tree gives it.
	mayBeReused func(off, n int64) bool
	close       func()
}

func (x *extraction) openTree() (shareTree, error) {
	if x.Snapshot != "" && !x.FormerTree {
		return x.openSnapshotTree()
	}

	saved := x.pool.names.Volumes[x.replica.Volume].Tree
	if x.FormerTree {
		saved = x.pool.names.Volumes[x.replica.Volume].FormerTree
	}
	if saved.Size == 0 {
		return shareTree{}, errNoTree
	}

	f, err := x.pool.files.OpenMetadata(saved.FileName())
	if err != nil {
		return shareTree{}, err
	}

	tree, err := filetree.OpenImage(f, saved.Size)
	if tree == nil { // a tree that has lost the inode of its root still has files
		f.Close()
		return shareTree{}, err
	}

	zeroed, isValid := x.replica.ZeroedRanges()
	coversTree := isValid && !x.FormerTree && saved.IsCoveredBy(zeroed)
	mayBeReused := func(off, n int64) bool { return !coversTree || zeroed.Overlaps(off, n) }

	return shareTree{tree, mayBeReused, f.Close}, nil
}

// openSnapshotTree opens the tree within a snapshot, which is of the same instant as the data (invariant 29).
func (x *extraction) openSnapshotTree() (shareTree, error) {
	location := x.pool.names.Snapshots[x.result.Snapshot.ID].Files
	if location == nil {
		return shareTree{}, errNoTree
	}

	parts, err := filetree.LocateImage(location.Parts, x.content.ReadAt)
	if err != nil {
		return shareTree{}, err
	}

	// There is no read-ahead, because a bad block would then take its neighbours with it.
	tree, err := filetree.OpenImage(parts.Reader(x.content.ReadAt), parts.Size())
	if tree == nil {
		return shareTree{}, err
	}

	return shareTree{tree, func(_, _ int64) bool { return false }, func() {}}, nil
}

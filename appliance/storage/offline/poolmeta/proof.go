package poolmeta

import (
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// IsCoveredBy reports whether a replica's record has all ranges that were zeroed since the tree was saved.
func (t Tree) IsCoveredBy(z replica.ZeroedRanges) bool {
	return z.Lineage == t.Lineage && z.Index <= t.Index
}

// Comparison is what a pool's copy says about a share's tree. Its JSON keys are those of filetree.Proof, and one more.
type Comparison struct {
	filetree.Proof
	// Newer is set if the copy may know more than the catalog.
	Newer *NewerTree `json:"Newer,omitempty"`
}

// NewerTree is a pool's copy of a tree that can replace the one in the catalog.
type NewerTree struct {
	Tree  Tree           `json:"Tree"`  // where it is
	Proof filetree.Proof `json:"Proof"` // of its own files
}

// Compare finds the files of a share's tree that the pool's replica has as they once were. Nobody may write to that
// replica. An error says why the pool's copy proves nothing.
func Compare(dir *replica.MetadataDir, share catalog.Volume, tree *filetree.Tree) (c Comparison, _ error) {
	names, err := readNamesIn(dir)
	if err != nil {
		return c, err
	}

	record := names.Volumes[share.ID]
	zeroed, isValid := dir.ZeroedRanges(share.ID)

	switch {
	case record.Tree.Size == 0:
		return c, errors.New("the pool has no copy of the file tree")
	case record.State.IsMixed():
		return c, fmt.Errorf("the replica has the state %q", record.State)
	case !isValid || !record.Tree.IsCoveredBy(zeroed):
		return c, errors.New("the replica has no record of the space that was reused")
	}

	err = dir.Read(record.Tree.FileName(), func(f *replica.MetadataFile) error {
		saved, err := filetree.OpenImage(blockReader{f}, record.Tree.Size)
		if err != nil {
			return err
		}

		// Only a catalog that was restored, or whose quorum was forced, can have missed commands. A force clears
		// Foreign, but the replicas that it has not chosen may still be ahead.
		mayBeAhead := share.Foreign || record.Lineage != share.Lineage
		evidence := filetree.Evidence{Saved: saved, MayHaveChanged: zeroed.Overlaps, MayBeAhead: mayBeAhead}
		c.Proof = tree.Prove(evidence)
		if mayBeAhead && saved.MayBeNewerThan(tree) {
			c.Newer = &NewerTree{Tree: record.Tree, Proof: saved.Prove(evidence)}
		}

		return saved.Err()
	})
	if err != nil {
		return Comparison{}, err
	}

	return c, nil
}

// ReadImage returns up to n bytes of a saved tree's image, from an offset on.
func ReadImage(dir *replica.MetadataDir, t Tree, off, n int64) ([]byte, error) {
	if off < 0 || off >= t.Size {
		return nil, fmt.Errorf("the file tree has %d bytes, and none at %d", t.Size, off)
	}

	b := make([]byte, min(n, t.Size-off))
	err := dir.Read(t.FileName(), func(f *replica.MetadataFile) error {
		_, err := blockReader{f}.ReadAt(b, off)
		return err
	})

	return b, err
}

// blockReader reads any range of a file that can be read only in whole blocks.
type blockReader struct{ f *replica.MetadataFile }

// ReadAt implements io.ReaderAt.
func (r blockReader) ReadAt(b []byte, off int64) (int, error) {
	skipped := off % blockSize
	blocks := make([]byte, (skipped+int64(len(b))+blockSize-1)/blockSize*blockSize)
	if _, err := r.f.ReadAt(blocks, off-skipped); err != nil {
		return 0, err
	}

	return copy(b, blocks[skipped:]), nil
}

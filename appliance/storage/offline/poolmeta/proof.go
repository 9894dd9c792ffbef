package poolmeta

import (
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// IsCoveredBy reports whether a replica's record has all ranges that were zeroed since the tree was saved.
func (t Tree) IsCoveredBy(z replica.ZeroedRanges) bool {
	return z.Lineage == t.Lineage && z.Index <= t.Index
}

// Prove finds the files of a share's tree that have only their own bytes in the pool's replica. Nobody may write to
// that replica. An error says why the pool's copy proves nothing.
func Prove(dir *replica.MetadataDir, share ids.Volume, tree *filetree.Tree) (proof filetree.Proof, _ error) {
	names, err := readNamesIn(dir)
	if err != nil {
		return proof, err
	}

	record := names.Volumes[share]
	zeroed, isValid := dir.ZeroedRanges(share)

	switch {
	case record.Tree.Size == 0:
		return proof, errors.New("the pool has no copy of the file tree")
	case record.State.IsMixed():
		return proof, fmt.Errorf("the replica has the state %q", record.State)
	case !isValid || !record.Tree.IsCoveredBy(zeroed):
		return proof, errors.New("the replica has no record of the space that was reused")
	}

	err = dir.Read(record.Tree.FileName(), func(f *replica.MetadataFile) error {
		saved, err := filetree.OpenImage(blockReader{f}, record.Tree.Size)
		if err != nil {
			return err
		}

		proof = tree.Prove(saved, zeroed.Overlaps)

		return saved.Err()
	})
	if err != nil {
		return filetree.Proof{}, err
	}

	return proof, nil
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

package share

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// certainInode returns the inode of a regular file whose data may be read or written. An uncertain file gives
// nfs3.ErrIO.
func certainInode(t *filetree.Tree, r nfs.Ref) (filetree.Inode, error) {
	n, err := regularInode(t, r)
	if err == nil && t.IsUncertain(r.Ino) {
		return n, nfs3.ErrIO
	}

	return n, err
}

// recordFileChange has the replicas record the first block of a file, which any earlier tree has that has some of the
// file's present blocks. No such tree proves the file from then on. The caller holds a pin.
func (s *Share) recordFileChange(ino uint64) error {
	t, err := s.tree()
	if err != nil {
		return err
	}

	first := t.Extents(ino, 0, filetree.MaxFile, 1)
	if len(first) == 0 {
		return nil
	}

	return s.recordChangeAt(first[0].Vol)
}

// recordChangeAt has the replicas record that the file with some block of the volume changes. The caller holds a pin.
func (s *Share) recordChangeAt(off int64) error {
	return s.submitAndWait([]*block.Request{{Op: block.Map, Off: off, Len: s.block, Record: true}})
}

// Accept lets clients use uncertain files again, with whatever bytes they have.
func (s *Share) Accept(ctx context.Context, inodes []uint64) error {
	const perCommand = filetree.MaxOps / 4

	for some := range slices.Chunk(inodes, perCommand) {
		var ops []filetree.Op
		for _, ino := range some {
			ops = append(ops, filetree.Op{Kind: filetree.Accept, Ino: ino})
		}

		if _, err := s.commitOps(ctx, ops...); err != nil {
			return err
		}
	}

	return nil
}

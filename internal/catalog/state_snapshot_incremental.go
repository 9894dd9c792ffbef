package catalog

import (
	"bytes"
	"io"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

// rootPrefix is the magic of a state that SaveTo has written. It is followed by the catalog version that the state
// needs. The rest has the format of a Raft snapshot (state_snapshot.go), except for the file trees. These are stored
// elsewhere in the same file, and the state has only a reference to each, for filetree.OpenTree.
const rootPrefix = "PMSROOT"

// SaveTo saves a state incrementally: it writes the parts of the file trees that are not in the writer's file yet,
// and then everything else. It returns the offset and the length of that last part, and how many bytes of the file
// are in use.
func (s *State) SaveTo(w *filetree.Writer) (off int64, size int, live int64, err error) {
	var root bytes.Buffer
	version := byte(max(s.Upgraded, BaseVersion))
	err = s.write(&root, rootPrefix+string([]byte{version}),
		func(t *filetree.Tree) (int64, func(io.Writer) error, error) {
			head, uses, err := t.SaveTo(w)
			live += uses
			return int64(len(head)), func(w io.Writer) error {
				_, err := w.Write(head)
				return err
			}, err
		})
	if err != nil {
		return 0, 0, 0, err
	}
	off, size = w.Off(), root.Len()
	_, err = w.Write(root.Bytes())
	return off, size, live + int64(size), err
}

// OpenState reads a state that SaveTo has saved. The parameter root is the last part that SaveTo wrote. The leaves of
// the file trees are read from the file only when they are used, unless the parameter check is set: then all of them
// are read and checked. OpenState returns ErrSnapshot, ErrNewer, or an error of the file.
func OpenState(in *filetree.File, root []byte, check bool) (*State, error) {
	return decodeState(root, rootPrefix, func(r io.Reader, size int64) (*filetree.Tree, error) {
		head, err := readBytes(r, size)
		if err != nil {
			return nil, err
		}
		return filetree.OpenTree(in, head, check)
	})
}

// TreeMeta returns the sum of filetree.Tree.Meta over all shares, also those in the trash.
func (s *State) TreeMeta() (sum int64) {
	for _, t := range s.Trees {
		sum += t.Meta()
	}
	return sum
}

// TreeSpaceUsed returns how full the room for the files of all shares is (filetree.MetaForNames), from 0 to 1. At 1,
// no more files can be created.
func (s *State) TreeSpaceUsed() float64 { return min(float64(s.TreeMeta())/filetree.MetaForNames, 1) }

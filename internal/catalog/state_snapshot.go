package catalog

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A snapshot of the catalog consists of: the magic (8 bytes: "PMSCAT", 0 and a version), the length of the JSON (8,
// big endian), the state as JSON, the file trees of the shares in the order of their volumes' ids, and the CRC-32C of
// everything before it (4). The version is State.Upgraded if that is set. Otherwise it is 3 for a restored catalog, and
// 2 for any other. Each file tree has the volume's id (16), the length of the tree (8) and the tree (filetree.Save).
const (
	// the version follows; version 1 has no shares, and all versions are otherwise the same
	magicPrefix   = "PMSCAT\x00"
	snapshotMagic = magicPrefix + "\x02"
	// for a restored catalog: programs that do not know restored catalogs must not read it
	restoredMagic = magicPrefix + "\x03"
	snapshotHead  = 16
	treeHead      = 24
	// MaxSnapshot is the largest size of a Raft snapshot of the catalog, in bytes: that of all file trees, and 256 MiB
	// for the JSON.
	MaxSnapshot = filetree.MaxMeta + 256<<20
)

// ErrSnapshot is returned for a Raft snapshot of the catalog that is corrupt or has an unknown form.
var ErrSnapshot = errors.New("the snapshot is corrupt")

// magic returns the first bytes of a Raft snapshot of the catalog. They include the catalog version, so that a program
// that is too old for the snapshot refuses it.
func (s *State) magic() string {
	switch {
	case s.Upgraded != 0:
		return magicPrefix + string([]byte{byte(s.Upgraded)})
	case s.Base != 0:
		return restoredMagic
	}
	return snapshotMagic
}

// checkSnapshotHeader checks the first bytes of a Raft snapshot: the prefix, and the catalog version that the snapshot
// needs. It returns ErrSnapshot if the prefix is wrong, and ErrNewer if this program does not know the version.
func checkSnapshotHeader(b []byte, prefix string) error {
	v, ok := bytes.CutPrefix(b[:8], []byte(prefix))
	switch {
	case !ok || v[0] == 0:
		return fmt.Errorf("%w: it does not begin like one", ErrSnapshot)
	case int(v[0]) > Version:
		return fmt.Errorf("version %d: %w", v[0], ErrNewer)
	}
	return nil
}

// WriteSnapshot writes a state as a Raft snapshot. If w returns an error, WriteSnapshot returns it unwrapped.
func WriteSnapshot(w io.Writer, s *State) error {
	return s.write(w, s.magic(), func(t *filetree.Tree) (int64, func(io.Writer) error, error) {
		// The size precedes the tree, which may be too large to buffer. So the tree is encoded twice, first only to
		// count its bytes.
		var size byteCounter
		err := t.Save(&size)
		if b, ok := w.(*bytes.Buffer); ok { // growing step by step would take three times the memory
			b.Grow(treeHead + int(size) + crc32.Size)
		}
		return int64(size), t.Save, err
	})
}

type byteCounter int64

func (c *byteCounter) Write(b []byte) (int, error) {
	*c += byteCounter(len(b))
	return len(b), nil
}

// write writes a state. For each file tree, the function tree returns its length, and a function that writes that
// many bytes.
func (s *State) write(w io.Writer, magic string,
	tree func(*filetree.Tree) (int64, func(io.Writer) error, error)) error {
	body, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encoding the catalog: %w", err)
	}
	sum := crc32.New(castagnoli())
	both := io.MultiWriter(sum, w)
	head := binary.BigEndian.AppendUint64([]byte(magic), uint64(len(body)))
	if _, err := both.Write(append(head, body...)); err != nil {
		return err
	}
	for _, v := range slices.SortedFunc(maps.Keys(s.Trees), func(a, b ids.Volume) int {
		return bytes.Compare(a[:], b[:])
	}) {
		size, write, err := tree(s.Trees[v])
		if err != nil {
			return err
		}
		if _, err := both.Write(binary.BigEndian.AppendUint64(v[:], uint64(size))); err != nil {
			return err
		}
		if err := write(both); err != nil {
			return err
		}
	}
	_, err = w.Write(sum.Sum(nil))
	return err
}

// checkVolumes checks that each volume is stored under its own id and has an in-sync set, and that exactly the shares
// have a file tree.
func (s *State) checkVolumes() error {
	for id, v := range s.Volumes {
		if v.ID != id || len(v.InSync) == 0 {
			return fmt.Errorf("%w: volume %s", ErrSnapshot, id)
		}
		if _, has := s.Trees[id]; has != v.Share {
			return fmt.Errorf("%w: share %s has no file tree", ErrSnapshot, id)
		}
	}
	for id, t := range s.Trash {
		if t.Volume.ID != id || len(t.Volume.InSync) == 0 {
			return fmt.Errorf("%w: volume %s in the trash", ErrSnapshot, id)
		}
		if _, has := s.Trees[id]; has != t.Volume.Share {
			return fmt.Errorf("%w: share %s, in the trash, has no file tree", ErrSnapshot, id)
		}
	}
	return nil
}

// Empty returns the state before the first command.
func Empty() *State {
	return &State{Nodes: map[ids.Node]Node{}, Volumes: map[ids.Volume]Volume{}, Exports: map[ids.Volume]Export{}}
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

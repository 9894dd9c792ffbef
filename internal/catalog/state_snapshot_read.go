package catalog

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// SnapshotVersionSize is how many bytes of a Raft snapshot SnapshotVersion needs.
const SnapshotVersionSize = len(snapshotMagic)

// SnapshotVersion returns the catalog version that a Raft snapshot needs, or 0 if b does not begin like one.
func SnapshotVersion(b []byte) int {
	if v, ok := bytes.CutPrefix(b, []byte(magicPrefix)); ok && len(v) > 0 {
		return int(v[0])
	}
	return 0
}

// ReadSnapshot reads a state from a Raft snapshot. The leaves of the file trees go to w as they arrive, as in
// filetree.Read. It returns ErrSnapshot, ErrNewer, or an error of r or w.
func ReadSnapshot(r io.Reader, w *filetree.Writer) (*State, error) {
	return readState(r, magicPrefix, func(r io.Reader, size int64) (*filetree.Tree, error) {
		return filetree.Read(r, size, w)
	})
}

// DecodeSnapshot reads a state from a Raft snapshot, and keeps all its file trees in memory. Its error is ErrSnapshot
// or ErrNewer.
func DecodeSnapshot(b []byte) (*State, error) {
	return decodeState(b, magicPrefix, func(r io.Reader, size int64) (*filetree.Tree, error) {
		return filetree.Read(r, size, nil)
	})
}

// VerifySnapshot checks all that DecodeSnapshot checks, but returns the state without its file trees.
func VerifySnapshot(b []byte) (*State, error) {
	s, err := decodeState(b, magicPrefix, func(r io.Reader, size int64) (*filetree.Tree, error) {
		return nil, filetree.Verify(r, size)
	})
	if err == nil {
		s.Trees = nil
	}
	return s, err
}

// treeDecoder reads one file tree, which takes the next size bytes of r.
type treeDecoder func(r io.Reader, size int64) (*filetree.Tree, error)

var (
	errSnapshotSum = fmt.Errorf("%w: the checksum differs", ErrSnapshot)
	errSnapshotEnd = fmt.Errorf("%w: it ends too early, or a length in it is wrong", ErrSnapshot)
)

// decodeState is readState for bytes that are all at hand, so that the checksum can be checked first.
func decodeState(b []byte, prefix string, decode treeDecoder) (*State, error) {
	if len(b) < snapshotHead+crc32.Size || len(b) > MaxSnapshot {
		return nil, fmt.Errorf("%w: %d bytes", ErrSnapshot, len(b))
	}
	if err := checkSnapshotHeader(b, prefix); err != nil {
		return nil, err
	}
	if end := len(b) - crc32.Size; crc32.Checksum(b[:end], castagnoli()) != binary.BigEndian.Uint32(b[end:]) {
		return nil, errSnapshotSum
	}
	return readState(bytes.NewReader(b), prefix, decode)
}

// readState reads a state that State.write has written.
func readState(from io.Reader, prefix string, decode treeDecoder) (*State, error) {
	in, sum := bufio.NewReader(io.LimitReader(from, MaxSnapshot)), crc32.New(castagnoli())
	r := io.TeeReader(in, sum)
	head, err := readBytes(r, snapshotHead)
	if err == nil {
		err = checkSnapshotHeader(head, prefix)
	}
	if err != nil {
		return nil, err
	}
	body, err := readBytes(r, int64(binary.BigEndian.Uint64(head[8:])))
	if err != nil {
		return nil, err
	}
	trees := map[ids.Volume]*filetree.Tree{}
	for {
		switch next, err := in.Peek(treeHead); {
		case err == nil:
			if err := readTree(r, trees, decode); err != nil {
				return nil, err
			}
		case !errors.Is(err, io.EOF):
			return nil, err
		case len(next) != crc32.Size:
			return nil, errSnapshotEnd
		case binary.BigEndian.Uint32(next) != sum.Sum32():
			return nil, errSnapshotSum
		default:
			return stateOf(body, trees)
		}
	}
}

// readBytes reads n bytes. A wrong n allocates no more than r has.
func readBytes(r io.Reader, n int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, n))
	if err == nil && int64(len(b)) != n {
		err = errSnapshotEnd
	}
	return b, err
}

// readTree reads the next file tree, and adds it to trees.
func readTree(r io.Reader, trees map[ids.Volume]*filetree.Tree, decode treeDecoder) error {
	head, err := readBytes(r, treeHead)
	if err != nil {
		return err
	}
	v, size := ids.Volume(head[:16]), binary.BigEndian.Uint64(head[16:])
	if _, twice := trees[v]; twice {
		return fmt.Errorf("%w: it has two file trees of %s", ErrSnapshot, v)
	}
	if size > MaxSnapshot {
		return errSnapshotEnd
	}
	if trees[v], err = decode(r, int64(size)); errors.Is(err, filetree.ErrSnapshot) {
		return fmt.Errorf("%w: volume %s: %w", ErrSnapshot, v, err)
	}
	return err
}

// stateOf puts a state together from its JSON and its file trees.
func stateOf(body []byte, trees map[ids.Volume]*filetree.Tree) (*State, error) {
	var s State
	if err := json.Unmarshal(body, &s); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	for v := range trees {
		if !s.Volumes[v].Share && !s.Trash[v].Volume.Share {
			return nil, fmt.Errorf("%w: the file tree of %s, which is no share", ErrSnapshot, v)
		}
		s.Trees = trees
	}
	if err := s.checkVolumes(); err != nil {
		return nil, err
	}
	return &s, nil
}

package filetree

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"
)

// A snapshot in this file is the serialization of a whole tree, and not a snapshot of a volume. It begins with
// "PMSTREE" and the version 3 (8 bytes), followed by varints (op_codec.go). It ends with the CRC-32C of everything
// before (4 bytes, big endian): FORMATS.md. Version 1 has no locks, and version 2 has locks without NSM state numbers.
// Only a tree with uncertain files has version 4, so that earlier releases can read all others.
const (
	snapshotMagic    = "PMSTREE"
	snapshotVersion  = 3
	uncertainVersion = 4
	snapshotHead     = len(snapshotMagic) + 1
)

// saver writes the serialization of a tree, and computes its CRC. The bufio.Writer remembers the first error.
type saver struct {
	w   *bufio.Writer
	sum hash.Hash32
	b   []byte
}

func (s *saver) put(b []byte) {
	s.sum.Write(b)
	s.w.Write(b) // Flush returns the error.
}

func (s *saver) uints(all ...uint64) {
	s.b = s.b[:0]
	for _, n := range all {
		s.b = putUint(s.b, n)
	}
	s.put(s.b)
}

// put writes the number of items of a map, and then the items.
func put[K ordered[K], V any](s *saver, m *bmap[K, V], f *itemCodec[K, V]) {
	s.uints(uint64(m.n))
	for k, v := range mapAll(m) {
		s.b = f.putVal(f.putKey(s.b[:0], k), v)
		s.put(s.b)
	}
}

// putReplies writes the recorded replies in the order of their numbers. It sorts them, because looking up each one
// would leave all their leaves in memory.
func (t *Tree) putReplies(s *saver) {
	all := make([]pair[Key, recorded], 0, min(t.replies.n, MaxReplies))
	for k, r := range mapAll(&t.replies) {
		all = append(all, pair[Key, recorded]{k, r})
	}
	slices.SortFunc(all, func(a, b pair[Key, recorded]) int { return cmp.Compare(a.val.seq, b.val.seq) })
	s.uints(uint64(len(all)))
	for i := range all {
		r := &all[i]
		s.put(r.key[:])
		s.uints(r.val.seq, uint64(r.val.Status), r.val.Ino)
	}
}

// Save serializes the whole tree to w, in the format that Read reads. Leaves that are only on disk stay there.
func (t *Tree) Save(w io.Writer) error {
	s := &saver{w: bufio.NewWriterSize(w, 64<<10), sum: crc32.New(castagnoli())}
	version := byte(snapshotVersion)
	if t.uncertain.n > 0 {
		version = uncertainVersion
	}
	s.put(append([]byte(snapshotMagic), version))
	s.uints(uint64(t.size), uint64(t.gen), t.next, uint64(t.clock), uint64(t.ceil), t.seq)
	put(s, &t.inodes, inodeForm())
	put(s, &t.texts, textForm())
	put(s, &t.entries, entryForm())
	put(s, &t.extents, extentForm())
	put(s, &t.orphans, setForm())
	put(s, &t.marks, setForm())
	t.putReplies(s)
	for _, sp := range []*spaceSet{&t.free, &t.ahead, &t.freed} {
		put(s, &sp.m, spaceForm())
	}
	put(s, &t.locks, lockForm())
	if version == uncertainVersion {
		put(s, &t.uncertain, setForm())
	}
	s.w.Write(binary.BigEndian.AppendUint32(nil, s.sum.Sum32()))
	if err := s.w.Flush(); err != nil {
		return fmt.Errorf("writing a file tree: %w", err)
	}
	return nil
}

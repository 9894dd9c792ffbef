package filetree

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// NoFile is the inode number with which HashItems reports the counters and the space of a tree.
const NoFile = 0

// HashItems calls visit with a hash of each item of the tree, and with the inode number of the file that the item
// describes. Equal trees give equal hashes, whatever the shape of their B+ trees. It leaves out the locks and the
// recorded replies, which pass. Leaves that are only on disk stay there. It stops at the first error of visit.
func (t *Tree) HashItems(visit func(ino, hash uint64) error) error {
	h := &itemHasher{visit: visit}
	h.add(NoFile, putUints(h.begin(), uint64(t.size), uint64(t.gen), t.next, uint64(t.clock), uint64(t.ceil)))

	hashMap(h, &t.inodes, inodeForm(), fileOfKey)
	hashMap(h, &t.texts, textForm(), fileOfKey)
	hashMap(h, &t.entries, entryForm(), func(_ entryKey, d dirent) uint64 { return d.ino })
	hashMap(h, &t.extents, extentForm(), func(k extentKey, _ extent) uint64 { return k.ino })
	hashMap(h, &t.orphans, setForm(), fileOfKey)
	hashMap(h, &t.marks, setForm(), fileOfKey)

	for _, space := range []*spaceSet{&t.free, &t.ahead, &t.freed} {
		hashMap(h, &space.m, spaceForm(), func(number, int64) uint64 { return NoFile })
	}
	hashMap(h, &t.uncertain, setForm(), fileOfKey)

	return h.err
}

// itemHasher passes the hashes of items to a visitor, until that fails.
type itemHasher struct {
	visit func(ino, hash uint64) error
	table byte // precedes each item, so that equal items of two maps have different hashes
	buf   []byte
	err   error
}

func (h *itemHasher) begin() []byte { return append(h.buf[:0], h.table) }

func (h *itemHasher) add(ino uint64, item []byte) {
	sum := sha256.Sum256(item)
	h.buf = item
	h.err = h.visit(ino, binary.BigEndian.Uint64(sum[:]))
}

func hashMap[K ordered[K], V any](h *itemHasher, m *bmap[K, V], form *itemCodec[K, V], fileOf func(K, V) uint64) {
	h.table++

	for k, v := range mapAll(m) {
		if h.err != nil {
			return
		}

		h.add(fileOf(k, v), form.putVal(form.putKey(h.begin(), k), v))
	}
}

func fileOfKey[V any](ino number, _ V) uint64 { return uint64(ino) }

// Paths returns one path of each of these files that exists. An orphan has no path, so it gets a description. Paths
// scans all directory entries.
func (t *Tree) Paths(inodes []uint64) map[uint64]string {
	paths, unnamed := map[uint64]string{}, map[uint64]bool{}

	for _, ino := range inodes {
		if ino == Root {
			paths[ino] = "/"
		} else if _, exists := t.Inode(ino); exists {
			paths[ino], unnamed[ino] = fmt.Sprintf("(deleted file %d)", ino), true
		}
	}

	dirs := map[uint64]string{Root: ""}
	for k, d := range mapAll(&t.entries) {
		if len(unnamed) == 0 {
			break
		}

		if unnamed[d.ino] {
			paths[d.ino] = t.path(dirs, k.dir) + "/" + d.name
			delete(unnamed, d.ino)
		}
	}

	return paths
}

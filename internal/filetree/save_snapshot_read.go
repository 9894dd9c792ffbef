package filetree

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/rangelock"
)

var (
	errOrder      = fmt.Errorf("%w: its keys are not in ascending order", ErrSnapshot)
	errIncomplete = fmt.Errorf("%w: %w", ErrSnapshot, errShort)
)

// Load reads a snapshot that Save has written, and keeps the whole tree in memory. The error is ErrSnapshot.
func Load(b []byte) (*Tree, error) { return Read(bytes.NewReader(b), int64(len(b)), nil) }

// Verify returns the error that Read would return, and keeps nothing of the tree.
func Verify(r io.Reader, size int64) error {
	_, err := Read(r, size, &Writer{w: io.Discard, quick: true})
	return err
}

// Read reads a snapshot of size bytes that Save has written. If w is not nil, the leaves go there as they arrive, and
// not into memory. The tree can then be used as soon as w's file has them, and SaveTo adds only its branches.
//
// Read returns ErrSnapshot, or an error of r or w. It checks the checksum, but does not call Check, which would take
// several times as long.
func Read(r io.Reader, size int64, w *Writer) (*Tree, error) {
	sum := crc32.New(castagnoli())
	from := &scanSource{r: io.TeeReader(io.LimitReader(r, size-crc32.Size), sum), buf: make([]byte, scanBuffer)}
	in := &treeReader{more: from, tree: &Tree{by: new(edit)}, to: w}
	in.readTree()
	in.tree.by = nil
	if in.need(1); len(in.b) > 0 {
		in.fail()
	}
	if in.err != nil {
		in.failed = cmp.Or(in.failed, errIncomplete)
	}
	if err := cmp.Or(from.err, in.failed); err != nil {
		return nil, err
	}
	var want [crc32.Size]byte
	t := in.tree
	switch _, err := io.ReadFull(r, want[:]); {
	case isEnd(err):
		return nil, errIncomplete
	case err != nil:
		return nil, err
	case sum.Sum32() != binary.BigEndian.Uint32(want[:]):
		return nil, fmt.Errorf("%w: the checksum differs", ErrSnapshot)
	case t.gen == 0 || t.next <= Root:
		return nil, fmt.Errorf("%w: its numbers contradict each other", ErrSnapshot)
	}
	return t, nil
}

// treeReader decodes the snapshot of a tree.
type treeReader struct {
	scanner
	tree   *Tree
	to     *Writer
	failed error // why it has stopped, if the scanner's error does not tell that
}

// stop ends the reading if err is not nil.
func (in *treeReader) stop(err error) {
	if err != nil && in.err == nil {
		in.failed = err
		in.fail()
	}
}

func (in *treeReader) readTree() {
	head := in.bytes(snapshotHead)
	version := head[len(snapshotMagic)]
	if string(head[:len(snapshotMagic)]) != snapshotMagic || version == 0 || version > uncertainVersion {
		in.stop(fmt.Errorf("%w: it does not begin like one, or has another version", ErrSnapshot))
	}
	t := in.tree
	t.size, t.gen, t.next = in.pos(), uint32(in.uint(math.MaxUint32)), in.uint(math.MaxInt64)
	t.clock, t.ceil, t.seq = in.pos(), in.pos(), in.uint(math.MaxInt64)
	readMap(in, &t.inodes, inodeForm(), func(n Inode) {
		t.meta += metaInode
		t.charge(n.UID, n.charged())
	})
	readMap(in, &t.texts, textForm(), func(text string) { t.meta += int64(len(text)) + 8 })
	readMap(in, &t.entries, entryForm(), func(d dirent) { t.meta += metaEntry + int64(len(d.name)) })
	readMap(in, &t.extents, extentForm(), func(extent) { t.meta += metaExtent })
	for _, set := range []*bmap[number, struct{}]{&t.orphans, &t.marks} {
		readMap(in, set, setForm(), func(struct{}) { t.meta += 8 })
	}
	in.readReplies()
	for _, set := range []*spaceSet{&t.free, &t.ahead, &t.freed} {
		readMap(in, &set.m, spaceForm(), func(n int64) { set.sum += n })
	}
	if version > 1 {
		form := lockForm()
		readItems(in, &t.locks, form, func() (number, *rangelock.Table) {
			ino, locks := form.key(&in.scanner), in.locks(version > 2)
			t.meta += metaLocks(locks)
			return ino, locks
		})
	}
	if version == uncertainVersion {
		readMap(in, &t.uncertain, setForm(), func(struct{}) { t.meta += 8 })
	}
}

// readReplies reads the recorded replies. They come in the order of their numbers, and are also stored by their keys.
func (in *treeReader) readReplies() {
	var all []pair[Key, recorded]
	readItems(in, &in.tree.order, orderForm(), func() (number, Key) {
		k, seq := in.keyBytes(), in.uint(math.MaxInt64)
		reply := Reply{Status(in.uint(math.MaxUint32)), in.uint(math.MaxInt64)}
		all = append(all, pair[Key, recorded]{k, recorded{reply, seq}})
		in.tree.meta += metaReply
		return number(seq), k
	})
	slices.SortFunc(all, func(a, b pair[Key, recorded]) int { return a.key.compare(b.key) })
	b := mapBuilder[Key, recorded]{form: replyForm(), to: in.to}
	for i := 0; i < len(all) && in.err == nil; i++ {
		in.stop(b.add(all[i].key, all[i].val))
	}
	if in.err == nil {
		in.stop(b.finish(&in.tree.replies))
	}
}

// readMap reads a list whose items have the same form as in leaves. It calls count with each value.
func readMap[K ordered[K], V any](in *treeReader, m *bmap[K, V], f *itemCodec[K, V], count func(V)) {
	readItems(in, m, f, func() (K, V) {
		k, v := f.key(&in.scanner), f.val(&in.scanner)
		count(v)
		return k, v
	})
}

// readItems reads the length of a list, and builds m from that many results of next.
func readItems[K ordered[K], V any](in *treeReader, m *bmap[K, V], f *itemCodec[K, V], next func() (K, V)) {
	b := mapBuilder[K, V]{form: f, to: in.to}
	for n := in.uint(math.MaxInt32); n > 0 && in.err == nil; n-- {
		if k, v := next(); in.err == nil {
			in.stop(b.add(k, v))
		}
	}
	if in.err == nil {
		in.stop(b.finish(m))
	}
}

package filetree

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

// Writer saves trees to a File. It writes only the B+ tree nodes that are not in the file yet. The result is valid only
// after the caller has made it durable and called Done.
type Writer struct {
	w     io.Writer
	in    *File
	off   int64        // offset of the next byte
	b     []byte       // the node that is being written
	small bytes.Buffer // the compressed form of b
	flate *flate.Writer
	moved []interface{ settle() } // new places of the nodes, for Done
	spots imageLocations          // not nil if the writer belongs to an Image, which has the places instead
	quick bool                    // save time, not space
}

// deflate compresses the leaf in b, if that makes it smaller.
func (w *Writer) deflate() error {
	const least = 128 // bytes
	if len(w.b) < least {
		return nil
	}
	w.small.Reset()
	if w.flate == nil {
		var err error
		if w.flate, err = flate.NewWriter(&w.small, flate.BestSpeed); err != nil {
			return err
		}
	} else {
		w.flate.Reset(&w.small)
	}
	_, err := w.flate.Write(w.b[savedHead:])
	if err = errors.Join(err, w.flate.Close()); err != nil {
		return err
	}
	if w.small.Len() < len(w.b)-savedHead {
		w.b = append(append(w.b[:4], savedSmall), w.small.Bytes()...)
	}
	return nil
}

// NewWriter returns a Writer that appends to a file from the offset off.
func NewWriter(w io.Writer, in *File, off int64) *Writer { return &Writer{w: w, in: in, off: off} }

// Off returns the offset of the next byte.
func (w *Writer) Off() int64 { return w.off }

// Write appends raw bytes to the file, such as the caller's own records between the B+ tree nodes.
func (w *Writer) Write(b []byte) (int, error) {
	n, err := w.w.Write(b)
	w.off += int64(n)
	return n, err
}

// Done stores the new file locations in the pages that the Writer has saved. From then on the leaves among them are
// clean, and can be evicted from memory.
func (w *Writer) Done() {
	for _, m := range w.moved {
		m.settle()
	}
	w.moved = nil
}

// relocation is the file location at which a page was just saved. Writer.Done stores it in the page.
type relocation[K ordered[K], V any] struct {
	p  *page[K, V]
	at *nodeLocation[K, V]
}

func (m relocation[K, V]) settle() {
	was := m.p.at.Swap(m.at)
	if n := m.p.inner.Load(); n != nil && n.leaf() && was == nil {
		m.at.in.Loaded.Add(n.weight())
	}
}

// copies tells whether a leaf that is in memory should still be saved by copying its bytes from the file that already
// has it. Image.Add does so, because copying is much faster than compressing the leaf again. Image.Finish does not,
// because it must not wait for a slow disk.
func (w *Writer) copies(onDisk bool) bool { return onDisk && w.spots != nil && !w.quick }

// saved returns the place of a page in the writer's file, or nil if the page is not there.
func (p *page[K, V]) saved(w *Writer, f *itemCodec[K, V]) *nodeLocation[K, V] {
	if w.spots != nil {
		return imageLocationOf(w, p, f)
	}
	if at := p.at.Load(); at != nil && at.in == w.in {
		return at
	}
	return nil
}

// save returns the place of a page in the writer's file. If the page is not there, it writes the page, and before
// that everything below it.
func (p *page[K, V]) save(w *Writer, f *itemCodec[K, V]) (*nodeLocation[K, V], error) {
	if at := p.saved(w, f); at != nil {
		return at, nil
	}
	at := &nodeLocation[K, V]{in: w.in, form: f}
	n := p.inner.Load()
	if n == nil && p.at.Load().up > 0 {
		n = p.node() // A branch cannot be copied: its offsets refer to the other file.
	}
	switch {
	case n == nil, n.leaf() && w.copies(p.at.Load() != nil): // The leaf is on disk, in another file.
		b, err := p.at.Load().read()
		if err != nil {
			return nil, err
		}
		w.b = append(append(w.b[:0], 0, 0, 0, 0), b...)
	case n.leaf():
		if err := encodeLeaf(w, n.items, f); err != nil {
			return nil, err
		}
	default:
		kids := make([]*nodeLocation[K, V], len(n.kids))
		for i, k := range n.kids {
			var err error
			if kids[i], err = k.save(w, f); err != nil {
				return nil, err
			}
			at.live += kids[i].live
			at.up = kids[i].up + 1
		}
		w.b = putUint(append(w.b[:0], 0, 0, 0, 0, savedBranch), uint64(len(kids)))
		for i, k := range kids {
			w.b = putUints(f.putKey(w.b, n.keys[i]), uint64(k.off), uint64(k.size), uint64(k.live))
		}
	}
	if err := at.write(w); err != nil {
		return nil, err
	}
	if w.spots != nil {
		return at, w.spots.put(p.number(), at.off, at.size, at.live)
	}
	w.moved = append(w.moved, relocation[K, V]{p, at})
	return at, nil
}

// encodeLeaf puts a leaf into w.b.
func encodeLeaf[K ordered[K], V any](w *Writer, items []pair[K, V], f *itemCodec[K, V]) error {
	w.b = putUint(append(w.b[:0], 0, 0, 0, 0, savedLeaf), uint64(len(items)))
	for _, i := range items {
		w.b = f.putVal(f.putKey(w.b, i.key), i.val)
	}
	if w.quick {
		return nil
	}
	return w.deflate()
}

// write appends the node in w.b to the file, with its CRC, and records its place in at.
func (at *nodeLocation[K, V]) write(w *Writer) error {
	binary.BigEndian.PutUint32(w.b, crc32.Checksum(w.b[4:], castagnoli()))
	at.off, at.size = w.off, uint32(len(w.b))
	at.live += int64(at.size)
	_, err := w.Write(w.b)
	return err
}

// putMap saves a map and appends its description to b: the number of items and, if that is not 0, the number of
// levels above the leaves, and the offset, the size and the live bytes of the root.
func putMap[K ordered[K], V any](b []byte, w *Writer, live *int64, m *bmap[K, V], f *itemCodec[K, V]) ([]byte, error) {
	if m.root == nil {
		return putUint(b, 0), nil
	}
	at, err := rootOf(m).save(w, f)
	if err != nil {
		return nil, err
	}
	*live += at.live
	return putUints(b, uint64(m.n), uint64(at.up), uint64(at.off), uint64(at.size), uint64(at.live)), nil
}

// maxDepth is the maximum number of levels that is accepted for a saved B+ tree. No real tree is that deep: it would
// have more nodes than any file has bytes.
const maxDepth = 16

// openMap reads a map that putMap has written. The error comes from the scanner or from the file.
func openMap[K ordered[K], V any](s *scanner, in *File, check bool, m *bmap[K, V], f *itemCodec[K, V]) error {
	m.n = int(s.uint(math.MaxInt32))
	if m.n == 0 || s.err != nil {
		return s.err
	}
	at := &nodeLocation[K, V]{in: in, form: f, up: uint8(s.uint(maxDepth)), off: s.pos(),
		size: uint32(s.uint(maxSaved)),
		live: s.pos()}
	if s.err != nil {
		return s.err
	}
	if at.up == 0 && at.live != int64(at.size) || in.image != nil && at.off > in.image.size-int64(at.size) {
		return fmt.Errorf("%w: the root at offset %d has a wrong size", errNode, at.off)
	}
	m.root = at.page()
	if in.image != nil {
		return nil // Its branches are loaded when they are used, too.
	}
	return rootOf(m).loadBranches(check)
}

// These are the first byte of the result of SaveTo. Only a tree with uncertain files has the second version.
const (
	savedVersion          = 1
	savedUncertainVersion = 2
)

// SaveTo saves the parts of the tree that are not in the writer's file. It returns the description that OpenTree
// needs, and how many bytes of the file the tree uses.
func (t *Tree) SaveTo(w *Writer) (head []byte, live int64, err error) {
	b := putUints([]byte{savedVersion}, uint64(t.size), uint64(t.gen), t.next, uint64(t.clock), uint64(t.ceil), t.seq,
		uint64(t.meta), uint64(t.free.sum), uint64(t.ahead.sum), uint64(t.freed.sum))
	for _, put := range []func(b []byte) ([]byte, error){
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.inodes, inodeForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.texts, textForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.entries, entryForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.extents, extentForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.orphans, setForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.marks, setForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.locks, lockForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.replies, replyForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.order, orderForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.free.m, spaceForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.ahead.m, spaceForm()) },
		func(b []byte) ([]byte, error) { return putMap(b, w, &live, &t.freed.m, spaceForm()) },
	} {
		if b, err = put(b); err != nil {
			return nil, 0, fmt.Errorf("writing a file tree: %w", err)
		}
	}
	if t.uncertain.n > 0 {
		b[0] = savedUncertainVersion
		if b, err = putMap(b, w, &live, &t.uncertain, setForm()); err != nil {
			return nil, 0, fmt.Errorf("writing a file tree: %w", err)
		}
	}
	return b, live, nil
}

// OpenTree returns a tree that SaveTo has saved. Its leaves stay on disk until they are used. If the parameter check is
// true, all leaves are read once to verify their CRCs. It returns ErrSnapshot for corrupt data, and errors of the file.
func OpenTree(in *File, head []byte, check bool) (*Tree, error) {
	if len(head) == 0 || head[0] != savedVersion && head[0] != savedUncertainVersion {
		return nil, fmt.Errorf("%w: the tree was saved by a version that this program does not know", ErrSnapshot)
	}
	s := &scanner{b: head[1:]}
	t := &Tree{size: s.pos(), gen: uint32(s.uint(math.MaxUint32)), next: s.uint(math.MaxInt64), clock: s.pos(),
		ceil: s.pos(), seq: s.uint(math.MaxInt64), meta: s.pos()}
	t.free.sum, t.ahead.sum, t.freed.sum = s.pos(), s.pos(), s.pos()
	for _, open := range []func() error{
		func() error { return t.openInodes(s, in, check) },
		func() error { return openMap(s, in, check, &t.texts, textForm()) },
		func() error { return openMap(s, in, check, &t.entries, entryForm()) },
		func() error { return openMap(s, in, check, &t.extents, extentForm()) },
		func() error { return openMap(s, in, check, &t.orphans, setForm()) },
		func() error { return openMap(s, in, check, &t.marks, setForm()) },
		func() error { return openMap(s, in, check, &t.locks, lockForm()) },
		func() error { return openMap(s, in, check, &t.replies, replyForm()) },
		func() error { return openMap(s, in, check, &t.order, orderForm()) },
		func() error { return openMap(s, in, check, &t.free.m, spaceForm()) },
		func() error { return openMap(s, in, check, &t.ahead.m, spaceForm()) },
		func() error { return openMap(s, in, check, &t.freed.m, spaceForm()) },
	} {
		if err := open(); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
		}
	}
	if head[0] == savedUncertainVersion {
		if err := openMap(s, in, check, &t.uncertain, setForm()); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
		}
	}
	if len(s.b) != 0 || t.gen == 0 || t.next <= Root || t.order.n != t.replies.n {
		return nil, fmt.Errorf("%w: its numbers contradict each other", ErrSnapshot)
	}
	return t, nil
}

// openInodes opens the table of inodes. A check reads all its leaves, and so also gives the sums by user.
func (t *Tree) openInodes(s *scanner, in *File, check bool) error {
	err := openMap(s, in, false, &t.inodes, inodeForm())
	if err != nil || !check || t.inodes.root == nil {
		return err
	}

	t.by = new(edit)
	defer func() { t.by = nil }()

	return t.chargeSaved(rootOf(&t.inodes))
}

// Evict evicts clean leaves (those that are also on disk) from memory, and returns about how many bytes the remaining
// ones take. If the parameter excess is nil, it evicts the leaves that were not used since the last such call.
// Otherwise it evicts any clean leaves, until it has freed excess bytes.
func (t *Tree) Evict(excess *int64) (kept int64) {
	return mapEvict(&t.inodes, excess) + mapEvict(&t.texts, excess) + mapEvict(&t.entries, excess) +
		mapEvict(&t.extents, excess) + mapEvict(&t.orphans, excess) + mapEvict(&t.marks, excess) +
		mapEvict(&t.locks, excess) + mapEvict(&t.replies, excess) + mapEvict(&t.order, excess) +
		mapEvict(&t.free.m, excess) + mapEvict(&t.ahead.m, excess) + mapEvict(&t.freed.m, excess) +
		mapEvict(&t.uncertain, excess)
}

func mapEvict[K ordered[K], V any](m *bmap[K, V], excess *int64) int64 {
	if m.root == nil {
		return 0
	}
	return rootOf(m).evict(excess)
}

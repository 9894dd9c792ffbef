package filetree

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"sync/atomic"
	"unsafe"
)

// File is a file in which B+ tree nodes are saved (docs/dev/FORMATS.md). A saved node is never moved or overwritten.
// The file must remain readable as long as a tree is used that has nodes in it.
type File struct {
	io.ReaderAt
	// Loaded estimates the bytes of memory in clean leaves: those that are also on disk, so that Tree.Evict can free
	// them. Loading or saving a leaf increases it. All Files on one machine share the counter.
	Loaded *atomic.Int64

	image   *image    // not nil if the file is an image (save_image.go)
	readers sync.Pool // of inflater
}

// inflater is the interface of the readers of compress/flate. Reusing them saves 40 KB for each leaf.
type inflater interface {
	io.Reader
	flate.Resetter
}

// inflate decompresses b.
func (f *File) inflate(b []byte) ([]byte, error) {
	r, ok := f.readers.Get().(inflater)
	if !ok {
		r = flate.NewReader(nil).(inflater)
	}
	defer f.readers.Put(r)
	if err := r.Reset(bytes.NewReader(b), nil); err != nil {
		return nil, err
	}
	out, err := io.ReadAll(io.LimitReader(r, maxSaved))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNode, err)
	}
	return out, nil
}

// page is the handle of a B+ tree node, which may be in memory, on disk, or both. All versions of a map that contain
// the node share the page.
type page[K ordered[K], V any] struct {
	// inner is nil if the node is only on disk.
	inner atomic.Pointer[bnode[K, V]]
	at    atomic.Pointer[nodeLocation[K, V]] // where the node is saved; nil if it is not
	used  atomic.Bool                        // the node was used since the last call of evict
	num   atomic.Uint64                      // identifies the page in images (Image); 0 until it is saved in one
}

// pages is the counter from which page.number assigns unique numbers.
var pages atomic.Uint64

// number returns an id of the page that is unique within this process. The first call assigns it.
func (p *page[K, V]) number() uint64 {
	if n := p.num.Load(); n != 0 {
		return n
	}
	p.num.CompareAndSwap(0, pages.Add(1))
	return p.num.Load()
}

// levels returns the number of levels below the node: 0 for a leaf.
func (p *page[K, V]) levels() uint8 {
	n := p.inner.Load()
	switch {
	case n == nil:
		return p.at.Load().up
	case n.leaf():
		return 0
	}
	return 1 + n.kids[0].levels()
}

// nodeLocation says in which file, and where in it, a B+ tree node is saved.
type nodeLocation[K ordered[K], V any] struct {
	in   *File
	form *itemCodec[K, V]
	off  int64
	size uint32
	up   uint8 // the number of levels below the node: 0 for a leaf
	live int64 // bytes that the node and everything below it take in the file
}

func newPage[K ordered[K], V any](n *bnode[K, V]) *page[K, V] {
	p := &page[K, V]{}
	p.inner.Store(n)
	return p
}

// onDisk returns the edit of all nodes that were read from disk. No change of a tree uses this edit, so those nodes are
// always copied, and never changed in place.
func onDisk() *edit { return &diskEdit }

var diskEdit edit

// node returns the page's B+ tree node. If the node has to be read from disk, it is then cached in the page.
func (p *page[K, V]) node() *bnode[K, V] {
	n := p.inner.Load()
	if n == nil {
		n = p.peek()
		at := p.at.Load()
		if n.size() > 0 && p.inner.CompareAndSwap(nil, n) {
			at.in.Loaded.Add(n.weight())
		}
	}
	if !p.used.Load() {
		p.used.Store(true)
	}
	return n
}

// peek returns the page's B+ tree node. If the node has to be read from disk, it is not cached.
//
// A read error in the catalog's own file makes peek panic. Without the node no query can be answered and no command
// applied, and skipping it would make this copy of the catalog diverge from the others. After a read error in an image,
// peek returns an empty leaf, and Tree.Err returns the error.
func (p *page[K, V]) peek() *bnode[K, V] {
	if n := p.inner.Load(); n != nil {
		return n
	}
	at := p.at.Load()
	n, err := at.load()
	switch {
	case err == nil:
		return n
	case at.in.image != nil:
		at.in.image.fail(err)
		return &bnode[K, V]{by: onDisk()}
	}
	panic(fmt.Errorf("the catalog's file trees on disk: %w", err))
}

// weight returns about how many bytes of memory a leaf takes.
func (n *bnode[K, V]) weight() int64 {
	size := len(n.items)*int(unsafe.Sizeof(pair[K, V]{})+16) + 96
	switch leaf := any(n).(type) {
	case *bnode[entryKey, dirent]:
		for i := range leaf.items {
			size += len(leaf.items[i].val.name)
		}
	case *bnode[number, string]:
		for i := range leaf.items {
			size += len(leaf.items[i].val)
		}
	}
	return int64(size)
}

// evict drops clean leaves below p from memory, and returns how many bytes the remaining clean leaves take. If the
// parameter excess is nil, it drops those that were not used since the last such call. Otherwise it drops leaves until
// it has freed *excess bytes.
func (p *page[K, V]) evict(excess *int64) (kept int64) {
	n := p.inner.Load()
	switch {
	case n == nil:
		return 0
	case !n.leaf():
		for _, k := range n.kids {
			kept += k.evict(excess)
		}
		// Branches of an image are read again when they are needed, like leaves.
		if at := p.at.Load(); kept == 0 && at != nil && at.in.image != nil && !p.used.Swap(false) {
			p.inner.Store(nil)
		}
		return kept
	case p.at.Load() == nil:
		return 0
	case excess == nil && p.used.Swap(false), excess != nil && *excess <= 0:
		return n.weight()
	case excess != nil:
		*excess -= n.weight()
	}
	p.inner.Store(nil)
	return 0
}

// A saved node begins with its CRC (4 bytes) and its kind (1 byte).
const (
	savedLeaf   = 1
	savedBranch = 2
	savedSmall  = 3 // a leaf whose content behind the kind is compressed (RFC 1951)
	savedHead   = 5
	// largest size of a node in bytes: 32 files may have 1024 locks each, whose owners have long names
	maxSaved = 1 << 29
)

// errNode is returned for a corrupt node.
var errNode = errors.New("filetree: a saved node is damaged")

// read reads a saved node, checks its CRC and its kind, and returns its bytes without the CRC.
func (at *nodeLocation[K, V]) read() ([]byte, error) {
	b := make([]byte, at.size)
	if _, err := at.in.ReadAt(b, at.off); err != nil {
		return nil, fmt.Errorf("reading %d bytes at %d: %w", at.size, at.off, err)
	}
	if len(b) < savedHead || crc32.Checksum(b[4:], castagnoli()) != binary.BigEndian.Uint32(b) {
		return nil, fmt.Errorf("%w: the checksum of the %d bytes at offset %d differs", errNode, at.size, at.off)
	}
	if b = b[4:]; (b[0] != savedBranch) != (at.up == 0) {
		return nil, fmt.Errorf("%w: kind %d at offset %d is not the one that belongs there", errNode, b[0], at.off)
	}
	return b, nil
}

// load reads and decodes a node. The children of a branch are not loaded.
func (at *nodeLocation[K, V]) load() (*bnode[K, V], error) {
	b, err := at.read()
	switch {
	case err != nil:
		return nil, err
	case at.up == 0:
		return at.leaf(b)
	}
	return at.branch(b)
}

// leaf decodes a leaf.
func (at *nodeLocation[K, V]) leaf(b []byte) (*bnode[K, V], error) {
	kind, b := b[0], b[1:]
	if kind == savedSmall {
		var err error
		if b, err = at.in.inflate(b); err != nil {
			return nil, err
		}
		kind = savedLeaf
	}
	s := &scanner{b: b}
	n := &bnode[K, V]{by: onDisk(), items: make([]pair[K, V], s.uint(fanout))}
	for i := range n.items {
		n.items[i].key = at.form.key(s)
		n.items[i].val = at.form.val(s)
		if i > 0 && n.items[i-1].key.compare(n.items[i].key) >= 0 {
			s.fail()
		}
	}
	if kind != savedLeaf || s.err != nil || len(s.b) > 0 || len(n.items) == 0 {
		return nil, fmt.Errorf("%w: there is no leaf at offset %d", errNode, at.off)
	}
	return n, nil
}

// branch decodes a branch. Its children are not loaded.
func (at *nodeLocation[K, V]) branch(b []byte) (*bnode[K, V], error) {
	s := &scanner{b: b[1:]}
	n := &bnode[K, V]{by: onDisk()}
	live := int64(at.size)
	for range s.uint(fanout) {
		key := at.form.key(s)
		kid := &nodeLocation[K, V]{in: at.in, form: at.form, off: s.pos(), size: uint32(s.uint(maxSaved)),
			live: s.pos(),
			up:   at.up - 1}
		if s.err != nil || len(n.keys) > 0 && n.keys[len(n.keys)-1].compare(key) >= 0 || kid.live < int64(kid.size) ||
			kid.off > at.off-int64(kid.size) { // Children are saved before their parent, so there cannot be a loop.
			return nil, fmt.Errorf("%w: a branch at %d", errNode, at.off)
		}
		n.keys, n.kids = append(n.keys, key), append(n.kids, kid.page())
		live += kid.live
	}
	if s.err != nil || len(s.b) > 0 || len(n.kids) == 0 || live != at.live {
		return nil, fmt.Errorf("%w: a branch at %d", errNode, at.off)
	}
	return n, nil
}

// page returns the page of a saved node, which stays on disk until it is used.
func (at *nodeLocation[K, V]) page() *page[K, V] {
	p := &page[K, V]{}
	p.at.Store(at)
	return p
}

// loadBranches loads all branches from p down. If the parameter check is true, it also reads the leaves and verifies
// their CRCs.
func (p *page[K, V]) loadBranches(check bool) error {
	at := p.at.Load()
	if at.up == 0 && !check {
		return nil
	}
	b, err := at.read()
	if err != nil || at.up == 0 {
		return err
	}
	n, err := at.branch(b)
	if err != nil {
		return err
	}
	for _, k := range n.kids {
		if err := k.loadBranches(check); err != nil {
			return err
		}
	}
	p.inner.Store(n)
	return nil
}

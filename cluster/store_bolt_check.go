package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"

	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// bbolt mmaps its file and trusts the content. If the file was truncated, or another program has overwritten a page,
// the process dies of a signal, or of a panic in one of bbolt's own goroutines. So checkBolt walks the tree of pages
// before bbolt opens the file. The layout is that of bbolt's version 2 (go.etcd.io/bbolt, internal/common). All numbers
// are little-endian. Each page begins with its id (8 bytes), flags (2), number of elements (2) and number of overflow
// pages (4).
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	boltHead    = 16 // bytes of a page's header, and of each element in a branch or a leaf
	boltBranch  = 0x01
	boltLeaf    = 0x02
	boltBucket  = 0x01    // flag of an element in a leaf: its value is a bucket
	boltDepth   = 64      // more levels, or more buckets within buckets, mean that the references form a loop
	boltMaxPage = 1 << 30 // the largest size of one page with its overflow pages, in bytes
)

type boltMeta struct {
	pageSize   int64
	root, high uint64 // the page of the root bucket, and the first page that was never used
	txid       uint64
}

// checkBolt returns an error that describes the corruption if the file would make bbolt crash. It returns nil for a
// sound file, and for one that bbolt itself refuses with an error. It changes nothing. It does not check a file that
// another process has open, because bbolt reports that.
func checkBolt(path string) error {
	file, err := ownfile.Open(path)
	if err != nil {
		return nil // bbolt reports this error when it opens the file
	}
	f, err := exclusive.LockShared(file)
	if err != nil {
		file.Close()
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return nil
	}
	m, ok := newestMeta(f)
	if !ok {
		return nil // bbolt refuses it
	}
	if m.pageSize < 512 || m.pageSize > 1<<16 || m.high > uint64(info.Size()/m.pageSize) {
		return fmt.Errorf("its end is missing: it has %d bytes, and needs %d pages of %d bytes", info.Size(), m.high,
			m.pageSize)
	}
	w := boltWalk{r: f, meta: m, seen: make(map[uint64]bool)}
	_, err = w.checkPage(m.root, 0, nil, nil)
	return err
}

// newestMeta finds the meta page that bbolt will use: the valid one with the highest transaction id.
func newestMeta(r io.ReaderAt) (best boltMeta, ok bool) {
	offsets := []int64{0}
	if m, good := readMeta(r, 0); good {
		offsets = append(offsets, m.pageSize)
	} else {
		for i := range 7 {
			offsets = append(offsets, 1024<<i)
		}
	}
	for _, o := range offsets {
		if m, good := readMeta(r, o); good && (!ok || m.txid > best.txid) {
			best, ok = m, true
		}
	}
	return best, ok
}

func readMeta(r io.ReaderAt, off int64) (m boltMeta, ok bool) {
	var b [boltHead + 64]byte
	if _, err := r.ReadAt(b[:], off); err != nil {
		return m, false
	}
	d, le := b[boltHead:], binary.LittleEndian
	sum := fnv.New64a()
	sum.Write(d[:56])
	if le.Uint32(d) != boltMagic || le.Uint32(d[4:]) != boltVersion || le.Uint64(d[56:]) != sum.Sum64() {
		return m, false
	}
	return boltMeta{pageSize: int64(le.Uint32(d[8:])), root: le.Uint64(d[16:]), high: le.Uint64(d[40:]),
		txid: le.Uint64(d[48:])}, true
}

var errBolt = errors.New("a page of it is corrupt")

type boltWalk struct {
	r    io.ReaderAt
	meta boltMeta
	seen map[uint64]bool
}

// checkPage checks the page with this id and all pages below it. The parameter min is the inclusive lower bound of
// their keys, and max is the exclusive upper bound; nil means unbounded. It returns the last key.
func (w *boltWalk) checkPage(id uint64, depth int, min, max []byte) (last []byte, err error) {
	var head [boltHead]byte
	if id < 2 || id >= w.meta.high || w.seen[id] || depth > boltDepth {
		return nil, fmt.Errorf("%w: another page refers to page %d, which cannot be", errBolt, id)
	}
	w.seen[id] = true
	off := int64(id) * w.meta.pageSize
	if _, err := w.r.ReadAt(head[:], off); err != nil {
		return nil, fmt.Errorf("%w: reading page %d: %w", errBolt, id, err)
	}
	more := uint64(binary.LittleEndian.Uint32(head[12:]))
	size := int64(1+more) * w.meta.pageSize
	if binary.LittleEndian.Uint64(head[:]) != id || more >= w.meta.high-id || size > boltMaxPage {
		return nil, fmt.Errorf("%w: page %d has a wrong header", errBolt, id)
	}
	for i := id + 1; i <= id+more; i++ {
		if w.seen[i] {
			return nil, fmt.Errorf("%w: page %d overlaps page %d", errBolt, id, i)
		}
		w.seen[i] = true
	}
	b := make([]byte, size)
	if err := w.readPage(b, off); err != nil {
		return nil, fmt.Errorf("%w: reading page %d: %w", errBolt, id, err)
	}
	if last, err = w.checkElements(b, depth, min, max); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	return last, nil
}

// readPage reads a page with its overflow pages into b. For a leaf with overflow pages it reads only the element
// headers, the keys, and the values that are buckets. Other values can be megabytes long, and are checked when they are
// used.
func (w *boltWalk) readPage(b []byte, off int64) error {
	le, first := binary.LittleEndian, int(w.meta.pageSize)
	if _, err := w.r.ReadAt(b[:first], off); err != nil || len(b) == first {
		return err
	}
	n := boltHead * (1 + int(le.Uint16(b[10:])))
	if le.Uint16(b[8:]) != boltLeaf || n > len(b) {
		_, err := w.r.ReadAt(b[first:], off+int64(first))
		return err
	}
	if n > first {
		if _, err := w.r.ReadAt(b[first:n], off+int64(first)); err != nil {
			return err
		}
	}
	for at := boltHead; at < n; at += boltHead {
		e := b[at:]
		from := uint64(at) + uint64(le.Uint32(e[4:]))
		end := from + uint64(le.Uint32(e[8:]))
		if le.Uint32(e)&boltBucket != 0 {
			end += uint64(le.Uint32(e[12:]))
		}
		if end > uint64(len(b)) || end <= uint64(first) {
			continue // checkElements reports a wrong range; the first page was read already
		}
		if _, err := w.r.ReadAt(b[from:end], off+int64(from)); err != nil {
			return err
		}
	}
	return nil
}

// checkElements checks the elements of a page, or of a bucket that is stored within its parent's value. It also checks
// their order, because bbolt checks that in a goroutine of its own, and a wrong order there crashes the process.
func (w *boltWalk) checkElements(b []byte, depth int, min, max []byte) (last []byte, err error) {
	if len(b) < boltHead || depth > boltDepth {
		return nil, errBolt
	}
	le := binary.LittleEndian
	flags, count := le.Uint16(b[8:]), int(le.Uint16(b[10:]))
	if flags != boltBranch && flags != boltLeaf || boltHead*(1+count) > len(b) || flags == boltBranch && count == 0 {
		return nil, fmt.Errorf("%w: it cannot have %d elements and the flags %#x", errBolt, count, flags)
	}
	keys := make([][]byte, count)
	for i := range count {
		at := boltHead * (1 + i)
		e := b[at:]
		// An element of a branch has the position of the key (4 bytes), its size (4) and the page (8). An element of a
		// leaf has flags (4), the position of the key (4), and the sizes of key and value (4 each).
		where, size, rest := le.Uint32(e), le.Uint32(e[4:]), uint32(0)
		if flags == boltLeaf {
			where, size, rest = le.Uint32(e[4:]), le.Uint32(e[8:]), le.Uint32(e[12:])
		}
		from := uint64(at) + uint64(where)
		if from+uint64(size)+uint64(rest) > uint64(len(b)) {
			return nil, fmt.Errorf("%w: element %d reaches beyond the end", errBolt, i)
		}
		keys[i] = b[from : from+uint64(size)]
	}
	for i, key := range keys {
		order := bytes.Compare(min, key)
		if min != nil && i == 0 && order > 0 || i > 0 && order >= 0 || max != nil && bytes.Compare(key, max) >= 0 {
			return nil, fmt.Errorf("%w: element %d is not in order", errBolt, i)
		}
		at := boltHead * (1 + i)
		e := b[at:]
		if flags == boltBranch {
			below := max
			if i+1 < count {
				below = keys[i+1]
			}
			if min, err = w.checkPage(le.Uint64(e[8:]), depth+1, key, below); err != nil {
				return nil, err
			}
			continue
		}
		min = key
		if le.Uint32(e)&boltBucket == 0 {
			continue
		}
		from := uint64(at) + uint64(le.Uint32(e[4:])) + uint64(len(key))
		v := b[from : from+uint64(le.Uint32(e[12:]))]
		if len(v) < 16 {
			return nil, fmt.Errorf("%w: the bucket in element %d is too short", errBolt, i)
		}
		if root := le.Uint64(v); root != 0 {
			_, err = w.checkPage(root, depth+1, nil, nil)
		} else {
			_, err = w.checkElements(v[16:], depth+1, nil, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	if count == 0 {
		return nil, nil
	}
	return min, nil
}

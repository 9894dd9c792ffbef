package datapath

import (
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
)

const pageSize = 4096

type page = [pageSize]byte

// memoryFile is a sparse file in memory. A page is never changed, so equal ones that are written in a row are shared.
type memoryFile struct {
	mu    sync.Mutex // guards the fields below
	size  int64
	pages map[int64]*page // by number; a hole has none
	last  *page
	// hasNewPages says that a hole was filled or made since takeNewPages was called.
	hasNewPages bool
}

func newMemoryFile(size int64) *memoryFile {
	return &memoryFile{size: size, pages: map[int64]*page{}, last: new(page)}
}

// eachPage calls fn for the parts of a range, each of which lies in one page, from the offset within on.
func eachPage(off, n int64, fn func(number, within, from, to int64)) {
	for from := int64(0); from < n; {
		within := (off + from) % pageSize
		to := min(n, from+pageSize-within)
		fn((off+from)/pageSize, within, from, to)
		from = to
	}
}

func (f *memoryFile) read(b []byte, off int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	eachPage(off, int64(len(b)), func(number, within, from, to int64) {
		if p := f.pages[number]; p != nil {
			copy(b[from:to], p[within:])
		} else {
			clear(b[from:to])
		}
	})
}

func (f *memoryFile) write(b []byte, off int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	eachPage(off, int64(len(b)), func(number, within, from, to int64) { f.put(number, within, b[from:to]) })
}

// put changes a part of a page. The caller holds mu.
func (f *memoryFile) put(number, within int64, b []byte) {
	old := f.pages[number]
	f.hasNewPages = f.hasNewPages || old == nil

	if len(b) < pageSize || *f.last != page(b) {
		f.last = new(page)
		if old != nil {
			*f.last = *old
		}
		copy(f.last[within:], b)
	}

	f.pages[number] = f.last
}

func (f *memoryFile) punch(off, n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	eachPage(off, n, func(number, within, from, to int64) {
		switch {
		case f.pages[number] == nil:
		case to-from == pageSize:
			delete(f.pages, number)
			f.hasNewPages = true
		default:
			f.put(number, within, make([]byte, to-from))
		}
	})
}

func (f *memoryFile) extents(off, end int64) (list []block.Extent) {
	f.mu.Lock()
	defer f.mu.Unlock()

	eachPage(off, end-off, func(number, _, from, to int64) {
		if f.pages[number] != nil {
			list = append(list, block.Extent{Off: off + from, Len: to - from})
		}
	})

	return block.Union(list)
}

// grow makes the file at least size bytes long, and returns its size.
func (f *memoryFile) grow(size int64) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.size = max(f.size, size)

	return f.size
}

func (f *memoryFile) takeNewPages() (has bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	has, f.hasNewPages = f.hasNewPages, false

	return has
}

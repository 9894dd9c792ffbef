package repository

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kopia/kopia/repo/object"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

const (
	// readAheadSize is the unit in which files are read ahead. A small file is one window.
	readAheadSize = smallFile
	windowsAhead  = 3
	maxWindows    = 20
	// windowLife is how long a read-ahead window that was not read to its end occupies its slot, before it may be
	// evicted.
	windowLife = 10 * time.Second
	// longRead is the length from which on a read is assumed to be part of a sequential copy.
	longRead = 256 << 10
	// listSize is the nominal size of a directory or an image in an lruCache, chosen so that 32 of each stay cached.
	listSize = lruCacheSize / 32
)

// Reader reads the files of backups. Its callers ask for one part of a file after the other, so it reads ahead. It is
// safe for concurrent use.
type Reader struct {
	r      *Repository
	ctx    context.Context // of what is read ahead, and of calls that have none
	cancel context.CancelFunc
	work   sync.WaitGroup

	directories lruCache[directory]
	images      lruCache[*openImage]

	mu      sync.Mutex // guards windows, their times, and the ends of images
	windows []*readAheadWindow
}

// openImage is a file that is an image.
type openImage struct {
	*Image
	end int64 // where the last read has ended, or -1
}

// readAheadWindow is a part of a file that is in memory, or on its way.
type readAheadWindow struct {
	file  object.ID
	off   int64
	until time.Time // after this time it may be evicted
	// bytes and err are set before ready is closed.
	ready chan struct{}
	bytes []byte
	err   error
}

// NewReader returns a Reader, which works until ctx ends. It has to be closed before the repository.
func (r *Repository) NewReader(ctx context.Context) *Reader {
	x := &Reader{r: r}
	x.ctx, x.cancel = context.WithCancel(ctx)
	return x
}

// Close ends the reading ahead, and waits for that.
func (x *Reader) Close() {
	x.mu.Lock()
	x.cancel()
	x.mu.Unlock()
	x.work.Wait()
}

func (x *Reader) directory(id object.ID) (directory, error) {
	return x.directories.get(id, listSize, func() (directory, error) { return x.r.readDirectory(x.ctx, id) })
}

func (x *Reader) image(ctx context.Context, b storedBackup, e *entry) (*openImage, error) {
	m, err := x.images.get(e.object, listSize, func() (*openImage, error) {
		m, err := x.r.image(ctx, b, e.object, e.size())
		return &openImage{m, -1}, err
	})
	if err == nil && m.Size() != e.size() {
		err = ErrDamaged.withDetail("a file has another size than its directory says")
	}
	return m, err
}

// read fills p with the bytes of a regular file at off. If chunks are damaged, p has zeros there, and the result lost
// is the number of these bytes.
func (x *Reader) read(ctx context.Context, b storedBackup, e *entry, p []byte, off int64) (lost int64, damage error) {
	clear(p)
	fetch, ahead := x.smallFetcher(e), int64(len(p)) < e.size()
	if e.isImage() {
		m, err := x.image(ctx, b, e)
		if err != nil {
			return int64(len(p)), err
		}
		x.mu.Lock()
		fetch, ahead, m.end = m.ReadAt, m.end == off || len(p) >= longRead, off+int64(len(p))
		x.mu.Unlock()
	}
	for len(p) > 0 {
		part := p[:min(int64(len(p)), readAheadSize-off%readAheadSize)]
		if !x.window(e, off, len(part), ahead, fetch).fill(ctx, part, off) {
			err := fetch(ctx, part, off)
			if err != nil && !errors.Is(err, ErrDamaged) {
				return 0, err
			}
			lost, damage = lost+lostBytes(err, part), errors.Join(damage, err)
		}
		p, off = p[len(part):], off+int64(len(part))
	}
	return lost, damage
}

// lostBytes returns how many bytes of a read are missing because of its error, which may be nil.
func lostBytes(err error, read []byte) (n int64) {
	if err == nil {
		return 0
	}
	for _, x := range FailureOf(err).Ranges {
		n += x.Len
	}
	return cmp.Or(n, int64(len(read)))
}

// fetcher reads a part of one file from the repository.
type fetcher func(ctx context.Context, p []byte, off int64) error

func (x *Reader) smallFetcher(e *entry) fetcher {
	return func(ctx context.Context, p []byte, off int64) error {
		b, err := x.r.readObject(ctx, e.object, e.size())
		if err == nil && int64(len(b)) != e.size() {
			err = ErrDamaged.withDetail("a file has another size than its directory says")
		}
		if err == nil {
			copy(p, b[off:])
		}
		return err
	}
}

// window returns the read-ahead window for a read of n bytes at off, or nil if there is none. If the parameter ahead is
// set, it begins to fetch this window and the next ones, as far as there are free slots.
func (x *Reader) window(e *entry, off int64, n int, ahead bool, fetch fetcher) (found *readAheadWindow) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now, first := time.Now(), off-off%readAheadSize
	for at := first; at <= first+windowsAhead*readAheadSize && at < e.size() &&
		x.ctx.Err() == nil; at += readAheadSize {
		i := slices.IndexFunc(x.windows, func(w *readAheadWindow) bool { return w.file == e.object && w.off == at })
		if i < 0 && !(ahead && x.hasWindowSlot(now)) {
			break
		}
		if i < 0 {
			w := &readAheadWindow{file: e.object, off: at, ready: make(chan struct{})}
			i, x.windows = len(x.windows), append(x.windows, w)
			x.work.Go(func() {
				defer close(w.ready)
				w.bytes = make([]byte, min(readAheadSize, e.size()-w.off))
				w.err = fetch(x.ctx, w.bytes, w.off)
			})
		}
		if x.windows[i].until = now.Add(windowLife); at == first {
			found = x.windows[i]
		}
	}
	if found != nil && off+int64(n) == min(first+readAheadSize, e.size()) {
		found.until = time.Time{}
	}
	return found
}

// hasWindowSlot reports whether another window fits, and evicts an expired one if necessary. The caller holds mu.
func (x *Reader) hasWindowSlot(now time.Time) bool {
	if len(x.windows) < maxWindows {
		return true
	}
	i := slices.IndexFunc(x.windows, func(w *readAheadWindow) bool {
		select {
		case <-w.ready:
			return w.until.Before(now)
		default:
			return false
		}
	})
	if i >= 0 {
		x.windows = slices.Delete(x.windows, i, i+1)
	}
	return i >= 0
}

// fill waits until the window is fetched, and copies the bytes at off into p. It returns false if w is nil, the fetch
// has failed, the window lacks some of the bytes, or ctx ends first.
func (w *readAheadWindow) fill(ctx context.Context, p []byte, off int64) bool {
	if w == nil {
		return false
	}
	select {
	case <-w.ready:
		return w.err == nil && off-w.off <= int64(len(w.bytes)) && copy(p, w.bytes[off-w.off:]) == len(p)
	case <-ctx.Done():
		return false
	}
}

// errFound ends a search.
var errFound = errors.New("found")

// nextData returns the first range of an image, from off on, that is not zeros. At the end it returns an empty one.
func (x *Reader) nextData(ctx context.Context, b storedBackup, e *entry, off int64) (block.Extent, error) {
	m, err := x.image(ctx, b, e)
	// Each query reaches twice as far as the one before. So even a long extent or a long hole takes only a few queries.
	for reach := int64(nfs3.MaxIO); err == nil && off < e.size(); off, reach = off+reach, 2*reach {
		var found block.Extent
		err = m.Data(ctx, off, min(off+reach, e.size()), func(d block.Extent) error {
			found = block.Extent{Off: max(d.Off, off), Len: min(d.Off+d.Len, e.size()) - max(d.Off, off)}
			return errFound
		})
		if found.Len > 0 {
			return found, nil
		}
	}
	return block.Extent{Off: e.size()}, err
}

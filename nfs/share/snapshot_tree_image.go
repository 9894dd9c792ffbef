package share

import (
	"io"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

const (
	// imageChunkSize is how many bytes of a saved file tree are read at once. That is a read-ahead: pages of the tree
	// that are adjacent in the image are often needed one after the other.
	imageChunkSize   = 64 << 10
	cachedImageBytes = 8 * imageChunkSize
)

// imageReader reads the image of a file tree from the bytes of a snapshot. It caches the chunks that were used last.
type imageReader struct {
	dev   block.Device
	parts filetree.ImageParts

	mu     sync.Mutex   // guards what follows
	chunks []imageChunk // in the order of their use; the most recent one is last
	cached int          // bytes in chunks
}

type imageChunk struct {
	off int64
	b   []byte
}

// OpenTree reads the file tree that a snapshot contains. The parameter listed is SavedTree.Parts. The tree is loaded
// lazily.
func OpenTree(dev block.Device, listed []filetree.Span) (*filetree.Tree, error) {
	parts, err := filetree.LocateImage(listed, func(b []byte, off int64) error { return readDevice(dev, b, off) })
	if err != nil {
		return nil, err
	}

	return filetree.OpenImage(&imageReader{dev: dev, parts: parts}, parts.Size())
}

// ReadAt implements io.ReaderAt. It reads bytes of the tree's image, through the cache of chunks.
func (r *imageReader) ReadAt(b []byte, off int64) (n int, err error) {
	for n < len(b) {
		at := off + int64(n)
		p, err := r.chunk(at)
		if err != nil {
			return n, err
		}
		n += copy(b[n:], p.b[at-p.off:])
	}
	return n, nil
}

// chunk returns the chunk of the image that has the byte at off.
func (r *imageReader) chunk(off int64) (imageChunk, error) {
	r.mu.Lock()
	i := slices.IndexFunc(r.chunks, func(p imageChunk) bool { return p.off <= off && off < p.off+int64(len(p.b)) })
	if i >= 0 {
		p := r.chunks[i]
		r.chunks = append(slices.Delete(r.chunks, i, i+1), p)
		r.mu.Unlock()
		return p, nil
	}
	r.mu.Unlock()

	p, err := r.readChunk(off)
	if err != nil {
		return p, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	r.chunks = append(r.chunks, p)
	r.cached += len(p.b)
	for r.cached > cachedImageBytes {
		r.cached -= len(r.chunks[0].b)
		r.chunks = slices.Delete(r.chunks, 0, 1)
	}

	return p, nil
}

// readChunk reads the chunk that has the byte at off. It stays within one part, so that it takes one request.
func (r *imageReader) readChunk(off int64) (imageChunk, error) {
	start := off / imageChunkSize * imageChunkSize

	for _, x := range r.parts.Slice(start, imageChunkSize) {
		if x.File <= off-start && off-start < x.File+x.Len {
			p := imageChunk{off: start + x.File, b: make([]byte, x.Len)}
			return p, readDevice(r.dev, p.b, x.Vol)
		}
	}

	return imageChunk{}, io.EOF
}

// readDevice reads whole blocks from a device.
func readDevice(dev block.Device, b []byte, off int64) error {
	buf := block.Get(len(b))
	defer block.Put(buf)
	if err := block.Do(dev, &block.Request{Op: block.Read, Off: off, Len: int64(len(b)), Data: buf}); err != nil {
		return err
	}
	copy(b, buf)
	return nil
}

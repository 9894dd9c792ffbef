package sharetree

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

const (
	// maxTreeImage is the size of the largest image of a file tree, in bytes: see filetree.Tree.ImageSize.
	maxTreeImage = filetree.MaxMeta/2 + 1<<20
	// maxImageReads is how many times over the image of a tree is read at most. Only a forged tree needs more, by
	// naming the same pages again and again.
	maxImageReads = 4
	// maxRead is the length of the longest read from a snapshot, and maxWhy that of the reason why a tree is corrupt.
	maxRead, maxWhy = 1 << 20, 300
)

// imageReader is the image of a file tree in memory. One goroutine uses it.
type imageReader struct {
	*bytes.Reader
	left int64 // how many more bytes may be read
}

func (r *imageReader) ReadAt(b []byte, off int64) (int, error) {
	if r.left -= int64(len(b)); r.left < 0 {
		return 0, errors.New("its pages are used more than once")
	}
	return r.Reader.ReadAt(b, off)
}

// readImage reads the image of the file tree in a share's snapshot of size bytes.
func readImage(read filetree.ReadFunc, at *catalog.TreeImageLocation, size int64) ([]byte, error) {
	parts, err := filetree.LocateImage(at.Parts, read)
	isOutside := slices.ContainsFunc(parts, func(p filetree.Span) bool { return p.Vol+p.Len > size })

	switch {
	case errors.Is(err, filetree.ErrImage) || isOutside:
		return nil, fault.Because(catalog.ErrBadCut, "its file tree is corrupt: its index is damaged")
	case err != nil:
		return nil, err
	case parts.Size() > maxTreeImage: // The catalog has no such tree, so it can only come from another site.
		return nil, fault.Because(catalog.ErrBadCut, "the primary has sent a file tree of %d bytes", parts.Size())
	}

	image := make([]byte, parts.Size())
	if _, err := parts.Reader(read).ReadAt(image, 0); err != nil {
		return nil, fmt.Errorf("reading its file tree: %w", err)
	}

	return image, nil
}

// bufferedReads adapts a function that needs aligned buffers of at most maxRead bytes.
func bufferedReads(ctx context.Context, read func(context.Context, []byte, int64) error) filetree.ReadFunc {
	return func(b []byte, off int64) error {
		buffer := block.Get(min(len(b), maxRead))
		defer block.Put(buffer)

		for piece := range slices.Chunk(b, maxRead) {
			if err := cmp.Or(ctx.Err(), read(ctx, buffer[:len(piece)], off)); err != nil {
				return err
			}

			off += int64(copy(piece, buffer))
		}

		return nil
	}
}

// Read reads the file tree in a share's snapshot of size bytes, and checks all of it. For a corrupt tree the error
// is catalog.ErrBadCut.
func (s *Stager) Read(ctx context.Context, read func(context.Context, []byte, int64) error,
	at *catalog.TreeImageLocation, size int64) (*filetree.Tree, error) {
	image, err := readImage(bufferedReads(ctx, read), at, size)
	if err != nil {
		return nil, err
	}

	return s.OpenChecked(image, size)
}

// OpenChecked opens the image of a file tree for a volume of size bytes, and checks all of it. Its only error is
// catalog.ErrBadCut.
func (s *Stager) OpenChecked(image []byte, size int64) (t *filetree.Tree, err error) {
	length := int64(len(image))
	err = panicguard.Call(s.cfg.Log, func() (err error) {
		t, err = filetree.OpenImage(&imageReader{bytes.NewReader(image), maxImageReads * length}, length)
		if err != nil {
			return err
		}
		err = t.Check()
		return cmp.Or(t.Err(), err) // a page that cannot be read looks like missing files
	})
	if err == nil && (t.Size() > size || t.Meta() > filetree.MaxMeta) {
		err = errors.New("it is too large for its volume")
	}
	if err != nil {
		return nil, fault.Because(catalog.ErrBadCut, "its file tree is corrupt: %s",
			site.PlainText(err.Error(), maxWhy))
	}
	return t, nil
}

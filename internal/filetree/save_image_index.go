package filetree

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sort"
)

// An image in a fragmented volume has more parts than the catalog can list. The catalog then lists the parts of an
// index, which lists those of the image (docs/dev/FORMATS.md). An index ends like an image, but with indexMagic.
const (
	indexMagic = "PMSIDX\x00\x01" // the last byte is the version
	// maxIndexSize is enough for the largest image in single blocks, and itself never has more than 256 parts.
	maxIndexSize = 256 * Block
	// maxVolumeBlocks bounds the offsets and lengths in an index.
	maxVolumeBlocks = 1 << 46 / Block
)

// ImageParts are the ranges of a volume that hold an image or its index. Span.File is the offset in the image. They
// are sorted by it, and cover the image without gaps.
type ImageParts []Span

// Size returns the length of all parts in bytes.
func (p ImageParts) Size() int64 {
	if len(p) == 0 {
		return 0
	}

	last := p[len(p)-1]

	return last.File + last.Len
}

// Slice returns the parts of the n bytes at off, or of as many as there are. Their field File counts from off.
func (p ImageParts) Slice(off, n int64) (slice ImageParts) {
	first := sort.Search(len(p), func(i int) bool { return p[i].File+p[i].Len > off })

	for _, x := range p[first:] {
		lo, hi := max(x.File, off), min(x.File+x.Len, off+n)
		if lo >= hi {
			break
		}

		slice = append(slice, Span{File: lo - off, Vol: x.Vol + lo - x.File, Len: hi - lo})
	}

	return slice
}

// ReadFunc fills b with the bytes of a volume at off.
type ReadFunc func(b []byte, off int64) error

// Reader returns a reader of the bytes in the parts. It does not read ahead.
func (p ImageParts) Reader(read ReadFunc) io.ReaderAt { return partsReader{p, read} }

type partsReader struct {
	parts ImageParts
	read  ReadFunc
}

func (r partsReader) ReadAt(b []byte, off int64) (n int, err error) {
	for _, x := range r.parts.Slice(off, int64(len(b))) {
		if x.File != int64(n) {
			return n, fmt.Errorf("%w: its parts have gaps", ErrImage)
		}
		if err := r.read(b[n:][:x.Len], x.Vol); err != nil {
			return n, err
		}

		n += int(x.Len)
	}

	if n < len(b) {
		return n, io.ErrUnexpectedEOF
	}

	return n, nil
}

// EncodeIndex returns the index of an image with these parts. Its length is a multiple of Block.
func (p ImageParts) EncodeIndex() ([]byte, error) {
	var list []byte
	for _, x := range p {
		list = putUints(list, uint64(x.Vol/Block), uint64(x.Len/Block))
	}

	size := int(roundUp(int64(len(list) + imageTail)))
	if size > maxIndexSize {
		return nil, fmt.Errorf("filetree: an image cannot have %d parts", len(p))
	}

	index := make([]byte, size-imageTail, size)
	copy(index, list)
	index = binary.BigEndian.AppendUint32(index, uint32(len(list)))
	index = binary.BigEndian.AppendUint32(index, crc32.Checksum(list, castagnoli()))

	return append(index, indexMagic...), nil
}

// LocateImage returns the parts of a snapshot's image. The parameter listed has the parts that the catalog lists, which
// hold either the image or its index. LocateImage reads whole blocks. The error is that of read, or ErrImage.
func LocateImage(listed ImageParts, read ReadFunc) (ImageParts, error) {
	size := listed.Size()
	if size < Block || size > maxIndexSize {
		return listed, nil
	}

	last := make([]byte, Block)
	if _, err := listed.Reader(read).ReadAt(last, size-Block); err != nil {
		return nil, fmt.Errorf("reading the file tree of a snapshot: %w", err)
	}
	if string(last[Block-len(indexMagic):]) != indexMagic {
		return listed, nil
	}

	index := make([]byte, size)
	if _, err := listed.Reader(read).ReadAt(index, 0); err != nil {
		return nil, fmt.Errorf("reading the file tree of a snapshot: %w", err)
	}

	return decodeIndex(index)
}

// decodeIndex takes at least one block.
func decodeIndex(index []byte) (parts ImageParts, err error) {
	list, tail := index[:len(index)-imageTail], index[len(index)-imageTail:]
	length, checksum := int64(binary.BigEndian.Uint32(tail)), binary.BigEndian.Uint32(tail[4:])
	if length > int64(len(list)) || crc32.Checksum(list[:length], castagnoli()) != checksum {
		return nil, fmt.Errorf("%w: the checksum of its index differs", ErrImage)
	}

	for in := (scanner{b: list[:length]}); len(in.b) > 0; {
		first, blocks := int64(in.uint(maxVolumeBlocks)), int64(in.uint(maxVolumeBlocks))
		if blocks == 0 || parts.Size()/Block+blocks > maxVolumeBlocks {
			return nil, fmt.Errorf("%w: part %d of its index is impossible", ErrImage, len(parts))
		}

		parts = append(parts, Span{File: parts.Size(), Vol: first * Block, Len: blocks * Block})
	}

	return parts, nil
}

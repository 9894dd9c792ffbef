package standby

import (
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// The stream of changes is streamMagic, followed by frames in ascending order. Numbers are big endian:
//
//	kind (1) | offset (8) | length (8) | bytes of the payload (4) | payload
//
// Each frame also says that nothing differs between the one before it and its offset. TLS protects the bytes.
const (
	streamMagic = "PMSSTB\x00\x01" // the last byte is the version
	frameHead   = 21
	maxPart     = 1 << 20 // the longest range of a frame with data
	maxWhy      = 300
)

type frameKind byte

// The kinds of frames. The last four end the stream.
const (
	frameData       frameKind = iota + 1 // the payload has the bytes of the range
	frameCompressed                      // the same, compressed by Zstandard
	frameZeros                           // the range is zeros
	frameUnreadable                      // no replica can read the range
	frameProgress                        // there is no range; the primary is still at work
	frameEnd                             // the offset is the end of the request
	frameGone                            // the snapshot does not exist any more
	frameNoBase                          // the snapshot cannot be compared with the base
	frameFailed                          // the snapshot cannot be read now; the payload says why
)

// frame is a frame of the stream. A frameReader returns uncompressed data, in a buffer of block.Get.
type frame struct {
	kind     frameKind
	off, len int64
	payload  []byte
}

// These errors are returned for the frames that end a stream early.
var (
	errGone       = errors.New("the primary does not have the snapshot any more")
	errNoBase     = errors.New("the primary cannot compare the snapshot with its base")
	errUnreadable = errors.New("the primary cannot read it now")
)

var encoder = sync.OnceValue(func() *zstd.Encoder {
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderCRC(false), zstd.WithEncoderConcurrency(2),
		zstd.WithWindowSize(pieceSize), zstd.WithLowerEncoderMem(true)) // these options are valid
	return e
})

var decoder = sync.OnceValue(func() *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxPart), zstd.WithDecodeAllCapLimit(true),
		zstd.WithDecoderConcurrency(2)) // these options are valid
	return d
})

func appendFrame(b []byte, f frame) []byte {
	b = binary.BigEndian.AppendUint64(append(b, byte(f.kind)), uint64(f.off))
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, uint64(f.len)), uint32(len(f.payload)))
	return append(b, f.payload...)
}

// appendData appends the frame for some bytes of a snapshot, compressed if that makes them shorter.
func appendData(b []byte, off int64, data []byte) []byte {
	scratch := block.Get(len(data))
	defer block.Put(scratch)
	if packed := encoder().EncodeAll(data, scratch[:0]); len(packed) < len(data) {
		return appendFrame(b, frame{frameCompressed, off, int64(len(data)), packed})
	}
	return appendFrame(b, frame{frameData, off, int64(len(data)), data})
}

// frameReader parses a stream. Its errors are catalog.ErrBadCut for a stream that cannot be right, errLine for one that
// breaks off, and those of the frames that end it early.
type frameReader struct {
	r       io.Reader
	at, end int64 // the next frame lies between them
	logical int64 // its offset and length are multiples of this
	begun   bool
}

func badStream(format string, a ...any) error {
	return fault.Because(catalog.ErrBadCut, "the primary has sent "+format, a...)
}

func (r *frameReader) read(b []byte) error {
	_, err := io.ReadFull(r.r, b)
	return lineError(err)
}

// next returns the next frame, of the kind frameData, frameZeros, frameUnreadable, frameProgress or frameEnd.
func (r *frameReader) next() (frame, error) {
	var head [frameHead]byte
	if !r.begun {
		if err := r.read(head[:len(streamMagic)]); err != nil {
			return frame{}, err
		}
		if r.begun = true; string(head[:len(streamMagic)]) != streamMagic {
			return frame{}, badStream("a stream of an unknown format")
		}
	}
	if err := r.read(head[:]); err != nil {
		return frame{}, err
	}
	f := frame{kind: frameKind(head[0]), off: int64(binary.BigEndian.Uint64(head[1:])),
		len: int64(binary.BigEndian.Uint64(head[9:]))}
	stored := int64(binary.BigEndian.Uint32(head[17:]))
	if err := r.check(f, stored); err != nil {
		return frame{}, err
	}
	f.payload = block.Get(int(stored))
	if err := r.read(f.payload); err != nil {
		return frame{}, err
	}
	r.at = f.off + f.len
	switch f.kind {
	case frameGone:
		return frame{}, errGone
	case frameNoBase:
		return frame{}, errNoBase
	case frameFailed:
		return frame{}, fault.Because(errUnreadable, "%v: %s", errUnreadable, site.PlainText(string(f.payload), maxWhy))
	case frameCompressed:
		return f.decompressed()
	}
	return f, nil
}

// check refuses the head of a frame before anything is allocated for it. The parameter stored is its payload's length.
func (r *frameReader) check(f frame, stored int64) error {
	hasRange, least, most := f.kind <= frameUnreadable, int64(0), int64(0)
	switch f.kind {
	case frameData:
		least, most = f.len, f.len
	case frameCompressed:
		least, most = 1, f.len
	case frameFailed:
		most = maxWhy
	}
	switch {
	case f.kind < frameData || f.kind > frameFailed:
		return badStream("a frame of the unknown kind %d", f.kind)
	case f.off < r.at:
		return badStream("a part at %d after one that ends at %d", f.off, r.at)
	case f.len < 0 || f.off > r.end-f.len || (f.off|f.len)%r.logical != 0:
		return badStream("a part of %d bytes at %d, which is not in whole blocks of the volume", f.len, f.off)
	case hasRange != (f.len > 0) || f.kind <= frameCompressed && f.len > maxPart || stored < least || stored > most:
		return badStream("a part of %d bytes in a frame of %d", f.len, stored)
	case f.kind == frameEnd && f.off != r.end:
		return badStream("the end at %d instead of %d", f.off, r.end)
	}
	return nil
}

func (f frame) decompressed() (frame, error) {
	defer block.Put(f.payload)
	data, err := decoder().DecodeAll(f.payload, block.Get(int(f.len))[:0])
	if err != nil || int64(len(data)) != f.len {
		return frame{}, badStream("a part at %d that cannot be decompressed to its %d bytes", f.off, f.len)
	}
	return frame{frameData, f.off, f.len, data}, nil
}

package iscsi

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// Errors of framing. After one of them, nothing more can be read from the connection. The only exception is
// ErrDataDigest.
var (
	// ErrHeaderDigest is returned when the header digest of a PDU is wrong.
	ErrHeaderDigest = errors.New("iscsi: header digest error")
	// ErrDataDigest is returned when the data digest of a PDU is wrong. The whole PDU was read.
	ErrDataDigest = errors.New("iscsi: data digest error")
	// ErrDataLength is returned when a data segment is longer than the reader allows.
	ErrDataLength = errors.New("iscsi: data segment too long")
	// ErrUnread is returned when Next is called before the data segment of the last PDU was read.
	ErrUnread = errors.New("iscsi: the data segment was not read")
)

// Sizes in bytes. A Reader's buffer has firstBuffer bytes at first, and readBuffer bytes after it was full once.
// After a data segment of at least largeData bytes, read-ahead is limited to readShort bytes, so that the next data
// segment can be read without a copy.
const (
	firstBuffer = 4 << 10 // Also for a Writer. With many connections, most transfer little.
	readBuffer  = 64 << 10
	largeData   = 16 << 10
	readShort   = BHSLen + 4 + 256
)

// Reader reads PDUs. It reads several small ones with one system call. The data segments of large ones go directly
// into the caller's buffer. It is not safe for concurrent use.
type Reader struct {
	src          io.Reader
	headerDigest bool
	dataDigest   bool
	maxData      int

	buf        []byte
	start, end int    // buf[start:end] is read but not consumed
	fills      uint64 // how many times bytes were read into buf
	large      bool   // the last data segment was large, so the next one probably is, too

	bhs     BHS
	ahs     [MaxAHS]byte
	pending int    // bytes of the data segment that were not read yet, without padding and digest
	length  int    // length of the data segment
	crc     uint32 // the digest of the data read so far
}

// NewReader returns a Reader without digests that allows data segments of LoginMaxData bytes.
func NewReader(src io.Reader) *Reader {
	return &Reader{src: src, maxData: LoginMaxData, buf: make([]byte, firstBuffer)}
}

// SetDigests sets which digests the next PDUs have.
func (r *Reader) SetDigests(header, data bool) { r.headerDigest, r.dataDigest = header, data }

// SetMaxData sets the longest allowed data segment for the next PDUs. This is the MaxRecvDataSegmentLength that this
// end has declared.
func (r *Reader) SetMaxData(n int) { r.maxData = n }

// Peek waits until at least one byte has arrived, and returns all bytes that have, without consuming them. They are
// valid until the next call of a method. It returns io.EOF if the connection has ended.
func (r *Reader) Peek() ([]byte, error) {
	err := r.fill(1)
	return r.buf[r.start:r.end], err
}

// Next reads the headers of the next PDU. The BHS and the AHS are valid until the next call of Next. If DataLen is
// not 0, the data segment must be read with ReadData, Discard or Skip before Next is called again.
//
// It returns io.EOF if the connection has ended between two PDUs, io.ErrUnexpectedEOF if it has ended within one,
// ErrHeaderDigest, or ErrDataLength.
func (r *Reader) Next() (*BHS, error) {
	if r.pending > 0 {
		return nil, ErrUnread
	}
	if err := r.fill(BHSLen); err != nil {
		return nil, err
	}
	copy(r.bhs[:], r.buf[r.start:])
	n := BHSLen + r.bhs.AHSLen()
	if r.headerDigest {
		n += 4
	}
	if err := r.fill(n); err != nil {
		return nil, unexpectedEOF(err)
	}
	head := r.buf[r.start : r.start+n]
	r.start += n
	if r.headerDigest {
		n -= 4
		if crc32.Checksum(head[:n], castagnoli) != binary.LittleEndian.Uint32(head[n:]) {
			return nil, ErrHeaderDigest
		}
	}
	copy(r.ahs[:], head[BHSLen:n])
	r.length = r.bhs.DataLen()
	if r.length > r.maxData {
		return nil, fmt.Errorf("a %s has %d bytes of data, and may have %d: %w", r.bhs.Opcode(), r.length, r.maxData,
			ErrDataLength)
	}
	r.pending, r.crc = r.length, 0
	r.large = r.length >= largeData
	return &r.bhs, nil
}

// AHS returns the additional header segments of the PDU, valid until the next call of Next.
func (r *Reader) AHS() []byte { return r.ahs[:r.bhs.AHSLen()] }

// Pending returns the number of bytes of the data segment that were not read yet.
func (r *Reader) Pending() int { return r.pending }

// Buffered returns the number of bytes that were read from the connection but not used yet. If it is 0, the next call
// of Next will probably wait.
func (r *Reader) Buffered() int { return r.end - r.start }

// Fills returns how many times the Reader has filled its buffer from the connection. If it returns the same number
// after two calls of Next, the second header had already arrived when the first call returned.
func (r *Reader) Fills() uint64 { return r.fills }

// ReadData reads the next len(dst) bytes of the data segment, which may be read in several parts. dst must not be
// longer than Pending. The last part also reads the padding and the digest, and returns ErrDataDigest if the digest
// is wrong. The data is unverified until then, so the caller must not use any of it before the last call has succeeded.
func (r *Reader) ReadData(dst []byte) error {
	if len(dst) > r.pending {
		return ErrDataLength
	}
	if len(dst) == 0 {
		return nil
	}
	if err := r.read(dst); err != nil {
		return err
	}
	if r.dataDigest {
		r.crc = crc32.Update(r.crc, castagnoli, dst)
	}
	if r.pending > 0 {
		return nil
	}
	return r.finish()
}

// read fills dst with the next bytes of the data segment.
func (r *Reader) read(dst []byte) error {
	n := copy(dst, r.buf[r.start:r.end])
	r.start += n
	if n < len(dst) {
		if _, err := io.ReadFull(r.src, dst[n:]); err != nil {
			return unexpectedEOF(err)
		}
	}
	r.pending -= len(dst)
	return nil
}

// Discard reads the rest of the data segment and drops it. It does not check the digest.
func (r *Reader) Discard() error {
	if r.pending == 0 {
		return nil
	}
	for r.pending > 0 {
		if r.start == r.end {
			if err := r.fill(1); err != nil {
				return unexpectedEOF(err)
			}
		}
		n := min(r.pending, r.end-r.start)
		r.start += n
		r.pending -= n
	}
	if err := r.finish(); !errors.Is(err, ErrDataDigest) {
		return err
	}
	return nil
}

// Skip reads the rest of the data segment and drops it. It checks the digest of the whole segment, as ReadData does.
func (r *Reader) Skip() error {
	if r.pending == 0 {
		return nil
	}
	for r.pending > 0 {
		if r.start == r.end {
			if err := r.fill(1); err != nil {
				return unexpectedEOF(err)
			}
		}
		n := min(r.pending, r.end-r.start)
		if r.dataDigest {
			r.crc = crc32.Update(r.crc, castagnoli, r.buf[r.start:r.start+n])
		}
		r.start += n
		r.pending -= n
	}
	return r.finish()
}

// finish reads the padding and the digest.
func (r *Reader) finish() error {
	pad := pad4(r.length) - r.length
	n := pad
	if r.dataDigest {
		n += 4
	}
	if n == 0 {
		return nil
	}
	if err := r.fill(n); err != nil {
		return unexpectedEOF(err)
	}
	tail := r.buf[r.start : r.start+n]
	r.start += n
	if r.dataDigest && crc32.Update(r.crc, castagnoli, tail[:pad]) != binary.LittleEndian.Uint32(tail[pad:]) {
		return ErrDataDigest
	}
	return nil
}

// fill makes at least n bytes available in buf. n must be far below len(buf).
func (r *Reader) fill(n int) error {
	if r.end-r.start >= n {
		return nil
	}
	if r.start == r.end {
		r.start, r.end = 0, 0
	} else if r.start+n > len(r.buf) {
		r.end = copy(r.buf, r.buf[r.start:r.end])
		r.start = 0
	}
	limit := len(r.buf)
	if r.large { // The data of the next PDU is left for ReadData, which can read it without copying.
		limit = min(limit, r.start+max(n, readShort))
	}
	m, err := io.ReadAtLeast(r.src, r.buf[r.end:limit], n-(r.end-r.start))
	r.end += m
	r.fills++
	if r.end == len(r.buf) && len(r.buf) < readBuffer { // There is probably more.
		larger := make([]byte, readBuffer)
		r.start, r.end = 0, copy(larger, r.buf[r.start:r.end])
		r.buf = larger
	}
	if err == io.ErrUnexpectedEOF || err == io.EOF {
		if r.end == r.start {
			return io.EOF
		}
		return io.ErrUnexpectedEOF
	}
	return err
}

func unexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

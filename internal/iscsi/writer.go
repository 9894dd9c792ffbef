package iscsi

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"syscall"
	"unsafe"

	"github.com/pmsapp/pmsapp/internal/ioloop"
)

// SmallData is the largest data segment, in bytes, that Write copies into its buffer. Larger segments are sent directly
// from the caller's memory.
const SmallData = 1024

const (
	writeBuffer  = 32 << 10
	maxSegments  = 256
	maxCopiedPDU = BHSLen + MaxAHS + 4 + SmallData + 4 + 4
	maxUnflushed = 1 << 20
)

// BatchConn is a connection that changes the bytes before it sends them, as TLS does. So a Writer must not write to the
// underlying socket directly. It passes all parts of a batch to the BatchConn at once. Neither method refers to the
// parts after it has returned.
type BatchConn interface {
	// WriteBatch first sends any bytes that an earlier TryBatch could not send, and then the given buffers. It may
	// block.
	WriteBatch(parts [][]byte) error
	// TryBatch consumes all given buffers, and sends as much as the socket accepts without blocking. If that is not
	// everything, it returns false, and WriteBatch has to send the rest.
	TryBatch(socket syscall.RawConn, parts [][]byte) (done bool, err error)
}

// Writer sends PDUs. Write collects them. Flush sends what was collected, with one system call if the connection
// supports that (ioloop.WriteBuffers). It is not safe for concurrent use.
type Writer struct {
	dst          io.Writer
	batch        BatchConn // dst, if it is one
	headerDigest bool
	dataDigest   bool

	// The field buf holds headers, small data, padding and digests. The field segments lists the buffers to be sent, in
	// order: slices of buf, and large data of callers. buf[mark:used] is not in segments yet.
	buf        []byte
	mark, used int
	segments   net.Buffers
	backing    [maxSegments]([]byte)
	added      int  // how many segments there were since the last reset
	gathers    bool // Write does not call Flush
	bytes      int
	err        error

	try   func(uintptr) bool // w.tryOnce; stored to avoid an allocation for each call
	iov   []syscall.Iovec
	tried syscall.Errno
	took  int
}

// maxTrySegments is the largest number of segments that TryFlush sends.
const maxTrySegments = 1024

// NewWriter returns a Writer without digests.
func NewWriter(dst io.Writer) *Writer {
	w := &Writer{dst: dst, buf: make([]byte, firstBuffer)}
	w.batch, _ = dst.(BatchConn)
	w.segments = w.backing[:0]
	return w
}

// SetDigests sets which digests the next PDUs get.
func (w *Writer) SetDigests(header, data bool) { w.headerDigest, w.dataDigest = header, data }

// Gather turns off the automatic flush in Write, which may block, until the next call of TryFlush. The buffered data
// then grows without bound, so the caller has to limit how much it writes.
func (w *Writer) Gather() { w.gathers = true }

// Write collects a PDU. It sets the length fields of h. h and ahs may be reused when it returns, and so may data of
// at most SmallData bytes. Longer data must not be changed until Flush has returned. len(ahs) must be a multiple of
// 4. If much was collected, Write calls Flush itself. After an error, all later calls return the same error.
func (w *Writer) Write(h *BHS, ahs, data []byte) error {
	if w.err != nil {
		return w.err
	}
	if len(ahs) > MaxAHS || len(ahs)%4 != 0 {
		return fmt.Errorf("additional header segments cannot have %d bytes: %w", len(ahs), ErrAHS)
	}
	if len(data) > MaxDataSegment {
		return fmt.Errorf("a data segment cannot have %d bytes: %w", len(data), ErrDataLength)
	}
	if w.used+maxCopiedPDU > len(w.buf) && (len(w.buf) < writeBuffer || w.gathers) {
		w.endSegment() // segments refer to the old buffer.
		w.buf, w.mark, w.used = make([]byte, writeBuffer), 0, 0
	}
	if !w.gathers && (w.used+maxCopiedPDU > len(w.buf) || w.added+3 > maxSegments || w.bytes > maxUnflushed) {
		if err := w.Flush(); err != nil {
			return err
		}
	}
	h.setLengths(len(ahs), len(data))
	from := w.used
	w.put(h[:])
	w.put(ahs)
	if w.headerDigest {
		w.putDigest(crc32.Checksum(w.buf[from:w.used], castagnoli))
	}
	if len(data) == 0 {
		return nil
	}
	if len(data) <= SmallData {
		w.put(data)
	} else {
		w.endSegment()
		w.add(data)
	}
	from = w.used
	w.used += copy(w.buf[w.used:], padding[:pad4(len(data))-len(data)])
	if w.dataDigest {
		w.putDigest(crc32.Update(crc32.Checksum(data, castagnoli), castagnoli, w.buf[from:w.used]))
	}
	return nil
}

// Buffered returns the number of bytes that were collected and not sent.
func (w *Writer) Buffered() int { return w.bytes + w.used - w.mark }

// Flush sends what was collected. Afterwards the Writer does not refer to any data of callers.
func (w *Writer) Flush() error {
	if w.err != nil {
		return w.err
	}
	w.endSegment()
	switch {
	case w.batch != nil:
		w.err = w.batch.WriteBatch(w.segments)
	case len(w.segments) == 0:
		return nil
	case len(w.segments) == 1:
		_, w.err = w.dst.Write(w.segments[0])
	default:
		_, w.err = ioloop.WriteBuffers(w.dst, &w.segments)
	}
	w.reset()
	return w.err
}

// TryFlush sends as much as the connection takes without waiting. If that is not everything, it returns false. Flush
// has to send the rest, and until then the Writer still refers to data of callers.
func (w *Writer) TryFlush(c syscall.RawConn) (done bool, err error) {
	if w.gathers = false; w.err != nil {
		return false, w.err
	}
	w.endSegment()
	if w.batch != nil {
		done, w.err = w.batch.TryBatch(c, w.segments)
		w.reset()
		return done, w.err
	}
	if w.try == nil {
		w.try = w.tryOnce
	}
	if len(w.segments) > 0 && len(w.segments) <= maxTrySegments {
		w.took, w.tried = 0, 0
		// The deadline is over or the connection is closed. Flush will return the error.
		if err := c.Write(w.try); err != nil {
			return false, nil
		}
		if w.tried != 0 && w.tried != syscall.EAGAIN && w.tried != syscall.EINTR {
			w.err = w.tried
			return false, w.err
		}
		for n := w.took; len(w.segments) > 0; w.segments = w.segments[1:] {
			if k := len(w.segments[0]); n < k {
				w.segments[0] = w.segments[0][n:]
				return false, nil
			}
			n -= len(w.segments[0])
		}
	}
	if len(w.segments) > 0 {
		return false, nil
	}
	w.reset()
	return true, nil
}

// tryOnce sends the segments with one non-blocking writev(2). It stores the byte count in w.took, and the errno in
// w.tried.
func (w *Writer) tryOnce(fd uintptr) bool {
	w.iov = w.iov[:0]
	for i, s := range w.segments {
		w.iov = append(w.iov, syscall.Iovec{Base: unsafe.SliceData(s)})
		w.iov[i].SetLen(len(s))
	}
	// RawSyscall does not inform Go's scheduler. That is faster, and allowed because the call does not block.
	n, _, e := syscall.RawSyscall(syscall.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&w.iov[0])), uintptr(len(w.iov)))
	if e == 0 {
		w.took = int(n)
	}
	w.tried = e
	clear(w.iov)
	return true
}

func (w *Writer) reset() {
	clear(w.backing[:min(w.added, maxSegments)])
	w.segments = w.backing[:0]
	w.mark, w.used, w.added, w.bytes = 0, 0, 0, 0
}

func (w *Writer) put(b []byte) { w.used += copy(w.buf[w.used:], b) }

func (w *Writer) putDigest(crc uint32) {
	binary.LittleEndian.PutUint32(w.buf[w.used:], crc)
	w.used += 4
}

func (w *Writer) add(segment []byte) {
	w.segments = append(w.segments, segment)
	w.added++
	w.bytes += len(segment)
}

// endSegment appends the bytes of buf that are not in w.segments yet to that list of buffers to be sent.
func (w *Writer) endSegment() {
	if w.used > w.mark {
		w.add(w.buf[w.mark:w.used])
		w.mark = w.used
	}
}

const padding = "\x00\x00\x00"

package sunrpc

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

const (
	lastFragment = 1 << 31
	// MarkLen is the length of a record mark (RFC 5531 11).
	MarkLen = 4
	// peekLen is enough for the header of a call and the arguments of a WRITE before its data, in bytes.
	peekLen = MaxCallHeader + 128
	// A record may have freeFragments fragments, and one more for each fragmentUnit bytes. No real client sends more.
	// The limit keeps a flood of tiny fragments from tying up the NFS server.
	freeFragments = 16
	fragmentUnit  = 512
)

// ErrRecord is returned for a record that is too long or has too many fragments. Nothing more can be read from the
// stream.
var ErrRecord = errors.New("rpc: a record beyond the bounds")

// Record is a received record. If the offset of its payload was known, Data is that payload, aligned in memory for
// direct I/O, and Head is everything before it. Otherwise Head is the whole record.
type Record struct{ Head, Data []byte }

// Decoder returns a decoder for the record.
func (r *Record) Decoder() *xdr.Decoder { return xdr.NewDecoder(r.Head, r.Data) }

// Free frees the record's memory. No part of it may be used afterwards. The garbage collector does not free a long
// payload (block.GetForTransfer).
func (r *Record) Free() {
	block.Put(r.Head)
	block.Put(r.Data)
	*r = Record{}
}

// RecordReader reads records from a stream.
type RecordReader struct {
	r     *bufio.Reader
	limit int
	first uint32 // the record mark that Begin has read
}

// NewRecordReader returns a reader for records of at most limit bytes.
func NewRecordReader(r io.Reader, limit int) *RecordReader {
	return &RecordReader{r: bufio.NewReaderSize(r, 4096), limit: limit}
}

// Begin waits for a record and returns the length of its first fragment, for which no memory is allocated yet. The
// errors are io.EOF at the end of the stream, ErrRecord, or those of the stream.
func (r *RecordReader) Begin() (int, error) {
	var mark [MarkLen]byte
	if _, err := io.ReadFull(r.r, mark[:]); err != nil {
		return 0, err
	}
	r.first = binary.BigEndian.Uint32(mark[:])
	n := int(r.first &^ lastFragment)
	if n > r.limit {
		return 0, fmt.Errorf("%w: it is too long, with %d bytes", ErrRecord, n)
	}
	return n, nil
}

// Rest reads the remainder of the record that Begin has started.
//
// For a long record of one fragment, the function place gets the record's first bytes. It returns the offset of the
// payload that should be aligned in memory, or 0.
//
// For a record of several fragments, the function more is called before memory is allocated for each further fragment.
// If it returns false, Rest fails with ErrRecord.
func (r *RecordReader) Rest(place func([]byte) int, more func(n int) bool) (Record, error) {
	n := int(r.first &^ lastFragment)
	if r.first&lastFragment == 0 {
		return r.fragments(n, more)
	}
	var rec Record
	cut := 0
	if n > peekLen {
		p, err := r.r.Peek(peekLen)
		if err != nil {
			return rec, unexpectedEOF(err)
		}
		cut = place(p)
	}
	if cut <= 0 || cut >= n {
		cut = n
	}
	rec.Head, rec.Data = block.Get(cut), block.GetForTransfer(n-cut)
	for _, p := range [][]byte{rec.Head, rec.Data} {
		if _, err := io.ReadFull(r.r, p); err != nil {
			rec.Free()
			return rec, unexpectedEOF(err)
		}
	}
	return rec, nil
}

// fragments joins a record of several fragments. Its buffer grows with the data that arrives, and not with the
// announced length.
func (r *RecordReader) fragments(n int, more func(int) bool) (_ Record, err error) {
	var all []byte
	defer func() {
		if err != nil {
			block.Put(all)
		}
	}()
	last := false
	for count := 1; ; count++ {
		have := len(all)
		if have+n > r.limit || count > freeFragments+(have+n)/fragmentUnit {
			return Record{}, fmt.Errorf("%w: it is too long, or has too many fragments (%d)", ErrRecord, count)
		}
		if have+n > cap(all) { // Get rounds up to a power of two, so each byte is copied about once.
			grown := block.Get(have + n)
			copy(grown, all)
			block.Put(all)
			all = grown
		}
		all = all[:have+n]
		if _, err := io.ReadFull(r.r, all[have:]); err != nil {
			return Record{}, unexpectedEOF(err)
		}
		if last {
			return Record{Head: all}, nil
		}
		if n, err = r.Begin(); err != nil {
			return Record{}, unexpectedEOF(err)
		}
		if !more(n) {
			return Record{}, fmt.Errorf("%w: no memory for its fragments", ErrRecord)
		}
		last = r.first&lastFragment != 0
	}
}

// unexpectedEOF converts io.EOF into io.ErrUnexpectedEOF, for a stream that has ended within a record.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Mark returns the record mark for a record that is sent as one fragment of n bytes.
func Mark(n int) uint32 { return lastFragment | uint32(n) }

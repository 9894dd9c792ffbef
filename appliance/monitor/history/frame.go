package history

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"iter"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// records is the binary encoding of a table, with one record for the figures of each subject (docs/dev/FORMATS.md, "The
// history").
type records []byte

// recordHead is the size of a record's header: the key, and one length byte.
const recordHead = 9

func (t table) records() records {
	b := make([]byte, 0, 48*len(t))
	for k, f := range t {
		b = append(binary.BigEndian.AppendUint64(b, uint64(k)), 0)
		start, n := len(b), len(f)
		for n > 0 && f[n-1] == 0 {
			n--
		}
		for _, x := range f[:n] {
			b = binary.AppendUvarint(b, x)
		}
		b[start-1] = byte(len(b) - start)
	}
	return b
}

// each yields the key of each record, and the bytes of its figures. It stops at a truncated record.
func (r records) each() iter.Seq2[key, []byte] {
	return func(yield func(key, []byte) bool) {
		for b := r; len(b) >= recordHead; {
			end := recordHead + int(b[recordHead-1])
			if end > len(b) || !yield(key(binary.BigEndian.Uint64(b)), b[recordHead:end]) {
				return
			}
			b = b[end:]
		}
	}
}

// all yields the figures of each record.
func (r records) all() iter.Seq2[key, figures] {
	return func(yield func(key, figures) bool) {
		for k, b := range r.each() {
			if !yield(k, parseFigures(b)) {
				return
			}
		}
	}
}

// find returns the figures of one subject.
func (r records) find(wanted key) (f figures, found bool) {
	for k, b := range r.each() {
		if k == wanted {
			return parseFigures(b), true
		}
	}
	return f, false
}

// parseFigures decodes the figures of a record. Figures that the record omits at its end are 0. Extra figures, which a
// later release may append, are ignored.
func parseFigures(b []byte) (f figures) {
	for i := range f {
		x, n := binary.Uvarint(b)
		if n <= 0 {
			break
		}
		f[i], b = x, b[n:]
	}
	return f
}

// frame is one entry of a ring buffer of the history. It has the figures of the cluster, all pools and all volumes for
// one time interval.
type frame struct {
	cluster ids.Cluster
	ring    ring
	entry
	samples uint32 // how many 10-second sampling intervals the figures cover; never 0
	records records
}

const (
	magic        = "PMSHIST\n"
	frameVersion = 1
	headLength   = 52
	// maxRecords is the maximum size of a frame's encoded records, in bytes. With the maximum number of volumes, a
	// frame of the year's ring needs a quarter of this limit.
	maxRecords = 1 << 20
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errCorrupt = errors.New("it is corrupt, or was written by another version")
)

func (f frame) bytes() []byte {
	be := binary.BigEndian
	b := append(make([]byte, 0, headLength+len(f.records)+4), magic...)
	b = be.AppendUint16(be.AppendUint16(b, frameVersion), uint16(f.ring))
	b = be.AppendUint64(append(b, f.cluster[:]...), uint64(f.Step))
	b = be.AppendUint32(be.AppendUint32(b, f.Weight), f.samples)
	b = be.AppendUint32(be.AppendUint32(b, uint32(len(f.records))), crc32.Checksum(f.records, castagnoli))
	b = be.AppendUint32(b, crc32.Checksum(b, castagnoli))
	return append(b, f.records...)
}

// parseHead decodes the header of a frame. It also returns the length in bytes of the records that follow the header.
func parseHead(b []byte) (f frame, length int, err error) {
	be := binary.BigEndian
	if len(b) < headLength+4 || string(b[:8]) != magic || be.Uint16(b[8:]) != frameVersion ||
		be.Uint32(b[headLength:]) != crc32.Checksum(b[:headLength], castagnoli) {
		return frame{}, 0, errCorrupt
	}
	f = frame{ring: ring(be.Uint16(b[10:])), cluster: ids.Cluster(b[12:28]), samples: be.Uint32(b[40:]),
		Step: int64(be.Uint64(b[28:])), Weight: be.Uint32(b[36:])}
	n := be.Uint32(b[44:])
	if f.ring >= ringCount || f.Step < 0 || f.Weight == 0 || f.samples == 0 || n > maxRecords {
		return frame{}, 0, errCorrupt
	}
	return f, int(n), nil
}

// parseFrame reads a frame. It ignores trailing bytes, which are left over from a longer frame in the same file. The
// returned records alias b.
func parseFrame(b []byte) (frame, error) {
	f, length, err := parseHead(b)
	if err != nil {
		return frame{}, err
	}
	rest := b[headLength+4:]
	if len(rest) < length || binary.BigEndian.Uint32(b[48:]) != crc32.Checksum(rest[:length], castagnoli) {
		return frame{}, errCorrupt
	}
	f.records = rest[:length]
	return f, nil
}

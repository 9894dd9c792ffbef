package remote

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// errPayload is returned for data that does not have the layout in the package documentation.
var errPayload = errors.New("malformed payload")

const (
	payloadVersion    = 1
	responseMagic     = "PMSA"
	responseHeaderLen = 24
	specMagic         = "PMSS"
	specLen           = 72
	sourceLen         = 40
	cloneVersion      = 2 // of a Spec that has a source
	cloneSpecLen      = specLen + sourceLen
	regionLen         = 12
	extentLen         = 16
	rangeLen          = 16
	poolLen           = 36
	replicaLen        = 104

	// maxBody bounds the body of a response, in bytes. A write-intent bitmap with 16 million active regions fits.
	maxBody = 192 << 20
	// maxRegions is the largest number of regions in one ClearIntents.
	maxRegions = 64 << 10
)

// responseHeader is the beginning of a response.
type responseHeader struct {
	act    action
	length uint64 // of the body
	token  uint64 // for FETCH; 0 if the body is complete
}

func (h responseHeader) append(b []byte) []byte {
	b = append(b, responseMagic...)
	b = binary.BigEndian.AppendUint16(b, payloadVersion)
	b = binary.BigEndian.AppendUint16(b, uint16(h.act))
	b = binary.BigEndian.AppendUint64(b, h.length)
	return binary.BigEndian.AppendUint64(b, h.token)
}

func decodeResponseHeader(b []byte, act action) (h responseHeader, body []byte, err error) {
	r := cursor{b: b}
	if string(r.take(4)) != responseMagic || r.u16() != payloadVersion {
		return h, nil, fmt.Errorf("this is no answer of a node, or one of another protocol version: %w", errPayload)
	}
	h.act, h.length, h.token = action(r.u16()), r.u64(), r.u64()
	if r.bad || h.act != act || h.length > maxBody || uint64(len(r.b)) > h.length || uint64(len(r.b)) < h.length &&
		h.token == 0 {
		return h, nil, fmt.Errorf("an answer to command %#x cannot have %d bytes: %w", h.act, h.length, errPayload)
	}
	return h, r.b, nil
}

// cursor reads numbers from a slice, one after the other. If there are too few bytes, or a number is out of range, it
// sets the field bad. Reads beyond the end return zeros.
type cursor struct {
	b   []byte
	bad bool
}

func (r *cursor) take(n int) []byte {
	if n > len(r.b) {
		r.bad, r.b = true, nil
		return make([]byte, n)
	}
	p := r.b[:n]
	r.b = r.b[n:]
	return p
}

func (r *cursor) u16() uint16           { return binary.BigEndian.Uint16(r.take(2)) }
func (r *cursor) u32() uint32           { return binary.BigEndian.Uint32(r.take(4)) }
func (r *cursor) u64() uint64           { return binary.BigEndian.Uint64(r.take(8)) }
func (r *cursor) id(p *[16]byte)        { copy(p[:], r.take(16)) }
func (r *cursor) size() (v int64)       { return r.nonNegative(int64(r.u64())) }
func (r *cursor) epoch() (e peer.Epoch) { return peer.Epoch(r.u64()) }

func (r *cursor) nonNegative(v int64) int64 {
	if v < 0 {
		r.bad = true
	}
	return v
}

// count reads how many items follow, each of at least size bytes. If the remaining bytes are too few for that many
// items, it sets r.bad and returns 0.
func (r *cursor) count(size int) int {
	n := r.u32()
	if uint64(n)*uint64(size) > uint64(len(r.b)) {
		r.bad = true
		return 0
	}
	return int(n)
}

// spec reads the fields of a Spec, without its magic and version.
func (r *cursor) spec() (s peer.Spec) {
	r.id((*[16]byte)(&s.Volume))
	r.id((*[16]byte)(&s.Lineage))
	r.id((*[16]byte)(&s.Pool))
	s.Size, s.Region = r.size(), r.size()
	return s
}

// source reads the source of a clone's replica.
func (r *cursor) source() (s peer.CloneSource) {
	r.id((*[16]byte)(&s.Volume))
	r.id((*[16]byte)(&s.Point))
	s.Size = r.size()
	return s
}

func appendSource(b []byte, s *peer.CloneSource) []byte {
	b = append(b, s.Volume[:]...)
	b = append(b, s.Point[:]...)
	return binary.BigEndian.AppendUint64(b, uint64(s.Size))
}

// appendSpecFields appends the fields of a Spec except its source and its logical block size.
func appendSpecFields(b []byte, s *peer.Spec) []byte {
	b = append(b, s.Volume[:]...)
	b = append(b, s.Lineage[:]...)
	b = append(b, s.Pool[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(s.Size))
	return binary.BigEndian.AppendUint64(b, uint64(s.Region))
}

func appendSpec(b []byte, s *peer.Spec) []byte {
	version := uint16(payloadVersion)
	if !s.Source.IsZero() {
		version = cloneVersion
	}
	b = append(b, specMagic...)
	b = binary.BigEndian.AppendUint16(b, version)
	b = binary.BigEndian.AppendUint16(b, uint16(s.Logical))
	b = appendSpecFields(b, s)
	if version == cloneVersion {
		b = appendSource(b, &s.Source)
	}
	return b
}

func decodeSpec(b []byte) (s peer.Spec, err error) {
	r := cursor{b: b}
	magic, version := string(r.take(4)), r.u16()
	plain := version == payloadVersion && len(b) == specLen
	clone := version == cloneVersion && len(b) == cloneSpecLen
	if magic != specMagic || !plain && !clone {
		return s, fmt.Errorf("the description of a replica cannot be read: %w", errPayload)
	}
	logical := r.u16()
	s = r.spec()
	s.Logical = int(logical)
	if clone {
		s.Source = r.source()
	}
	if r.bad || clone && s.Source.IsZero() {
		return s, fmt.Errorf("the description of a replica cannot be read: %w", errPayload)
	}
	return s, nil
}

func appendRegions(b []byte, regions []peer.RegionSeq) []byte {
	for _, g := range regions {
		b = binary.BigEndian.AppendUint32(b, g.Region)
		b = binary.BigEndian.AppendUint64(b, uint64(g.Seq))
	}
	return b
}

func decodeRegions(b []byte) ([]peer.RegionSeq, error) {
	if len(b)%regionLen != 0 {
		return nil, fmt.Errorf("a list of regions cannot have %d bytes: %w", len(b), errPayload)
	}
	out := make([]peer.RegionSeq, len(b)/regionLen)
	for i := range out {
		p := b[i*regionLen:]
		out[i] = peer.RegionSeq{Region: binary.BigEndian.Uint32(p), Seq: peer.Seq(binary.BigEndian.Uint64(p[4:]))}
	}
	return out, nil
}

func appendExtents(b []byte, extents []peer.Extent) []byte {
	for _, e := range extents {
		b = binary.BigEndian.AppendUint64(b, uint64(e.Off))
		b = binary.BigEndian.AppendUint64(b, uint64(e.Len))
	}
	return b
}

// decodeExtents reads extents. It checks that they ascend, do not overlap, and lie in the range that was asked for.
// Otherwise the leader might take data for a hole.
func decodeExtents(b []byte, off, length int64) ([]peer.Extent, error) {
	if len(b)%extentLen != 0 {
		return nil, fmt.Errorf("a list of extents cannot have %d bytes: %w", len(b), errPayload)
	}
	out := make([]peer.Extent, len(b)/extentLen)
	at := off
	for i := range out {
		r := cursor{b: b[i*extentLen:]}
		e := peer.Extent{Off: r.size(), Len: r.size()}
		if r.bad || e.Off < at || e.Len <= 0 || e.Len > off+length-e.Off {
			return nil, fmt.Errorf("an extent of %d bytes at %d is out of order or too long: %w", e.Len, e.Off,
				errPayload)
		}
		at = e.Off + e.Len
		out[i] = e
	}
	return out, nil
}

func appendSums(b []byte, sums []uint32) []byte {
	for _, x := range sums {
		b = binary.BigEndian.AppendUint32(b, x)
	}
	return b
}

// decodeSums reads checksums. There must be one for each block of 4096 bytes.
func decodeSums(b []byte, length int64) ([]uint32, error) {
	if int64(len(b)) != 4*((length+4095)/4096) {
		return nil, fmt.Errorf("%d bytes of checksums do not fit %d bytes of data: %w", len(b), length, errPayload)
	}
	out := make([]uint32, len(b)/4)
	for i := range out {
		out[i] = binary.BigEndian.Uint32(b[4*i:])
	}
	return out, nil
}

// appendFenceReport appends a fence report. The replicas' in-sync records are sent only on request, because a leader of
// an earlier release could not decode them.
func appendFenceReport(b []byte, f *peer.FenceReport, withRecords bool) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(f.Highest))
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.Pools)))
	for i := range f.Pools {
		p := &f.Pools[i]
		b = append(b, p.Pool[:]...)
		b = appendFlags(b, p.Busy, p.Reverted, p.Progressing)
		b = binary.BigEndian.AppendUint64(b, uint64(p.Previous))
		b = binary.BigEndian.AppendUint32(b, uint32(len(p.Accepted)))
		b = binary.BigEndian.AppendUint32(b, uint32(len(p.Replicas)))
		for _, r := range p.Accepted {
			b = binary.BigEndian.AppendUint64(b, uint64(r.Lo))
			b = binary.BigEndian.AppendUint64(b, uint64(r.Hi))
		}
		for j := range p.Replicas {
			r := &p.Replicas[j]
			b = appendSpecFields(b, &r.Spec)
			clone := !r.Spec.Source.IsZero()
			inSync := r.InSync.Pools()
			hasRecord := withRecords && inSync != nil
			b = appendFlags(b, r.Foreign, clone, hasRecord, r.Spec.Logical == 512, r.Spec.Logical == 4096)
			b = append(b, r.Incarnation[:]...)
			b = binary.BigEndian.AppendUint64(b, uint64(r.Seq))
			b = binary.BigEndian.AppendUint64(b, uint64(r.Durable))
			b = binary.BigEndian.AppendUint32(b, uint32(r.Active))
			if clone {
				b = appendSource(b, &r.Spec.Source)
			}
			if hasRecord {
				b = appendInSyncRecord(b, inSync)
			}
		}
	}
	return b
}

// appendFlags appends a number of 4 bytes in which bit i is flags[i].
func appendFlags(b []byte, flags ...bool) []byte {
	var word uint32
	for i, set := range flags {
		if set {
			word |= 1 << i
		}
	}
	return binary.BigEndian.AppendUint32(b, word)
}

func decodeFenceReport(b []byte) (f peer.FenceReport, err error) {
	r := cursor{b: b}
	f.Highest = r.epoch()
	f.Pools = make([]peer.FencedPool, r.count(poolLen))
	for i := range f.Pools {
		p := &f.Pools[i]
		r.id((*[16]byte)(&p.Pool))
		flags := r.u32()
		p.Busy, p.Reverted, p.Progressing = flags&1 != 0, flags&2 != 0, flags&4 != 0
		p.Previous = r.epoch()
		ranges, replicas := r.u32(), r.u32()
		if ranges > peer.MaxAccepted || uint64(ranges)*rangeLen+uint64(replicas)*replicaLen > uint64(len(r.b)) {
			return peer.FenceReport{}, fmt.Errorf("a pool with %d ranges of epochs and %d replicas is too long: %w",
				ranges,
				replicas, errPayload)
		}
		p.Accepted = make([]peer.EpochRange, ranges)
		for j := range p.Accepted {
			p.Accepted[j] = peer.EpochRange{Lo: r.epoch(), Hi: r.epoch()}
		}
		p.Replicas = make([]peer.FencedReplica, replicas)
		for j := range p.Replicas {
			g := &p.Replicas[j]
			g.Spec = r.spec()
			flags := r.u32()
			g.Foreign = flags&1 != 0
			r.id((*[16]byte)(&g.Incarnation))
			g.Seq, g.Durable = peer.Seq(r.u64()), peer.Seq(r.u64())
			g.Active = int(r.u32())
			if flags&2 != 0 {
				g.Spec.Source = r.source()
				r.bad = r.bad || g.Spec.Source.IsZero()
			}
			if flags&4 != 0 {
				g.InSync = r.inSyncRecord()
			}
			if flags&8 != 0 {
				g.Spec.Logical = 512
			} else if flags&16 != 0 {
				g.Spec.Logical = 4096
			}
		}
	}
	if r.bad || len(r.b) > 0 {
		return peer.FenceReport{}, fmt.Errorf("the answer to a fence cannot be read, with %d bytes: %w", len(b),
			errPayload)
	}
	return f, nil
}

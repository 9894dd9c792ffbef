package remote

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	digestLen    = len(peer.Digest{})
	patchHeadLen = 32 // the ids of two snapshot points
	// maxPatchLen is the length of the longest payload of a PatchSnapshotCopy.
	maxPatchLen = int64(patchHeadLen + peer.MaxPatch/peer.DigestBlock*digestLen + peer.MaxPatch)
	// maxPatchesLen is the same for a ContinueSnapshotCopy.
	maxPatchesLen = int64(4 + patchHeadLen + peer.MaxPatches/peer.DigestBlock*(extentLen+digestLen) + peer.MaxPatches)
)

// hasPatch reports whether a command carries a peer.Patch.
func (a action) hasPatch() bool { return a == actPatchSnapshotCopy || a == actContinueSnapshotCopy }

// queryDigests sends a command whose response has a digest for each grain bytes of its range. The length of that
// response is known, so it is never fetched in parts.
func (s *Session) queryDigests(ctx context.Context, q request, grain int64) ([]peer.Digest, error) {
	if grain < peer.DigestBlock || q.length <= 0 || q.length > MaxTransfer {
		return nil, fmt.Errorf("%d bytes have no digests of %d bytes each: %w", q.length, grain, peer.ErrInvalid)
	}
	n := int((q.length-1)/grain + 1)
	data, err := s.exchange(ctx, q, nil, responseHeaderLen+n*digestLen)
	if err != nil {
		return nil, err
	}
	h, body, err := decodeResponseHeader(data, q.act)
	if err == nil && (len(body) != n*digestLen || h.length != uint64(len(body))) {
		err = fmt.Errorf("an answer with %d digests cannot have %d bytes: %w", n, h.length, errPayload)
	}
	if err != nil {
		return nil, s.terminateAndErr(err)
	}
	r := cursor{b: body}
	return r.digests(n), nil
}

func appendDigests(b []byte, list []peer.Digest) []byte {
	for i := range list {
		b = append(b, list[i][:]...)
	}
	return b
}

func (r *cursor) digests(n int) []peer.Digest {
	out := make([]peer.Digest, n)
	for i := range out {
		copy(out[i][:], r.take(digestLen))
	}
	return out
}

func appendPatch(b []byte, p *peer.Patch) []byte {
	for i := range p.Points {
		b = append(b, p.Points[i][:]...)
	}
	return append(appendDigests(b, p.Digests), p.Blocks...)
}

// decodePatch reads the payload of a PatchSnapshotCopy for a range of the given length. The result refers to b.
func decodePatch(b []byte, length int64) (*peer.Patch, error) {
	if length <= 0 || length > peer.MaxPatches || length%peer.DigestBlock != 0 {
		return nil, fmt.Errorf("a patch cannot be for %d bytes: %w", length, errPayload)
	}
	r, p := cursor{b: b}, new(peer.Patch)
	for i := range p.Points {
		r.id((*[16]byte)(&p.Points[i]))
	}
	p.Digests = r.digests(int(length / peer.DigestBlock))
	p.Blocks = r.b
	if r.bad || len(p.Blocks)%peer.DigestBlock != 0 || int64(len(p.Blocks)) > length {
		return nil, fmt.Errorf("a patch for %d bytes cannot have %d bytes: %w", length, len(b), errPayload)
	}
	return p, nil
}

func appendPatches(b []byte, p *peer.Patch) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(p.Ranges)))

	return appendPatch(appendExtents(b, p.Ranges), p)
}

// decodePatches reads the payload of a ContinueSnapshotCopy whose ranges lie after off, and have length bytes. The
// result refers to b.
func decodePatches(b []byte, off, length int64) (*peer.Patch, error) {
	if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4)/extentLen {
		return nil, fmt.Errorf("the ranges of a patch do not fit into %d bytes: %w", len(b), errPayload)
	}

	end := 4 + int(binary.BigEndian.Uint32(b))*extentLen
	p, err := decodePatch(b[end:], length)
	if err == nil {
		p.Ranges, err = decodeExtents(b[4:end], off, maxOffset-off)
	}

	return p, err
}

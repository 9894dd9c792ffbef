package replica

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// readDigests answers peer.Digests. The bytes come from the disk, and are verified as for any other read. A
// mirror compares without Strict only when it has dealt with the suspect blocks, so these are accepted.
func (r *replica) readDigests(c *peer.Call) error {
	if c.Grain <= 0 || c.Grain%peer.DigestBlock != 0 || c.Len > maxChecksumsRange {
		return fmt.Errorf("digests for each %d of %d bytes: %w", c.Grain, c.Len, peer.ErrInvalid)
	}
	b := block.Get(int(c.Len))
	defer block.Put(b)
	if err := r.read(b, c.Off, purposeOf(c, checksum.Accept)); err != nil {
		return diskError("reading", err)
	}
	c.Digests = peer.DigestsOf(b, c.Grain)
	r.freeIfEmpty(b, c.Off)
	return nil
}

// snapshotDigests answers peer.SnapshotDigests.
func (r *replica) snapshotDigests(l *undo.Logs, c *peer.Call) error {
	if c.Len <= 0 || c.Len > maxChecksumsRange || c.Off < 0 || (c.Off|c.Len)%512 != 0 {
		return fmt.Errorf("digests of %d bytes at %d of a snapshot point: %w", c.Len, c.Off, undo.ErrRange)
	}
	b := block.Get(int(c.Len))
	defer block.Put(b)
	err := r.snapshots.readers.use(l, c.Point.ID, func(s *undo.Snapshot) error { return s.ReadAt(b, c.Off) })
	if err == nil {
		c.Digests = peer.DigestsOf(b, peer.DigestBlock)
	}
	return err
}

// patchedPiece is a range of a patch while the replica puts its bytes together.
type patchedPiece struct {
	*undo.Piece
	digests []peer.Digest
}

// patchSnapshotCopy carries out peer.PatchSnapshotCopy and peer.ContinueSnapshotCopy. The ranges are put together in
// parallel, and stored in their order.
func (r *replica) patchSnapshotCopy(l *undo.Logs, c *peer.Call) error {
	const n = peer.DigestBlock
	p := c.Patch
	if p == nil || c.Len <= 0 || c.Len > peer.MaxPatches || int64(len(p.Digests))*n != c.Len {
		return fmt.Errorf("a patch for %d bytes at %d: %w", c.Len, c.Off, undo.ErrRange)
	}

	ranges := p.Ranges
	if c.Kind == peer.PatchSnapshotCopy {
		ranges = []peer.Extent{{Off: c.Off, Len: c.Len}}
	}

	data, base := block.Get(int(c.Len)), block.Get(int(c.Len))
	defer block.Put(data)
	defer block.Put(base)

	pieces, patched, at := make([]undo.Piece, len(ranges)), make([]patchedPiece, len(ranges)), int64(0)
	for i, x := range ranges {
		if x.Len <= 0 || x.Len%n != 0 || x.Len > c.Len-at {
			return fmt.Errorf("a patch has no digests for %d bytes at %d: %w", x.Len, x.Off, undo.ErrRange)
		}

		pieces[i] = undo.Piece{Off: x.Off, Data: data[at:][:x.Len], Known: base[at:][:x.Len], KnownAt: p.Points[0]}
		patched[i] = patchedPiece{&pieces[i], p.Digests[at/n:][:x.Len/n]}
		at += x.Len
	}

	sent := map[peer.Digest][]byte{}
	for i, digest := range peer.DigestsOf(p.Blocks, n) {
		sent[digest] = p.Blocks[i*n:]
	}

	err := inParallel(parallelReads, patched, func(x patchedPiece) error {
		return r.assemble(l, x, sent, p.Points[1])
	})
	switch {
	case err != nil:
		return err
	case c.Kind == peer.PatchSnapshotCopy:
		return l.FillCopy(c.Point.ID, data, c.Off)
	}

	return l.ContinueCopy(c.Point.ID, c.Off, pieces)
}

// assemble fills a piece with blocks that were sent, or that the point x.KnownAt or the point older has. Wherever a
// block comes from, it is used only if it has the digest that the patch names.
func (r *replica) assemble(l *undo.Logs, x patchedPiece, sent map[peer.Digest][]byte, older ids.ID) error {
	const n = peer.DigestBlock
	read := func(id ids.ID, b []byte, off int64) bool {
		return r.snapshots.readers.use(l, id, func(s *undo.Snapshot) error { return s.ReadAt(b, off) }) == nil
	}

	if !read(x.KnownAt, x.Known, x.Off) {
		x.Known = nil
	}

	for i, want := range x.digests {
		b, off := x.Data[i*n:][:n], x.Off+int64(i)*n
		isRight := func(b []byte) bool { return peer.DigestsOf(b, n)[0] == want }

		switch {
		case sent[want] != nil:
			copy(b, sent[want])
		case x.Known != nil && isRight(x.Known[i*n:][:n]):
			copy(b, x.Known[i*n:])
		case !read(older, b, off) || !isRight(b):
			return fmt.Errorf("the block at %d is in none of the points of the patch: %w", off, undo.ErrMismatch)
		}
	}

	return nil
}

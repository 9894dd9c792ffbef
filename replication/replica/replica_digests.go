package replica

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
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

// patchSnapshotCopy carries out peer.PatchSnapshotCopy. Wherever a block comes from, it is used only if it has the
// digest that the patch names.
func (r *replica) patchSnapshotCopy(l *undo.Logs, c *peer.Call) error {
	const n = peer.DigestBlock
	p := c.Patch
	if p == nil || c.Off < 0 || c.Len <= 0 || c.Len > peer.MaxPatch || int64(len(p.Digests))*n != c.Len {
		return fmt.Errorf("a patch for %d bytes at %d: %w", c.Len, c.Off, undo.ErrRange)
	}
	b := block.Get(int(c.Len))
	defer block.Put(b)
	sent := peer.DigestsOf(p.Blocks, n)
	for i, want := range p.Digests {
		part := b[i*n:][:n]
		if j := slices.Index(sent, want); j >= 0 {
			copy(part, p.Blocks[j*n:])
		} else if !r.findBlock(l, p, part, c.Off+int64(i)*n, want) {
			return fmt.Errorf("the block at %d is in none of the points of the patch: %w", c.Off+int64(i)*n,
				undo.ErrMismatch)
		}
	}
	return l.FillCopy(c.Point.ID, b, c.Off)
}

// findBlock fills b from the first snapshot point of a patch whose block at off has the wanted digest. It reports
// whether there is one.
func (r *replica) findBlock(l *undo.Logs, p *peer.Patch, b []byte, off int64, want peer.Digest) bool {
	for _, id := range p.Points {
		if id.IsZero() {
			continue
		}
		err := r.snapshots.readers.use(l, id, func(s *undo.Snapshot) error { return s.ReadAt(b, off) })
		if err == nil && peer.DigestsOf(b, peer.DigestBlock)[0] == want {
			return true
		}
	}
	return false
}

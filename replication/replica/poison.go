package replica

import (
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// This file has a replica's part in a resync that meets blocks which no member can read (mirror/DESIGN.md, "Lost
// blocks").

// checkBlocksForRepair answers a peer.CheckBlocks with Repair.
func (r *replica) checkBlocksForRepair(c *peer.Call) error {
	if !r.sums.IsWholeBlocks(c.Off, c.Len) || c.Len > maxChecksumsRange {
		return fmt.Errorf("a check of %d bytes at %d: %w", c.Len, c.Off, peer.ErrInvalid)
	}

	checks := &peer.BlockChecks{AreHintsDurable: r.sums.AreHintsDurable()}

	for off := c.Off; off < c.Off+c.Len; off += sumBlock {
		one := peer.Call{Kind: peer.CheckBlocks, Off: off, Len: r.sums.BytesOf(off / sumBlock)}
		check := peer.BlockCheck{State: peer.BlockCorrupt, Stored: r.sums.StoredSum(off / sumBlock)}

		switch err := r.checkBlocks(&one); {
		case err == nil:
			check = one.Checks.Blocks[0]
		case !errors.Is(err, peer.ErrMedium):
			return err
		}

		check.IsInSource = r.readsSource(&one)
		checks.Blocks = append(checks.Blocks, check)
	}

	c.Checks = checks

	return nil
}

// poison carries out peer.Poison. It goes through a batch like a write, for its write-intent bit and its copy-on-write.
func (r *replica) poison(c *peer.Call) error {
	if !r.sums.IsWholeBlocks(c.Off, c.Len) || c.Len > maxChecksumsRange {
		return fmt.Errorf("poisoning %d bytes at %d: %w", c.Len, c.Off, peer.ErrInvalid)
	}

	for off := c.Off; off < c.Off+c.Len; off += sumBlock {
		if err := r.takeFromSource(c, off); err != nil {
			return err
		}
	}

	return r.writeAlone(job{c: c})
}

// takeFromSource makes a clone store the block at off itself, because only then does the block have a checksum here.
func (r *replica) takeFromSource(poison *peer.Call, off int64) error {
	write := peer.Call{Command: poison.Command}
	write.Kind, write.Off, write.Len = peer.Write, off, r.sums.BytesOf(off/sumBlock)

	if !r.readsSource(&write) {
		return nil
	}

	write.Data = block.Get(int(write.Len))
	defer block.Put(write.Data)

	if r.read(write.Data, off, checksum.Inspect) != nil {
		clear(write.Data)
	}

	return r.writeAlone(job{c: &write})
}

// poisonBlocks is the step of a batch in which a peer.Poison takes effect. No byte changes.
func (r *replica) poisonBlocks(off, n int64) error {
	r.cache.BeginWrite(r.number, off, n)
	defer r.cache.EndWrite(r.number, off, n)

	buf := block.Get(sumBlock)
	defer block.Put(buf)

	for at := off; at < off+n; at += sumBlock {
		b := buf[:r.sums.BytesOf(at/sumBlock)]
		if r.data.ReadAt(b, at) != nil {
			clear(b) // Whatever the disk returns later is unlikely to match the wrong checksum of zeros.
		}

		if err := r.sums.PoisonDurably(at/sumBlock, b); err != nil {
			return brokenError(err)
		}
	}

	return nil
}

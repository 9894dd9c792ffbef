package share

import (
	"context"
	"sync"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// This file keeps the writes of clients within the quotas of the files' owners (DESIGN.md, "Quotas").

// quotaClaims has the bytes that writes in progress may still add to the files of each user.
type quotaClaims struct {
	mu       sync.Mutex // guards what follows
	byUser   map[uint32]int64
	released chan struct{} // closed when the next claim ends; nil while nobody waits for that
}

// quotaClaim is the part of a user's quota that one write holds. It is nil for a write that needs none.
type quotaClaim struct {
	share        *Share
	uid          uint32
	limit, bytes int64
}

// claimQuota claims the blocks that a write has to allocate, or returns ErrDQuot. The caller holds the range lock, so
// the file keeps its owner, and these blocks lose no extent.
func (s *Share) claimQuota(ctx context.Context, r nfs.Ref, w writeRange) (*quotaClaim, error) {
	for {
		t, err := s.tree()
		if err != nil {
			return nil, err
		}

		file, err := regularInode(t, r)
		if err != nil {
			return nil, err
		}

		limit := s.cfg.Quota(file.UID)
		if limit == 0 {
			return nil, nil
		}

		needed := w.bytesToAllocate(t, r.Ino)
		if needed == 0 {
			return nil, nil
		}
		if t.UsedBy(file.UID)+needed > limit {
			return nil, nfs3.ErrDQuot
		}

		claim := &quotaClaim{share: s, uid: file.UID, limit: limit}
		isClaimed, retry := claim.grow(needed)
		if isClaimed {
			return claim, nil
		}

		// The other writes may fail, or be counted twice because the tree has their extents already.
		select {
		case <-retry:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-s.ctx.Done():
			return nil, context.Cause(s.ctx)
		}
	}
}

// bytesToAllocate returns the size of the blocks in which the write has data, and the file has no extent.
func (w writeRange) bytesToAllocate(t *filetree.Tree, ino uint64) (sum int64) {
	for at := w.lo; at < w.hi; {
		end, isZero := w.runAt(at)
		if !isZero {
			lo, hi := at&^(filetree.Block-1), roundUp(end)
			sum += hi - lo

			for _, x := range allExtents(t, ino, lo, hi) {
				sum -= min(x.File+x.Len, hi) - max(x.File, lo)
			}
		}

		at = end
	}

	return sum
}

// grow adds bytes to the claim if the quota has room for them. Otherwise retry is closed when it may have.
func (c *quotaClaim) grow(bytes int64) (isClaimed bool, retry <-chan struct{}) {
	all := &c.share.claims
	all.mu.Lock()
	defer all.mu.Unlock()

	// A claim ends only after its extents are in the tree. So with mu held, each byte is in at least one of the two.
	t := c.share.cfg.Catalog.Tree()
	if t != nil && t.UsedBy(c.uid)+all.byUser[c.uid]+bytes <= c.limit {
		all.byUser[c.uid] += bytes
		c.bytes += bytes

		return true, nil
	}

	if all.byUser[c.uid] == 0 { // The tree has changed since the caller looked at it.
		now := make(chan struct{})
		close(now)

		return false, now
	}

	if all.released == nil {
		all.released = make(chan struct{})
	}

	return false, all.released
}

// fit claims the blocks of a gap that lie outside the write's data, or else returns the gap without them.
func (c *quotaClaim) fit(g gap, dataEnd int64) gap {
	lo, hi := g.at&^(filetree.Block-1), min(g.hi, roundUp(dataEnd))

	surplus := (g.hi - g.lo) - (hi - lo)
	if c == nil || surplus == 0 {
		return g
	}

	if isClaimed, _ := c.grow(surplus); !isClaimed {
		g.lo, g.hi = lo, hi
	}

	return g
}

// release ends the claim. The write's extents must be in the tree by now, or have been given up.
func (c *quotaClaim) release() {
	if c == nil {
		return
	}

	all := &c.share.claims
	all.mu.Lock()
	defer all.mu.Unlock()

	all.byUser[c.uid] -= c.bytes
	if all.byUser[c.uid] == 0 {
		delete(all.byUser, c.uid)
	}

	if all.released != nil {
		close(all.released)
		all.released = nil
	}
}

package snapshot

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// makePatch describes n bytes of the snapshot at off by their digests, and adds the blocks that the receiving replica
// has neither in the base nor in the older snapshot. A list of differences names whole chunks, so without a patch a
// write of 4 KiB would cost four times its bytes.
//
// The result is nil if the range has to be sent as it is: it is long, so little of it is likely to be equal, or
// something has failed. The usual read then finds out what is wrong.
func (b *replicaCopy) makePatch(ctx context.Context, off, n int64) *peer.Patch {
	const size = peer.DigestBlock
	if n > peer.MaxPatch || n%size != 0 {
		return nil
	}
	ask := peer.Command{Kind: peer.SnapshotDigests, Volume: b.d.cfg.Volume, Off: off, Len: n}
	want, err := b.d.queryWithin(ctx, 0, ask)
	if err != nil {
		return nil
	}
	p := &peer.Patch{Digests: want.Digests, Points: [...]ids.ID{b.Base, b.Older}}
	found := make([]bool, len(want.Digests))
	for _, id := range p.Points {
		if id.IsZero() || !slices.Contains(found, false) {
			continue
		}
		ask.Point.ID = id
		if have := b.d.queryNode(ctx, b.To, ask); have.Err == nil {
			for j, digest := range have.Digests {
				found[j] = found[j] || digest == want.Digests[j]
			}
		}
	}
	for first := 0; first < len(found); first++ {
		if found[first] {
			continue
		}
		end := first + 1
		for end < len(found) && !found[end] {
			end++
		}
		blocks := block.Get((end - first) * size)
		err := b.readOnce(ctx, blocks, off+int64(first)*size)
		p.Blocks, first = append(p.Blocks, blocks...), end
		block.Put(blocks)
		if err != nil {
			return nil
		}
	}
	return p
}

// addPatch adds a part to those that the next command carries. If it has no room, that command is sent first.
func (b *replicaCopy) addPatch(ctx context.Context, p *part) (err error) {
	n := p.Len
	for _, q := range b.patches {
		n += q.Len
	}
	if n > peer.MaxPatches {
		err = b.sendPatches(ctx)
	}
	b.patches = append(b.patches, p)

	return err
}

// sendPatches sends the patches that wait, in one command.
func (b *replicaCopy) sendPatches(ctx context.Context) error {
	parts := b.patches
	if len(parts) == 0 {
		return nil
	}

	all := &peer.Patch{Points: parts[0].patch.Points}
	c := peer.Command{Kind: peer.ContinueSnapshotCopy, Off: b.sent, Patch: all}
	for _, p := range parts {
		all.Ranges = append(all.Ranges, p.Extent)
		all.Digests = append(all.Digests, p.patch.Digests...)
		all.Blocks = append(all.Blocks, p.patch.Blocks...)
		c.Len += p.Len
		b.sent = p.Off + p.Len
	}
	b.patches = nil

	_, err := b.sendToTarget(ctx, c)

	return err
}

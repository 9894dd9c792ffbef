package snapshot

import (
	"context"
	"slices"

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
	p, found := &peer.Patch{Digests: want.Digests}, make([]bool, len(want.Digests))
	for i, id := range [...]ids.ID{b.Base, b.Older} {
		if id.IsZero() || !slices.Contains(found, false) {
			continue
		}
		ask.Point.ID = id
		if have := b.d.queryNode(ctx, b.To, ask); have.Err == nil {
			p.Points[i] = id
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
		read := peer.Command{Kind: peer.ReadSnapshot, Off: off + int64(first)*size, Len: int64(end-first) * size}
		read.Data = make([]byte, read.Len)
		if _, err := b.d.queryWithin(ctx, 0, read); err != nil {
			return nil
		}
		p.Blocks, first = append(p.Blocks, read.Data...), end
	}
	return p
}

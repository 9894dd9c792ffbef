package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// maxUnreadable is how many bytes of a snapshot may be unreadable on all nodes before the copy of the snapshot is
	// aborted. If there are more, a whole disk has probably failed, and not just some blocks. Each attempt to read a
	// bad block takes the disk seconds, and hosts wait for that disk, too.
	maxUnreadable = 1 << 20
	// rereadPause is the pause before nodes are asked again for bytes that none of them could read.
	rereadPause = 30 * time.Second
	// samples is how many readable blocks are remembered, to test later whether a disk still works.
	samples = 8
)

// unreadableBlocks records what no node could read while a snapshot is copied. These blocks count as lost on the new
// replica. After the copy, a replica from which it was read may be removed. So it must be certain that the blocks are
// lost, and that a disk has not just failed for a moment.
type unreadableBlocks struct {
	size int64   // how many bytes no node could read so far
	good []int64 // the offsets of the last blocks that could be read
}

// errDiskFailing is returned if bytes could not be read, but the failure may be temporary, so that they must not be
// recorded as lost.
var errDiskFailing = fmt.Errorf("snapshot: a disk with the snapshot fails, or has failed for a while: %w",
	block.ErrMedium)

// noteReadable remembers the offset of a block that could be read.
func (u *unreadableBlocks) noteReadable(off int64) {
	if len(u.good) == samples {
		u.good = u.good[1:]
	}
	u.good = append(u.good, off)
}

// confirm is called for each part b that was read, with the blocks in it that no node could read. After a pause it
// reads the part again. It returns the blocks that are certainly lost: no node can read them the second time either,
// although every node that may have them can read other blocks.
func (u *unreadableBlocks) confirm(ctx context.Context, d *Device, b []byte, off int64,
	bad []block.Extent) ([]block.Extent,
	error) {
	at := off // the offset of the first block that could be read
	for _, x := range bad {
		if x.Off == at {
			at += x.Len
		}
	}
	if at < off+int64(len(b)) {
		u.noteReadable(at)
	}
	if len(bad) == 0 {
		return nil, nil
	}
	if !pause(ctx, rereadPause) {
		return nil, context.Cause(ctx)
	}
	again, err := d.readSkippingBad(ctx, b, off)
	switch {
	case err != nil || len(again) == 0:
		return nil, err
	case !slices.Equal(again, bad):
		return nil, errDiskFailing
	}
	// Check that each node's disk can read something else. u.good may hold few samples so far, so the first, the middle
	// and the last block of the snapshot are tried, too.
	size := d.cfg.Geometry.Size
	others := append(slices.Clone(u.good), 0, size/2/blockSize*blockSize, (size-1)/blockSize*blockSize)
	for _, n := range d.cfg.Nodes() {
		if !d.canReadAny(ctx, n, others) {
			return nil, errDiskFailing
		}
	}
	for _, x := range bad {
		u.size += x.Len
	}
	if u.size > maxUnreadable {
		return nil, fmt.Errorf("snapshot: more than %d MiB cannot be read: %w", maxUnreadable>>20, block.ErrMedium)
	}
	return bad, nil
}

// canReadAny reports whether a node can read at least one of these blocks of the snapshot. It also returns true for a
// node that does not have the snapshot.
func (d *Device) canReadAny(ctx context.Context, n ids.Node, blocks []int64) bool {
	b := block.Get(blockSize)
	defer block.Put(b)
	for _, off := range blocks {
		size := min(blockSize, d.cfg.Geometry.Size-off)
		a := d.queryNode(ctx, n, peer.Command{Kind: peer.ReadSnapshot, Volume: d.cfg.Volume,
			Point: peer.SnapshotPoint{ID: d.cfg.Point},
			Off:   off, Len: size, Data: b[:size]})
		if a.Err == nil || errors.Is(a.Err, peer.ErrInvalid) {
			return true
		}
	}
	return false
}

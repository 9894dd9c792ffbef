package snapshot

import (
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	undoChunk     = 16 << 10 // the unit of copy-on-write in the replicas' undo logs
	copyStep      = 1 << 20  // how many bytes are read and sent at once, at most
	copyReadAhead = 3        // how many parts are read in advance while another one is written
)

// CopyOptions says which replica gets a snapshot that it has missed, and how.
type CopyOptions struct {
	To   ids.Node // the node whose replica lacks the snapshot
	Base ids.ID   // a snapshot point that is complete on this replica; only what differs from it is copied
	// Older is the newest earlier snapshot that the replica has, or zero. Short ranges are compared with it, and with
	// Base, before they are sent.
	Older ids.ID
	// Wait is the rate limiter: it blocks until n more bytes may be copied, or returns the error of ctx. If it is nil,
	// the copy is not throttled.
	Wait func(ctx context.Context, n int64) error
	// Remaining is called with about the number of bytes that are still to be copied.
	Remaining func(int64)
	// Unreadable is called at the end, for each range that no node can read. Reading it is a medium error on the new
	// replica, too.
	Unreadable func(block.Extent)
}

// errTargetRefused is returned when the replica that lacks the snapshot refuses a command about it.
var errTargetRefused = errors.New("snapshot: the replica to which it is copied has refused a command")

// CopyToReplica copies the snapshot to a replica that lacks it. When CopyToReplica returns nil, the replica has the
// complete snapshot, durably. The function Config.Nodes must not return the node of that replica, nor nodes on which
// the snapshot is known to be corrupt.
//
// After an error, the next CopyToReplica resumes where the target replica says (replication/undo/DESIGN.md, "Resuming a
// copy"), usually even with another Base. It starts from the beginning if this attempt has recorded unreadable blocks,
// because they may be readable by then. The error is block.ErrMedium if no node has the complete snapshot, if no node
// knows everything that differs, or if a disk fails to read more than a few blocks.
func (d *Device) CopyToReplica(ctx context.Context, a CopyOptions) error {
	b := replicaCopy{CopyOptions: a, d: d, parts: make(chan part), free: make(chan []byte, copyReadAhead)}
	if err := b.begin(ctx); err != nil {
		return err
	}
	if err := b.copy(ctx); err != nil {
		return err
	}
	if _, err := b.sendToTarget(ctx, peer.Command{Kind: peer.EndSnapshotCopy}); err != nil {
		return err
	}
	for _, x := range b.bad {
		a.Unreadable(x)
	}
	return nil
}

// replicaCopy is the state of a CopyToReplica.
type replicaCopy struct {
	CopyOptions
	d *Device
	// The field base reads the point Base on the receiving replica. It is set only if no sender has that point.
	base *Device

	// The goroutine that reads uses these fields.
	next int64 // the offset in the snapshot up to which everything was read, or is on the replica already
	lost unreadableBlocks

	// The goroutine that writes uses these fields.
	left int64          // about how many bytes are still to be copied
	bad  []block.Extent // the ranges that no node can read

	parts chan part   // parts that were read, in ascending order
	free  chan []byte // buffers of copyStep bytes
}

// part is a part of the snapshot that was read from a node.
type part struct {
	off int64
	b   []byte
	bad []block.Extent // the blocks in it that no node can read
	// If patch is not nil, it stands for the bytes, and b has only their length.
	patch *peer.Patch
}

// sendToTarget sends a command about the snapshot to the replica that lacks it.
func (b *replicaCopy) sendToTarget(ctx context.Context, c peer.Command) (peer.Response, error) {
	c.Volume, c.Point.ID = b.d.cfg.Volume, b.d.cfg.Point
	out := b.d.queryNode(ctx, b.To, c)
	if out.Err != nil {
		return out, fmt.Errorf("%w: %w", errTargetRefused, out.Err)
	}
	return out, nil
}

// begin finds out where the copy has to begin, and how much there is to copy.
func (b *replicaCopy) begin(ctx context.Context) error {
	size := b.d.cfg.Geometry.Size
	out, err := b.sendToTarget(ctx, peer.Command{Kind: peer.BeginSnapshotCopy, BasePoint: b.Base, Len: size})
	if err != nil {
		return err
	}
	b.next = size // a response without extents means that the replica needs no more data
	if len(out.Extents) > 0 {
		b.next = out.Extents[0].Off
	}
	b.base = b.openUnsharedBase(ctx)
	if err := b.eachDifference(ctx, func(x block.Extent) error { b.left += x.Len; return nil }); err != nil {
		return err
	}
	b.Remaining(b.left)
	return nil
}

// eachDifference calls fn for the ranges from b.next on in which the snapshot may differ from the snapshot point Base.
func (b *replicaCopy) eachDifference(ctx context.Context, fn func(block.Extent) error) error {
	if b.base != nil {
		return b.eachAllocated(ctx, fn)
	}

	return b.d.walk(ctx, peer.Command{Kind: peer.SnapshotDiff, BasePoint: b.Base}, true, b.next, b.d.cfg.Geometry.Size,
		fn)
}

// copy reads everything that differs, and writes it to the replica at the same time.
func (b *replicaCopy) copy(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for range copyReadAhead {
		b.free <- block.Get(copyStep)
	}
	ended := make(chan error, 1)
	go func() {
		defer close(b.parts)
		ended <- b.eachDifference(ctx, func(x block.Extent) error { return b.readUnequal(ctx, x) })
	}()
	for p := range b.parts {
		if ctx.Err() == nil {
			if err := b.write(ctx, p); err != nil {
				cancel(err)
			}
		}
		b.free <- p.b[:copyStep]
		b.left = max(b.left-int64(len(p.b)), 0)
		b.Remaining(b.left)
	}
	err := <-ended
	for range copyReadAhead {
		block.Put(<-b.free)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx) // the first error that occurred
	}
	return err
}

// read reads a range, and passes it on to be written. It reads whole chunks, and no chunk twice, even if the ranges
// touch.
func (b *replicaCopy) read(ctx context.Context, x block.Extent) error {
	end := min((x.Off+x.Len+undoChunk-1)/undoChunk*undoChunk, b.d.cfg.Geometry.Size)
	for b.next = max(b.next, x.Off/undoChunk*undoChunk); b.next < end; {
		n := min(end-b.next, copyStep)
		var buf []byte
		select {
		case buf = <-b.free:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		p, err := b.readPart(ctx, buf[:n], b.next)
		if err != nil {
			b.free <- buf
			return err
		}
		b.parts <- p
		b.next += n
	}
	return nil
}

// readPart returns the part of the snapshot at off that is as long as buf.
func (b *replicaCopy) readPart(ctx context.Context, buf []byte, off int64) (p part, err error) {
	p = part{off: off, b: buf, patch: b.makePatch(ctx, off, int64(len(buf)))}
	if p.patch == nil {
		p.bad, err = b.d.readSkippingBad(ctx, buf, off)
	}
	if err == nil {
		p.bad, err = b.lost.confirm(ctx, b.d, buf, off, p.bad)
	}
	return p, err
}

// write writes a part to the replica, once Wait allows that.
func (b *replicaCopy) write(ctx context.Context, p part) error {
	n := int64(len(p.b))
	if b.Wait != nil {
		if err := b.Wait(ctx, n); err != nil {
			return err
		}
	}
	for _, x := range p.bad {
		b.bad = appendExtent(b.bad, x)
		_, err := b.sendToTarget(ctx, peer.Command{Kind: peer.PoisonSnapshotCopy, Off: x.Off, Len: x.Len})
		if errors.Is(err, peer.ErrInvalid) {
			// This must not be returned as ErrInvalid, which would mean that the replica lacks the snapshot point Base.
			return fmt.Errorf("%w: its version may not know of bytes that cannot be read: %w", errTargetRefused,
				block.ErrMedium)
		}
		if err != nil {
			return err
		}
	}
	c := peer.Command{Kind: peer.FillSnapshotCopy, Off: p.off, Len: n, Data: p.b}
	if p.patch != nil {
		c.Kind, c.Data, c.Patch = peer.PatchSnapshotCopy, nil, p.patch
	}
	_, err := b.sendToTarget(ctx, c)
	return err
}

// ReadAvailable is like ReadAt for at most 8 MiB, but it fills the blocks that no node can read with zeros, and returns
// them.
func (d *Device) ReadAvailable(ctx context.Context, b []byte, off int64) ([]block.Extent, error) {
	return d.readSkippingBad(ctx, b, off)
}

// readSkippingBad is like ReadAt, but it succeeds even if no node can read some blocks. It fills these blocks with
// zeros, and returns them.
func (d *Device) readSkippingBad(ctx context.Context, b []byte, off int64) (bad []block.Extent, err error) {
	_, err = d.query(ctx, peer.Command{Kind: peer.ReadSnapshot, Off: off, Len: int64(len(b)), Data: b})
	if !errors.Is(err, block.ErrMedium) || errors.Is(err, ErrNowhere) {
		return nil, err
	}
	n := (len(b) + blockSize - 1) / blockSize / 2 * blockSize
	if n == 0 {
		clear(b)
		return []block.Extent{{Off: off, Len: int64(len(b))}}, nil
	}
	if bad, err = d.readSkippingBad(ctx, b[:n], off); err != nil {
		return nil, err
	}
	more, err := d.readSkippingBad(ctx, b[n:], off+int64(n))
	for _, x := range more {
		bad = appendExtent(bad, x)
	}
	return bad, err
}

package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/semaphore"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	undoChunk = 16 << 10 // the unit of copy-on-write in the replicas' undo logs
	copyStep  = 1 << 20  // how many bytes are read and sent at once, at most
	// copyReadAhead bounds the bytes that are read in advance, and partsReadAhead the number of their parts.
	copyReadAhead  = 4 << 20
	partsReadAhead = 32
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
	b := replicaCopy{CopyOptions: a, d: d, parts: make(chan *part, partsReadAhead),
		window: semaphore.NewWeighted(copyReadAhead)}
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

	// next is the offset up to which all reads have begun, or the replica has everything already. It belongs to the
	// goroutine that begins the reads.
	next int64

	// The goroutine that writes uses these fields.
	left    int64          // about how many bytes are still to be copied
	bad     []block.Extent // the ranges that no node can read
	lost    unreadableBlocks
	sent    int64   // the offset up to which the replica has confirmed the copy
	patches []*part // the parts after sent that wait for further patches

	parts  chan *part          // parts whose reads have begun, in ascending order
	window *semaphore.Weighted // of copyReadAhead; has the weights of these parts
}

// part is a part of the snapshot that is read from a node.
type part struct {
	block.Extent
	read chan struct{} // closed when the fields below are set

	patch *peer.Patch // if it is not nil, it stands for the bytes
	b     []byte      // otherwise a buffer of block.Get
	err   error       // why the buffer does not have the bytes
}

func (p *part) weight() int64 { return max(p.Len, copyReadAhead/partsReadAhead) }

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
	b.sent = b.next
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

	ended := make(chan error, 1)
	go func() {
		defer close(b.parts)
		ended <- b.eachDifference(ctx, func(x block.Extent) error { return b.readUnequal(ctx, x) })
	}()

	for p := range b.parts {
		<-p.read
		if ctx.Err() == nil {
			if err := b.write(ctx, p); err != nil {
				cancel(err)
			}
		}

		block.Put(p.b)
		b.window.Release(p.weight())
		b.left = max(b.left-p.Len, 0)
		b.Remaining(b.left)
	}

	if err := <-ended; err != nil || ctx.Err() != nil {
		return cmp.Or(context.Cause(ctx), err) // the first error that occurred
	}

	return b.sendPatches(ctx)
}

// read begins to read a range, once Wait allows that, and passes it on to be written. It reads whole chunks, and no
// chunk twice, even if the ranges touch.
func (b *replicaCopy) read(ctx context.Context, x block.Extent) error {
	end := min((x.Off+x.Len+undoChunk-1)/undoChunk*undoChunk, b.d.cfg.Geometry.Size)
	b.next = max(b.next, x.Off/undoChunk*undoChunk)
	for b.next < end {
		p := &part{Off: b.next, Len: min(end-b.next, copyStep), read: make(chan struct{})}
		if b.window.Acquire(ctx, p.weight()) != nil {
			return context.Cause(ctx)
		}
		if b.Wait != nil {
			if err := b.Wait(ctx, p.Len); err != nil {
				return err
			}
		}

		go b.readPart(ctx, p)
		b.parts <- p
		b.next += p.Len
	}

	return nil
}

// readPart asks each node only once. The search for bad blocks is left to write, so that a failing disk gets one such
// search at a time.
func (b *replicaCopy) readPart(ctx context.Context, p *part) {
	defer close(p.read)

	p.patch = b.makePatch(ctx, p.Off, p.Len)
	if p.patch == nil {
		p.b = block.Get(int(p.Len))
		p.err = b.readOnce(ctx, p.b, p.Off)
	}
}

func (b *replicaCopy) readOnce(ctx context.Context, buf []byte, off int64) error {
	c := peer.Command{Kind: peer.ReadSnapshot, Off: off, Len: int64(len(buf)), Data: buf}
	_, err := b.d.queryWithin(ctx, 0, c)

	return err
}

// write writes a part to the replica. A patch may wait for the next call of sendPatches.
func (b *replicaCopy) write(ctx context.Context, p *part) (err error) {
	if p.patch != nil {
		b.lost.noteReadable(p.Off)
		return b.addPatch(ctx, p)
	}

	if err := b.sendPatches(ctx); err != nil {
		return err
	}

	var bad []block.Extent
	if p.err != nil {
		bad, err = b.d.readSkippingBad(ctx, p.b, p.Off)
	}
	if err == nil {
		bad, err = b.lost.confirm(ctx, b.d, p.b, p.Off, bad)
	}
	if err != nil {
		return err
	}

	for _, x := range bad {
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

	_, err = b.sendToTarget(ctx, peer.Command{Kind: peer.FillSnapshotCopy, Off: p.Off, Len: p.Len, Data: p.b})
	b.sent = p.Off + p.Len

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

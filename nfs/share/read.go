package share

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// clientError converts an error of the device to the status for the client. Other errors are returned as they are, and
// mean that there is no reply.
func (s *Share) clientError(err error) error {
	switch {
	case errors.Is(err, block.ErrNoSpace):
		return nfs3.ErrNoSpace
	case errors.Is(err, block.ErrMedium):
		return nfs3.ErrIO
	case errors.Is(err, block.ErrRange):
		return fmt.Errorf("%w: %w", nfs3.ErrServerFault, err)
	}
	return err
}

// Confirm implements nfs.Share. It submits a zero-length read, which completes when the node of every in-sync member
// has confirmed that this node still serves the volume.
func (s *Share) Confirm(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	return s.submitAndWait([]*block.Request{{Op: block.Read}})
}

// liveInode returns the inode of a Ref, or nfs3.ErrStale.
func liveInode(t *filetree.Tree, r nfs.Ref) (filetree.Inode, error) {
	n, ok := t.Inode(r.Ino)
	if !ok || n.Gen != r.Gen || n.Nlink == 0 {
		return n, nfs3.ErrStale
	}
	return n, nil
}

// regularInode returns the inode of a regular file.
func regularInode(t *filetree.Tree, r nfs.Ref) (filetree.Inode, error) {
	n, err := liveInode(t, r)
	switch {
	case err != nil:
		return n, err
	case n.Type == filetree.Directory:
		return n, nfs3.ErrIsDir
	case n.Type != filetree.Regular:
		return n, nfs3.ErrInval
	}
	return n, nil
}

// segment is a part of a read or write that is contiguous in the volume. It has n bytes, at the offset `at` in the
// buffer and at the offset vol in the volume. If vol is negative, the bytes are in a hole of the file.
type segment struct {
	at, n int
	vol   int64
}

// allExtents returns the extents of a file that overlap the range [lo, hi). A merged write may be longer than any
// call, so there is no fixed limit.
func allExtents(t *filetree.Tree, ino uint64, lo, hi int64) []filetree.Span {
	return t.Extents(ino, lo, hi, math.MaxInt)
}

// Read implements nfs.Share. It looks up the file's extents in the tree, and then reads them from the device. Before it
// replies, this node must confirm that it still serves the share (invariant 11, no stale answers). The device reads
// include that confirmation. If there is nothing to read from the device, Read calls Confirm.
func (s *Share) Read(ctx context.Context, r nfs.Ref, off uint64, p []byte) (nfs.ReadResult, error) {
	return s.read(ctx, r, off, &readBuffer{bytes: p})
}

func (s *Share) read(ctx context.Context, r nfs.Ref, off uint64, into *readBuffer) (nfs.ReadResult, error) {
	p := into.bytes
	if err := ctx.Err(); err != nil {
		return nfs.ReadResult{}, context.Cause(ctx)
	}
	pin := s.pins.enter()
	defer s.pins.leave(pin)
	t, err := s.tree()
	if err != nil {
		return nfs.ReadResult{}, err
	}
	n, err := certainInode(t, r)
	if err != nil {
		return nfs.ReadResult{}, s.afterConfirm(ctx, err)
	}
	count := 0
	if off < uint64(n.Size) {
		count = int(min(int64(len(p)), n.Size-int64(off)))
	}
	if err := readSegments(p, mapSegments(t, r.Ino, int64(off), count), s.block, func(reads []*block.Request) error {
		if len(reads) == 0 {
			return s.Confirm(ctx)
		}
		return into.fill(reads, s.submitAndWait)
	}); err != nil {
		return nfs.ReadResult{}, err
	}
	attr := s.attr(r.Ino, n)
	if attr != nil && attr.Filesize != uint64(n.Size) {
		attr = nil // The file has changed meanwhile, so the present attributes do not match the data.
	}
	return nfs.ReadResult{N: count, EOF: off >= uint64(n.Size) || int64(off)+int64(count) == n.Size, Attr: attr}, nil
}

// mapSegments returns where n bytes of a file from offset off are in the volume.
func mapSegments(t *filetree.Tree, ino uint64, off int64, n int) (all []segment) {
	at := 0
	hole := func(upTo int) {
		if upTo > at {
			all = append(all, segment{at, upTo - at, -1})
			at = upTo
		}
	}
	if n > 0 {
		for _, x := range allExtents(t, ino, off, off+int64(n)) {
			hole(int(max(x.File-off, 0)))
			m := int(min(x.File+x.Len-off, int64(n))) - at
			all = append(all, segment{at, m, x.Vol + off + int64(at) - x.File})
			at += m
		}
	}
	hole(n)
	return all
}

// readSegments fills the buffer p of a read with the bytes that segments describe. The parameter unit is the size of
// the device's logical block. The function submit executes the device reads and waits for them; it is called even if
// there are none.
func readSegments(p []byte, all []segment, unit int64, submit func([]*block.Request) error) error {
	var reads []*block.Request
	var bounced []segment
	for _, g := range all {
		if g.vol < 0 {
			clear(p[g.at : g.at+g.n])
			continue
		}
		if whole := g.vol%unit == 0 && int64(g.n)%unit == 0; whole {
			reads = append(reads, &block.Request{Op: block.Read, Off: g.vol, Len: int64(g.n), Data: p[g.at : g.at+g.n]})
			continue
		}
		lo, hi := g.vol&^(unit-1), (g.vol+int64(g.n)+unit-1)&^(unit-1)
		b := block.Get(int(hi - lo))
		defer block.Put(b)
		reads = append(reads, &block.Request{Op: block.Read, Off: lo, Len: hi - lo, Data: b, Owner: len(bounced)})
		bounced = append(bounced, g)
	}
	if err := submit(reads); err != nil {
		return err
	}
	for _, q := range reads {
		if i, ok := q.Owner.(int); ok {
			g := bounced[i]
			copy(p[g.at:g.at+g.n], q.Data[g.vol-q.Off:])
		}
	}
	return nil
}

// confirmIfStatus returns the error of a change. If the error is an NFS status, it first calls Confirm, because the
// status may be based on an outdated copy of the tree.
func (s *Share) confirmIfStatus(ctx context.Context, err error) error {
	if isStatus(err) {
		return s.afterConfirm(ctx, err)
	}
	return err
}

// afterConfirm confirms that this node still serves the share, and then returns err. If the confirmation fails, it
// returns that error instead. It is for replies that involve no device I/O, which would include the confirmation.
func (s *Share) afterConfirm(ctx context.Context, err error) error {
	if c := s.Confirm(ctx); c != nil {
		return c
	}
	return err
}

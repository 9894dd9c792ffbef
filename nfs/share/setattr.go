package share

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// Setattr implements nfs.Share. It commits new attributes of a file while writes to the file are locked out.
func (s *Share) Setattr(ctx context.Context, c nfs.Caller, r nfs.Ref, a nfs3.SetAttr, guard *nfs3.Time) (nfs3.Wcc,
	error) {
	// A reply may expire between two look-ups. The call would then be executed without what withFileLocked skips.
	if t := s.cfg.Catalog.Tree(); t != nil {
		if reply, isAnswered := t.Replied(replyKey(c)); isAnswered {
			_, err := s.replay(ctx, reply)
			return s.wcc(r), err
		}
	}

	o := filetree.Op{Kind: filetree.SetAttr, Ino: r.Ino, Set: treeAttrs(a)}
	// Give the atime a time stamp of its own, so that it differs from the new ctime. createExclusive relies on that
	// difference to notice that the file has changed since it was created.
	if o.Set.Fields&filetree.AtimeNow != 0 {
		o.Set.Fields ^= filetree.AtimeNow | filetree.SetAtime
		o.Set.Atime = s.times.next()
	}
	if guard != nil {
		o.Guarded, o.Guard = true, int64(guard.Seconds)*1e9+int64(guard.Nseconds)
	}
	if o.Set.Fields&filetree.SetSize == 0 {
		return s.setattrWithTimes(ctx, c, r, o)
	}

	var out nfs3.Wcc
	err := s.withFileLocked(ctx, c, r, o, func() error {
		res, err := s.applyOnce(ctx, c, o, r)
		out = s.wccOfChange(res.File, r)
		return err
	})
	if out.After == nil {
		out = s.wcc(r)
	}
	return out, err
}

// setattrWithTimes commits an operation that leaves the size alone. The file's uncommitted times come first in the same
// command, so that the guard is compared with the ctime that clients have seen.
func (s *Share) setattrWithTimes(ctx context.Context, c nfs.Caller, r nfs.Ref, o filetree.Op) (nfs3.Wcc, error) {
	f := s.files.get(r.Ino)
	defer s.files.put(f)

	locked := f.rangeLock.enter(0, filetree.MaxFile)
	defer f.rangeLock.leave(locked)

	var first []filetree.Op
	if settle, isMarked := f.commitTimesOp(); isMarked {
		first = append(first, settle)
	}

	result, err := s.applyOnceAfter(ctx, c, first, o, r)

	// A refused SETATTR may have committed the times or not. The lock keeps writes from marking the file again.
	if t := s.cfg.Catalog.Tree(); t != nil && !t.Marked(r.Ino) {
		f.timesCommitted()
	}

	return s.wccOfChange(result.File, r), err
}

// maxFreedExtents is how many extents one SetAttr may free. If a truncation would free more, the file is first
// truncated in steps.
const maxFreedExtents = 2048

// withFileLocked changes a file's attributes by calling the function do while no write to the file is in progress. It
// first commits the file's uncommitted times, so that the SETATTR guard is compared with the ctime that clients have
// seen. If the operation o changes the size, it also calls prepareResize. Clients can see the effects of prepareResize,
// so it is skipped if the call is a retransmission or its guard does not match.
func (s *Share) withFileLocked(ctx context.Context, c nfs.Caller, r nfs.Ref, o filetree.Op, do func() error) error {
	f := s.files.get(r.Ino)
	defer s.files.put(f)
	q := f.rangeLock.enter(0, filetree.MaxFile)
	defer f.rangeLock.leave(q)
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	t, err := s.tree()
	if err != nil {
		return err
	}
	_, answered := t.Replied(replyKey(c))
	if _, err := regularInode(t, r); err != nil || answered { // The tree decides the reply.
		return do()
	}
	if o, marked := f.commitTimesOp(); marked {
		if _, err := s.commitOps(ctx, o); err != nil && !isStatus(err) {
			return err
		}
		f.timesCommitted()
	}
	f.recordChange(s.cfg.Now().UnixNano())
	if t, err = s.tree(); err != nil {
		return err
	}
	n, _ := t.Inode(r.Ino)
	size := o.Set.Size
	resizes := o.Set.Fields&filetree.SetSize != 0 && size <= filetree.MaxFile && (!o.Guarded || o.Guard == n.Ctime)
	if resizes {
		if err := s.prepareResize(ctx, f, r, n, size); err != nil {
			return s.confirmIfStatus(ctx, err)
		}
	}
	err = do()
	if err != nil || resizes && size < n.Size {
		f.setTailZeroed(false)
	}
	return err
}

// prepareResize prepares a file for a new size. Before the file grows, it zeroes the allocated space past EOF. Before
// the file shrinks, it frees extents in steps, until at most maxFreedExtents remain to be freed. The caller must hold
// the range lock of the whole file.
func (s *Share) prepareResize(ctx context.Context, f *fileState, r nfs.Ref, n filetree.Inode, size int64) error {
	if size > n.Size {
		f.mu.Lock()
		clean := f.isTailZeroed
		f.mu.Unlock()
		if clean {
			return nil
		}
		return s.zeroTail(ctx, f, r)
	}
	for {
		t, err := s.tree()
		if err != nil {
			return err
		}
		if len(t.Extents(r.Ino, roundUp(size), filetree.MaxFile, maxFreedExtents+1)) <= maxFreedExtents {
			return nil
		}
		if _, err := s.commitOps(ctx, filetree.Op{Kind: filetree.Cut, Ino: r.Ino, Aux: uint64(size),
			Size: maxFreedExtents}); err !=
			nil {
			return err
		}
		f.setTailZeroed(false)
	}
}

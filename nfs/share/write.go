package share

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// Write implements nfs.Share. When it returns, the data and everything needed to read it are durable (nfs3.FileSync).
// There is one exception: in a memory volume, an unstable write to existing extents within the file's size may be
// only in memory. Restores and uploads use this method, so it obeys no quota.
func (s *Share) Write(ctx context.Context, r nfs.Ref, off uint64, p []byte, how nfs3.Stable) (nfs.WriteResult, error) {
	return s.lockAndWrite(ctx, r, off, &payload{bytes: p, how: how, owner: blockwriter.OwnerOf(ctx)})
}

// lockAndWrite carries out a write under the file's range lock.
func (s *Share) lockAndWrite(ctx context.Context, r nfs.Ref, off uint64, data *payload) (nfs.WriteResult, error) {
	p := data.bytes
	if off > nfs3.MaxFile || uint64(len(p)) > nfs3.MaxFile-off {
		return nfs.WriteResult{}, s.afterConfirm(ctx, nfs3.ErrFBig)
	}
	f := s.files.get(r.Ino)
	defer s.files.put(f)
	bytes := fileRange{int64(off), int64(off) + int64(len(p))}
	write := func(at int64, merged *payload) (nfs.WriteResult, error) {
		if err := s.mayWrite(ctx, f, r, at+int64(len(merged.bytes))); err != nil {
			return nfs.WriteResult{}, err
		}

		w := writeRange{fileRange: fileRange{at, at + int64(len(merged.bytes))}, zeros: zeroRuns(at, merged.bytes)}
		if merged.obeysQuota {
			var err error
			if w.claim, err = s.claimQuota(ctx, r, w); err != nil {
				return nfs.WriteResult{}, err
			}
			defer w.claim.release()
		}

		return s.write(ctx, f, r, w, merged)
	}

	for {
		// writeSegments may widen a merged write to whole blocks, and it must still fit into one request.
		w := &queuedWrite{ctx: ctx, ref: r, bytes: bytes, data: data, maxLen: s.cfg.Device.Geometry().MaxLen / 2}
		out, err := f.rangeLock.writeLocked(w, write)
		if err == nil {
			if s.joinZeros(ctx, f, bytes.lo, p) {
				out.Wcc = s.wcc(r)
			}

			return out, nil
		}
		if !errors.Is(err, errTailNotZeroed) {
			return nfs.WriteResult{Wcc: s.wcc(r)}, s.confirmIfStatus(ctx, err)
		}

		q := f.rangeLock.enter(0, filetree.MaxFile)
		err = s.zeroTail(ctx, f, r)
		f.rangeLock.leave(q)
		if err != nil {
			return nfs.WriteResult{Wcc: s.wcc(r)}, s.confirmIfStatus(ctx, err)
		}
	}
}

// errTailNotZeroed means that the file's allocated space past EOF must be zeroed before the file grows.
var errTailNotZeroed = errors.New("share: there may be old bytes after the end of the file")

// mayWrite checks that the file is still a regular file, after a write has taken its range lock. It returns
// errTailNotZeroed if the write would extend the file while allocated space past EOF may contain old data.
func (s *Share) mayWrite(ctx context.Context, f *fileState, r nfs.Ref, end int64) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	t, err := s.tree() // With mu held, an extent is either pending or in the tree.
	if err != nil {
		return err
	}
	n, err := certainInode(t, r)
	if err != nil {
		return err
	}
	if end > n.Size && !f.isTailZeroed {
		if t.MappedEnd(r.Ino) > n.Size {
			return errTailNotZeroed
		}
		f.isTailZeroed = true
	}
	return nil
}

// zeroTail zeroes the parts of the file's extents that lie past EOF. The caller must hold the range lock of the whole
// file.
func (s *Share) zeroTail(ctx context.Context, f *fileState, r nfs.Ref) error {
	pin := s.pins.enter()
	defer s.pins.leave(pin)
	t, err := s.tree()
	if err != nil {
		return err
	}
	n, err := regularInode(t, r)
	if err != nil {
		return err
	}
	var zero []*block.Request
	for _, x := range t.Extents(r.Ino, n.Size, filetree.MaxFile, 1<<30) {
		from := max(n.Size-x.File, 0)
		if part := from % s.block; part != 0 {
			b := block.Get(int(s.block))
			defer block.Put(b)
			at := x.Vol + from - part
			if err := s.submitAndWait([]*block.Request{{Op: block.Read, Off: at, Len: s.block, Data: b}}); err != nil {
				return err
			}
			if err := s.recordChangeAt(at); err != nil { // An earlier tree may have a longer file.
				return err
			}
			clear(b[part:])
			if err := s.submitAndWait([]*block.Request{{Op: block.Write, Off: at, Len: s.block, Data: b,
				FUA: true}}); err != nil {
				return err
			}
			from += s.block - part
		}
		if from < x.Len {
			zero = append(zero, &block.Request{Op: block.Zero, Off: x.Vol + from, Len: x.Len - from, FUA: true})
		}
	}
	if err := s.submitAndWait(zero); err != nil {
		return err
	}
	f.setTailZeroed(true)
	return nil
}

// write allocates space for the data if needed, writes it to the volume, and updates the file's extents, size and
// mtime. The caller holds the range lock.
func (s *Share) write(ctx context.Context, f *fileState, r nfs.Ref, w writeRange, data *payload) (nfs.WriteResult,
	error) {
	p, how := data.bytes, data.how
	off, end := w.lo, w.hi
	if err := s.punchHoles(ctx, f, s.longRuns(f, w.zeros)); err != nil {
		return nfs.WriteResult{}, err
	}

	at, err := s.placeWrite(ctx, f, r, w)
	if err != nil {
		return nfs.WriteResult{}, err
	}
	inside := len(p) > 0 && end <= at.size
	if !inside || len(at.mine)+len(at.others) > 0 || !s.volatile {
		how = nfs3.FileSync // The data must be durable before the reply shows a new extent or size.
	}
	switch {
	case len(p) == 0 || at.size == 0: // A file that takes one write is whole, or empty.
	case off < at.size:
		err = s.markTimesPending(ctx, f)
	default:
		err = s.markAppended(ctx, f)
	}
	var mapping *proposal // the command that adds at.mine to the tree
	if inside && err == nil && len(at.mine) > 0 {
		// If the write fills a hole, its new extents are committed to the tree in parallel with the data write, which
		// saves latency. That is safe, because the new space is zeroed, and so reads like the hole until the data
		// arrives. But the commit sets an mtime at which the data may still be missing. So the mtime is advanced again
		// at the end.
		s.filling.Add(1)
		defer s.filling.Add(-1)
		mapping, err = s.queueProposal(s.ctx, &proposal{ops: mapOp(r.Ino, end, at.mine), joins: true})
	}
	stored := err == nil // data may have been written, even if writeSegments fails
	if stored && inside && len(at.segments) == 0 {
		err = s.Confirm(ctx) // Zeros in a hole need no I/O, but another leader may have filled the hole.
	} else if stored {
		err = s.writeSegments(at, data, how != nfs3.Unstable)
	}
	// Unpin the extents before waiting for other writes, to avoid a deadlock: those writes may be waiting for zeroed
	// space, and zeroFreedLoop waits for all pins.
	s.pins.leave(at.pin)
	// Wait for the other writes whose pending extents this write has used, also after an error. Our data becomes
	// visible when those extents are added to the tree, and that must not happen after the reply.
	for _, o := range at.others {
		select {
		case <-o.done:
			err = cmp.Or(err, o.err)
		case <-s.ctx.Done():
			err = cmp.Or(err, context.Cause(s.ctx))
		}
	}
	f.recordChange(s.cfg.Now().UnixNano())
	var change filetree.Change
	mapped := err // the error of adding at.mine to the tree
	switch {
	case mapping != nil:
		if _, mapped = s.awaitProposal(mapping); err == nil && mapped == nil {
			err = s.advanceFileTime(f)
		}
	case err != nil:
	case inside:
		err = s.advanceFileTime(f)
	case len(p) == 0:
		err = s.Confirm(ctx)
	default:
		var res filetree.Result
		// ctx is not used here: the data is written, and other writes may wait for these extents.
		res, mapped = s.commitOps(s.ctx, mapOp(r.Ino, end, at.mine)...)
		if change = res.File; mapped == nil && f.shownTime() >= change.After.Ctime {
			err = s.advanceFileTime(f) // Otherwise the size would have changed without a later time.
		}
	}
	f.finishPending(at.mine, mapped)
	if mapped != nil {
		s.releaseExtents(at.mine)
	}
	if err = cmp.Or(err, mapped); err != nil {
		if stored {
			// Some bytes of the file may have changed, so it needs a later time, too. If that fails, the share has
			// ended or the file is gone.
			_ = s.advanceFileTime(f)
		}
		f.setTailZeroed(false)
		return nfs.WriteResult{}, err
	}
	return nfs.WriteResult{Wcc: s.wccOfChange(change, r), Committed: how, Verifier: s.verifier()}, nil
}

// mapOp returns the tree operation that adds extents to a file, and extends the file to the given size if it is
// smaller.
func mapOp(ino uint64, size int64, all []*pendingExtent) []filetree.Op {
	op := filetree.Op{Kind: filetree.Write, Ino: ino, Size: size}
	for _, m := range all {
		op.Spans = append(op.Spans, m.Span)
	}
	return []filetree.Op{op}
}

// markTimesPending commits a flag for the file, which says that clients may have seen a later mtime and ctime than the
// tree has. It then has the replicas record that the file changes, because their pools do not know the flag yet.
func (s *Share) markTimesPending(ctx context.Context, f *fileState) error {
	if err := f.marking.lock(ctx, s.ctx); err != nil {
		return err
	}
	defer f.marking.unlock()
	if f.isRecordedAsMarked() {
		return nil
	}

	isMarked, err := s.commitMark(ctx, f)
	if err != nil {
		return err
	}

	err = s.recordFileChange(f.ino)

	f.mu.Lock()
	f.marked, f.isRecorded = isMarked, err == nil
	f.mu.Unlock()

	return err
}

// markAppended commits the same flag for a file that grows, so that a pool's copy of the tree says that the file was
// being written. Its known bytes stay as they are, so the replicas record nothing.
func (s *Share) markAppended(ctx context.Context, f *fileState) error {
	if err := f.marking.lock(ctx, s.ctx); err != nil {
		return err
	}
	defer f.marking.unlock()

	if f.isMarked() {
		return nil
	}

	isMarked, err := s.commitMark(ctx, f)

	f.mu.Lock()
	f.marked, f.isRecorded = isMarked, false
	f.mu.Unlock()

	return err
}

// commitMark commits the flag. If too many files have it, this file's times are committed with each write instead.
func (s *Share) commitMark(ctx context.Context, f *fileState) (isMarked bool, _ error) {
	_, err := s.commitOps(ctx, filetree.Op{Kind: filetree.Mark, Ino: f.ino})
	if errors.Is(err, nfs3.ErrNoSpace) {
		return false, nil
	}

	return err == nil, err
}

// advanceFileTime advances a file's mtime and ctime after a write. If the tree flags the file as having uncommitted
// times (fileState.marked), the new time is kept only in memory. Otherwise it is committed.
func (s *Share) advanceFileTime(f *fileState) error {
	if !f.isMarked() {
		_, err := s.commitOps(s.ctx, filetree.Op{Kind: filetree.Write, Ino: f.ino})
		return err
	}
	for {
		if t, ok := s.times.nextBelowCeiling(); ok {
			f.recordWriteTime(t)
			return nil
		}
		if _, err := s.commitOps(s.ctx); err != nil { // This commits a higher ceiling.
			return err
		}
	}
}

// writeSegments writes p to the segments of the volume. If the parameter durable is true, it returns when the data is
// durable on every in-sync member. Otherwise it returns when the data is in their memory. Partial blocks need a
// read-modify-write, except in new space; the range lock keeps other writes away from them.
func (s *Share) writeSegments(to writePlacement, p *payload, durable bool) error {
	var reads, writes []*block.Request
	var copies []func()
	for _, g := range to.segments {
		data, end := p.bytes[g.at:g.at+g.n], g.vol+int64(g.n)

		// New space reads as zeros, so a small file takes one write of whole blocks, and no read.
		lo, hi := g.vol&^(filetree.Block-1), roundUp(end)
		isNew := to.isNew(lo, hi)
		if !isNew {
			lo, hi = g.vol&^(s.block-1), (end+s.block-1)&^(s.block-1)
		}
		if lo == g.vol && hi == end {
			writes = append(writes, p.request(g.vol, data, durable))
			continue
		}

		// The partial blocks go in one request with the rest, or they would wait for its flush.
		b := block.Get(int(hi - lo))
		defer block.Put(b)
		if isNew {
			clear(b)
		} else {
			reads = append(reads, s.partialBlockReads(b, lo, fileRange{g.vol, end})...)
		}
		copies = append(copies, func() { copy(b[g.vol-lo:], data) })
		writes = append(writes, &block.Request{Op: block.Write, Off: lo, Len: hi - lo, Data: b, FUA: durable})
	}

	if len(reads) > 0 {
		if err := s.submitAndWait(reads); err != nil {
			return err
		}
	}
	for _, copyData := range copies {
		copyData()
	}

	for _, w := range writes {
		w.Owner = p.owner
	}

	err := s.submitAndWait(writes)
	p.isRetained = slices.ContainsFunc(writes, func(r *block.Request) bool { return r.Retained })

	return err
}

// partialBlockReads returns the reads that fill the first and the last block of b, unless a write covers them. The
// buffer b stands for the volume from the offset off on.
func (s *Share) partialBlockReads(b []byte, off int64, written fileRange) (reads []*block.Request) {
	for _, at := range slices.Compact([]int64{off, off + int64(len(b)) - s.block}) {
		if at < written.lo || at+s.block > written.hi {
			reads = append(reads, &block.Request{Op: block.Read, Off: at, Len: s.block, Data: b[at-off:][:s.block]})
		}
	}

	return reads
}

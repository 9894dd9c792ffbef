package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// ShareJob asks for the backup of a share. Backup.Size is the size of its volume.
type ShareJob struct {
	ImageJob
	Tree     TreeAt `json:"Tree"`     // of the snapshot
	BaseTree TreeAt `json:"BaseTree"` // of the snapshot of the base, if there is one
}

// WriteShare makes the backup of a share: it stores the files of the snapshot src. If j.TimeSlice runs out first, it
// saves and returns a checkpoint instead. The argument than is the snapshot of the base backup; only its file tree is
// read. It may be nil if the job has no base.
func (r *Repository) WriteShare(ctx context.Context, j ShareJob, src Source, than Bytes, progress func(Progress)) (
	Backup, error) {
	b := j.Backup
	err := r.writeBackup(ctx, func(ctx context.Context, s *session) error {
		w := &shareWriter{r: r, s: s, progress: progress, linked: map[uint64]*entry{}}
		top, err := w.begin(ctx, j, src, than)
		if err != nil {
			return err
		}
		if j.TimeSlice > 0 {
			w.until = time.Now().Add(j.TimeSlice)
		}
		root, err := w.storeDirectory(ctx, top)
		if err != nil {
			return err
		}
		b.Kind, b.Content, b.Base = KindShare, root.object.String(), cmp.Or(w.base.ID, w.checkpoint.Base)
		b.Read, b.Sent, b.Unreadable = w.done.Read, w.checkpoint.Sent, joinRanges(w.unreadable)
		if b.Checkpoint, b.Offset = !root.isFinished(), 0; b.Checkpoint {
			b.Offset = w.done.Done
		}
		b, err = s.saveBackup(ctx, b, root.kopiaEntry())
		return err
	})
	if err != nil {
		return Backup{}, err
	}
	return b, nil
}

// begin opens the snapshot, the base and the checkpoint, and returns the top directory in each of them.
func (w *shareWriter) begin(ctx context.Context, j ShareJob, src Source, than Bytes) (top pathVersions, err error) {
	if w.now, err = openSnapshotFiles(ctx, j.Tree, src); err != nil {
		return top, err
	}
	space, err := w.now.Statfs(ctx)
	if err != nil {
		return top, err
	}
	w.done.Total, top.name = int64(space.Total-space.Free), "files"
	if top.now, err = w.now.Peek(w.now.Root()); err != nil {
		return top, err
	}
	if than == nil {
		j.Base = ""
	}
	base, ok, err := w.r.verifiedBase(ctx, j.ImageJob, KindShare)
	if err != nil {
		return top, err
	}
	if top.inCheckpoint, err = w.resume(ctx, j.ImageJob); err != nil || !ok {
		return top, err
	}
	old, err := openSnapshotFiles(ctx, j.BaseTree, than)
	if err == nil {
		top.old, err = old.Peek(old.Root())
	}
	if isUnreadable(err) { // the base is of no use without its tree
		return top, nil
	}
	if err != nil {
		return top, err
	}
	w.base, w.old, top.inBase = base, old, &entry{object: base.root.ObjectID}
	w.written, err = writtenSince(ctx, base.Backup, src, j.Backup.Size)
	return top, err
}

// resume returns the top directory of the snapshot's checkpoint, or nil if there is none that can be used.
func (w *shareWriter) resume(ctx context.Context, j ImageJob) (*entry, error) {
	c, ok, err := w.r.checkpointOf(ctx, j, KindShare)
	if err != nil || !ok {
		return nil, err
	}
	w.checkpoint, w.done.Read, w.unreadable = c, c.Read, c.Unreadable
	return &entry{object: c.root.ObjectID}, nil
}

// writtenSince returns the ranges of the volume in which src may differ from what the base has stored.
func writtenSince(ctx context.Context, base Backup, src Source, size int64) (*rangeSet, error) {
	written := &rangeSet{}
	if err := src.Diff(ctx, base.Snapshot, 0, size, func(x block.Extent) error {
		written.add(x)
		written.limit(maxSpans)
		return nil
	}); err != nil {
		return nil, fmt.Errorf("asking what has changed: %w", err)
	}
	if len(base.Unreadable) > 0 {
		written = setOf(append(written.all, base.Unreadable...))
	}
	return written, nil
}

// isUnreadable reports whether no replica can read something of a snapshot.
func isUnreadable(err error) bool {
	return errors.Is(err, block.ErrMedium) || errors.Is(err, nfs3.ErrIO)
}

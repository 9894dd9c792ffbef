package share

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/nfs"
)

// Read implements nfs.Share. It looks up the file's extents in the snapshot's tree, and reads them from the snapshot.
func (p *SnapshotFiles) Read(ctx context.Context, r nfs.Ref, off uint64, b []byte) (nfs.ReadResult, error) {
	var n filetree.Inode
	var all []segment
	count := 0
	if err := p.readTree(2, func(t *filetree.Tree) (err error) {
		if n, err = certainInode(t, p.LiveRef(r)); err != nil {
			return err
		}
		if off < uint64(n.Size) {
			count = int(min(int64(len(b)), n.Size-int64(off)))
		}
		all = mapSegments(t, p.LiveRef(r).Ino, int64(off), count)
		return nil
	}); err != nil {
		return nfs.ReadResult{}, p.afterConfirm(ctx, err)
	}
	if err := readSegments(b, all, p.block, func(reads []*block.Request) error {
		return p.submitAndWait(ctx,
			reads)
	}); err != nil {
		return nfs.ReadResult{}, err
	}
	f := p.file(p.LiveRef(r).Ino, n)
	return nfs.ReadResult{N: count, EOF: int64(off)+int64(count) >= n.Size || off >= uint64(n.Size), Attr: &f.Attr}, nil
}

// submitAndWait submits requests, and waits for all. It returns the first error. If the snapshot was deleted, its bytes
// cannot be read any more, and the status is nfs3.ErrStale.
func (p *SnapshotFiles) submitAndWait(ctx context.Context, reads []*block.Request) error {
	if len(reads) == 0 {
		return p.Confirm(ctx)
	}
	select {
	case p.readSlots <- struct{}{}:
		defer func() { <-p.readSlots }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	err := SnapshotError(block.Do(p.cfg.Device, reads...))
	if isStatus(err) {
		return p.afterConfirm(ctx, err)
	}

	return err
}

// Lock implements nfs.Locker. Programs such as SQLite lock a file before they read it. Since nobody can write to a file
// of a snapshot, shared locks never conflict, and need not be remembered.
func (p *SnapshotFiles) Lock(ctx context.Context, _ nfs.Caller, r nfs.Ref, l rangelock.Lock) (*rangelock.Lock, error) {
	if l.Exclusive {
		return nil, nfs3.ErrROFS
	}
	return p.Locked(ctx, r, l)
}

// Unlock implements nfs.Locker. Locks on a snapshot's files are not stored, so it only checks that the file exists.
func (p *SnapshotFiles) Unlock(ctx context.Context, _ nfs.Caller, r nfs.Ref, l rangelock.Lock) error {
	_, err := p.Locked(ctx, r, l)
	return err
}

// Holds implements nfs.Locker. It returns false, because locks on a snapshot's files are not stored.
func (p *SnapshotFiles) Holds(nfs.Ref, rangelock.Lock) (bool, error) { return false, nil }

// Locked implements nfs.Locker. It checks that the file exists, and reports no conflict, because no locks are stored.
func (p *SnapshotFiles) Locked(ctx context.Context, r nfs.Ref, _ rangelock.Lock) (*rangelock.Lock, error) {
	_, err := p.Getattr(ctx, r)
	return nil, err
}

// Release implements nfs.Locker. It does nothing, because locks on a snapshot's files are not stored.
func (p *SnapshotFiles) Release(context.Context, nfs.Caller, rangelock.Owner, uint32) error {
	return nil
}

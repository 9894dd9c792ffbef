package restore

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/nfs"
)

const (
	// parallelFiles is how many files are restored at the same time, in whichever directories they are. Parallelism
	// lets their catalog commands share a Raft commit, and hides the latency of a remote repository.
	parallelFiles = 256
	// maxBuffers limits the bytes that these files have in memory, so that only 16 large ones are copied at once.
	maxBuffers = 16 * nfs3.MaxIO
	// parallelDirectories is less than the number of directories that the reader of a backup caches.
	parallelDirectories = 16
	// readdirBatch is how many entries of a directory are read at once.
	readdirBatch = 1024
)

// restoreDirectory restores the content of a directory, and then its attributes. The argument `now` is the live
// directory; in a dry run it is nil if there is none. The argument existed tells whether the live directory was there
// before this restore.
func (r *restoreRun) restoreDirectory(ctx context.Context, p destination, old nfs.File, now *nfs.Ref,
	existed bool) error {
	if r.Delete && now != nil && existed {
		if err := r.deleteExtraEntries(ctx, p, old.Ref, *now); err != nil {
			return err
		}
	}
	if err := r.forEachEntry(ctx, r.Source, old.Ref, func(ctx context.Context, e nfs.Entry) error {
		return r.restoreEntry(ctx, p.child(now, e.Name), e.Node)
	}); err != nil {
		return err
	}
	if now == nil {
		return nil
	}
	// The names that were restored have changed the times of the directory.
	present, err := r.Live.Peek(*now)
	if err != nil {
		return err
	}
	want := old.Attr
	if err := r.checkPermissions(p, present, want); err != nil {
		return err
	}
	if !r.Delete && !r.IsSoleWriter && existed { // it may have newer entries, so its old mtime would be wrong
		want.Mtime = present.Attr.Mtime
	}
	set, err := r.restoreAttributes(ctx, present, want)
	if set && existed {
		r.count(func(n *Report) { n.Set++; n.Directories.Set++ })
	}
	return err
}

// forEachEntry calls the function do for the entries of a directory, in parallel. It returns the first error, after all
// calls have ended.
//
// Each directory has one worker of its own, so it never waits for other directories. Further workers are limited by
// semaphores that the whole restore shares. A dry run goes through directories one after the other, because
// Report.Needs depends on the order.
func (r *restoreRun) forEachEntry(ctx context.Context, in Source, dir nfs.Ref,
	do func(context.Context, nfs.Entry) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var work panicguard.Group
	own := make(chan struct{}, 1)
	var cookie uint64
	var v nfs3.Verifier
	for {
		list, err := in.Readdir(ctx, dir, cookie, v, readdirBatch)
		if err != nil {
			cancel(err)
		}
		for _, e := range list.Entries {
			cookie = e.Cookie
			if ctx.Err() != nil {
				break
			}
			if e.Node.Attr.Type == nfs3.Directory && r.DryRun {
				if err := do(ctx, e); err != nil {
					cancel(err)
				}
				continue
			}
			turns := r.fileSlots
			if e.Node.Attr.Type == nfs3.Directory {
				turns = r.directorySlots
			}
			select {
			case own <- struct{}{}:
				turns = own
			case turns <- struct{}{}:
			}
			work.Go(func() {
				defer func() { <-turns }()
				if err := do(ctx, e); err != nil {
					cancel(err)
				}
			})
		}
		if v = list.Verifier; ctx.Err() != nil || list.EOF {
			work.Wait()
			return context.Cause(ctx)
		}
	}
}

// deleteExtraEntries deletes the entries of a live directory that the snapshot's directory does not have. It deletes
// nothing if clients may have put another directory under this name since Config.Until.
func (r *restoreRun) deleteExtraEntries(ctx context.Context, p destination, old, now nfs.Ref) error {
	present, err := r.Live.Peek(now)
	if err != nil {
		return err
	}

	// An earlier attempt makes the directory look newer, too. So it is reported only if something stays in it.
	isKept := now != r.LiveRef(old) && r.isNewer(present)
	reportKept := sync.OnceFunc(func() { r.count(func(n *Report) { n.Newer.add(p.path) }) })

	return r.forEachEntry(ctx, r.Live, now, func(ctx context.Context, e nfs.Entry) error {
		_, err := r.Source.PeekName(old, e.Name)

		switch {
		case !hasStatus(err, nfs3.ErrNoEnt):
			return err
		case strings.HasPrefix(e.Name, temporaryPrefix) && r.isNewer(e.Node): // The copy of its file replaces it.
			return nil
		case isKept:
			reportKept()
			return nil
		}

		_, err = r.remove(ctx, p.child(&now, e.Name), e.Node)
		return err
	})
}

// remove deletes a live file, or a directory with everything in it. Files that were changed after Config.Until are
// kept, and so are the directories that contain them. The result gone tells whether the name was removed. The
// attributes in `seen` may be out of date, because clients may have changed the file since they were read.
func (r *restoreRun) remove(ctx context.Context, p destination, seen nfs.File) (gone bool, err error) {
	now, err := r.Live.Peek(seen.Ref)
	if err != nil {
		return unlessMoved(err)
	}
	if now.Attr.Type != nfs3.Directory {
		return r.removeFile(ctx, p, now)
	}
	// This restore has not changed the directory yet, so its ctime tells what clients did. They may have made it, or
	// moved it here with old files in it.
	if r.isNewer(now) {
		r.count(func(n *Report) { n.Newer.add(p.path) })
		return false, nil
	}
	var mu sync.Mutex
	empty := true
	if err := r.forEachEntry(ctx, r.Live, now.Ref, func(ctx context.Context, e nfs.Entry) error {
		gone, err := r.remove(ctx, p.child(&now.Ref, e.Name), e.Node)
		mu.Lock()
		defer mu.Unlock()
		empty = empty && gone
		return err
	}); err != nil || !empty {
		return false, err
	}
	r.count(func(n *Report) { n.Deleted++; n.Directories.Deleted++ })
	if r.DryRun {
		return true, nil
	}
	_, err = r.Live.Rmdir(ctx, nfs.Caller{}, p.nfsName(&now.Ref))
	if hasStatus(err, nfs3.ErrNotEmpty) { // a client has just created a file there
		return false, nil
	}
	return unlessMoved(err)
}

// removeFile deletes a live file that is not a directory. It keeps the file if a client has locked it, or has changed
// it after Config.Until.
func (r *restoreRun) removeFile(ctx context.Context, p destination, now nfs.File) (gone bool, err error) {
	if r.checkReplaceable(p, now) != nil {
		return false, nil
	}
	r.noteUse(p, now)
	if !r.DryRun {
		_, err := r.Live.Remove(ctx, nfs.Caller{}, p.nameIfUnwritten(now))
		if errors.Is(err, nfs.ErrMoved) {
			r.count(func(n *Report) { n.Newer.add(p.path) })
		}
		if gone, err := unlessMoved(err); !gone {
			return false, err
		}
	}
	r.count(func(n *Report) { n.Deleted++; r.countFreed(now.Attr) })
	return true, nil
}

// unlessMoved interprets the error of a removal; the result gone is true if the removal succeeded. A lost race with a
// client is not returned as an error: the client has either removed the file already, or given its name to another
// file, which is kept.
func unlessMoved(err error) (gone bool, _ error) {
	if errors.Is(err, nfs.ErrMoved) || hasStatus(err, nfs3.ErrNoEnt) || hasStatus(err, nfs3.ErrStale) {
		return false, nil
	}
	return err == nil, err
}

// mkdir creates a directory with the mode and owner of a directory in the snapshot. In a dry run it returns nil.
func (r *restoreRun) mkdir(ctx context.Context, p destination, old nfs3.Attr) (*nfs.Ref, error) {
	r.count(func(n *Report) { n.Files++; n.Directories.Made++ })
	if r.DryRun {
		return nil, nil
	}
	made, err := r.Live.Mkdir(ctx, nfs.Caller{}, p.nfsName(nil), createAttr(old, old.FileMode))
	if err == nil {
		r.notePristine(made.Node.Ref)
	}
	return &made.Node.Ref, err
}

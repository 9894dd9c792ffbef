package restore

import (
	"context"
	"strings"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// This file has the further checks of an attempt that continues an interrupted one without being asked to. It must not
// undo what clients have done since the first attempt began (appliance/admin/filerestore/DESIGN.md).

// Former is the share as it was at Config.Until.
type Former struct {
	Files Source
	// RefOf maps the Ref of a live file to the Ref that it has in Files, if it existed then.
	RefOf func(nfs.Ref) nfs.Ref
	// IsOutdated tells whether a client may have changed a name or an attribute since. It ignores what restores do.
	IsOutdated func() bool
}

// find returns the file that had a path, or nil if there was none.
func (f *Former) find(at string) (*nfs.File, error) {
	file, err := f.Files.Peek(f.Files.Root())
	for name := range strings.SplitSeq(at, "/") {
		if name != "" && err == nil {
			file, err = f.Files.PeekName(file.Ref, name)
		}
	}

	if hasStatus(err, nfs3.ErrNoEnt) || hasStatus(err, nfs3.ErrNotDir) {
		return nil, nil
	}

	return &file, err
}

func (r *restoreRun) mayUndoClients() bool { return r.Former != nil && r.Former.IsOutdated() }

// keepNewer reports that p stays as a client has left it, and returns errKept.
func (r *restoreRun) keepNewer(p destination) error {
	r.count(func(n *Report) { n.Newer.add(p.path) })

	return errKept
}

// leaveOut reports that p may have been restored and then deleted, and returns errKept.
func (r *restoreRun) leaveOut(p destination) error {
	r.count(func(n *Report) { n.MaybeDeleted.add(p.path) })

	return errKept
}

// enterDirectory must be called before this attempt changes the live directory at p. It returns errKept if a client has
// moved that directory there, because the times of the files in it do not show that.
func (r *restoreRun) enterDirectory(p destination, now nfs.File) error {
	if !r.isNewer(now) {
		r.notePristine(now.Ref)
		return nil
	}
	if !r.mayUndoClients() {
		return nil
	}

	former, err := r.Former.find(p.path)
	if err != nil || (former != nil && former.Ref == r.Former.RefOf(now.Ref)) {
		return err
	}

	_, err = r.Former.Files.Peek(r.Former.RefOf(now.Ref))

	switch {
	case err == nil:
		return r.keepNewer(p)
	case hasStatus(err, nfs3.ErrStale): // It was made since, so it has nothing that looks old.
		return nil
	}

	return err
}

// notePristine records that no earlier attempt has restored anything into a directory.
func (r *restoreRun) notePristine(dir nfs.Ref) {
	if r.Former != nil {
		r.pristine.Store(dir, true)
	}
}

// checkCreatable returns errKept if the name p, which was just found missing, may be missing because of a client.
func (r *restoreRun) checkCreatable(p destination, old nfs.File) error {
	if !r.mayUndoClients() {
		return nil
	}

	former, err := r.Former.find(p.path)
	if err != nil {
		return err
	}
	if former != nil {
		return r.keepNewer(p)
	}

	if _, isPristine := r.pristine.Load(*p.dir); isPristine {
		return nil
	}

	// A partial copy proves that the file has never had its name. Hard links share their temporary name.
	partial, err := r.lookUp(p.temporary(old.Ref))
	if err != nil || (partial != nil && old.Attr.Nlink == 1) {
		return err
	}

	return r.leaveOut(p)
}

// checkUnfinished returns errKept if an earlier attempt may have finished the restore to the new path p, which does not
// exist now. The destination `at` is where the files are until then.
func (r *restoreRun) checkUnfinished(p, at destination, old nfs.File) error {
	if !r.IsResumed {
		return nil
	}

	for _, unfinished := range []destination{at, at.temporary(old.Ref)} {
		if left, err := r.lookUp(unfinished); err != nil || left != nil {
			return err
		}
	}

	return r.leaveOut(p)
}

// checkPermissions returns errKept if the live directory at p has a mode or an owner that a client has given it. Its
// ctime cannot show that, because the restore changes it, too.
func (r *restoreRun) checkPermissions(p destination, now nfs.File, want nfs3.Attr) error {
	if samePermissions(now.Attr, want) || !r.mayUndoClients() {
		return nil
	}

	former, err := r.Former.find(p.path)
	if err != nil {
		return err
	}
	if former == nil || former.Ref != r.Former.RefOf(now.Ref) || !samePermissions(former.Attr, now.Attr) {
		return r.keepNewer(p)
	}

	return nil
}

func samePermissions(a, b nfs3.Attr) bool {
	return a.FileMode == b.FileMode && a.UID == b.UID && a.GID == b.GID
}

// removePartialCopy removes what an earlier attempt has copied of a file that is left out now.
func (r *restoreRun) removePartialCopy(ctx context.Context, p destination, old nfs.File) error {
	if !r.IsResumed {
		return nil
	}

	if old.Attr.Nlink > 1 { // Another name of the file may be using the temporary name.
		r.linking.Lock()
		defer r.linking.Unlock()
	}

	_, err := unlessMoved(r.removeTemporary(ctx, p.temporary(old.Ref)))

	return err
}

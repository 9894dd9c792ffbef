package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// maxAttempts is how many times the restore of one file is attempted, if clients keep giving its name to another file
// meanwhile.
const maxAttempts = 4

// temporaryPrefix begins the name of a file that is not complete yet.
const temporaryPrefix = ".pmsapp-restore-"

// errKept is returned for a live file that is not replaced. The report has the reason.
var errKept = errors.New("restore: the present file stays")

// restoreEntry restores one entry of a directory. A failure that affects only this entry is recorded in the report, and
// is not returned as an error.
func (r *restoreRun) restoreEntry(ctx context.Context, p destination, old nfs.File) error {
	for range maxAttempts {
		now, err := r.lookUp(p)
		if err == nil && now == nil {
			err = r.checkCreatable(p, old)
		}
		switch {
		case err != nil:
		case old.Attr.Type == nfs3.Directory:
			err = r.restoreSubdirectory(ctx, p, old, now)
		case old.Attr.Nlink > 1:
			err = r.restoreHardLinked(ctx, p, old, now)
		default:
			_, err = r.restoreFile(ctx, p, old, now)
		}
		switch {
		case errors.Is(err, errKept):
			return r.removePartialCopy(ctx, p, old)
		case isIOError(err):
			r.count(func(n *Report) { n.Failed.add(p.path) })
			return nil
		case hasStatus(err, nfs3.ErrStale):
			// Either the snapshot was deleted, which ends the restore, or a client has removed the live file or its
			// directory.
			if err := r.Source.Confirm(ctx); err != nil {
				return err
			}
			r.count(func(n *Report) { n.Newer.add(p.path) })
			return nil
		case !errors.Is(err, nfs.ErrMoved):
			return err
		}
	}
	r.count(func(n *Report) { n.Newer.add(p.path) }) // clients keep replacing it
	return nil
}

// restoreSubdirectory restores a directory. The argument `now` is the live file with the same name, or nil.
func (r *restoreRun) restoreSubdirectory(ctx context.Context, p destination, old nfs.File, now *nfs.File) error {
	if now != nil && now.Attr.Type == nfs3.Directory {
		if err := r.enterDirectory(p, *now); err != nil {
			return err
		}
		return r.restoreDirectory(ctx, p, old, &now.Ref, true)
	}
	if now != nil {
		if gone, err := r.remove(ctx, p, *now); err != nil || !gone {
			return err
		}
	}
	dir, err := r.mkdir(ctx, p, old.Attr)
	if hasStatus(err, nfs3.ErrExist) {
		return nfs.ErrMoved
	}
	if err != nil {
		return err
	}
	return r.restoreDirectory(ctx, p, old, dir, false)
}

// restoreHardLinked restores one name of a file that has several hard links in the snapshot. The file's content is
// restored for the first such name, and later names become hard links to that file.
func (r *restoreRun) restoreHardLinked(ctx context.Context, p destination, old nfs.File, now *nfs.File) error {
	r.linking.Lock()
	defer r.linking.Unlock()
	first, found := r.links[old.Ref.Ino]
	if !found {
		first, err := r.restoreFile(ctx, p, old, now)
		if err == nil {
			r.links[old.Ref.Ino] = first
		}
		return err
	}
	if now != nil && now.Ref == first {
		r.count(func(n *Report) { n.Same++ })
		return nil
	}
	old.Attr.Used = 0 // a further name takes no space
	_, err := r.replace(ctx, p, old, now, func(at destination) (nfs.Ref, error) {
		r.touch(first)
		_, err := r.Live.Link(ctx, nfs.Caller{}, first, at.nfsName(nil))
		return first, err
	})
	return err
}

// restoreFile restores a file other than a directory. The argument `now` is the live file with the same name, or nil.
// The result is the file that has the name afterwards. In a dry run the result is the zero Ref if that file would have
// to be created.
func (r *restoreRun) restoreFile(ctx context.Context, p destination, old nfs.File, now *nfs.File) (nfs.Ref, error) {
	mayBeSame := now != nil && !now.IsUncertain
	if mayBeSame && now.Ref == r.LiveRef(old.Ref) && now.Attr.Ctime == old.Attr.Ctime {
		r.count(func(n *Report) { n.Same++ })
		return now.Ref, nil
	}

	// A live file counts as a large one: it is compared, and takes space until its copy is complete.
	weight := int64(nfs3.MaxIO)
	if now == nil {
		weight = int64(min(old.Attr.Filesize, nfs3.MaxIO))
	}
	if err := r.buffers.Acquire(ctx, weight); err != nil {
		return nfs.Ref{}, context.Cause(ctx)
	}
	defer r.buffers.Release(weight)

	if mayBeSame {
		same, err := r.isSame(ctx, old, *now)
		if err != nil {
			return nfs.Ref{}, err
		}
		if same {
			if attributesDiffer(old.Attr, now.Attr) {
				if err := r.checkReplaceable(p, *now); err != nil {
					return nfs.Ref{}, err
				}
			}
			set, err := r.restoreAttributes(ctx, *now, old.Attr)
			if err != nil {
				return nfs.Ref{}, err
			}
			r.count(func(n *Report) {
				if set {
					n.Set++
				} else {
					n.Same++
				}
			})
			return now.Ref, nil
		}
	}
	return r.replace(ctx, p, old, now, func(at destination) (nfs.Ref, error) { return r.createCopy(ctx, at, old) })
}

// replace restores a file of the snapshot at the destination p, in place of the live file `now`, which may be nil. It
// calls the function create to make the file under a temporary name, renames the file into place, and returns it.
func (r *restoreRun) replace(ctx context.Context, p destination, old nfs.File, now *nfs.File,
	create func(destination) (nfs.Ref, error)) (nfs.Ref, error) {
	wasFree := now == nil

	switch {
	case now == nil:
	case now.Attr.Type == nfs3.Directory && !r.Delete:
		r.count(func(n *Report) { n.InTheWay.add(p.path) })
		return nfs.Ref{}, errKept
	case now.Attr.Type == nfs3.Directory:
		if gone, err := r.remove(ctx, p, *now); err != nil || !gone {
			return nfs.Ref{}, cmp.Or(err, errKept)
		}
		now = nil
	default:
		if err := r.checkReplaceable(p, *now); err != nil {
			return nfs.Ref{}, err
		}
		r.noteUse(p, *now)
	}
	restored := func(n *Report) {
		n.Files++
		n.Bytes += int64(old.Attr.Used)
		r.countAllocated(old.Attr)
		if wasFree {
			n.Added++
		}
		if now != nil {
			r.countFreed(now.Attr)
		}
	}
	if r.DryRun {
		r.count(restored)
		return nfs.Ref{}, nil
	}
	at := p.temporary(old.Ref)
	if left, _ := r.lookUp(at); !r.resumesTemporary(old) || left != nil && left.IsUncertain {
		if err := r.removeTemporary(ctx, at); err != nil {
			return nfs.Ref{}, err
		}
	}
	ref, err := create(at)
	if err == nil {
		err = r.renameIntoPlace(ctx, at.nfsName(&ref), p, now)
	}
	if err != nil {
		if !r.resumesTemporary(old) { // If this fails, too, the next attempt removes the temporary file.
			_ = r.removeTemporary(context.WithoutCancel(ctx), at)
		}
		return ref, err
	}
	r.count(restored)
	return ref, nil
}

// resumesTemporary reports whether an attempt continues the temporary file that an earlier attempt has left. That file
// was written durably and in order, so its size shows how far the copy has come. Files with several names are never
// continued, because their temporary name may be a hard link to a complete file.
func (r *restoreRun) resumesTemporary(old nfs.File) bool {
	return r.IsSoleWriter && old.Attr.Type == nfs3.Regular && old.Attr.Nlink == 1
}

// renameIntoPlace renames a file from its temporary name to p. The argument `now` is the live file that is replaced, or
// nil. Copying the new file may have taken hours, during which clients may have begun to use the live file. So
// renameIntoPlace checks again whether the live file may be replaced.
func (r *restoreRun) renameIntoPlace(ctx context.Context, from nfs.Name, p destination, now *nfs.File) error {
	to := p.nfsName(&nfs.Ref{})
	if now != nil {
		present, err := r.Live.Peek(now.Ref)
		if hasStatus(err, nfs3.ErrStale) {
			return nfs.ErrMoved
		}
		if err == nil {
			err = r.checkReplaceable(p, present)
		}
		if err != nil {
			return err
		}
		to = p.nameIfUnwritten(present)
	}
	_, err := r.Live.Rename(ctx, nfs.Caller{}, from, to)
	return err
}

// temporary returns the name that a file has until it is complete. It is always the same for the same file, so after
// the death of a leader the next attempt finds the partial copy.
func (p destination) temporary(old nfs.Ref) destination {
	p.name = fmt.Sprintf("%s%x-%x", temporaryPrefix, old.Ino, old.Gen)
	return p
}

// removeTemporary removes a temporary file, if there is one.
func (r *restoreRun) removeTemporary(ctx context.Context, at destination) error {
	left, err := r.lookUp(at)
	if err != nil || left == nil {
		return err
	}
	_, err = r.Live.Remove(ctx, nfs.Caller{}, at.nfsName(&left.Ref))
	_, err = unlessMoved(err)
	return err
}

// checkReplaceable returns errKept if a live file must be kept, because a client has locked it or has changed it after
// Config.Until. It records the reason in the report. If it returns nil, the caller may change the file. In a dry run, a
// locked file is recorded, but the result is nil. If some time has passed since the attributes in `now` were read, the
// caller must check again.
func (r *restoreRun) checkReplaceable(p destination, now nfs.File) error {
	switch {
	case r.IsLocked != nil && r.IsLocked(now.Ref):
		r.count(func(n *Report) { n.Locked.add(p.path) })
		if r.DryRun {
			return nil
		}
		return errKept
	case r.isNewer(now):
		r.count(func(n *Report) { n.Newer.add(p.path) })
		return errKept
	}
	if now.Attr.Nlink > 1 {
		r.touch(now.Ref)
	}
	return nil
}

// noteUse records in a dry run that clients seem to be using a live file which would be replaced or deleted. They
// have written to it not long ago, and may still have it open.
func (r *restoreRun) noteUse(p destination, now nfs.File) {
	if r.DryRun && now.Attr.Type == nfs3.Regular && r.UsedSince != (nfs3.Time{}) && later(now.Attr.Mtime, r.UsedSince) {
		r.count(func(n *Report) { n.InUse.add(p.path) })
	}
}

// isNewer tells whether a client has changed a live file after Config.Until. It compares the ctime. But if this restore
// has changed another hard link of the file, and so its ctime, it compares the mtime.
func (r *restoreRun) isNewer(now nfs.File) bool {
	changed := now.Attr.Ctime
	if r.isTouched(now.Ref) {
		changed = now.Attr.Mtime
	}
	return r.Until != nfs3.Time{} && later(changed, r.Until)
}

// touch records that this restore is about to change the ctime of a live file, so that isNewer does not take that for a
// change by a client.
func (r *restoreRun) touch(f nfs.Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.touched[f] = true
}

func (r *restoreRun) isTouched(f nfs.Ref) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.touched[f]
}

func later(a, b nfs3.Time) bool {
	return a.Seconds > b.Seconds || a.Seconds == b.Seconds && a.Nseconds > b.Nseconds
}

// isSame tells whether a live file has the same content as a file of the snapshot, so that at most its attributes need
// to be restored. If size and mtime are the same, it also compares the data, except in a dry run or with
// Config.IsSoleWriter.
func (r *restoreRun) isSame(ctx context.Context, old, now nfs.File) (bool, error) {
	a, b := old.Attr, now.Attr
	if a.Type != b.Type {
		return false, nil
	}
	// If the live file is another inode and has several hard links, some of these may be paths that are not being
	// restored. Changing its attributes in place would affect them, too.
	if now.Ref != r.LiveRef(old.Ref) && b.Nlink > 1 && (a.Nlink != b.Nlink || attributesDiffer(a, b)) {
		return false, nil
	}
	switch a.Type {
	case nfs3.Regular:
		if a.Filesize != b.Filesize || a.Mtime != b.Mtime {
			return false, nil
		}
		if r.DryRun || r.IsSoleWriter { // the data is almost always the same, and a dry run must be short
			return true, nil
		}
		return r.sameData(ctx, old, now)
	case nfs3.Symlink:
		was, _, err := r.Source.Readlink(ctx, old.Ref)
		if err != nil {
			return false, err
		}
		is, _, err := r.Live.Readlink(ctx, now.Ref)
		return was == is, err
	}
	return a.SpecData == b.SpecData, nil
}

// restoreAttributes gives a live file the attributes from the snapshot. The result set is false if the file has them
// already.
func (r *restoreRun) restoreAttributes(ctx context.Context, now nfs.File, old nfs3.Attr) (set bool, err error) {
	if !attributesDiffer(old, now.Attr) {
		return false, nil
	}
	if r.DryRun {
		return true, nil
	}
	// Comparing the data may have taken long, and a file that a client has changed meanwhile may have to be kept. So
	// the Setattr is guarded by the ctime. Directories and files with several hard links get no guard, because this
	// restore changes their ctime itself.
	var guard *nfs3.Time
	if now.Attr.Nlink == 1 {
		guard = &now.Attr.Ctime
	}
	_, err = r.Live.Setattr(ctx, nfs.Caller{}, now.Ref, withTimes(old), guard)
	if hasStatus(err, nfs3.ErrNotSync) {
		return false, nfs.ErrMoved
	}
	return true, err
}

// attributesDiffer tells whether two files differ in attributes that are restored.
func attributesDiffer(a, b nfs3.Attr) bool {
	return !samePermissions(a, b) || a.Mtime != b.Mtime
}

// createAttr returns the attributes with which a file is created.
func createAttr(a nfs3.Attr, mode uint32) nfs3.SetAttr {
	mode &= 0o7777
	return nfs3.SetAttr{Mode: &mode, UID: &a.UID, GID: &a.GID}
}

// withTimes returns a SetAttr with the mode, owner, group, atime and mtime from the attributes a.
func withTimes(a nfs3.Attr) nfs3.SetAttr {
	set := createAttr(a, a.FileMode)
	set.Atime, set.Mtime = nfs3.SetTime{How: nfs3.ToClientTime, Time: a.Atime}, nfs3.SetTime{How: nfs3.ToClientTime,
		Time: a.Mtime}
	return set
}

// createCopy creates a copy of a snapshot's file in the live share, with its data and attributes.
func (r *restoreRun) createCopy(ctx context.Context, at destination, old nfs.File) (nfs.Ref, error) {
	var made nfs.CreateResult
	var err error
	set := createAttr(old.Attr, old.Attr.FileMode)
	switch old.Attr.Type {
	case nfs3.Regular:
		// Until the file is complete, only its owner may read it.
		how := nfs.Create{Mode: nfs3.Guarded, Attr: createAttr(old.Attr, 0o600)}
		if r.resumesTemporary(old) {
			how.Mode = nfs3.Unchecked
		}
		if made, err = r.Live.Create(ctx, nfs.Caller{}, at.nfsName(nil), how); err == nil {
			err = r.copyData(ctx, old, made.Node)
		}
	case nfs3.Symlink:
		var text string
		if text, _, err = r.Source.Readlink(ctx, old.Ref); err == nil {
			made, err = r.Live.Symlink(ctx, nfs.Caller{}, at.nfsName(nil), text, set)
		}
	default:
		made, err = r.Live.Mknod(ctx, nfs.Caller{}, at.nfsName(nil), old.Attr.Type, old.Attr.SpecData, set)
	}
	if err != nil {
		return nfs.Ref{}, err
	}
	_, err = r.Live.Setattr(ctx, nfs.Caller{}, made.Node.Ref, withTimes(old.Attr), nil)
	return made.Node.Ref, err
}

// holeSize is the granularity of zero detection, in bytes: a piece of this size that has only zeros is not written, and
// so becomes a hole in the restored file.
const holeSize = 64 << 10

// copyData copies the data of a snapshot's file to the new live file `made`. It starts at the present size of that
// file, and so resumes a partial copy. It skips holes, and does not write runs of zeros, so the copy is sparse.
func (r *restoreRun) copyData(ctx context.Context, old, made nfs.File) error {
	size, to := old.Attr.Filesize, made.Ref
	buf := block.Get(int(min(size, nfs3.MaxIO)))
	defer block.Put(buf)
	end := made.Attr.Filesize // of what was written
	for off := end; off < size; {
		next, n, err := r.nextData(ctx, old, off)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		off = next
		part := buf[:min(n, len(buf))]
		if err := r.read(ctx, r.Source, old.Ref, off, part); err != nil {
			return err
		}
		for at := 0; at < len(part); {
			from := at
			for at < len(part) && !block.IsZero(part[at:min(at+holeSize, len(part))]) {
				at = min(at+holeSize, len(part))
			}
			if at == from {
				at = min(at+holeSize, len(part))
				continue
			}
			if _, err := r.Live.Write(ctx, to, off+uint64(from), part[from:at], nfs3.FileSync); err != nil {
				return err
			}
			end = off + uint64(at)
			if r.Copied != nil {
				r.Copied(int64(at - from))
			}
		}
		off += uint64(len(part))
	}
	if end == size {
		return nil
	}
	_, err := r.Live.Setattr(ctx, nfs.Caller{}, to, nfs3.SetAttr{Size: &size}, nil)
	return err
}

// nextData is Source.NextData, but spares a small file without holes that round trip.
func (r *restoreRun) nextData(ctx context.Context, old nfs.File, off uint64) (at uint64, n int, err error) {
	if size := old.Attr.Filesize; size <= min(holeSize, old.Attr.Used) {
		return off, int(size - off), nil
	}

	return r.Source.NextData(ctx, old.Ref, off)
}

// sameData compares the data of two files of the same size. It reads nothing where both have holes.
func (r *restoreRun) sameData(ctx context.Context, old, now nfs.File) (bool, error) {
	size := old.Attr.Filesize
	a, b := block.Get(nfs3.MaxIO), block.Get(nfs3.MaxIO)
	defer block.Put(a)
	defer block.Put(b)
	for off := uint64(0); off < size; off += nfs3.MaxIO {
		var err error
		if off, err = r.dataInEither(ctx, old, now, off); err != nil || off == size {
			return err == nil, err
		}
		n := min(nfs3.MaxIO, size-off)
		if err := r.read(ctx, r.Source, old.Ref, off, a[:n]); err != nil {
			return false, err
		}
		err = r.read(ctx, r.Live, now.Ref, off, b[:n])
		if errors.Is(err, errShort) || isIOError(err) { // an unreadable file is replaced
			return false, nil
		}
		if err != nil || string(a[:n]) != string(b[:n]) {
			return false, err
		}
	}
	return true, nil
}

// dataInEither returns the first offset at or after off at which at least one of the two files has no hole. If there is
// none, it returns the old file's size.
func (r *restoreRun) dataInEither(ctx context.Context, old, now nfs.File, off uint64) (uint64, error) {
	first := old.Attr.Filesize
	at, n, err := r.Source.NextData(ctx, old.Ref, off)
	if err != nil {
		return 0, err
	}
	if n > 0 {
		first = at
	}
	if at, n, err = r.Live.NextData(ctx, now.Ref, off); n > 0 {
		first = min(first, at)
	}
	return first, err
}

// errShort is returned if a file ends before its size.
var errShort = errors.New("restore: the file has become shorter")

// read fills b with the bytes of a file at off.
func (r *restoreRun) read(ctx context.Context, from Source, f nfs.Ref, off uint64, b []byte) error {
	got, err := from.Read(ctx, f, off, b)
	if err == nil && got.N < len(b) {
		err = errShort
	}
	return err
}

// countAllocated and countFreed track how much additional space the restore uses so far. The peak is Report.Needs. The
// caller holds r.mu.
func (r *restoreRun) countAllocated(a nfs3.Attr) {
	r.now += int64(a.Used)
	r.report.Needs = max(r.report.Needs, r.now)
}

func (r *restoreRun) countFreed(a nfs3.Attr) {
	if a.Nlink == 1 {
		r.now -= int64(a.Used)
	}
}

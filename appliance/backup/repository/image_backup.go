package repository

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kopia/kopia/fs"
	"github.com/kopia/kopia/repo/object"
	"github.com/kopia/kopia/snapshot"
	"github.com/kopia/kopia/snapshot/snapshotfs"

	"github.com/pmsapp/pmsapp/internal/block"
)

// WriteImage makes the backup of a volume. If j.TimeSlice runs out first, it saves and returns a checkpoint instead.
// progress may be nil; it is called often, one call at a time, and must not block.
func (r *Repository) WriteImage(ctx context.Context, j ImageJob, src Source, progress func(Progress)) (Backup, error) {
	b := j.Backup
	b.Kind, b.Base, b.Read, b.Sent, b.Unreadable = KindImage, "", 0, 0, nil
	err := r.writeBackup(ctx, func(ctx context.Context, s *session) error {
		in := imageInput{size: b.Size, src: src}
		if err := r.beginImage(ctx, j, src, &in, &b); err != nil {
			return err
		}
		if j.TimeSlice > 0 {
			in.until = time.Now().Add(j.TimeSlice)
		}
		if progress != nil {
			in.progress = func(done, read int64) {
				read += b.Read

				// The rest of the image is taken to have as much to read as the part that is done.
				left := float64(b.Size-done) * min(float64(read)/float64(max(done, 1)), 1)
				progress(Progress{Done: read, Total: read + int64(left), Read: read, Sent: b.Sent + s.sent()})
			}
		}
		out, err := s.writeImage(ctx, in)
		if err != nil {
			return err
		}
		b.Content, b.Read = out.object.String(), b.Read+out.read
		b.Unreadable = joinRanges(append(b.Unreadable, out.unreadable...))
		if b.Checkpoint, b.Offset = out.offset < b.Size, 0; b.Checkpoint {
			b.Offset = out.offset
		}
		root, err := s.putImageFolder(ctx, b, out.object)
		if err == nil {
			b, err = s.saveBackup(ctx, b, root)
		}
		return err
	})
	if err != nil {
		return Backup{}, err
	}
	return b, nil
}

// beginImage looks up the base and the checkpoint of a job, and stores their images in the parameter in. It copies to b
// the id of the base, and the checkpoint's byte counts and unreadable ranges.
func (r *Repository) beginImage(ctx context.Context, j ImageJob, src Source, in *imageInput, b *Backup) error {
	base, ok, err := r.verifiedBase(ctx, j, KindImage)
	if ok {
		in.base, err = r.imageOf(ctx, base)
		b.Base = base.ID
		in.changed = func(ctx context.Context, off, end int64, fn func(block.Extent) error) error {
			for _, x := range base.Unreadable { // these are read again (invariant 33)
				if err := fn(x); err != nil {
					return err
				}
			}
			return src.Diff(ctx, base.Snapshot, off, end, fn)
		}
	}
	if err != nil {
		return err
	}
	c, ok, err := r.checkpointOf(ctx, j, KindImage)
	if ok {
		in.earlier, err = r.imageOf(ctx, c)
		in.from = c.Offset
		b.Base, b.Read, b.Sent, b.Unreadable = cmp.Or(b.Base, c.Base), c.Read, c.Sent, c.Unreadable
	}
	return err
}

// verifiedBase returns the base backup of a job, if that is intact, and of the same volume and lineage (invariant 34).
// The caller must ensure that the base's snapshot still exists.
func (r *Repository) verifiedBase(ctx context.Context, j ImageJob, kind Kind) (base storedBackup, ok bool, err error) {
	if j.Base != "" {
		base, err = r.loadBackup(ctx, j.Base)
		if err != nil && !errors.Is(err, ErrNoBackup) && !errors.Is(err, ErrNewer) {
			return storedBackup{}, false, err
		}
		if err == nil && base.isOf(j.Backup, kind) && !base.Snapshot.IsZero() {
			if ok, err = r.isIntact(ctx, base); ok || err != nil {
				return base, ok, err
			}
		}
	}
	return storedBackup{}, false, r.dropLostContents(ctx)
}

// checkpointOf returns the checkpoint from which the job can resume, if there is one. A full backup never resumes from
// the checkpoint of an incremental one.
func (r *Repository) checkpointOf(ctx context.Context, j ImageJob, kind Kind) (c storedBackup, ok bool, _ error) {
	all, err := r.Checkpoints(ctx)
	if err != nil {
		return c, false, err
	}
	for _, b := range slices.Backward(all) {
		if b.isOf(j.Backup, kind) && b.Snapshot == j.Backup.Snapshot && !b.Snapshot.IsZero() &&
			b.Size == j.Backup.Size && (b.Base == "" || j.Base != "") {
			if c, err = r.loadManifest(ctx, b.ID); err != nil {
				return c, false, err
			}
			ok, err = r.isIntact(ctx, c)
			return c, ok, err
		}
	}
	return c, false, nil
}

// isOf reports whether b has the given kind, and the same volume and lineage as the backup in the parameter other.
// Names and times are never compared.
func (b Backup) isOf(other Backup, kind Kind) bool {
	return b.Kind == kind && b.Volume == other.Volume && b.Lineage == other.Lineage
}

// putImageFolder stores the top directory of the backup of a volume.
func (s *session) putImageFolder(ctx context.Context, b Backup, image object.ID) (*snapshot.DirEntry, error) {
	name := strings.ReplaceAll(cmp.Or(b.VolumeName, "volume"), "/", "_") + ".img"
	return s.putFolder(ctx, b.Time, &snapshot.DirEntry{Name: name, FileSize: b.Size, ObjectID: image})
}

// putFolder stores the top directory of a kopia snapshot that has only the given files.
func (s *session) putFolder(ctx context.Context, at time.Time, files ...*snapshot.DirEntry) (
	*snapshot.DirEntry, error) {
	var build snapshotfs.DirManifestBuilder
	stamp := fs.UTCTimestampFromTime(at)
	for _, f := range files {
		f.Type, f.Permissions, f.ModTime = snapshot.EntryTypeFile, 0o600, stamp
		build.AddEntry(f)
	}
	m := build.Build(stamp, "")
	id, err := snapshotfs.WriteDirManifest(ctx, s.kopia, ".", m, compressor)
	return &snapshot.DirEntry{Name: "backup", Type: snapshot.EntryTypeDirectory, Permissions: 0o700, ModTime: stamp,
		ObjectID: id, DirSummary: m.Summary}, err
}

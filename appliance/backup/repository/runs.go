package repository

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"

	"github.com/kopia/kopia/repo/manifest"
	"github.com/kopia/kopia/repo/object"
	"github.com/kopia/kopia/snapshot"
)

// The files of a run, and how long each may be.
const (
	catalogFile, siteFile = "catalog.backup", "site.json"
	maxRunFile            = 1 << 30
)

// SaveRun completes a backup run by saving its record, and returns the run with ID set. An existing record of the same
// run is replaced. The error is ErrNoBackup if the run lists a backup that is not in the repository.
func (r *Repository) SaveRun(ctx context.Context, run Run, f RunFiles) (Run, error) {
	return r.SaveRunFrom(ctx, run, bytes.NewReader(f.Catalog), f.Site)
}

// SaveRunFrom is SaveRun for a catalog that need not fit into memory.
func (r *Repository) SaveRunFrom(ctx context.Context, run Run, catalog io.Reader, site []byte) (Run, error) {
	err := r.inSession(ctx, func(ctx context.Context, s *session) error {
		for _, id := range run.Backups {
			if _, err := r.loadBackup(ctx, id); err != nil {
				return err
			}
		}
		var files []*snapshot.DirEntry
		for name, from := range map[string]io.Reader{catalogFile: catalog, siteFile: bytes.NewReader(site)} {
			id, size, err := s.putFrom(ctx, "", from)
			if err != nil {
				return err
			}
			files = append(files, &snapshot.DirEntry{Name: name, FileSize: size, ObjectID: id})
		}
		root, err := s.putFolder(ctx, run.Time, files...)
		if err != nil {
			return err
		}
		if err := s.kopia.Flush(ctx); err != nil { // invariant 33
			return err
		}
		older, err := r.Runs(ctx)
		for _, o := range older {
			if err == nil && o.Run == run.Run {
				err = s.deleteManifest(ctx, o.ID)
			}
		}
		c := manifestRecord{Cluster: run.Cluster, Name: run.Name, Run: run.Run, Time: run.Time.UTC(),
			Schedule: run.Schedule,
			Order:    run.Order, Finished: r.store.now().UTC(), Backups: run.Backups}
		for _, of := range run.Of {
			c.Of = append(c.Of, storedBackupOf(of))
		}
		if err == nil {
			run.ID, err = s.putManifest(ctx, isRun, "/runs", c, root)
		}
		return err
	})
	if err != nil {
		return Run{}, err
	}
	return run, nil
}

// Runs returns the complete runs, the oldest first.
func (r *Repository) Runs(ctx context.Context) (all []Run, _ error) {
	err := r.forEachRecord(ctx, isRun, func(m *manifest.EntryMetadata, c manifestRecord) {
		run := Run{ID: string(m.ID), Run: c.Run, Cluster: c.Cluster, Name: c.Name, Schedule: c.Schedule,
			Time: c.Time, Order: c.Order, Backups: c.Backups}
		for _, of := range c.Of {
			run.Of = append(run.Of, BackupOf(of))
		}
		all = append(all, run)
	})
	slices.SortFunc(all, func(a, b Run) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID))
	})
	return all, err
}

// ReadRun returns the files of a run.
func (r *Repository) ReadRun(ctx context.Context, id string) (f RunFiles, err error) {
	f.Catalog, err = r.readRunFile(ctx, id, catalogFile)
	if err != nil {
		return f, err
	}

	f.Site, err = r.ReadSite(ctx, id)

	return f, err
}

// ReadSite returns RunFiles.Site of a run, and leaves its large catalog alone.
func (r *Repository) ReadSite(ctx context.Context, id string) ([]byte, error) {
	return r.readRunFile(ctx, id, siteFile)
}

// readRunFile returns one file of a run, or nothing if the run lacks it.
func (r *Repository) readRunFile(ctx context.Context, id, name string) ([]byte, error) {
	run, err := r.loadManifest(ctx, id)
	if err != nil {
		return nil, err
	}
	if run.is != isRun {
		return nil, ErrNoBackup
	}

	files, err := r.readFolder(ctx, run.root.ObjectID)
	i := slices.IndexFunc(files, func(e *snapshot.DirEntry) bool { return e.Name == name })
	if err != nil || i < 0 {
		return nil, err
	}

	return r.readObject(ctx, files[i].ObjectID, maxRunFile)
}

// readFolder returns the entries of one of kopia's directories, with the names that are stored.
func (r *Repository) readFolder(ctx context.Context, id object.ID) ([]*snapshot.DirEntry, error) {
	b, err := r.readObject(ctx, id, maxRunFile)
	if err != nil {
		return nil, err
	}
	var m snapshot.DirManifest
	if json.Unmarshal(b, &m) != nil || slices.Contains(m.Entries, nil) {
		return nil, ErrDamaged.withDetail(id.String() + " is no directory")
	}
	return m.Entries, nil
}

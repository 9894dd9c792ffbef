package backup

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxPart is how many bytes GuestPart reads at most.
const maxPart = 1 << 20

// repositoryFor looks up a repository by name. If name is empty, it returns the only repository, or else the one that
// contains this cluster's newest backup run.
func repositoryFor(st *catalog.State, name string) (catalog.Repository, error) {
	if name != "" {
		return st.RepositoryNamed(name)
	}
	all := st.RepositoriesByName()
	if len(all) == 0 {
		return catalog.Repository{}, api.Errorf(api.ErrNotFound, "add it as the recovery sheet says",
			"the cluster has no repository")
	}
	r := slices.MaxFunc(all, func(a, b catalog.Repository) int { return a.LastRun.Time.Compare(b.LastRun.Time) })
	if len(all) > 1 && r.LastRun.Time.IsZero() {
		return r, api.Errorf(api.ErrConflict.In("repository"), "name one with --from",
			"the cluster has several repositories, such as %s and %s", all[0].Name, all[1].Name)
	}
	return r, nil
}

// readKeptRun is readRun with the repository that is kept open for guests. A run that seems missing or damaged there is
// read again after a new opening, because the repository may have been repaired or exchanged since.
func (c *Calls) readKeptRun(ctx context.Context, r catalog.Repository, name string) (runContents, error) {
	w, err := jobs.QueryKept(ctx, c.images, r, func(open *child.Child) (runContents, error) {
		return c.runIn(open, r, name, true)
	})
	if err == nil && (w.unknownErr != nil || w.siteErr != nil || w.isListIncomplete && name == "") {
		return c.readRun(ctx, r, name, true)
	}
	return w, redactSecrets(r, err)
}

// readGuests reads a backup run, and finds in it the guests that use one storage of the hypervisor.
func (c *Calls) readGuests(ctx context.Context, q api.GuestRunQuery) (out api.GuestRun, w runContents, err error) {
	r, err := repositoryFor(c.state(), q.Repository)
	if err != nil {
		return out, w, err
	}
	switch w, err = c.readKeptRun(ctx, r, q.Run); {
	case err != nil:
		return out, w, err
	case w.isListIncomplete && q.Run == "":
		return out, w, api.Errorf(api.ErrConflict.In("run"), "name a run with --run", "%s: %v", r.Name,
			errIncompleteList)
	case w.siteErr != nil:
		return out, w, api.Errorf(api.ErrConflict, "name another run with --run",
			"the configurations of the guests: %v", redactSecrets(r, w.siteErr))
	}
	out = w.siteRun().GuestsWith(q.Prefix)
	out.Repository, out.Run = r.Name, showRun(w.run)
	for _, run := range w.runs {
		out.Runs = append(out.Runs, showRun(run))
	}
	return out, w, nil
}

// GuestRun returns the guests that a backup run records for one storage of the hypervisor, and the backups of that
// storage's volumes.
func (c *Calls) GuestRun(ctx context.Context, q api.GuestRunQuery) (api.GuestRun, error) {
	out, _, err := c.readGuests(ctx, q)
	return out, err
}

// RestoreGuestDisk starts to restore one disk of a guest from a backup run. A volume that is restored under its old
// name gets the same id that a restore of the whole site would give it. So an admin can restore the guest and the site
// in either order.
func (c *Calls) RestoreGuestDisk(ctx context.Context, request string, w api.RestoreGuestDisk) error {
	run, whole, err := c.readGuests(ctx, api.GuestRunQuery{Prefix: w.Prefix, Repository: w.Repository, Run: w.Run})
	if err != nil {
		return err
	}
	b := run.Backups[w.Volume]
	i := slices.IndexFunc(whole.backups, func(f Found) bool { return f.Shown.ID == b.ID })
	if i < 0 {
		return api.Errorf(api.ErrNotFound.In("volume"), "", "the run has no backup of %.200q", w.Volume)
	}
	f, st := whole.backups[i], c.state()
	old, _ := whole.site.Volume(f.Backup.Volume)
	origin := whole.origin(st, f.Repository)

	v := site.Fill{Incomplete: w.Incomplete}
	v.Volume = c.fitToCluster(site.Volume{ID: st.NewVolumeID(c.deriveSeed("volume", request)), Name: w.As,
		Scratch: w.Scratch, Replicas: cmp.Or(w.Replicas, old.Replicas), Class: cmp.Or(w.Class, old.Class),
		Durability: old.Durability})

	there, exists := st.VolumeNamed(w.As)
	switch {
	case exists && RestoredFrom(there) != b.ID:
		return api.Errorf(api.ErrConflict.For(api.ReasonNameTaken).In("as"), "no volume is overwritten",
			"there is a volume %s", there.Name)
	case exists:
		v.ID = there.ID
	case w.As == w.Volume:
		v.Note, v.Labels, v.Predecessors = old.Note, old.Labels, old.Predecessors
		if id, isForeign := origin.IDFor(st, cmp.Or(old.ID, f.Backup.Volume)); st.IsFreeID(id) {
			v.ID, v.HasForeignID = id, isForeign
		}
	}

	// A guest that runs from its backup would hang when it gets to its closed disk.
	if st.IsWithheld(there) || (v.HasForeignID && origin.NeedsConfirmation(st)) {
		return cmp.Or(mayKeepForeignID(st), errNeedsMode(f.Repository.Name))
	}

	if !exists {
		if err := refuseUnencrypted(ctx, st, origin, whole.site); err != nil {
			return err
		}
	}

	api.NoteTask(ctx, task.Key(api.TaskBackupRestore, v.ID))

	return c.startRestore(ctx, request, f, v)
}

// GuestPart reads a byte range from the backup of a guest's disk.
func (c *Calls) GuestPart(ctx context.Context, q api.GuestPartQuery) (out api.SnapshotPart, err error) {
	st := c.state()
	r, err := st.RepositoryNamed(q.Repository)
	if err != nil {
		return out, err
	}
	id, err := ids.Parse(q.Backup)
	if err != nil {
		return out, api.Errorf(api.ErrInvalid.In("backup"), "", "backup: %.40q is not the id of a backup", q.Backup)
	}
	image, err := c.images.Open(ctx, r, id)
	if err != nil {
		return out, redactSecrets(r, err)
	}
	if !strings.HasPrefix(cmp.Or(st.Volumes[image.Volume].Name, image.Name), q.Prefix) {
		return out, api.Errorf(api.ErrNotFound.In("backup"), "", "the storage has no backup %s", id)
	}
	if size := uint64(image.Size); q.Offset > size || q.Length > min(size-q.Offset, maxPart) {
		return out, api.Errorf(api.ErrInvalid, "1 MiB is the most",
			"%d bytes at offset %d cannot be read from a backup of %d bytes", q.Length, q.Offset, size)
	}
	out.Data = make([]byte, q.Length)
	return out, redactSecrets(r, image.ReadAt(ctx, out.Data, int64(q.Offset)))
}

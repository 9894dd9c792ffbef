package filerestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// RestoreSnapshotFiles handles the API call RestoreSnapshot if the volume is a share. It copies the files of the
// snapshot into the share, while clients keep using it (package nfs/restore). A long restore continues in the
// background, and a retry of the call with the same request id waits for it.
func (b *Backend) RestoreSnapshotFiles(ctx context.Context, request string, v catalog.Volume, x catalog.Snapshot,
	g api.RollbackRequest) (api.RollbackResult, error) {
	out := api.RollbackResult{Volume: v.Name, Snapshot: x.Name, Files: &api.RestoredFiles{}}
	cfg, err := b.openSnapshotFiles(ctx, v, x, g)
	if err != nil {
		return api.RollbackResult{}, err
	}
	if g.DryRun {
		return b.dryRestore(ctx, out, snapshotSource(v, x), cfg)
	}
	r, isNew, err := b.join(ctx, v, request, out)
	if err != nil {
		return api.RollbackResult{}, err
	}
	if isNew {
		if err := panicguard.Call(b.Log, func() error { return b.beginRestore(ctx, r, v, x, cfg) }); err != nil {
			b.end(r, err)
		}
	}
	return r.awaitResult(ctx)
}

// restoreSource describes the snapshot or backup from which files are restored into the share v.
type restoreSource struct {
	v       catalog.Volume
	x       catalog.Snapshot    // for a backup, only the name is set
	record  catalog.FileRestore // only the fields that name the source are set
	explain func(error) error   // says why files could not be restored, and what to do
}

func snapshotSource(v catalog.Volume, x catalog.Snapshot) restoreSource {
	return restoreSource{v, x, catalog.FileRestore{Source: x.ID.String(), Name: x.Name},
		func(err error) error { return explainFilesError(v, x, err) }}
}

// dryRestore plans a restore without changing any file. It adds to the result out what would be restored, and why the
// restore would be refused, if it would.
func (b *Backend) dryRestore(ctx context.Context, out api.RollbackResult, o restoreSource,
	cfg restore.Config) (api.RollbackResult,
	error) {
	plan, refused := b.planRestore(ctx, o, cfg)
	if !isRefusal(refused) {
		return api.RollbackResult{}, refused
	}
	if refused != nil {
		out.Refused = private.Reveal(refused)
	}
	out.Bytes, out.Files = plan.Bytes, restoredFiles(plan)
	return out, nil
}

// openSnapshotFiles opens the files of a snapshot, and the share, for a restore.
func (b *Backend) openSnapshotFiles(ctx context.Context, v catalog.Volume, x catalog.Snapshot,
	g api.RollbackRequest) (restore.Config,
	error) {
	cfg, err := parsePaths(g)
	if err != nil {
		return cfg, err
	}
	if err := lookup.CheckHasFiles(v, x); err != nil {
		return cfg, err
	}
	if cfg, err = b.withTargetShare(ctx, v, cfg); err != nil {
		return cfg, err
	}
	return b.withSnapshotFiles(ctx, v, x, cfg)
}

// withSnapshotFiles sets a snapshot as the source in a restore's configuration.
func (b *Backend) withSnapshotFiles(ctx context.Context, v catalog.Volume, x catalog.Snapshot,
	cfg restore.Config) (restore.Config, error) {
	past, err := b.NFS.SnapshotFiles(ctx, v.ID, x.ID)
	if err != nil {
		return cfg, explainFilesError(v, x, err)
	}
	cfg.Source, cfg.LiveRef = past, past.LiveRef
	return cfg, nil
}

// withTargetShare sets the live share v as the destination in a restore's configuration.
func (b *Backend) withTargetShare(ctx context.Context, v catalog.Volume, cfg restore.Config) (restore.Config, error) {
	b.AwaitServed(ctx, v.ID)
	_, live, err := b.ShareAdmin.OpenShareNamed(v.Name)
	if err != nil {
		return cfg, err
	}
	cfg.Live, cfg.UsedSince = live, nfs3.TimeOf(b.NFS.Now().Add(-api.InUseFor))
	cfg.IsLocked = func(f nfs.Ref) bool { return shares.IsLocked(b.Cluster.State(), v.ID, f) }
	return cfg, nil
}

// parsePaths checks the paths in a request, and returns them as the settings for a restore.
func parsePaths(g api.RollbackRequest) (restore.Config, error) {
	cfg := restore.Config{Delete: g.Delete}
	var err error
	if cfg.Path, err = restore.Clean(g.Path); err != nil {
		return cfg, api.Errorf(api.ErrInvalid.In("path"), "", "%v", err)
	}
	cfg.To, err = restore.Clean(g.To)
	top, _, _ := strings.Cut(cfg.To, "/")
	switch {
	case err != nil:
		return cfg, api.Errorf(api.ErrInvalid.In("to"), "", "%v", err)
	case cfg.To == "" && g.To != "":
		return cfg, api.Errorf(api.ErrInvalid.In("to"), "name a file or directory that does not exist yet",
			"to: %q is the share itself", g.To)
	case cfg.To != "" && cfg.Delete:
		return cfg, api.Errorf(api.ErrInvalid, "leave out one of them",
			"to and delete cannot go together: nothing exists yet at the new place, so nothing can be deleted there")
	case top == lookup.SnapshotsDir: // a real directory of this name would hide the snapshots from clients
		return cfg, api.Errorf(api.ErrInvalid.In("to"), "choose another place",
			"to: %q is in the directory that shows the snapshots, and nothing can be written there", g.To)
	}
	return cfg, nil
}

// planRestore finds out what a restore would do. It returns an error if the restore has to be refused.
func (b *Backend) planRestore(ctx context.Context, o restoreSource, cfg restore.Config) (restore.Report, error) {
	cfg.DryRun = true
	plan, err := restore.Run(ctx, cfg)
	if err != nil {
		return plan, o.explain(err)
	}
	if err := checkConflicts(plan); err != nil {
		return plan, err
	}
	space, err := cfg.Live.Statfs(ctx)
	if err != nil {
		return plan, o.explain(err)
	}
	if err := checkShareSpace(o.v, plan, space); err != nil {
		return plan, err
	}
	return plan, b.Volumes.CheckRollbackSpace(ctx, o.v, o.x, plan.Bytes)
}

// planHarmlessRestore is planRestore for a restore that is to begin. It also refuses to replace files that are in use,
// unless the call accepts that.
func (b *Backend) planHarmlessRestore(ctx context.Context, o restoreSource,
	cfg restore.Config) (restore.Report, error) {
	plan, err := b.planRestore(ctx, o, cfg)
	if err != nil || plan.InUse.Count == 0 {
		return plan, err
	}

	text := fmt.Sprintf("clients have just written to %s of %s that would be replaced or deleted, and programs that "+
		"have such a file open get errors: stop them first, or restore to another place with --to NEWPATH",
		fileCount(plan.InUse.Count), o.v.Name)

	return plan, api.RefuseHarms(ctx, api.Harm{Kind: api.CutsHost, Text: text, Volumes: []string{o.v.Name}})
}

// checkConflicts returns an error if the restore would have to replace a file that a client has locked, or a directory
// that has taken a file's place.
func checkConflicts(plan restore.Report) error {
	switch {
	case plan.Locked.Count > 0:
		return api.Errorf(api.ErrConflict, "stop what uses them, or restore to another place: --to NEWPATH",
			"clients have locked files that would be replaced: %s", formatNames(plan.Locked))
	case plan.InTheWay.Count > 0:
		return api.Errorf(api.ErrConflict, "have them removed: --delete; or restore to another place: --to NEWPATH",
			"these were files then, and are directories now: %s", formatNames(plan.InTheWay))
	}
	return nil
}

// errFull returns the error of a restore that has run out of space, although the share had enough at its start.
func (b *Backend) errFull(ctx context.Context, v catalog.Volume, needs int64) error {
	hint := "delete files, if the share is full; otherwise " + b.Volumes.Ledger.Hint(ctx, v.ID, needs) +
		"; then repeat the command: it goes on with the rest"

	return api.Errorf(api.ErrConflict, hint, "%s, or a pool, is full", v.Name)
}

// checkShareSpace returns an error if a share has too little space for the files that are to be restored.
func checkShareSpace(v catalog.Volume, plan restore.Report, space nfs.Statfs) error {
	if needs := uint64(plan.Needs); needs > space.Free {
		const mib = 1 << 20
		hint := fmt.Sprintf("delete files, or make the share larger: pmsapp share resize %s +%dM", v.Name,
			(needs-space.Free+mib-1)/mib)

		return api.Errorf(api.ErrConflict, hint, "the restored files need %s, and %s has %s free",
			humanize.FewBytes(plan.Needs),
			v.Name, humanize.FewBytes(int64(space.Free)))
	}
	if uint64(plan.Files) > space.FilesAvail { // The limit on the number of files does not grow with the share.
		return api.Errorf(api.ErrConflict, "delete files, or restore fewer",
			"%s would be restored, and %s has space for %d more", fileCount(plan.Files), v.Name, space.FilesAvail)
	}
	return nil
}

// errUnreadableFiles returns an error if a restore had to leave out corrupt files.
func errUnreadableFiles(v catalog.Volume, x catalog.Snapshot, report restore.Report) error {
	if report.Failed.Count == 0 {
		return nil
	}
	return api.Errorf(api.ErrConflict, "a scrub shows which disk has failed; another snapshot may have these files",
		"%s of snapshot %s did not come back to %s, because some of their data cannot be read or written: %s; "+
			"all others are restored", fileCount(report.Failed.Count), x.Name, v.Name, formatNames(report.Failed))
}

// fileCount formats a number of files.
func fileCount(n int64) string {
	if n == 1 {
		return "1 file"
	}
	return fmt.Sprintf("%d files", n)
}

// formatNames lists the first files of a report, and counts the others.
func formatNames(n restore.Names) private.Path {
	text := strings.Join(n.First, ", ")
	if more := n.Count - int64(len(n.First)); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return private.Path(text)
}

// beginRestore checks that files can be restored, takes the safety snapshot of the share, and starts the restore in the
// background.
func (b *Backend) beginRestore(ctx context.Context, r *restoreJob, v catalog.Volume, x catalog.Snapshot,
	cfg restore.Config) error {
	o := snapshotSource(v, x)
	plan, err := b.planHarmlessRestore(ctx, o, cfg)
	if err != nil {
		return err
	}
	// Lock the snapshot x first. Otherwise it could be deleted to free space for the safety snapshot.
	if err := b.lockSnapshot(ctx, x); err != nil {
		return err
	}
	if cfg, err = b.prepareRestore(ctx, r, o, cfg, plan); err != nil {
		return err
	}
	b.runJob(ctx, r, func(ctx context.Context) { b.copySnapshotFiles(ctx, r, o, cfg) })
	return nil
}

// copySnapshotFiles copies the files of a snapshot that is locked, and ends the job r.
func (b *Backend) copySnapshotFiles(ctx context.Context, r *restoreJob, o restoreSource, cfg restore.Config) {
	b.restores.run(ctx, b.Log, func(ctx context.Context) { b.renewSnapshotLock(ctx, o.x) })

	var report restore.Report
	var err error
	cfg.Source, err = b.retryingFiles(ctx, o.x)
	if err == nil {
		report, err = r.copy(ctx, cfg)
	}
	if err == nil {
		err = errUnreadableFiles(o.v, o.x, report)
	}

	b.endRestore(ctx, r, o, report, err)
}

// retryingFiles returns the files of a snapshot. Their calls wait while no node that has the snapshot can be reached.
func (b *Backend) retryingFiles(ctx context.Context, x catalog.Snapshot) (restore.Files, error) {
	return restore.WithRetry(ctx, func(ctx context.Context) (restore.Files, error) {
		p, err := b.NFS.SnapshotFiles(ctx, x.Volume, x.ID)
		if err != nil {
			return nil, share.SnapshotError(err)
		}
		return p, nil
	})
}

// prepareRestore takes the safety snapshot of the share, unless the files go to a new path, and records the restore. It
// returns the configuration for copying the files.
func (b *Backend) prepareRestore(ctx context.Context, r *restoreJob, o restoreSource, cfg restore.Config,
	plan restore.Report) (_ restore.Config, err error) {
	record := o.record
	cfg, r.out.Before, err = withSafetySnapshot(cfg, func() (catalog.Snapshot, error) {
		before, err := b.snapshotShareFirst(ctx, o.v, o.x)
		if err != nil {
			return before, err
		}

		record.Before, record.Until = before.Name, before.Files.Clock

		return before, b.commitFileTimes(ctx, o.v)
	})
	if err != nil {
		return cfg, err
	}

	record.Request, record.Bytes = r.request, plan.Bytes
	record.Path, record.To, record.Delete = cfg.Path, cfg.To, cfg.Delete
	if err := b.recordBegin(ctx, r, record); err != nil {
		return cfg, err
	}

	r.out.Bytes = plan.Bytes
	close(r.ready)

	return cfg, nil
}

// endRestore records the outcome of a restore that was set up by prepareRestore.
func (b *Backend) endRestore(ctx context.Context, r *restoreJob, o restoreSource, report restore.Report, err error) {
	r.out.Files, r.out.Done = restoredFiles(report), err == nil

	switch {
	case err == nil:
	case !b.Cluster.IsLeader(): // The error may only follow from that.
		err = errNotServed(o.v)
	case errors.Is(err, nfs3.ErrNoSpace):
		err = b.errFull(ctx, o.v, report.Needs)
	default:
		err = o.explain(err)
	}

	if err == nil && r.out.Before != "" && !hasReplaced(report) && !r.isResumed {
		r.safetyDropped = b.dropSafetySnapshot(ctx, o.v, r.out.Before)
	}
	if !errors.Is(err, api.ErrNoLeader) || !b.Cluster.State().Volumes[o.v.ID].FileRestore.IsRunning() {
		b.recordRestore(ctx, r, o.v, o.x, err)
	}
	b.end(r, err)
}

// withSafetySnapshot calls the function keep to snapshot the share if the restore may change existing files, and
// returns the snapshot's name. It does so even if the plan shows no change: the plan treats files with the same size
// and mtime as equal, whereas the restore compares their data.
func withSafetySnapshot(cfg restore.Config, keep func() (catalog.Snapshot, error)) (_ restore.Config, name string,
	_ error) {
	if cfg.To != "" { // the files go to a new path, so nothing is overwritten
		return cfg, "", nil
	}
	before, err := keep()
	if err != nil {
		return cfg, "", err
	}
	cfg.Until = nfs3.TimeOf(time.Unix(0, before.Files.Clock))
	return cfg, before.Name, nil
}

// snapshotShareFirst makes a snapshot of a share before its files are restored. So nothing is lost that clients had
// written until then. What they write later stays.
func (b *Backend) snapshotShareFirst(ctx context.Context, v catalog.Volume, x catalog.Snapshot) (catalog.Snapshot,
	error) {
	id, err := b.Volumes.TakeSafetySnapshot(ctx, v, x)
	if err != nil {
		return catalog.Snapshot{}, err
	}
	before, err := b.Cluster.State().SnapshotOf(v.ID, id.String())
	if err == nil && before.Files == nil {
		err = api.Errorf(api.ErrInternal, "", "snapshot %s of %s has no files", before.Name, v.Name)
	}
	return before, err
}

// recordRestore records the end of a restore in the event log. After a success it also records the request id, so that
// a later leader does not restore the files again if the call is retried.
func (b *Backend) recordRestore(ctx context.Context, r *restoreJob, v catalog.Volume, x catalog.Snapshot, err error) {
	if err != nil {
		b.EventLog.Add(event.Event{Kind: event.RestoreFailed, Volume: v.ID, Args: event.Args{Volume: v.Name,
			Snapshot: x.Name, From: r.out.Repository}.With(err)})
		return
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	e := restoredEvent(v, x, r.out.Files)
	e.Args.From = r.out.Repository
	entry := events.Entry(e, time.Now())
	if err := b.Requests.Propose(ctx, catalog.Command{Request: r.request,
		Body: catalog.AddEvents{Events: []catalog.Event{entry}}}); err != nil {
		b.Log.Warn("files are restored, but the event log does not have that", "share", v.Name, "err", err)
	}
}

// restoredEvent says in the event log what a restore has changed in a share.
func restoredEvent(v catalog.Volume, x catalog.Snapshot, n *api.RestoredFiles) event.Event {
	return event.Event{Kind: event.FilesRestored, Volume: v.ID, Args: event.Args{Volume: v.Name, Snapshot: x.Name,
		Count: n.Restored + n.Attributes, Deleted: n.Deleted, Others: n.Stayed}}
}

// restoredFiles converts a report for the API.
func restoredFiles(r restore.Report) *api.RestoredFiles {
	return &api.RestoredFiles{Restored: r.Files, Attributes: r.Set, Unchanged: r.Same, Deleted: r.Deleted,
		Directories: api.RestoredDirectories{Restored: r.Directories.Made, Attributes: r.Directories.Set,
			Deleted: r.Directories.Deleted}, InUse: r.InUse.Count, InUseNames: r.InUse.First,
		Stayed: r.Newer.Count + r.Locked.Count, Names: slices.Concat(r.Newer.First, r.Locked.First)}
}

// explainFilesError explains why files could not be restored, and says what to do.
func explainFilesError(v catalog.Volume, x catalog.Snapshot, err error) error {
	switch {
	case errors.Is(err, restore.ErrNoFile):
		return api.Errorf(api.ErrNotFound.In("path"), "the directory "+lookup.SnapshotPath(x)+
			" of the share shows what it has",
			"snapshot %s of %s has no such file or directory", x.Name, v.Name)
	case errors.Is(err, restore.ErrExists):
		return api.Errorf(api.ErrConflict.In("to"), "choose another name",
			"to: there is a file or directory with this name")
	case errors.Is(err, nfs3.ErrNotDir):
		return api.Errorf(api.ErrConflict.In("to"), "choose another place: --to NEWPATH",
			"a file has the name of a directory: %v", err)
	case errors.Is(err, shares.ErrNotServed), errors.Is(err, block.ErrEnded), errors.Is(err, context.Canceled):
		return errNotServed(v)
	case errors.Is(err, nfs3.ErrStale):
		return fmt.Errorf("%s: %w", x.Name, catalog.ErrNoSnapshot)
	case errors.Is(err, nfs3.ErrJukebox):
		return api.Errorf(api.ErrConflict,
			"start the missing nodes (pmsapp status names them), and repeat the command: it "+
				"goes on with the rest", "no node that has snapshot %s of %s can be reached", x.Name, v.Name)
	}
	return lookup.ExplainSnapshotError(v, x, err)
}

func errNotServed(v catalog.Volume) error {
	return api.Errorf(api.ErrNoLeader, "the same command goes on with the rest", "%s is not served here any more",
		v.Name)
}

// isRefusal tells whether a dry run can report the outcome err as its result, instead of failing. That holds for nil,
// and for a conflict for which the restore would be refused.
func isRefusal(err error) bool { return err == nil || errors.Is(err, api.ErrConflict) }

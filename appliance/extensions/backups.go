package extensions

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/admin/filerestore"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs/process"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// backups is the extension for repositories, and for the backups of volumes in them.
type backups struct {
	calls *backup.Calls
	jobs  *jobs.Jobs
	files *filerestore.Backend
}

func newBackups(core appliance.Core) backups {
	children := process.Starter{Cache: repositoryCache(core), Log: core.Log}
	children.Sweep()

	work := jobs.New(jobs.Config{Cluster: core.Cluster, Leads: core.Leads, Mirror: core.OwnMirror, Share: core.OwnShare,
		Space: core.Ledger, Pace: core.Throttle.Wait, Spread: core.Throttle.Spread, Time: core.Time, Site: site.Encode,
		State: core.StateDir, Log: core.Log,
		OpenSnapshot: func(x catalog.Snapshot) (jobs.Snapshot,
			error) {
			return core.Controller.OpenSnapshotForBackup(x)
		},
		Start: func() (io.ReadWriteCloser, error) { return children.Start() }})

	node := backupNode{Backend: core.LUNs, shareAdmin: core.ShareAdmin, volumes: core.Volumes,
		virtual: core.VirtualAddress}
	calls := backup.New(backup.Config{Cluster: core.Cluster, Requests: core.Requests, Jobs: work, Node: node,
		Checks: core.SettingChecks, Events: core.Events, State: core.StateDir, Disks: core.Encryption,
		Pools: core.Storage.PoolsOf, Used: core.Storage.UsedSpace})

	return backups{calls: calls, jobs: work, files: core.FileRestore}
}

// repositoryCache returns the directory for the cache of repositories. The cache holds only encrypted objects, so it
// need not take up space in an encrypted state directory.
func repositoryCache(core appliance.Core) string {
	if core.Encryption.Encrypted && unix.Access(luks.Cache, unix.W_OK) == nil {
		return filepath.Join(luks.Cache, luks.RepositoryCache)
	}

	return filepath.Join(core.StateDir, luks.RepositoryCache)
}

// Register implements appliance.Extension.
func (b backups) Register(r *subject.Registry, h *appliance.Hooks) {
	r.Add(b.calls, b.jobs, filerestore.FromBackups{Backend: b.files, Find: b.findFiles})

	h.Changed = append(h.Changed, b.jobs.Wake)
	h.RecoverySheet = append(h.RecoverySheet, backup.OnClusterSheet)
	h.BackupStream = b.jobs.Relay

	h.Status.LeaderFacts = append(h.Status.LeaderFacts, b.addFacts)
	h.Status.Cluster = append(h.Status.Cluster, b.showCluster)
	h.Status.Volume = append(h.Status.Volume, b.showVolume)
}

func (b backups) addFacts(f *health.Facts) { f.OnOtherDisks = b.calls.OnOtherDisks() }

func (b backups) showCluster(st *catalog.State, out *api.Status) {
	out.Backups = b.calls.BackupStatus(st)
}

func (b backups) showVolume(st *catalog.State, v catalog.Volume, out *api.Volume) {
	out.Backups = backup.LastBackups(st, v.ID)
	out.Restoring = b.calls.RestoreJobOf(st, v)
	out.RestoredFrom = backup.RestoredFrom(v)
	out.Guest = backup.GuestOf(v)
}

// findFiles finds a backup, for a look at its files or for their restore.
func (b backups) findFiles(ctx context.Context, name api.BackupName) (filerestore.Backup, error) {
	f, err := b.calls.Find(ctx, name)
	if err != nil {
		return filerestore.Backup{}, err
	}

	at := jobs.LocationOf(f.Repository)

	return filerestore.Backup{
		Shown:  f.Shown,
		Volume: f.Backup.Volume,
		QueryFiles: func(ctx context.Context, use func(restore.Source) error) error {
			return b.jobs.QueryFiles(ctx, at, f.Backup.ID, use)
		},
		ReadFiles: func(ctx context.Context, use func(restore.Source) error) error {
			return b.jobs.ReadFiles(ctx, at, f.Backup.ID, use)
		},
		IsRepositoryError: func(err error) bool {
			return errors.Is(err, repository.ErrDamaged) || errors.Is(err, child.ErrDied)
		},
	}, nil
}

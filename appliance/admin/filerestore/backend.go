// Package filerestore lists the files in a snapshot or a backup of a share, and restores them into the live share in
// the background, while clients go on using it. Package nfs/restore does the copying.
package filerestore

import (
	"context"
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Config is what a Backend needs of its node and of the other subjects.
type Config struct {
	lookup.Finder
	Requests requests.Proposer
	NFS      *shares.Server
	EventLog *events.Log
	Log      *slog.Logger

	ShareAdmin *shareadmin.Backend
	Volumes    *volumes.Backend
}

// Backend answers the REST calls about files of shares. Its methods are safe for concurrent use.
type Backend struct {
	Config
	restores   *restoreTracker
	findBackup func(context.Context, api.BackupName) (Backup, error) // FromBackups sets it
}

// New makes a Backend, which has to be closed.
func New(c Config) *Backend { return &Backend{Config: c, restores: newRestoreTracker()} }

// Register implements subject.Subject. The calls about backups are those of FromBackups.
func (b *Backend) Register(r *subject.Registry) {
	b.registerSnapshotBrowse(r)
	b.registerResume(r)
	r.AddOutcome(filesKey, b.restores.outcome)
}

// Close cancels the restores that are in progress, and waits for them.
func (b *Backend) Close() { b.restores.close() }

// RestoreTasks returns the restore that is in progress in a share, if there is one.
func (b *Backend) RestoreTasks(v ids.Volume) []task.Task { return b.restores.tasks(v) }

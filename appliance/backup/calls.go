// Package backup implements the admin API for repositories and backups. It validates a call and commits the requested
// work to the catalog; package jobs then does that work on whichever node leads. Lists of backups come from the
// repositories, and everything else from the catalog.
//
// repository_calls.go adds and changes repositories. The other repository_*.go files validate their settings and
// directories, and write their status and recovery sheet. The backup_*.go files list backups, find one by its name, and
// delete those of deleted volumes. The job_*.go files begin, cancel and describe jobs. restore.go restores a volume,
// and the site_*.go files a site, from the run that restore_choose_run.go chooses. restore_mode.go guards the ids of
// other clusters. guest_config.go stores the configurations of guests, and guest_restore.go gives a hypervisor what it
// needs to restore them.
//
//	jobs        makes, checks and restores backups on the leader, by a child process
//	plan        decides which job is next in a repository, who may write there, and which backups are deleted
//	repository  keeps backups in a bucket, behind SFTP or in a directory; it alone imports kopia
//	browse      shows the backups of a repository as files, by NFS, without a cluster
//	guestfiles  lists and fetches the files inside the disks of a guest, by libguestfs
package backup

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// Node is the part of the rest of the admin API that this package uses.
type Node interface {
	site.Settings
	// SnapshotFor makes snapshots that are sent to a repository, and returns the id of their run.
	SnapshotFor(ctx context.Context, request string, n api.NewSnapshot, repository ids.ID) (ids.ID, error)
	// CreateRestoring creates a volume that is being restored, with those of its exports that are valid. A repeated
	// call creates nothing twice.
	CreateRestoring(ctx context.Context, request string, v NewVolume) error
	DeleteVolume(ctx context.Context, request, name string, purge bool) error
	// ExportCommands returns the command lines that export a volume as site.json describes it.
	ExportCommands(v NewVolume) []string
	// VirtualPortals returns the virtual addresses, which move with the leadership.
	VirtualPortals() []netip.AddrPort
}

// NewVolume is a volume that is to be filled from a backup.
type NewVolume struct {
	site.Volume
	Size      int64
	Logical   int
	Share     bool
	Restoring catalog.RestoreState // without the exports
}

// Config has the dependencies of Calls.
type Config struct {
	Cluster  requests.Cluster
	Requests requests.Proposer
	Jobs     *jobs.Jobs
	Node     Node
	Checks   settings.Checks
	Events   interface{ Add(event.Event) }
	State    string // this node's state directory
	Disks    Disks
	// Pools asks the nodes about their pools, with a timeout.
	Pools func(context.Context, time.Duration) map[ids.Node][]api.Pool
	Used  func() capacity.Used // the space that the replicas take
}

// Disks is the encryption of this node's disks.
type Disks interface {
	// Key returns the recovery key. It is called only if disks are encrypted.
	Key(*catalog.State) (recoverykey.Key, error)
}

// Calls answers the REST calls about repositories and backups. Its methods are safe for concurrent use.
type Calls struct {
	cfg    Config
	images *jobs.Images

	otherDisks otherDisks
	// besidePools has the names of the repositories that are on the disk of a pool.
	besidePools atomic.Pointer[[]string]
	sites       siteRestores
}

// New makes the calls of a node.
func New(cfg Config) *Calls { return &Calls{cfg: cfg, images: jobs.NewImages(cfg.Jobs)} }

func (c *Calls) state() *catalog.State { return c.cfg.Cluster.State() }

func (c *Calls) propose(ctx context.Context, request string, body catalog.Body) error {
	return c.cfg.Requests.Propose(ctx, catalog.Command{Request: request, Body: body})
}

// deriveSeed returns 32 secret bytes that are the same on all nodes, and for a repeated call.
func (c *Calls) deriveSeed(purpose, request string) []byte {
	mac := hmac.New(sha256.New, c.cfg.Cluster.Secret("repositories"))
	mac.Write([]byte(purpose + "\n" + request))
	return mac.Sum(nil)
}

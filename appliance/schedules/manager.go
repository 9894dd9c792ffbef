// Package schedules manages the schedules for snapshots. It carries out the calls about them, and on the leader it
// makes the snapshots that are due, and prunes those that the retention rules no longer keep. DESIGN.md says why no
// failure loses a snapshot or makes one twice. Package internal/schedule has the calendar and the rules.
package schedules

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	ID() ids.Cluster
	Self() ids.Node
	IsLeader() bool
	State() *catalog.State
	Propose(ctx context.Context, c catalog.Command) (catalog.Result, error)
}

// Controller is the part of *controller.Controller that this package needs.
type Controller interface {
	Status() controller.Status
	Snapshot(ctx context.Context, req controller.Snapshot) ([]catalog.Snapshot, error)
	OpenSnapshot(x catalog.Snapshot) (*reader.Device, error)
	LostBytes(v ids.Volume) map[ids.ID]int64
}

// Config has what a Manager needs of its node.
type Config struct {
	Cluster    Cluster
	Controller Controller
	Space      Space
	Requests   requests.Proposer
	EventLog   *events.Log
	Log        *slog.Logger
	Time       *clustertime.Time
	Access     Access
	Volumes    Volumes
}

// Access knows what callers may do.
type Access interface {
	// MayLock returns an error if the rules do not let a caller lock a snapshot until a date.
	MayLock(rules catalog.PermissionRules, who api.Caller, until, now time.Time) error
}

// Volumes describes snapshots.
type Volumes interface {
	// Describe returns a snapshot as the API shows it.
	Describe(st *catalog.State, x catalog.Snapshot) api.Snapshot
}

// Manager manages the schedules on one node. Its methods are safe for concurrent use.
type Manager struct {
	Config
	scheduler scheduler
	rounds    rounds
	admitted  admittedSnapshots
	arriving  admittedVolumes
	changing  sync.Mutex // held from the check of a schedule's change to its commit
}

// New makes a Manager. No snapshots are made until its Loops run.
func New(c Config) *Manager { return &Manager{Config: c} }

// IsSnapshotDue reports whether the snapshot of any schedule is due and not made yet. A catch-up snapshot for volumes
// that were left out does not count.
func (m *Manager) IsSnapshotDue() bool { return m.scheduler.isWaiting() }

// Warnings returns the warnings about schedules that are late, or whose last snapshot left volumes out.
func (m *Manager) Warnings(st *catalog.State) []warning.Warning {
	m.scheduler.noteStalled(st, m.Time.Date(), time.Now()) // Done here too, because the loop may hang.
	return m.scheduler.warnings(st, time.Now())
}

// OverLimit returns the warnings about schedules that will keep more snapshots than the catalog allows.
func OverLimit(st *catalog.State) []warning.Warning { return excessWarnings(limitExcesses(st), "") }

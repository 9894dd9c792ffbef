package storage

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/disks"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/layers"
	"github.com/pmsapp/pmsapp/appliance/storage/growth"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/appliance/storage/trashreclaim"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
	"github.com/pmsapp/pmsapp/replication/throttle"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// Node is what a Manager needs from its own node. The methods are safe for concurrent use.
type Node interface {
	// Tunables returns the settings that may change while the node runs.
	Tunables() config.Reloadable
	// StateDisk describes the disk with the state directory.
	StateDisk() replica.PoolInfo
	// SpaceUsage returns how much of its pool each replica takes, and SpaceUsageOf does that for the replicas of some
	// volumes. If a disk hangs, they wait for it.
	SpaceUsage() []replica.SpaceUsage
	SpaceUsageOf(volumes []ids.Volume) []replica.SpaceUsage
	// Mirrors returns the mirrors of the volumes that the node serves. On the leader, the result includes the mirrors
	// that run on other nodes.
	Mirrors() map[ids.Volume]controller.Mirror
}

// Admin is what a Manager needs from package admin. The methods are safe for concurrent use.
type Admin interface {
	// Named finds a node by its name or id, and VolumeNamed a volume. Served finds a volume too, and waits briefly
	// until the volume has a serving node.
	Named(name string) (catalog.Node, error)
	VolumeNamed(name string) (catalog.Volume, error)
	Served(ctx context.Context, name string) (catalog.Volume, error)
	// Elsewhere returns the node that serves a volume, if that is another one than this.
	Elsewhere(ids.Volume) (server ids.Node, ok bool)
	// Gather returns what is known of the cluster now.
	Gather(context.Context) health.Facts
	// RecentPools returns what the nodes reported about their pools for the latest status. It queries them if that is
	// too old.
	RecentPools(context.Context, *catalog.State) map[ids.Node][]api.Pool
	// ShowVolume describes a volume as admins see it, and ShowPools the pools of a node.
	ShowVolume(ids.Volume) (api.Volume, error)
	ShowPools(context.Context, ids.Node) []api.Pool
	// AddReplica finds a place for a new replica within the pools' provisioning limits, and has it made.
	AddReplica(context.Context, controller.AddReplica) error
	// MayGiveUp checks whether a pool of a node may be given up, and RemoveNode removes a node from the cluster.
	// replace.Node has the details.
	MayGiveUp(n catalog.Node, pool ids.Pool) (isKnown bool, err error)
	RemoveNode(ctx context.Context, request, name string) error
}

// Cluster is the part of *cluster.Cluster that a Manager needs.
type Cluster interface {
	calls.Cluster
	Witness() bool
	CallLeader(ctx context.Context, method string, in, out any) error
	CheckPool(ctx context.Context, pool ids.Pool, path string) error
	Refresh()
}

// Controller is the part of *controller.Controller that a Manager needs.
type Controller interface {
	replace.Controller
	PoolAlmostFull(catalog.Place)
	Unplaceable() map[ids.Volume]string
}

// Pools is the part of *pools.Pools that a Manager needs.
type Pools interface {
	AwaitsScrub(ids.Pool) bool
	Inspect(path string, isOwn func(ids.Pool) bool) (replica.PathInfo, error)
	Open() []replica.PoolInfo
	Missing() []replica.PoolInfo
	DiskOf(ids.Pool) blockdev.Identity
	Limit(map[ids.Pool]poolspace.Below)
	SetBounds(id ids.Pool, size, reserve *int64) error
	Paths() []string
	Unused() []pools.Unused
	OnDevice(path string) string
	RemovedJoined() []string
	CountReplicas(path string) (int, error)
	Add(path string) (ids.Pool, error)
	Remove(ctx context.Context, id ids.Pool) (configured bool, err error)
}

// Targets notifies the hosts that use a LUN through this node about the space in its pools.
type Targets interface {
	SetSpace(ids.Volume, scsi.Space)
	SoftThreshold(ids.Volume)
}

// Config holds the dependencies of a Manager.
type Config struct {
	Name string        // the name of this node
	File config.Config // its configuration

	Node       Node
	Admin      Admin
	Cluster    Cluster
	Controller Controller
	Pools      Pools
	Targets    Targets
	Budget     *throttle.Throttle // limits what resyncs and scrubs use
	Requests   requests.Proposer
	EventLog   *events.Log
	Log        *slog.Logger
}

// Manager answers the API calls about pools, their space and scrubs, and provides the background loops for them. Its
// methods are safe for concurrent use.
type Manager struct {
	cfg            Config
	disks          *disks.Lister
	layers         *layers.Watcher
	exams          poolExams
	replacer       *replace.Manager
	trashReclaimer trashreclaim.Reclaimer // purges deleted volumes when a pool needs their space
	// scrubMu: held while scrubs are started or stopped, so that a stopped one is not resumed.
	scrubMu sync.Mutex
	// rebalanceMu: held from the check of moves until they have begun, so that two calls do not get the same space.
	rebalanceMu sync.Mutex

	growth       *growth.History // how fast this node's pools fill; nil: the node has no state directory
	volumeGrowth growthTracker
	// ownUsage is the space that this node's replicas use. It is at most a minute old, or nil if it is not known yet.
	ownUsage atomic.Pointer[PoolUsage]
	// clusterUsage is the space that the replicas of all nodes use. Only a leader collects it; until then it is nil.
	clusterUsage atomic.Pointer[capacity.Used]
	// polledPools has the working pools as the leader last polled them, or is nil.
	polledPools atomic.Pointer[[]capacity.Pool]
	// polledReports has all answers of that poll, or is nil.
	polledReports atomic.Pointer[map[ids.Node][]poolReport]
	// lastSeen maps the id of each pool to its capacity.Pool, as this node last saw it work.
	lastSeen sync.Map
	// measured has the volumes that CopySizes has measured lately.
	measured recentVolumes
	// nothingToMove is the state in which the latest plan of moves was final and empty, or is nil.
	nothingToMove atomic.Pointer[catalog.State]
}

// New returns the Manager of a node. The loops that it registers have to be run as well.
func New(c Config) *Manager {
	m := &Manager{cfg: c, layers: &layers.Watcher{Root: "/"}}
	c.EventLog.NameLayersBy(m.layerBehind)
	m.disks = disks.New(disks.Config{Name: c.Name, Root: "/", Cluster: c.Cluster, Log: c.Log,
		State: func() string { return c.Node.StateDisk().Path }, Pools: c.Pools.Paths})
	m.replacer = replace.New(replace.Config{Node: replaceAdapter{c.Admin, m}, Cluster: c.Cluster,
		Controller: c.Controller, Unplaceable: func() map[ids.Volume]string { return c.Controller.Unplaceable() },
		Requests: c.Requests, EventLog: c.EventLog, Log: c.Log})
	if c.File.State != "" {
		m.growth = growth.Open(c.File.State, c.Log)
	}
	return m
}

package nodes

import (
	"context"
	"log/slog"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/nodes/forcequorum"
	"github.com/pmsapp/pmsapp/appliance/nodes/shutdowndelay"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/twonodes"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	calls.Cluster
	Leader() ids.Node
	Voters() map[ids.Node]bool
	Witness() bool

	RemoveNode(ctx context.Context, request string, n ids.Node, with ...catalog.Body) error
	ForceQuorum(context.Context, cluster.ForceQuorumRequest) (twonodes.Plan, error)
	PlanNewCluster(context.Context, cluster.ForceQuorumRequest) (twonodes.NewClusterPlan, *catalog.State, error)
	Superseded() (cluster.Supersession, bool)
	FormerNodes() []lineage.FormerNodeStatus
	QueryFormerNode(context.Context, lineage.FormerNode) ([]lineage.Replica, error)
	OrderRejoin(ctx context.Context, n lineage.FormerNode, token string) error
	Rediscover(ctx context.Context, addrs []string) error
	KnownPeerAddresses() []string

	JoinToken(request string) (text string, digest []byte)
	WebFingerprint() string
}

// Controller is the part of *controller.Controller that this package needs.
type Controller interface {
	Status() controller.Status
	HandOver(ctx context.Context, to ids.Node) error
	AcceptLoss(v ids.Volume, p catalog.Place)
	RemoveNode(n ids.Node, remove func() (decided bool, err error)) error
}

// Config has what a Manager needs of its node. The functions are safe for concurrent use.
type Config struct {
	Name        string // the name of this node
	Dir         string // its state directory
	FileVirtual string // virtual.portal of the node's file, for State.VirtualPortal
	Encrypted   bool   // the state of this node is encrypted
	Managed     bool   // a service manager starts this process again when it has died

	Cluster    Cluster
	Controller Controller
	Requests   requests.Proposer
	Disks      forcequorum.Disks
	EventLog   interface{ Add(event.Event) }
	Log        *slog.Logger

	Node       Node
	Status     Status
	Hosts      Hosts
	Storage    Storage
	Encryption Encryption

	// Fail makes this process fail for a drill of some kind.
	Fail func(kind string) error
	// HasAdminToken tells whether the state directory has the admin token with a digest.
	HasAdminToken func(digest []byte) bool
}

// Node is the process of this node.
type Node interface {
	forcequorum.Process
	// Tunables returns the settings of its configuration file that may change.
	Tunables() config.Reloadable
	// CloseVolumes makes all volumes finish their I/O, and stops serving them.
	CloseVolumes(context.Context)
	// Stop stops this node a moment later.
	Stop()
}

// Status tells what this node knows of the cluster.
type Status interface {
	// Facts uses cached reports of the other nodes.
	Facts(context.Context) health.Facts
	// FreshFacts queries the nodes again, and returns everything that health.Readiness needs.
	FreshFacts(context.Context) health.Facts
	// Recovery returns the way on for nodes without a majority, or zero.
	Recovery(context.Context) warning.Recovery
	// VolumesInUse asks the nodes for their sessions, and returns the volumes that a logged-in host can use.
	VolumesInUse(context.Context, *catalog.State) map[ids.Volume]bool
}

// Hosts is what this package needs of the subject hosts.
type Hosts interface {
	// BindsVirtualAddress tells whether the leader puts the virtual address on an interface.
	BindsVirtualAddress() bool
	// PinLeader records that an admin has named the leader, so that the leadership does not move by itself.
	PinLeader(context.Context)
}

// Storage is what this package needs of the subject storage.
type Storage interface {
	// MayGiveUp returns an error if a node may store the last copy of a volume in a replica that the catalog does not
	// account for.
	MayGiveUp(catalog.Node) error
}

// Encryption is that of the traffic between nodes.
type Encryption interface {
	// Await waits for a moment until the traffic is encrypted, if it is to be.
	Await(context.Context)
}

// Manager carries out the calls of the API about nodes. Its methods are safe for concurrent use.
type Manager struct {
	cfg     Config
	leaving shutdowndelay.LeavingFlag // whether this node is about to stop
	keysMu  sync.Mutex                // held while a join token is made, or a change of keys begins by itself
	roomMu  sync.Mutex                // held from reading the spelling of a room until the command is applied
}

// New returns the Manager of a node.
func New(c Config) *Manager { return &Manager{cfg: c} }

package monitor

import (
	"context"
	"log/slog"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/monitor/history"
	"github.com/pmsapp/pmsapp/appliance/monitor/metrics"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/appliance/monitor/support"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Node is what a Manager needs from its node. The methods are safe for concurrent use.
type Node interface {
	// Health returns the status, and what it was made from.
	Health(context.Context) notify.Health
	// Names returns the names of guests and disks, as of the latest status. It asks no other node.
	Names() events.Names
	// ServesHosts tells whether this node is the leader, a quorum confirms that right now, and hosts can use their
	// storage.
	ServesHosts(context.Context) bool
	// Reports returns the state of the node's subsystems, keyed by file name in the support bundle.
	Reports() map[string]any
	// Readings returns the node's counters. It never waits for a disk, so the history is still recorded while a disk
	// hangs.
	Readings() history.Readings
	// Served finds a volume by its name or id. If the volume is not served yet, it waits briefly for that.
	Served(ctx context.Context, name string) (catalog.Volume, error)
	// Mirror returns the mirror of a volume, or nil if the node has none.
	Mirror(ids.Volume) controller.Mirror
	// TraceTarget makes the iSCSI target add the requests for a volume to a trace. A nil trace stops the tracing.
	TraceTarget(ids.Volume, *iotrace.Trace)
}

// Config has the dependencies of a Manager.
type Config struct {
	Name    string        // the name of this node
	File    config.Config // its configuration
	Witness bool
	Started time.Time

	Node     Node
	Cluster  history.Cluster
	Requests requests.Proposer
	Counts   *metrics.Volumes // counts the I/O of hosts on this node
	Recent   *support.Log     // the latest lines of the node's log
	Log      *slog.Logger

	// Now returns the cluster time. Steady also tells whether that time has run without jumps for long enough to be
	// trusted.
	Now    func() time.Time
	Steady func() (now time.Time, certain bool)
}

// Manager implements the monitoring calls of the API, such as those for events, history, notifications and support
// bundles. The calls for tasks are implemented by TaskList. Its methods are safe for concurrent use.
type Manager struct {
	cfg       Config
	history   *history.Recorder
	notifier  *notify.Notifier
	heartbeat *notify.Heartbeat
	counted   remoteCounters // the I/O counters of other nodes that serve volumes
}

// New returns the Manager of a node. The caller must also run the background loops that Register adds.
func New(c Config) *Manager {
	m := &Manager{cfg: c}
	m.history = history.New(history.Config{State: c.File.State, Cluster: c.Cluster, Read: c.Node.Readings,
		Show: func(st *catalog.State, e catalog.Event) api.Event {
			return withoutUserAddress(eventForAPI(st, e, c.Node.Names()))
		},
		Now: c.Now, Witness: c.Witness, Log: c.Log})
	m.notifier = notify.New(notify.Config{Cluster: notifyCluster{c.Cluster, c.Node}, Sender: c.Name, Log: c.Log,
		Now: c.Steady})
	m.heartbeat = notify.NewHeartbeat(m.notifier.Cluster, c.Node.ServesHosts, c.Log)
	return m
}

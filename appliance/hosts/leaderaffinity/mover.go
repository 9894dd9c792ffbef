package leaderaffinity

import (
	"context"
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// Node is the interface through which a Mover queries the local node, and hands the leadership over. Its methods are
// safe for concurrent use.
type Node interface {
	// Traffic returns the traffic of the sessions that hosts have with this node.
	Traffic() []target.Traffic
	// FilesDone returns how much was read and written in shares since this node has started, in commands.
	FilesDone(st *catalog.State) uint64
	// HostsUsing returns the hosts that can use each volume by a session with this node, by the name of the volume.
	HostsUsing(st *catalog.State) map[string][]string

	// Facts queries the nodes, and returns the facts for health.Readiness.
	Facts(ctx context.Context) health.Facts
	// Named finds a node by its name or id.
	Named(name string) (catalog.Node, error)

	// HandOver hands the leadership over.
	HandOver(ctx context.Context, to ids.Node) error
}

// Config has what a Mover works with.
type Config struct {
	Name     string // the name of this node
	Node     Node
	Cluster  calls.Cluster
	Requests requests.Proposer
	Settings *settings.Calls
	EventLog *events.Log
	Log      *slog.Logger
}

// Mover observes the hosts while its node leads, and hands the leadership over when Decide says so. Its methods are
// safe for concurrent use.
type Mover struct {
	Config
	hosts hostObserver
}

// NewMover makes a Mover. It observes nothing until its Loops run.
func NewMover(c Config) *Mover { return &Mover{Config: c} }

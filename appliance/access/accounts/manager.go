// Package accounts carries out the calls about users, tokens, sessions and the rules for operators, and finds the owner
// of a token. Package users has the decisions that need no I/O, and its DESIGN.md explains both packages.
package accounts

import (
	"context"
	"crypto/x509"
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	State() *catalog.State
	IsLeader() bool
	VerifyLeader(ctx context.Context) bool
	CallLeader(ctx context.Context, method string, in, out any) error
	Propose(ctx context.Context, c catalog.Command) (catalog.Result, error)
	CA() (*x509.Certificate, error)
	Secret(purpose string) []byte
}

// Config has what a Manager needs of its node.
type Config struct {
	Name     string // the name of the node
	Cluster  Cluster
	Requests requests.Proposer
	Time     *clustertime.Time // the time by which tokens expire
	EventLog *events.Log
	Log      *slog.Logger
	// Await waits briefly until this node has applied the catalog up to this log index (package views).
	Await func(ctx context.Context, index uint64)
}

// Manager manages users and tokens on one node. Its methods are safe for concurrent use.
type Manager struct {
	Config
	limiter loginLimiter
	uses    tokenUses
}

// New makes a Manager. The node has to pass the call "access" of other nodes on to HandleTokenLookup.
func New(c Config) *Manager { return &Manager{Config: c, limiter: newLoginLimiter()} }

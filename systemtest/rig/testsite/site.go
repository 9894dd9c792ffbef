// Package testsite is the site of the system tests: a cluster of real daemons with its network, its disks, its admin
// and its hosts. Everything ends with the test.
//
//	s := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
//	s.CreateVolume(api.NewVolume{Name: "v", Size: 1 << 20, Replicas: 2})
//	s.Run("lun export v")
//	s.Must(s.Kill(0))
//	s.AwaitStatus("node2 to lead", func(status api.Status) bool { return status.Leader == "node2" })
//
// A suite that needs more embeds a Site in a type of its own.
package testsite

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// Options describe a site. Only Nodes is required.
type Options struct {
	Nodes   int
	Witness bool   // the last node is a witness
	NFS     bool   // the nodes serve shares on the loopback interface
	Binary  string // the program of the nodes and of the admin; empty: that of program.Build
	Dir     string // for the nodes' files; empty: a temporary directory

	// Network puts each node into a network namespace. Without it, the nodes have loopback addresses.
	Network *lan.Network
	// StateInMemory keeps the catalogs in the /run of lan.Make, so that the machine's disk delays no election.
	StateInMemory bool
	// Pool returns the path of a storage node's pool, also for a node that is added later. Without it, or if the path
	// is empty, the pool is a directory in Dir.
	Pool func(node int) string
	// MemoryLimit returns how many bytes a node may use, together with its child processes. It may be nil.
	MemoryLimit func(node int) int64
	// Change modifies the configuration of a node after the other options have.
	Change func(node int, c *config.Config)

	// Admin says where the admin types commands. The default is OnNode(0).
	Admin Shell
	// LogsCommands puts the admin's commands and their output into the test's log.
	LogsCommands bool
	// Timeout bounds each wait and each command. The default is local.Timeout.
	Timeout time.Duration

	// ExpectedPanic matches what does not count as a panic in the nodes' logs (program.ClusterThatPanics).
	ExpectedPanic *regexp.Regexp
	// CatalogsDiffer says that the test makes the nodes' catalogs differ. Otherwise a report of that fails it.
	CatalogsDiffer bool
	// Ended is called when a node exits by itself. By default the test fails if it has crashed or was killed.
	Ended func(n *local.Node, how *os.ProcessState)
}

// Site is a cluster that belongs to a test. Its methods that return no error end that test if they fail, so only the
// test's goroutine may call them. A subtest uses For.
type Site struct {
	*local.Cluster
	T testing.TB
	// Ctx ends with the test, or when Fail is called.
	Ctx context.Context
	// Fail reports an error from any goroutine, such as that of a guest. The test ends at its next wait or Must.
	Fail context.CancelCauseFunc
	// Binary is the program that the admin runs.
	Binary string

	admin        Shell
	logsCommands bool
	timeout      time.Duration
}

// New starts a site, and returns when all nodes have joined the cluster.
func New(t testing.TB, options Options) *Site {
	t.Helper()

	s := Prepare(t)
	s.Launch(options)

	return s
}

// Prepare returns a site that has no cluster until Launch is called, for a suite whose set-up already needs the site.
func Prepare(t testing.TB) *Site {
	s := Site{admin: OnNode(0), timeout: local.Timeout}

	return s.For(t)
}

// Launch starts the cluster of a site that Prepare has returned.
func (s *Site) Launch(options Options) {
	s.T.Helper()

	s.Binary = options.Binary
	if s.Binary == "" {
		s.Binary = program.Build(s.T)
	}

	if options.Admin != nil {
		s.admin = options.Admin
	}
	s.logsCommands = options.LogsCommands
	s.timeout = cmp.Or(options.Timeout, s.timeout)

	daemon := s.Binary
	if options.Network != nil {
		daemon = options.Network.Starter(s.T, s.Binary)
	}
	if options.MemoryLimit != nil {
		daemon = s.limitMemory(daemon, options.Nodes, options.MemoryLimit)
	}

	s.Cluster = program.ClusterThatPanics(s.T, local.Config{Binary: daemon, Dir: options.Dir, Nodes: options.Nodes,
		Witness: options.Witness, NFS: options.NFS, Change: options.configure, Ended: options.Ended},
		options.ExpectedPanic)

	if !options.CatalogsDiffer {
		s.T.Cleanup(s.expectNoOddCatalog)
	}
}

func (o Options) configure(node int, c *config.Config) {
	if o.Network != nil {
		o.Network.Connect(node, c)
	}

	if o.StateInMemory {
		c.State = filepath.Join("/run", c.Name)
	}

	isStorageNode := len(c.Pools) > 0
	if o.Pool != nil && isStorageNode {
		c.Pools[0] = cmp.Or(o.Pool(node), c.Pools[0])
	}

	if o.Change != nil {
		o.Change(node, c)
	}
}

// For returns the same site for a subtest. It has a Ctx and a Fail of its own.
func (s *Site) For(t testing.TB) *Site {
	other := *s
	other.T = t
	other.Ctx, other.Fail = context.WithCancelCause(t.Context())

	return &other
}

// ClientOf returns a client with the admin's token that calls only one node.
func (s *Site) ClientOf(node int) *api.Client {
	s.T.Helper()

	token, err := api.ReadToken(s.TokenFile())
	s.Must(err)

	client, err := api.NewClient([]string{s.Nodes[node].Config.Address.API}, token)
	s.Must(err)

	client.Accept = api.HarmKinds()

	return client
}

// Must ends the test if Fail was called, or else if there is an error. The former is the likely cause of the latter.
func (s *Site) Must(err error) {
	s.T.Helper()

	// The bare context.Canceled only says that the test is cleaning up.
	if cause := context.Cause(s.Ctx); cause != nil && cause != context.Canceled {
		err = cause
	}

	Must(s.T, err)
}

// Succeeds is Must for a call whose result is not needed.
func (s *Site) Succeeds(_ any, err error) {
	s.T.Helper()
	s.Must(err)
}

// Must ends a test if there is an error. It is for code that has no site.
func Must(t testing.TB, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

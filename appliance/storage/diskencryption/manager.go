// Package diskencryption keeps the disks of a cluster encrypted, and makes sure that they can be unlocked. DESIGN.md
// says why no crash locks the owner out. Package luks does the work on each machine.
//
// Each node brings its own keys in line with the catalog (key_sync*.go), and reports restored LUKS headers
// (header_restored_events.go). The leader handles the calls of admins (admin_calls.go, recovery_sheet.go, status.go),
// converts one node after the other (convert_nodes.go), and tracks the conversion of the pools (convert_pools.go).
// node_init.go and node_start.go have what happens before a node runs. key_server_external.go checks the key server
// that an admin names, and key_server_clients.go decides which addresses a node's own key server serves.
package diskencryption

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	calls.Cluster
	CallLeader(ctx context.Context, method string, in, out any) error
}

// Config has what a Manager needs of its node.
type Config struct {
	Cluster  Cluster
	Requests requests.Proposer
	EventLog *events.Log
	Local    *Local
	// IsCurrent waits until this node's catalog has all that was committed before. It returns false if it cannot.
	IsCurrent func(context.Context) bool
	// Pools returns the open pools.
	Pools func() []Pool
	// Restart stops the node, and starts it again in the same process.
	Restart func()

	Status   StatusSource
	Homes    HomeAddresses
	Backup   Backup
	Replacer Replacer

	// RestoredHeaders lists the LUKS headers that the root helper has restored from their backups
	// (luks.Machine.RestoredHeaders).
	RestoredHeaders func() []luks.RestoredHeader
	// TryServer checks that the key server at a URL can still use a key (luks.TryServer).
	TryServer func(ctx context.Context, url string, key catalog.ServerKey) error
	// FetchKey gets a key server's public key. IsOnThisMachine reports whether its URL leads to this machine. SourceFor
	// returns the local address from which this machine would connect to it. Package luks has functions of these names.
	FetchKey        func(ctx context.Context, url string) (catalog.ServerKey, error)
	IsOnThisMachine func(ctx context.Context, url string) (bool, error)
	SourceFor       func(ctx context.Context, to string) (netip.Addr, error)
}

// StatusSource tells what this node knows of the cluster.
type StatusSource interface {
	// FreshFacts queries the nodes again.
	FreshFacts(context.Context) health.Facts
	// ShowMaintenance returns the progress of the current maintenance.
	ShowMaintenance(health.Facts) *api.Maintenance
}

// HomeAddresses knows when hosts were last moved.
type HomeAddresses interface {
	// AwaitSettled waits for some seconds if hosts have just been moved to another node, because a second move would
	// pause their I/O.
	AwaitSettled(context.Context)
}

// Backup is what depends on the recovery key in the subject backup.
type Backup interface {
	// CopyCatalog makes sure that each destination for catalog backups has a backup that is newer than since.
	CopyCatalog(ctx context.Context, since time.Time) error
	// Repositories returns the lines of the recovery sheet that describe the backup repositories.
	Repositories(recoverykey.Key) []string
}

// Pool is an open pool of this node.
type Pool struct {
	ID        ids.Pool
	Path      string
	Mapping   string // empty unless pmsApp has encrypted the pool
	Encrypted bool
	MadeWith  recoverykey.ID // the key with which pmsApp has encrypted it
}

// DescribePools finds out how open pools are encrypted.
func DescribePools(open []replica.PoolInfo) (all []Pool) {
	for _, p := range open {
		mapping := luks.MappingOf(p.Path)
		all = append(all, Pool{p.ID, p.Path, mapping, mapping != "" || blockdev.Under("/", p.Path).Encrypted(),
			luks.PoolMadeWith(p.Path)})
	}
	slices.SortFunc(all, func(a, b Pool) int { return cmp.Compare(a.Path, b.Path) })
	return all
}

// Manager keeps a node's disk keys in line with the catalog. On the leader it also converts the nodes, and answers the
// admin's calls about disk encryption. Its methods are safe for concurrent use.
type Manager struct {
	cfg        Config
	syncLock   chan struct{} // is a lock that guards cache
	cache      syncCache
	faults     atomic.Pointer[[]warning.LockFault] // of the latest key sync
	latestStep atomic.Pointer[conversionStep]      // on the leader: the latest step of the conversion
	// ownServer is the URL of the key server if that has been found on this machine.
	ownServer atomic.Pointer[string]
}

// New returns the Manager of a node. Its Loops have to be run as well.
func New(cfg Config) *Manager {
	m := &Manager{cfg: cfg, syncLock: make(chan struct{}, 1), cache: syncCache{done: map[string]string{}}}
	m.faults.Store(new([]warning.LockFault))
	m.latestStep.Store(new(conversionStep))
	m.ownServer.Store(new(string))
	return m
}

func (m *Manager) registerLoops(r *subject.Registry) {
	r.AddLoops(m.Loops()...)
}

// Loops returns the loops, which do nothing in a cluster without encryption.
func (m *Manager) Loops() []base.Loop {
	c := m.cfg.Cluster
	isOn := func() bool { return c.State().DiskEncryption.IsOn() }
	return []base.Loop{
		{Name: "disk-keys", Every: 500 * time.Millisecond, While: isOn, StopTimeout: time.Second,
			Step: m.syncKeysIfDue},
		{Name: "disk-conversion", Every: 500 * time.Millisecond, While: func() bool { return isOn() && base.Leads(c) },
			Step: m.convert},
		{Name: "disk-headers", Every: 2 * time.Second, While: isOn, Step: m.reportRestoredHeaders},
		{Name: "disk-server", Every: 10 * time.Second,
			While: func() bool { return c.State().DiskEncryption.Server.URL != "" },
			Step:  m.watchServer},
	}
}

// Faults returns the problems with this node's disk encryption: those that the latest key sync has found, and a failed
// attempt to encrypt the state directory.
func (m *Manager) Faults() []warning.LockFault {
	all := *m.faults.Load()
	if why := m.cfg.Local.failure.Load(); why != nil {
		all = append(slices.Clip(all), warning.LockFault{Problem: warning.NotConverted, Summary: *why})
	}
	return all
}

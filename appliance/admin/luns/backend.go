// Package luns carries out the calls that give volumes and snapshots to iSCSI hosts, and that revoke their access:
// exports, hosts and their LUN mappings, and source addresses. It also reports the sessions of hosts. "Why exports
// change in this order" in ../DESIGN.md explains how access is revoked safely.
package luns

import (
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/target"
)

// Config is what a Backend needs of its node.
type Config struct {
	lookup.Finder
	FileVirtual  string // virtual.portal of the node's file, for State.VirtualPortal
	Name         string // the name of the node
	Requests     requests.Proposer
	Targets      *targets.Registry
	Target       *target.Server
	ApplyExports func() error // makes the iSCSI targets follow the newest state of the catalog
	Log          *slog.Logger
}

// Backend answers the REST calls about LUNs and hosts. Its methods are safe for concurrent use.
type Backend struct {
	Config
	addressLock volumeLocks // held while access is revoked from source addresses
	numberLock  volumeLocks // held from the choice of a LUN number until its commit
	exportLocks volumeLocks // held while the export of a LUN changes
	lockouts    *lockouts   // the hosts that this node locks out while a remote leader revokes their access
}

// New makes a Backend. The caller must also run the background loop that the method Register adds.
func New(c Config) *Backend { return &Backend{Config: c, lockouts: newLockouts()} }

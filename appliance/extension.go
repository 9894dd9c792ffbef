package appliance

import (
	"context"
	"net"
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
	"github.com/pmsapp/pmsapp/target"
)

// This file is all that the core knows of the extensions. appliance/extensions/DESIGN.md has the argument.

// Extension is a feature that uses the core, and without which the core works.
type Extension interface {
	// Register adds its calls, loops and tasks to the registry, and its reactions to the hooks. It starts nothing.
	Register(*subject.Registry, *Hooks)
}

// Standby is the extension for a second site.
type Standby interface {
	Extension
	// AskAtStart is called by the first leader after a cold start, which serves nothing until it returns. It holds the
	// paired volumes back if the other site was promoted. It guards against two primaries, so it is no mere hook.
	AskAtStart(context.Context) error
}

// Extensions has the extensions of a node. Only tests leave one nil, and their node refuses a catalog that uses it.
type Extensions struct {
	Backups Extension
	Standby Standby
	Imports Extension
}

// Hooks has the functions by which the core calls the extensions. None is called before the node has started, and the
// lists do not change from then on.
type Hooks struct {
	Status admin.StatusHooks
	// Changed are called when the catalog, or the result of Core.Leads, may have changed. They must not block.
	Changed []func()
	// LoginRefused are told of each iSCSI login that this node refuses, and StaleHandle of each NFS client whose share
	// is not there. They must not block.
	LoginRefused []func(target.Login)
	StaleHandle  []func(share ids.Volume, client netip.Addr)
	// RecoverySheet return lines for the recovery sheet of an encrypted cluster.
	RecoverySheet []func(*catalog.State, recoverykey.Key) []string
	// BackupStream serves a stream that another node has opened by Cluster.DialBackup, and closes it. It may be nil.
	BackupStream func(conn net.Conn, from ids.Node)
}

func (h *Hooks) notifyChanged() {
	for _, changed := range h.Changed {
		changed()
	}
}

// register adds an extension to the node, unless it is missing.
func (n *node) register(e Extension) {
	if e != nil {
		e.Register(&n.registry, &n.hooks)
	}
}

// serveBackupStream passes a stream of another node on to the extension that has asked for it.
func (n *node) serveBackupStream(conn net.Conn, from ids.Node) {
	if !n.lead.awaitReady() || n.hooks.BackupStream == nil {
		conn.Close()
		return
	}

	n.hooks.BackupStream(conn, from)
}

// noteStaleHandle tells the extensions of an NFS client whose share is not there.
func (n *node) noteStaleHandle(share ids.Volume, client netip.Addr) {
	for _, note := range n.hooks.StaleHandle {
		note(share, client)
	}
}

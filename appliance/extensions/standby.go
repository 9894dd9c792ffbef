package extensions

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// standbyExtension is the extension for a second site.
type standbyExtension struct {
	manager *standby.Manager
	node    standbyNode
	guests  guestRestore
}

// standbyNode implements standby.Node. Each of its parts has a file.
type standbyNode struct {
	standbyVolumes
	standbySpace
	standbyHosts
	standbySite
	*standbyWaiting
}

// newStandby makes the extension. It needs the backups, because a promotion restores a site as they do, and because
// hypervisors restore guests from both by the same calls.
func newStandby(core appliance.Core, backups *backup.Calls) standbyExtension {
	node := standbyNode{
		standbyVolumes{cluster: core.Cluster, controller: core.Controller, clusterTime: core.Time, shares: core.NFS,
			volumes: core.Volumes, ownMirror: core.OwnMirror},
		standbySpace{ledger: core.Ledger, storage: core.Storage, throttle: core.Throttle},
		standbyHosts{cluster: core.Cluster, admin: core.Admin, fileRestore: core.FileRestore, luns: core.LUNs,
			monitor: core.Monitor, shareAdmin: core.ShareAdmin, applyExports: core.ApplyExports},
		standbySite{cluster: core.Cluster, backup: backups, wasFenced: core.WasFenced},
		&standbyWaiting{cluster: core.Cluster},
	}

	manager := standby.New(standby.Config{Requests: core.Requests, Node: node, Ledger: core.Ledger, Trees: core.Trees,
		Caller: api.CallerOf, ExportLUN: targets.DefaultLUN,
		Event: core.Events.Add, Log: core.Log,
		Date:  core.Time.Date,
		Trust: func() schedule.Trust { return core.Time.Read().Trust() },
		Dial: func(addresses []string, token string) (standby.Line, error) {
			return api.NewSiteClient(addresses, token)
		}})

	return standbyExtension{manager: manager, node: node,
		guests: guestRestore{cluster: core.Cluster, backups: backups, standby: manager, volumes: core.Volumes}}
}

// Register implements appliance.Extension.
func (s standbyExtension) Register(r *subject.Registry, h *appliance.Hooks) {
	r.Add(s.manager, s.guests, s.node.standbySite, s.node.standbyWaiting)

	h.LoginRefused = append(h.LoginRefused, s.node.noteSuspendedLogin)
	h.StaleHandle = append(h.StaleHandle, s.node.noteStaleShare)

	h.Status.Warnings = append(h.Status.Warnings, s.manager.Warnings)
	h.Status.Cluster = append(h.Status.Cluster, s.showCluster)
}

// AskAtStart implements appliance.Standby.
func (s standbyExtension) AskAtStart(ctx context.Context) error { return s.manager.AskAtStart(ctx) }

func (s standbyExtension) showCluster(st *catalog.State, out *api.Status) {
	out.Standby = s.manager.Summary(st)
}

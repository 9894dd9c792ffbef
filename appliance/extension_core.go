package appliance

import (
	"log/slog"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/admin/filerestore"
	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs/restore"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/throttle"
)

// Core has the parts of a node from which extensions are made. They exist by then, but do not run yet. An extension
// keeps only the parts that it uses.
type Core struct {
	StateDir string
	Log      *slog.Logger

	Cluster    *cluster.Cluster
	Controller *controller.Controller
	Encryption *diskencryption.Local
	Events     *events.Log
	Finder     lookup.Finder
	Requests   requests.Proposer
	Throttle   *throttle.Throttle
	Time       *clustertime.Time

	Admin          *admin.Backend
	FileRestore    *filerestore.Backend
	Ledger         *ledger.Ledger
	LUNs           *luns.Backend
	Monitor        *monitor.Manager
	NFS            *shares.Server
	SettingChecks  settings.Checks
	ShareAdmin     *shareadmin.Backend
	Storage        *storage.Manager
	Trees          *sharetree.Stager
	VirtualAddress *virtualaddress.Manager
	Volumes        *volumes.Backend

	// Leads reports whether this node leads, and is not about to stop.
	Leads func() bool
	// WasFenced reports whether any leader has reached this node since its start.
	WasFenced func() bool
	// OwnMirror returns the mirror of a volume if this node leads and serves the volume itself, and otherwise nil.
	OwnMirror func(ids.Volume) block.Device
	// OwnShare returns a share that is open on this node, or nil.
	OwnShare func(ids.Volume) restore.Files
	// ApplyExports updates the iSCSI targets to the newest state of the catalog.
	ApplyExports func() error
}

func (n *node) core() Core {
	return Core{
		StateDir: n.cfg.State,
		Log:      n.log,

		Cluster:    n.cluster,
		Controller: n.controller,
		Encryption: n.encryption,
		Events:     n.events,
		Finder:     n.finder,
		Requests:   n.requests,
		Throttle:   n.throttle,
		Time:       n.clusterTime,

		Admin:          n.admin,
		FileRestore:    n.fileRestore,
		Ledger:         n.ledger,
		LUNs:           n.luns,
		Monitor:        n.monitor,
		NFS:            n.shares,
		SettingChecks:  n.settings.Node,
		ShareAdmin:     n.shareAdmin,
		Storage:        n.storage,
		Trees:          n.trees,
		VirtualAddress: n.virtual,
		Volumes:        n.volumes,

		Leads:        func() bool { return n.cluster.IsLeader() && !n.isLeaving() && !n.lead.isClosing() },
		WasFenced:    n.replicas.WasFenced,
		OwnMirror:    n.ownMirror,
		OwnShare:     n.ownShare,
		ApplyExports: n.ApplyExports,
	}
}

func (n *node) ownMirror(v ids.Volume) block.Device {
	m := n.lead.openMirror(v)
	if _, isRemote := m.(*remoteMirror); isRemote {
		return nil
	}

	return m
}

func (n *node) ownShare(v ids.Volume) restore.Files {
	if s := n.shares.Served(v); s != nil {
		return s
	}

	return nil
}

package appliance

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/accounts"
	"github.com/pmsapp/pmsapp/appliance/access/auditlog"
	"github.com/pmsapp/pmsapp/appliance/access/webcert"
	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/admin/catalogcheck"
	"github.com/pmsapp/pmsapp/appliance/admin/filerestore"
	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/lunverify"
	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/hosts/homeaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/leaderaffinity"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/appliance/network/listening"
	"github.com/pmsapp/pmsapp/appliance/network/replicatls"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/nodes/maintenance"
	"github.com/pmsapp/pmsapp/appliance/nodes/power"
	"github.com/pmsapp/pmsapp/appliance/nodes/updates"
	"github.com/pmsapp/pmsapp/appliance/schedules"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/corruption"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/cluster"
)

// This file is the one place in which the subjects are connected with the node and with each other. Each subject can
// use only what it is given here. What it needs of another one is an interface of its own, which the other one
// implements, or else an adapter in subject_*.go. An adapter holds the parts that it uses, and never the node.

// subjects has the parts that answer admins. Those that serve hosts are opened earlier, and are fields of node.
type subjects struct {
	registry   subject.Registry
	subjectRPC map[string]cluster.Handler // the registry's handlers for the calls of other nodes

	admin    *admin.Backend
	finder   lookup.Finder
	requests requests.Proposer
	settings *settings.Calls

	accounts *accounts.Manager
	auditLog *auditlog.Log

	catalogBackups *catalogbackup.Manager // nil on a witness

	luns        *luns.Backend
	lunVerifier *lunverify.Backend
	shareAdmin  *shareadmin.Backend
	leaderMover *leaderaffinity.Mover

	monitor *monitor.Manager
	tasks   monitor.TaskList

	replicaTLS *replicatls.Switch

	nodes        *nodes.Manager
	catalogCheck *catalogcheck.Checker
	maintenance  *maintenance.Service
	updateAgent  *updates.Agent
	updates      *updates.Service

	schedules *schedules.Manager

	storage        *storage.Manager
	diskEncryption *diskencryption.Manager

	volumes     *volumes.Backend
	ledger      *ledger.Ledger
	corruption  *corruption.Tracker
	fileRestore *filerestore.Backend
	trees       *sharetree.Stager
}

// connectSubjects makes the subjects, each after those that it is given. Nearly all of them need admin, volumes and
// settings, which need nearly all of them, so these three are configured last. The extensions come after them all.
func (n *node) connectSubjects() {
	n.admin = new(admin.Backend)
	n.volumes = new(volumes.Backend)

	n.finder = lookup.Finder{Cluster: n.cluster, Controller: n.controller}
	n.requests = requests.Proposer{Cluster: n.cluster, Settle: n.views.Settle, Harms: n.admin.HarmsOf,
		RefusePlan: n.admin.RefusePlan, Facts: n.admin.ProtectionFacts}
	n.settings = &settings.Calls{Requests: n.requests}
	n.catalogBackups = n.newCatalogBackups()

	n.connectAccess()
	n.connectHosts()
	n.connectStorage()
	n.connectSchedules()
	n.connectNodes()
	n.connectMonitor()
	n.connectVolumes()

	n.settings.Node = n.newSettingsNode()
	n.settings.Schedules = n.schedules
	n.admin.Parts = n.adminParts()

	n.extensions = n.extend(n.core())

	// This is the order in which their tasks are listed.
	n.register(n.extensions.Backups)
	n.registerSubjects()
	n.register(n.extensions.Standby)
	n.register(n.extensions.Imports)

	n.admin.Hooks = n.hooks.Status
	n.subjectRPC = n.registry.RPCHandlers()
}

func (n *node) connectAccess() {
	n.accounts = accounts.New(accounts.Config{Name: n.cfg.Name, Cluster: n.cluster, Requests: n.requests,
		Time: n.clusterTime, EventLog: n.events, Log: n.log, Await: n.views.AwaitIndexBriefly})
	n.auditLog = auditlog.Open(auditlog.Config{Name: n.cfg.Name, Dir: n.cfg.State, Cluster: n.cluster, Log: n.log})
}

func (n *node) adminParts() admin.Parts {
	return admin.Parts{
		Name:    n.cfg.Name,
		Node:    n,
		Config:  n.cfg,
		Started: time.Now(),

		Cluster:    n.cluster,
		Controller: n.controller,
		Replicas:   n.replicas,
		Views:      n.views,
		Runner:     n.runner,
		Time:       n.clusterTime,
		Requests:   n.requests,
		Finder:     n.finder,

		Accounts:        n.accounts,
		CatalogBackups:  n.catalogBackups,
		CatalogCheck:    n.catalogCheck,
		Corruption:      n.corruption,
		DiskEncryption:  n.diskEncryption,
		Homes:           n.homes,
		LocalEncryption: n.encryption,
		LUNs:            n.luns,
		Monitor:         n.monitor,
		NFS:             n.shares,
		Nodes:           n.nodes,
		Power:           &n.power,
		Schedules:       n.schedules,
		Shares:          n.shareAdmin,
		Storage:         n.storage,
		Targets:         n.targets,
		Tasks:           n.tasks,
		UpdateAgent:     n.updateAgent,
		VirtualAddress:  n.virtual,
		Volumes:         n.volumes,
	}
}

// registerSubjects collects the REST calls, loops and tasks of all subjects. Their order here is the order of their
// tasks. Parts that only answer REST calls are made here.
func (n *node) registerSubjects() {
	certificate := webcert.Uploads{Name: n.cfg.Name, Configured: n.cfg.API, Requests: n.requests}
	virtual := &virtualaddress.Calls{Manager: n.virtual, Requests: n.requests}
	homes := homeaddress.Calls{Manager: n.homes, Requests: n.requests, LUNs: n.luns}
	ups := power.Calls{Monitor: &n.power, Requests: n.requests}
	cables := listening.New(listening.Config{Cluster: n.cluster, Requests: n.requests, OwnReport: n.listeningReport,
		Controller: n.controller})

	n.registry.Add(
		n.admin,
		n.views,
		n.settings,
		n.accounts,
		n.auditLog,
		certificate,
		n.catalogCopies(),
		n.catalogKeys(),
		n.luns,
		n.lunVerifier,
		n.shareAdmin,
		n.leaderMover,
		virtual,
		homes,
		n.monitor,
		n.tasks,
		n.connectorCalls(),
		n.maintenance,
		n.nodes,
		n.catalogCheck,
		n.updateAgent,
		n.updates,
		ups,
		cables,
		n.replicaTLS,
		n.schedules,
		n.diskEncryption,
		n.storage,
		n.volumes,
		n.corruption,
		n.recoveryCalls(),
		n.fileRestore,
	)

	if n.catalogBackups != nil {
		n.registry.Add(n.catalogBackups)
	}
}

package appliance

import (
	"context"
	"os"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/admin/catalogcheck"
	"github.com/pmsapp/pmsapp/appliance/admin/recovery"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/hosts/leaderaffinity"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/appliance/network/replicatls"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/appliance/nodes/maintenance"
	"github.com/pmsapp/pmsapp/appliance/nodes/updates"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/version"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file gives package nodes and its subpackages what they need of the node and of the other subjects.

func (n *node) connectNodes() {
	n.replicaTLS = replicatls.New(replicatls.Config{Cluster: n.cluster, Requests: n.requests, Target: n.target,
		Controller: n.controller, Disks: n.diskEncryption})

	n.maintenance = maintenance.New(maintenance.Config{Cluster: n.cluster, Requests: n.requests, Status: n.admin,
		Homes: n.homes, Disks: n.diskEncryption})

	n.catalogCheck = catalogcheck.New(catalogcheck.Config{Cluster: n.cluster, Release: version.Short(), Log: n.log,
		Words: func(ctx context.Context) notify.Words { return n.admin.Facts(ctx) }})

	n.updateAgent = updates.NewAgent(updates.AgentConfig{Name: n.cfg.Name, Now: time.Now, Log: n.log,
		Machine:       updates.Appliance{Root: "/", State: n.cfg.State},
		InMaintenance: func() bool { return n.cluster.State().InMaintenance(n.cluster.Self()) }})
	n.updates = updates.New(updates.Config{Leads: base.Leading(n.cluster), Status: n.admin,
		Maintenance: n.maintenance, Send: n.sendUpdateOrder, Judge: n.requests.Judge})

	n.nodes = nodes.New(nodes.Config{
		Name:        n.cfg.Name,
		Dir:         n.cfg.State,
		FileVirtual: n.cfg.Virtual.Portal,
		Encrypted:   luks.IsEncrypted(n.cfg.State),
		Managed:     drill.IsManaged(os.Getenv, os.Getpid()),

		Cluster:    n.cluster,
		Controller: n.controller,
		Requests:   n.requests,
		Disks:      n.replicas,
		EventLog:   n.events,
		Log:        n.log,

		Node:       n,
		Status:     n.admin,
		Hosts:      nodesHosts{n.virtual, n.leaderMover},
		Storage:    nodesStorage{n.cluster, n.controller},
		Encryption: n.replicaTLS,
		Fail:       drill.Fail,

		HasAdminToken: func(digest []byte) bool { return admintoken.IsIn(n.cfg.State, digest) },
	})
}

// sendUpdateOrder gives an order to a node, which may be this one.
func (n *node) sendUpdateOrder(ctx context.Context, to ids.Node, o updates.Order) (err error) {
	if to == n.cluster.Self() {
		_, err = n.updateAgent.HandleOrder(ctx, o)
	} else {
		_, err = cluster.Call(ctx, n.cluster, to, updates.OrderMethod, o)
	}

	return err
}

// nodesHosts implements nodes.Hosts.
type nodesHosts struct {
	virtual     *virtualaddress.Manager
	leaderMover *leaderaffinity.Mover
}

func (a nodesHosts) BindsVirtualAddress() bool { return a.virtual.Network().Interface != "" }

func (a nodesHosts) PinLeader(ctx context.Context) { a.leaderMover.KeepChosen(ctx) }

// nodesStorage implements nodes.Storage.
type nodesStorage struct {
	cluster    *cluster.Cluster
	controller *controller.Controller
}

func (a nodesStorage) MayGiveUp(other catalog.Node) error {
	strays := recovery.FindStrays(a.cluster.State(), a.controller.Status(), a.controller.ForceCandidates)

	return recovery.MayGiveUp(strays, other, ids.Pool{})
}

// powerAdmin lets package power shut the cluster down.
type powerAdmin struct {
	*admin.Backend
	nodes *nodes.Manager
}

func (a powerAdmin) ShutdownCluster(ctx context.Context, request string) error {
	return a.nodes.ShutdownCluster(ctx, request)
}

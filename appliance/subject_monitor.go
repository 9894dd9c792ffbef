package appliance

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/accounts"
	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/appliance/monitor/connectors"
	"github.com/pmsapp/pmsapp/appliance/monitor/history"
	"github.com/pmsapp/pmsapp/appliance/monitor/metrics"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file gives package monitor what it needs of the node and of the other subjects.

func (n *node) connectMonitor() {
	own := monitorNode{finder: n.finder, admin: n.admin, runner: n.runner, io: &n.io, replicas: n.replicas,
		storage: n.storage, targets: n.targets, mirrorOf: n.MirrorOf}
	n.monitor = monitor.New(monitor.Config{Name: n.cfg.Name, File: n.cfg, Started: time.Now(), Node: own,
		Cluster: n.cluster, Requests: n.requests, Counts: &n.io, Recent: n.recentLog, Log: n.log,
		Now: n.clusterTime.Date, Steady: n.clusterTime.Now, Witness: n.id.witness})

	n.tasks = monitor.TaskList{State: n.cluster.State, Volumes: n.volumeTasks, Subjects: n.registry.Tasks,
		Outcome: n.registry.Outcome, Leads: base.Leading(n.cluster), Propose: n.cluster.Propose,
		AuditEntry: n.auditLog.Submission, Event: accounts.EventOf, Settling: new(sync.Mutex)}
}

func (n *node) connectorCalls() connectors.Calls {
	return connectors.Calls{State: n.cluster.State, Propose: n.requests.Propose, Now: time.Now,
		CallerOf: api.CallerOf, FileVirtual: n.cfg.Virtual.Portal, Targets: n.targets, Status: n.admin}
}

// volumeTasks returns what the list of tasks needs of each volume.
func (n *node) volumeTasks(st *catalog.State) []monitor.Volume {
	all := n.admin.VolumeProgress(st)
	for i, v := range all {
		all[i].Files = n.fileRestore.RestoreTasks(v.Volume.ID)
	}

	return all
}

// monitorNode implements monitor.Node, which gives package monitor this node's status and metrics.
type monitorNode struct {
	finder   lookup.Finder
	admin    *admin.Backend
	runner   *base.Runner
	io       *metrics.Volumes
	replicas *replica.Store
	storage  *storage.Manager
	targets  *targets.Registry
	mirrorOf func(ids.Volume) controller.Mirror
}

func (a monitorNode) Health(ctx context.Context) notify.Health { return a.admin.Health(ctx) }

func (a monitorNode) Names() events.Names { return a.admin.EventNames() }

// ServesHosts reports whether this node leads and serves hosts. As its last check it has a quorum confirm the
// leadership, because a process that was suspended may still believe that it leads.
func (a monitorNode) ServesHosts(ctx context.Context) bool {
	return a.admin.Facts(ctx).ServesHosts() && a.finder.Cluster.VerifyLeader(ctx)
}

func (a monitorNode) Reports() map[string]any {
	return map[string]any{"health.json": a.admin.OwnMachine(), "loops.json": a.runner.Status()}
}

// Readings returns this node's I/O counters and longest I/O pauses, and the latest measured space usage of its pools.
func (a monitorNode) Readings() history.Readings {
	r := history.Readings{VolumeIO: a.io.Counted(), PoolIO: a.replicas.IOStats(),
		IOPauses: a.io.TakeLongestPauses()}
	own := a.storage.OwnPoolUsage()
	if own == nil {
		return r
	}
	r.Replicas, r.PoolSpace = own.Replicas, map[ids.Pool]history.Space{}
	for id, size := range own.Size {
		r.PoolSpace[id] = history.Space{Size: size, Used: own.Used[id], Snapshots: own.Snapshots[id]}
	}
	return r
}

func (a monitorNode) Served(ctx context.Context, name string) (catalog.Volume, error) {
	return a.finder.ServedVolumeNamed(ctx, name)
}

func (a monitorNode) Mirror(v ids.Volume) controller.Mirror { return a.mirrorOf(v) }

func (a monitorNode) TraceTarget(v ids.Volume, t *iotrace.Trace) { a.targets.Trace(v, t) }

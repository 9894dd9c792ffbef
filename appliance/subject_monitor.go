package appliance

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/appliance/monitor/connectors"
	"github.com/pmsapp/pmsapp/appliance/monitor/history"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file gives package monitor what it needs of the node and of the other subjects.

func (n *node) connectMonitor() {
	n.monitor = monitor.New(monitor.Config{Name: n.cfg.Name, File: n.cfg, Started: time.Now(), Node: monitorNode{n},
		Cluster: n.cluster, Requests: n.requests, Counts: &n.io, Recent: n.recentLog, Log: n.log,
		Now: n.clusterTime.Date, Steady: n.clusterTime.Now, Witness: n.id.witness})

	n.tasks = monitor.TaskList{State: n.cluster.State, Volumes: n.volumeTasks, Subjects: n.registry.Tasks}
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
type monitorNode struct{ *node }

func (n monitorNode) Health(ctx context.Context) notify.Health { return n.admin.Health(ctx) }

func (n monitorNode) Names() events.Names { return n.admin.EventNames() }

// ServesHosts reports whether this node leads and serves hosts. As its last check it has a quorum confirm the
// leadership, because a process that was suspended may still believe that it leads.
func (n monitorNode) ServesHosts(ctx context.Context) bool {
	return n.admin.Facts(ctx).ServesHosts() && n.cluster.VerifyLeader(ctx)
}

func (n monitorNode) Reports() map[string]any {
	return map[string]any{"health.json": n.admin.OwnMachine(), "loops.json": n.runner.Status()}
}

// Readings returns this node's I/O counters and longest I/O pauses, and the latest measured space usage of its pools.
func (n monitorNode) Readings() history.Readings {
	r := history.Readings{VolumeIO: n.io.Counted(), PoolIO: n.replicas.IOStats(),
		IOPauses: n.io.TakeLongestPauses()}
	own := n.storage.OwnPoolUsage()
	if own == nil {
		return r
	}
	r.Replicas, r.PoolSpace = own.Replicas, map[ids.Pool]history.Space{}
	for id, size := range own.Size {
		r.PoolSpace[id] = history.Space{Size: size, Used: own.Used[id], Snapshots: own.Snapshots[id]}
	}
	return r
}

func (n monitorNode) Served(ctx context.Context, name string) (catalog.Volume, error) {
	return n.finder.ServedVolumeNamed(ctx, name)
}

func (n monitorNode) Mirror(v ids.Volume) controller.Mirror { return n.MirrorOf(v) }

func (n monitorNode) TraceTarget(v ids.Volume, t *iotrace.Trace) { n.targets.Trace(v, t) }

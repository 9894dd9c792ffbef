package appliance

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/lunverify"
	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/leaderaffinity"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/monitor/metrics"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// This file connects the parts by which admins give hosts their access, and the one that moves the leader to them.

func (n *node) connectHosts() {
	virtual := n.cfg.Virtual.Portal

	n.luns = luns.New(luns.Config{Finder: n.finder, FileVirtual: virtual, Name: n.cfg.Name, Requests: n.requests,
		Targets: n.targets, Target: n.target, ApplyExports: n.ApplyExports, Log: n.log})

	n.lunVerifier = &lunverify.Backend{Name: n.cfg.Name, FileVirtual: virtual, Cluster: n.cluster, Views: n.views,
		Targets: n.targets, ApplyExports: n.ApplyExports, Log: n.log}

	n.shareAdmin = &shareadmin.Backend{Finder: n.finder, FileVirtual: virtual, Requests: n.requests, NFS: n.shares,
		EventLog: n.events, Volumes: n.volumes, Status: n.admin}

	affinity := affinityNode{target: n.target, io: &n.io, finder: n.finder, luns: n.luns, admin: n.admin}
	n.leaderMover = leaderaffinity.NewMover(leaderaffinity.Config{Name: n.cfg.Name, Node: affinity,
		Cluster: n.cluster, Settings: n.settings, Requests: n.requests, EventLog: n.events, Log: n.log})
}

func (n *node) hasVirtualAddress() bool {
	return n.cluster.State().VirtualPortal(n.cfg.Virtual.Portal) != ""
}

// affinityNode implements leaderaffinity.Node. It tells package leaderaffinity which hosts use which volumes and how
// much I/O they cause, and lets that package hand over the leadership.
type affinityNode struct {
	target *target.Server
	io     *metrics.Volumes
	finder lookup.Finder
	luns   *luns.Backend
	admin  *admin.Backend
}

func (a affinityNode) Traffic() []target.Traffic {
	return slices.DeleteFunc(a.target.Traffic(), func(t target.Traffic) bool {
		return targets.IsNodeTarget(t.Login.Target)
	})
}

func (a affinityNode) FilesDone(st *catalog.State) (done uint64) {
	names := map[ids.Volume]string{}
	for id, v := range st.Volumes {
		if v.Share {
			names[id] = v.Name
		}
	}
	for _, v := range a.io.Table(names).Volumes {
		done += v.Read.Count() + v.Write.Count()
	}
	return done
}

func (a affinityNode) HostsUsing(st *catalog.State) map[string][]string {
	sessions := luns.MergeSessions(st, map[ids.Node][]api.Session{a.finder.Cluster.Self(): a.luns.OwnSessions()},
		nil).Sessions
	hosts := make(map[string][]string, len(st.Volumes))
	for v := range st.VisibleVolumes() {
		hosts[v.Name] = a.admin.ShowSettings(st, v).HostsUsing(sessions)
	}
	return hosts
}

func (a affinityNode) Facts(ctx context.Context) health.Facts { return a.admin.FreshFacts(ctx) }

func (a affinityNode) Named(name string) (catalog.Node, error) { return a.finder.NodeNamed(name) }

func (a affinityNode) HandOver(ctx context.Context, to ids.Node) error {
	return a.finder.Controller.HandOver(ctx, to)
}

package appliance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/site"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// This file gives package standby what it needs of the node and of the other subjects.

const (
	// waitingHostsMethod is the call by which the leader asks a node who has tried to reach a suspended export.
	waitingHostsMethod cluster.Method[struct{}, []string] = "waiting-hosts"
	// waitingClientsMethod is the same for NFS clients.
	waitingClientsMethod cluster.Method[struct{}, []string] = "waiting-clients"
	// wasFencedMethod asks a node whether any leader has reached it since its start.
	wasFencedMethod cluster.Method[struct{}, bool] = "was-fenced"
	// idleFor is how long mapped LUNs and shares must be without I/O before they are demoted.
	idleFor = 2 * time.Second
)

func (n *node) connectStandby() {
	n.standby = standby.New(standby.Config{Requests: n.requests, Node: standbyNode{n}, Caller: api.CallerOf, Log: n.log,
		Event: n.events.Add, CheckInitiator: targets.CheckInitiator, ExportLUN: targets.DefaultLUN,
		Ledger: n.ledger,
		Date:   n.clusterTime.Date,
		Trust:  func() schedule.Trust { return n.clusterTime.Read().Trust() },
		Dial: func(addresses []string, token string) (standby.Line, error) {
			return api.NewSiteClient(addresses, token)
		}})
}

// standbyNode implements standby.Node.
type standbyNode struct{ *node }

func (n standbyNode) Snapshot(ctx context.Context, volumes []ids.Volume, t catalog.TakeSnapshot) error {
	ctx, cancel := context.WithTimeout(ctx, controller.SnapshotWithin(len(volumes)))
	defer cancel()
	_, err := n.controller.Snapshot(ctx, controller.Snapshot{Volumes: volumes, Template: t, Now: n.clusterTime.Date()})
	return err
}

func (n standbyNode) OpenSnapshot(ctx context.Context, x catalog.Snapshot) (standby.Snapshot, error) {
	return volumes.OpenWhenServed(ctx, n.controller.OpenSnapshot, x)
}

func (n standbyNode) EstimateRollback(ctx context.Context, x catalog.Snapshot, discarded []catalog.Snapshot,
	verify bool) ([]snapshot.MemberSpace, error) {
	return n.controller.CheckRollbackInPlace(ctx, x, discarded, verify)
}

func (n standbyNode) RollBackInPlace(ctx context.Context, x catalog.Snapshot) error {
	return n.controller.RollBackInPlace(ctx, x, snapshot.RollbackOptions{})
}

func (n standbyNode) Device(ctx context.Context, v ids.Volume) (dev block.Device, err error) {
	if !await.Within(ctx, 10*time.Second, func() bool {
		dev = n.OwnMirror(v)
		return dev != nil && !n.shares.Uses(v)
	}) {
		return nil, api.NotServed("pmsapp status shows what it waits for", catalog.StandbyName(v))
	}
	return dev, nil
}

// CreateVolume may exceed the limit of over-subscription, as the primary may have. Runs watch the free space instead.
func (n standbyNode) CreateVolume(ctx context.Context, v catalog.Volume, size int64, on []ids.Node) error {
	var names []string
	storage := 0
	for _, m := range n.cluster.State().Nodes {
		storage += min(len(m.Pools), 1)
		if slices.Contains(on, m.ID) {
			names = append(names, m.Name)
		}
	}

	replicas := max(min(storage, standby.Replicas), 1)
	if v.Source != nil {
		return n.volumes.CreateStandbyClone(ctx, v, size, replicas)
	}

	_, err := n.volumes.CreateUnexported(ctx, v.Name, api.NewVolume{Name: v.Name, Size: size, Logical: v.Logical,
		Replicas: replicas, Nodes: names, OverSubscribe: true}, v)
	return err
}

func (n standbyNode) GrowVolume(ctx context.Context, v ids.Volume, size int64) error {
	return n.controller.ResizeVolume(ctx, controller.ResizeVolume{Volume: v, Size: size})
}

func (n standbyNode) PurgeVolume(ctx context.Context, v ids.Volume) error {
	return n.controller.DeleteVolume(ctx, controller.DeleteVolume{Volume: v})
}

func (n standbyNode) Pools(ctx context.Context) (all []standby.Pool) {
	space := n.ledger.SpaceSeenBy(ctx, ledger.Standby, ids.Volume{})

	for _, p := range space.Pools {
		if p.Size > 0 {
			all = append(all, standby.Pool{Place: catalog.Place{Node: p.Node, Pool: p.ID}, Size: p.Size, Free: p.Free,
				Claimed: space.Claims[p.ID].Bytes})
		}
	}

	return all
}

func (n standbyNode) Used(v catalog.Volume) (int64, bool) {
	if used, _ := n.storage.UsedSpace().Of(v); used != nil {
		return *used, true
	}
	return v.VisibleSize(), false
}

func (n standbyNode) SnapshotBytes(x catalog.Snapshot) int64 {
	return *cmp.Or(n.storage.UsedSpace().BySnapshot(x), new(int64))
}

func (n standbyNode) Pace(ctx context.Context, bytes int64) error { return n.throttle.Wait(ctx, bytes) }

// InUse counts a session with a volume's own target. Hosts stay logged in to the target of mapped LUNs, and NFS has no
// sessions, so these count only by their I/O.
func (n standbyNode) InUse(ctx context.Context, volumes []catalog.Volume) ([]string, error) {
	st, who := n.cluster.State(), map[string]bool{}
	sessions := n.luns.ClusterSessions(ctx, st, 2*time.Second).Sessions
	watched := map[string]uint64{}
	for _, v := range volumes {
		if _, exported := st.Exports[v.ID]; exported && !v.Demoted {
			for _, host := range n.admin.ShowSettings(st, v).HostsUsing(sessions) {
				who[host+" is logged in to "+v.Name] = true
			}
		} else if len(st.Maps[v.ID]) > 0 || len(st.Shares[v.ID].Rules) > 0 {
			watched[v.Name] = 0
		}
		if len(n.fileRestore.RestoreTasks(v.ID)) > 0 {
			who["files are being restored in "+v.Name] = true
		}
	}
	for round := 0; round < 2 && len(watched) > 0; round++ {
		counts, err := n.monitor.IO(ctx)
		if err != nil || round == 0 && !await.Sleep(ctx, idleFor) {
			return nil, fmt.Errorf("watching the I/O of hosts: %w", cmp.Or(err, ctx.Err()))
		}
		for _, v := range counts.Volumes {
			if before, is := watched[v.Name]; is {
				if watched[v.Name] = v.Read.Count() + v.Write.Count(); round > 0 && watched[v.Name] != before {
					who[v.Name+" is being read or written"] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(who)), nil
}

func (n standbyNode) WithoutHosts(ctx context.Context, volumes []catalog.Volume,
	commit func([]catalog.ServedVolume) error) error {
	served, readmit, err := n.luns.LockOutAllHosts(ctx, volumes)
	if err != nil {
		return err
	}
	defer readmit()
	shares := slices.DeleteFunc(slices.Clone(volumes), func(v catalog.Volume) bool { return !v.Share })
	unblock, err := n.shareAdmin.BlockClients(ctx, shares...)
	defer unblock()
	if err == nil {
		err = commit(served)
	}
	return cmp.Or(err, n.ApplyExports()) // before the hosts are let in again
}

func (n standbyNode) WaitingHosts(ctx context.Context) []string {
	return n.gatherNames(ctx, waitingHostsMethod, n.ownWaitingHosts())
}

func (n standbyNode) WaitingClients(ctx context.Context) []string {
	return n.gatherNames(ctx, waitingClientsMethod, n.ownWaitingClients())
}

// gatherNames returns the names that this node has, and those with which the other storage nodes answer a call.
func (n standbyNode) gatherNames(ctx context.Context, method cluster.Method[struct{}, []string],
	own []string) []string {
	reported, _ := calls.CallStorageNodes(ctx, n.cluster, 2*time.Second, method)
	all := slices.Concat(append(slices.Collect(maps.Values(reported)), own)...)
	slices.Sort(all)
	return slices.Compact(all)
}

func (n *node) ownWaitingHosts() []string { return n.waitingHosts.Recent(time.Now()) }

func (n *node) ownWaitingClients() []string { return n.waitingClients.Recent(time.Now()) }

func (n standbyNode) IsSiteRunning(ctx context.Context) bool {
	wasFenced, _ := calls.CallStorageNodes(ctx, n.cluster, 4*time.Second, wasFencedMethod)
	return slices.Contains(slices.Collect(maps.Values(wasFenced)), true)
}

func (n standbyNode) RestoreSite(ctx context.Context, request string, s site.Site) (site.Outcome, error) {
	return n.backup.RestoreSettings(ctx, request, s)
}

func (n standbyNode) Token(secret [32]byte) (string, error) {
	ca, err := n.cluster.CA()
	if err != nil {
		return "", err
	}
	return api.AccessToken(ca, secret), nil
}

// Register implements subject.Subject.
func (n standbyNode) Register(r *subject.Registry) {
	r.AddRPC(
		calls.BindReport(waitingClientsMethod, n.ownWaitingClients),
		calls.BindReport(waitingHostsMethod, n.ownWaitingHosts),
		calls.BindReport(wasFencedMethod, n.replicas.WasFenced),
	)
}

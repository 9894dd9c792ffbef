package extensions

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

const (
	// waitingHostsMethod is the call by which the leader asks a node who has tried to reach a suspended export.
	waitingHostsMethod cluster.Method[struct{}, []string] = "waiting-hosts"
	// waitingClientsMethod is the same for NFS clients.
	waitingClientsMethod cluster.Method[struct{}, []string] = "waiting-clients"
)

// standbyWaiting knows which iSCSI hosts and NFS clients have tried to reach a suspended export.
type standbyWaiting struct {
	cluster        *cluster.Cluster
	hosts, clients standby.WaitingHosts // those that have tried it at this node
}

// Register implements subject.Subject.
func (a *standbyWaiting) Register(r *subject.Registry) {
	r.AddRPC(
		calls.BindReport(waitingClientsMethod, a.ownClients),
		calls.BindReport(waitingHostsMethod, a.ownHosts),
	)
}

func (a *standbyWaiting) ownHosts() []string { return a.hosts.Recent(time.Now()) }

func (a *standbyWaiting) ownClients() []string { return a.clients.Recent(time.Now()) }

func (a *standbyWaiting) WaitingHosts(ctx context.Context) []string {
	return a.gatherNames(ctx, waitingHostsMethod, a.ownHosts())
}

func (a *standbyWaiting) WaitingClients(ctx context.Context) []string {
	return a.gatherNames(ctx, waitingClientsMethod, a.ownClients())
}

// gatherNames returns the names that this node has, and those with which the other storage nodes answer a call.
func (a *standbyWaiting) gatherNames(ctx context.Context, method cluster.Method[struct{}, []string],
	own []string) []string {
	reported, _ := calls.CallStorageNodes(ctx, a.cluster, 2*time.Second, method)
	all := slices.Concat(append(slices.Collect(maps.Values(reported)), own)...)
	slices.Sort(all)
	return slices.Compact(all)
}

// noteSuspendedLogin remembers a host whose refused login was meant for a suspended export.
func (a *standbyWaiting) noteSuspendedLogin(l target.Login) {
	if wantsSuspended(a.cluster.State(), l) {
		a.hosts.Note(l.Initiator+" at "+l.Remote.Addr().String(), time.Now())
	}
}

func wantsSuspended(st *catalog.State, l target.Login) bool {
	isCommon := strings.EqualFold(l.Target, targets.CommonName(st.Cluster))
	for id, v := range st.Volumes {
		if !v.IsSuspended() {
			continue
		}
		name := cmp.Or(v.Standby, &catalog.StandbyVolume{OwnName: v.Name}).OwnName
		if _, exported := st.Exports[id]; exported && strings.EqualFold(l.Target, targets.TargetName(name)) {
			return true
		}
		if isCommon && slices.ContainsFunc(st.Maps[id], func(m catalog.Mapping) bool {
			return slices.Contains(st.Hosts[m.Host].IQNs, strings.ToLower(l.Initiator))
		}) {
			return true
		}
	}
	return false
}

// noteStaleShare remembers a client that has a file handle of a suspended share.
func (a *standbyWaiting) noteStaleShare(share ids.Volume, client netip.Addr) {
	if a.cluster.State().IsSuspended(share) {
		a.clients.Note(client.String(), time.Now())
	}
}

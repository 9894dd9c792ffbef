package admin

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// virtualMethod asks a node what it knows about the virtual address.
const virtualMethod cluster.Method[struct{}, health.VirtualView] = "virtual"

func (b *Backend) registerStatusVirtualAddress(r *subject.Registry) {
	r.AddLoops(b.virtualLoop())
}

// virtualPortal returns the virtual address with its port, or "" if there is none.
func (b *Backend) virtualPortal() string {
	return b.Cluster.State().VirtualPortal(b.Config.Virtual.Portal)
}

func (b *Backend) ownVirtual() health.VirtualView {
	v := health.VirtualView{Portal: b.virtualPortal(), Shares: sharesPort(b.Cluster.State().NodesByName())}
	if all := b.VirtualAddress.Portals(); len(all) > 1 {
		v.Former = all[1].String()
	}
	if err := b.VirtualAddress.Fault(); err != nil {
		v.Fault, v.Outside = err.Error(), errors.Is(err, vip.ErrOutside)
	}
	return v
}

// sharesPort returns the NFS port of the first node in the list that listens for NFS, or 0 if no node does.
func sharesPort(nodes []catalog.Node) uint16 {
	for _, n := range nodes {
		if a, err := netip.ParseAddrPort(n.NFS); err == nil {
			return a.Port()
		}
	}
	return 0
}

// queryVirtual asks all storage nodes for their view of the virtual address. Nodes that do not answer within the time
// limit are not in the result.
func (b *Backend) queryVirtual(ctx context.Context, limit time.Duration) map[ids.Node]health.VirtualView {
	all, _ := calls.CallStorageNodes(ctx, b.Cluster, limit, virtualMethod)
	if !b.Cluster.Witness() {
		all[b.Cluster.Self()] = b.ownVirtual()
	}
	return all
}

// bindWithin is how long a new leader may take to get the virtual address.
const bindWithin = 5 * time.Second

// virtualLoop records when this node last had the virtual address, or did not need it.
func (b *Backend) virtualLoop() base.Loop {
	return base.Loop{Name: "virtual-address-check", Every: time.Second, AtOnce: true,
		Step: func(context.Context) error {
			now := time.Now()
			if !b.Leading() || b.virtualPortal() == "" || b.VirtualAddress.Bound() {
				b.virtualHeldAt.Store(&now)
			}
			return nil
		}}
}

// isUnbound tells whether this node has been the leader for at least bindWithin without holding the virtual address,
// although the address's holder reports no fault.
func (b *Backend) isUnbound() bool {
	had := b.virtualHeldAt.Load()
	return had != nil && b.Leading() && !b.VirtualAddress.Bound() && time.Since(*had) >= bindWithin &&
		b.virtualPortal() != "" && !b.VirtualAddress.HasFailedToHold()
}

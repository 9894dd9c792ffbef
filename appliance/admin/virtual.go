package admin

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/vip"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func (b *Backend) ownVirtual() health.VirtualView {
	v := health.VirtualView{Portal: b.Virtual, Shares: sharesPort(b.Cluster.State().NodesByName())}
	if b.VirtualAddress == nil {
		return v
	}
	if v.Fault = b.VirtualAddress.Trouble(); v.Fault == "" && !b.VirtualAddress.Bound() {
		if err := b.VirtualAddress.Check(); err != nil {
			v.Fault, v.Outside = err.Error(), errors.Is(err, vip.ErrOutside)
		}
	}
	return v
}

// sharesPort returns the port of the first node that serves shares; 0: none does.
func sharesPort(nodes []catalog.Node) uint16 {
	for _, n := range nodes {
		if a, err := netip.ParseAddrPort(n.NFS); err == nil {
			return a.Port()
		}
	}
	return 0
}

// outsideInOlderReleases is how nodes up to release 0.2.0 begin the text of vip.ErrOutside.
const outsideInOlderReleases = "it is outside the networks of its interface"

// virtualOf asks all storage nodes what they say of the virtual address. Nodes that do not answer within the limit are
// not in the result.
func (b *Backend) virtualOf(ctx context.Context, limit time.Duration) map[ids.Node]health.VirtualView {
	all, _ := calls.AskStorage[health.VirtualView](ctx, b.Cluster, limit, "virtual")
	for id, v := range all {
		// Nodes of older releases say this only in the text.
		v.Outside = v.Outside || strings.HasPrefix(v.Fault, outsideInOlderReleases)
		all[id] = v
	}
	if !b.Cluster.Witness() {
		all[b.Cluster.Self()] = b.ownVirtual()
	}
	return all
}

// virtualWarnings says why the virtual address cannot follow the leader to each node. views has the nodes' answers by
// their names.
func virtualWarnings(views map[string]health.VirtualView) (out []string) {
	by := map[string][]string{}
	for name, v := range views {
		by[v.Portal] = append(by[v.Portal], name)
		if v.Fault != "" {
			out = append(out, fmt.Sprintf("node %s, virtual address %s: %s", name, v.Portal, v.Fault))
		}
	}
	slices.Sort(out)
	if len(by) < 2 {
		return out
	}
	var all []string
	for portal, names := range by {
		slices.Sort(names)
		if portal == "" {
			portal = "none"
		}
		all = append(all, portal+" on "+strings.Join(names, ", "))
	}
	slices.Sort(all)
	return append(out, fmt.Sprintf("virtual.portal differs (%s): hosts lose the address with the leader; "+
		"make it the same in pmsapp.toml on every storage node, and restart those that were changed",
		strings.Join(all, "; ")))
}

package diskencryption

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file maintains the allowlist of a node's key server (tang), so that it answers only the cluster's nodes and
// joining machines.

// clientsOf returns the addresses from which nodes and joining machines ask the key servers.
func clientsOf(st *catalog.State) (all []netip.Addr) {
	var texts []string
	for _, n := range st.PresentNodes() {
		host, _, _ := net.SplitHostPort(n.Address)
		texts = append(append(texts, host), st.DiskEncryption.NodeStatus[n.ID].From...)
		for _, cable := range n.Cables() {
			texts = append(texts, cable.Addr().String())
		}
	}
	for _, t := range st.JoinTokens {
		if t.By != nil && !slices.Contains(st.Removed, t.Used) && len(st.DiskEncryption.NodeStatus[t.Used].From) == 0 {
			texts = append(texts, t.By.From)
		}
	}
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil { // Host names are skipped: From has such a node's addresses.
			all = append(all, a)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// allowClients restricts this node's key server to the nodes' addresses, once every other node with an encrypted state
// directory has reported its source addresses.
func (p *keySync) allowClients(ctx context.Context) {
	p.noteSourceAddresses(ctx)
	if !slices.ContainsFunc(p.st.PresentNodes(), func(n catalog.Node) bool {
		l := p.st.DiskEncryption.NodeStatus[n.ID]
		return n.ID != p.self.ID && l.StateEncrypted && len(l.From) == 0
	}) {
		all := clientsOf(p.st)
		p.requestOnce(ctx, warning.NotBound, fmt.Sprint(all), luks.Request{Op: luks.Allow, Clients: all})
	}
}

// noteSourceAddresses records the addresses from which this node reaches the key servers. It keeps the previous
// addresses while a key server has no route, or its name does not resolve.
func (p *keySync) noteSourceAddresses(ctx context.Context) {
	var all []string
	for _, peer := range p.st.PresentNodes() {
		for _, at := range peer.KeyServerFor(p.self) {
			if from, err := p.cfg.SourceFor(ctx, at); err == nil {
				all = append(all, from.String())
			} else {
				all = append(all, p.lock.From...)
			}
		}
	}
	slices.Sort(all)
	p.lock.From = slices.Compact(all)
}

package appliance

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/network/listening"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file makes a running node open the sockets for NFS and for direct cables when the catalog switches them on
// (docs/adr/listening.md).

// listenState says where the node listens now.
type listenState struct {
	index        uint64         // the index of the catalog state that was applied last
	address      config.Address // the addresses of the configuration file, plus those from the catalog
	nfs, portmap string         // the addresses at which clients reach NFS and the portmapper
	fault        error          // why the sockets for NFS are not open
}

// guardedListenState guards a listenState. Only the start and then listeningLoop change it.
type guardedListenState struct {
	mu sync.Mutex
	at listenState
}

func (l *guardedListenState) get() listenState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.at
}

func (l *guardedListenState) set(at listenState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.at = at
}

// withListening returns the addresses of a configuration file, plus those that the catalog adds for a node. NFS listens
// on all addresses, so that clients also reach it at the floating ones. A node that listens only on the loopback
// interface keeps doing so.
func withListening(a config.Address, l catalog.Listening, node ids.Node, isWitness bool) config.Address {
	a.Links = l.LinksOf(node, a.Links)
	if a.NFS != "" || l.NFS == 0 || isWitness {
		return a
	}
	host := netip.IPv4Unspecified()
	if portal, _ := netip.ParseAddrPort(a.Portal); portal.Addr().IsLoopback() {
		host = portal.Addr()
	} else {
		a.Portmap = netip.AddrPortFrom(host, 111).String()
	}
	a.NFS = netip.AddrPortFrom(host, l.NFS).String()
	return a
}

// cachedAddresses returns the addresses of a configuration plus those that the node's cache of the catalog adds.
func cachedAddresses(k catalogcache.Contents, c config.Config) config.Address {
	for _, n := range k.Nodes {
		if n.Name == c.Name {
			return withListening(c.Address, k.Listening, n.ID, n.Witness)
		}
	}
	return c.Address
}

// WithListening adds to a configuration the addresses that the catalog has for the node: those for NFS and direct
// cables, and the virtual one. It reads them from the cache of the catalog in the node's state directory.
func WithListening(c config.Config) config.Config {
	cached := catalogcache.Read(c.State)
	c.Address = cachedAddresses(cached, c)

	isOwnWitness := func(n catalogcache.Node) bool { return n.Name == c.Name && n.Witness }
	if !slices.ContainsFunc(cached.Nodes, isOwnWitness) {
		c.Virtual = virtualaddress.Overridden(c.Virtual, cached.Virtual, c.Name)
	}

	return c
}

// listenForShares opens the sockets for NFS, and stores their addresses or the error in the parameter at. After an
// error it returns empty Sockets.
func (n *node) listenForShares(at *listenState) *shares.Sockets {
	s, err := shares.Listen(at.address.NFS, at.address.Portmap, n.log)
	if at.nfs, at.portmap, at.fault = n.addrs.NFS, n.addrs.Portmap, err; err != nil {
		return &shares.Sockets{}
	}
	if own, err := netip.ParseAddrPort(at.address.NFS); err == nil && at.nfs == "" {
		portal, _ := netip.ParseAddrPort(n.addrs.Portal)
		at.nfs = netip.AddrPortFrom(portal.Addr(), own.Port()).String()
		at.portmap = netip.AddrPortFrom(portal.Addr(), 111).String()
	}
	if !s.Portmap() {
		at.portmap = ""
	}
	return s
}

// listeningLoop opens and closes sockets as the catalog says. If a port is in use, it retries every few seconds.
func (n *node) listeningLoop() base.Loop {
	var tried time.Time
	var seen *catalog.State
	hasWork := func() bool { return n.cluster.State() != seen || n.listenState.get().fault != nil }

	step := func(ctx context.Context) error {
		st, was := n.cluster.State(), n.listenState.get()
		if len(st.Nodes) == 0 || n.isLeaving() {
			return nil
		}
		at := was
		at.index, at.address = st.Index, withListening(n.cfg.Address, st.Listening, n.cluster.Self(), n.id.witness)
		if at.address.NFS != was.address.NFS || at.fault != nil && time.Since(tried) > 5*time.Second {
			tried = time.Now()
			if err := n.shares.Relisten(ctx, func() *shares.Sockets {
				s := n.listenForShares(&at)
				for _, l := range s.Streams() {
					n.links.FitPackets(l)
				}
				return s
			}); err != nil {
				at.nfs, at.portmap, at.fault = "", "", err
			}

			failedAgain := at.fault != nil && was.fault != nil
			if !failedAgain {
				n.updateVirtualServices()
			}
		}
		hasOtherLinks := !slices.Equal(at.address.Links, was.address.Links)
		if hasOtherLinks {
			n.links.UseCables(ctx, at.address.Cables())
		}
		if n.listenState.set(at); hasOtherLinks || at.nfs != was.nfs {
			n.cluster.Refresh()
		}
		seen = st
		return at.fault
	}

	return base.Loop{Name: "listening", Every: 250 * time.Millisecond, While: hasWork, Step: step}
}

// updateVirtualServices reopens the sockets at the virtual addresses after NFS was switched on or off. Only a node on
// the loopback interface needs that. Any other node has one NFS socket for all its addresses (withListening).
func (n *node) updateVirtualServices() {
	portal, _ := netip.ParseAddrPort(n.cfg.Address.Portal)
	if portal.Addr().IsLoopback() {
		n.virtual.RefreshServices()
	}
}

// listeningReport answers listening.ReportMethod. It reports this node's NFS address, its addresses for direct cables,
// and the machine's IP addresses other than floating ones.
func (n *node) listeningReport() listening.Report {
	at := n.listenState.get()
	r := listening.Report{Index: at.index, NFS: at.nfs, Links: at.address.Links}
	if at.fault != nil {
		r.Fault = at.fault.Error()
	}
	own, _ := vip.Own() // after an error the report lists no addresses, so no cable is offered
	for _, a := range own {
		if !n.cfg.Virtual.IsFloating(a.Addr()) {
			r.Own = append(r.Own, a.Prefix)
		}
	}
	return r
}

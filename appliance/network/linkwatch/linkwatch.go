// Package linkwatch runs the probes of package links for one node, and acts on what they find: it reroutes connections,
// lowers the packet size, and makes a node with a faulty network port step down.
package linkwatch

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/network/links"
	"github.com/pmsapp/pmsapp/appliance/network/routes"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Config is what a Watch needs of its node.
type Config struct {
	Addresses links.Addresses // at which this node receives probes: see ProbeAddresses
	Witness   bool
	Timeouts  config.ClusterTimeouts
	Cache     *catalogcache.Cache
	Cables    func() []netip.Prefix // returns this node's addresses on direct cables
	// ClusterListens reports whether package cluster has its own socket at an address.
	ClusterListens func(netip.AddrPort) bool
	Electable      func() bool
	Changed        func(was, is links.View) // called after a new view was applied
	Log            *slog.Logger
}

// Watch notices links that are down or drop large packets, and routes around them (invariant 19).
type Watch struct {
	Cluster *cluster.Cluster // set as soon as it is open, which needs the Router
	cfg     Config

	Watcher   *links.Watcher
	Router    *routes.Router      // makes all connections to other nodes
	dialer    links.Dialer        // makes the router's TCP connections
	hosts     links.Listeners     // the sockets at which hosts connect
	newCables chan netip.AddrPort // the addresses of new cables, at which probes arrive, too
}

// New makes the Watch of a node. It has to be run as well.
func New(c Config) *Watch {
	w := &Watch{cfg: c, Watcher: links.NewWatcher(), newCables: make(chan netip.AddrPort)}
	own := c.Addresses
	w.Router = routes.New(routes.Config{Others: w.extraAddresses(own[links.Replicas]), Dial: w.dialer.Dial,
		End: w.dialer.End, Log: w.cfg.Log})
	return w
}

// extraAddresses returns the given addresses and this node's addresses on direct cables (address.links), without
// duplicates, and without address.cluster. The addresses on cables get the port of address.cluster.
func (w *Watch) extraAddresses(some ...netip.AddrPort) (all []netip.AddrPort) {
	cluster := w.cfg.Addresses[links.Cluster]
	for _, cable := range w.cfg.Cables() {
		some = append(some, netip.AddrPortFrom(cable.Addr(), cluster.Port()))
	}
	for _, a := range some {
		if a.IsValid() && a != cluster && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// DialReplicas connects to the node that has this address.peer_portal, over a link that works now, or through the
// bypass.
func (w *Watch) DialReplicas(ctx context.Context, _, portal string) (net.Conn, error) {
	for _, o := range w.Cluster.State().Nodes {
		if o.PeerPortal == portal && !o.Witness {
			return w.Router.DialReplicas(ctx, o.Address, portal)
		}
	}
	return nil, fmt.Errorf("no node of the catalog has the portal %s", portal)
}

// View returns what is known about the links now.
func (w *Watch) View() links.View { return w.Watcher.View() }

// StepsDown reports whether this node must neither lead nor serve, because its port drops large packets, or is
// down.
func (w *Watch) StepsDown() bool { return w.View().Stance == links.StepsDown }

// IsPartitioned reports whether this node reaches another node only by a direct cable or the bypass, and not in the
// network for hosts. It implements homeaddress.Config.IsPartitioned.
func (w *Watch) IsPartitioned(other ids.Node) bool {
	return w.View().IsHostNetworkPartitioned(w.Cluster.Self(), other, w.cfg.Addresses[links.Hosts].Addr())
}

// MayBePartitioned is like IsPartitioned, but also true while the links to that node are silent, and the probes have
// not found out why. It implements homeaddress.Config.MayBePartitioned.
func (w *Watch) MayBePartitioned(other ids.Node) bool {
	return w.IsPartitioned(other) || slices.Contains(w.View().Silent, other)
}

// DiagnoseStall has the links to a node probed at once, because a call to it has failed. It reports whether the probes
// so far show that the node runs, and that large packets are lost on the way. It implements
// homeaddress.Config.DiagnoseStall.
func (w *Watch) DiagnoseStall(other ids.Node) (losesLargePackets bool) {
	w.Watcher.ProbeNow(other)
	return slices.Contains(w.View().SmallOnly, other)
}

// Run probes the links to the other nodes until ctx ends. The parameter listeners has the sockets at which hosts
// connect; Run applies FitPackets to them.
func (w *Watch) Run(ctx context.Context, listeners []net.Listener) {
	var work sync.WaitGroup
	defer work.Wait()
	own := w.cfg.Addresses
	for _, a := range w.extraAddresses(own[:]...) {
		w.listenForProbes(ctx, &work, a)
	}
	work.Go(func() {
		for {
			select {
			case a := <-w.newCables:
				w.listenForProbes(ctx, &work, a)
			case <-ctx.Done():
				return
			}
		}
	})
	for _, l := range listeners {
		w.FitPackets(l)
	}
	var wire links.UDP
	defer wire.Close()
	t := w.cfg.Timeouts
	w.Watcher.Run(ctx, links.Config{Self: w.Cluster.Self(), Wire: &wire, Keys: w.Cluster.ProbeKeys,
		Situation: w.situation, ElectionTimeout: 5*time.Second + 5*(t.Heartbeat+t.Election), Changed: w.applyView})
}

// FitPackets clamps the TCP MSS of a listener's future connections whenever a port on the way to hosts may be dropping
// large packets.
func (w *Watch) FitPackets(l net.Listener) { w.logLimitError(w.hosts.Add(l)) }

func (w *Watch) logLimitError(err error) {
	if err != nil {
		w.cfg.Log.Warn("hosts will not be asked to use smaller packets if this node's port drops large ones", "err",
			err)
	}
}

// ProbeAddresses returns the addresses at which a node receives probes. In all networks it uses the port of
// address.cluster.
func ProbeAddresses(cluster, peers, portal string) (all links.Addresses) {
	c, err := netip.ParseAddrPort(cluster)
	if err != nil {
		return all
	}
	for network, address := range [...]string{links.Cluster: cluster, links.Replicas: peers, links.Hosts: portal} {
		if a, err := netip.ParseAddrPort(address); err == nil {
			all[network] = netip.AddrPortFrom(a.Addr().Unmap(), c.Port())
		}
	}
	return all
}

// listenForProbes answers probes at an address of this node until ctx ends, unless package cluster listens there.
func (w *Watch) listenForProbes(ctx context.Context, work *sync.WaitGroup, a netip.AddrPort) {
	if w.cfg.ClusterListens(a) {
		return
	}
	c, err := routes.ListenPacket(a)
	if err != nil {
		w.cfg.Log.Warn("other nodes will take this address of the node for down", "address", a.String(), "err", err)
		return
	}
	context.AfterFunc(ctx, func() { c.Close() })
	work.Go(func() { w.Watcher.Listen(c, w.Cluster.TakeGossip) })
}

// UseCables opens sockets for the direct cables that have none yet. The sockets of a removed cable stay open, so that
// its streams can move to another link.
func (w *Watch) UseCables(ctx context.Context, all []netip.Prefix) {
	cluster := w.cfg.Addresses[links.Cluster]
	for _, cable := range all {
		a := netip.AddrPortFrom(cable.Addr(), cluster.Port())
		if a == cluster {
			continue
		}
		isNew, isFirst := w.Router.Add(a)
		if isFirst { // Raft and calls connect again at once, by streams that can move
			for _, other := range w.Cluster.Addresses() {
				w.dialer.EndAt(ProbeAddresses(other, "", "")[links.Cluster])
			}
		}
		if isNew {
			select {
			case w.newCables <- a:
			case <-ctx.Done():
			}
		}
	}
}

// situation returns what package links needs to know about the cluster.
func (w *Watch) situation() links.Situation {
	self, known := w.Cluster.Self(), w.Cluster.State().Nodes
	if len(known) == 0 { // the node may need its cables to get the catalog
		known = map[ids.Node]catalog.Node{}
		for _, o := range w.cfg.Cache.Get().Nodes {
			known[o.ID] = catalog.Node{Witness: o.Witness, Portal: o.Portal, PeerPortal: o.PeerPortal, Links: o.Links}
		}
	}
	s := links.Situation{Nodes: map[ids.Node]links.Addresses{}, Witness: w.cfg.Witness, Electable: w.cfg.Electable(),
		HasLeader: !w.Cluster.Leader().IsZero(), Cables: map[ids.Node][]netip.Prefix{}}
	for id, address := range w.Cluster.Addresses() {
		s.Cables[id] = known[id].Cables()
		if o := known[id]; o.Witness {
			s.Nodes[id] = ProbeAddresses(address, "", "")
		} else {
			s.Nodes[id] = ProbeAddresses(address, o.PeerPortal, o.Portal)
		}
	}
	s.Nodes[self], s.Cables[self] = w.cfg.Addresses, w.cfg.Cables()
	if st := w.Cluster.State(); st.SupportsBypass() {
		for _, o := range st.NodesByName() {
			if o.ID != self {
				s.Bypassable = append(s.Bypassable, o.ID)
			}
			if o.Witness {
				s.Witnesses = append(s.Witnesses, o.ID)
			}
			if w.Router.WasDirect(s.Nodes[o.ID][links.Cluster]) {
				s.Connected = append(s.Connected, o.ID)
			}
		}
	}
	for id, votes := range w.Cluster.Voters() {
		if votes {
			s.Voters = append(s.Voters, id)
		}
	}
	return s
}

// applyView applies new probe results: it sets whether this node steps down, the packet size limits, and the routes. It
// steps down before it closes the connections whose packets are too large. In the other order, a leader would lose its
// sessions with the other nodes, and remove their replicas from the in-sync sets just before it steps down.
func (w *Watch) applyView(was, is links.View) {
	w.Cluster.StepDown(is.Stance == links.StepsDown)
	w.logLimitError(w.hosts.Limit(is.ForHosts))
	w.dialer.Limit(is.Limits)
	w.Router.SetWays(is.Ways)
	w.cfg.Changed(was, is)
}

// PeerPortal returns the address at which a node exports its replicas to other nodes.
func (w *Watch) PeerPortal(id ids.Node) (string, error) {
	p, ok := w.Cluster.State().Nodes[id]
	if !ok || p.PeerPortal == "" {
		return "", fmt.Errorf("node %s is not in the catalog", id)
	}
	return p.PeerPortal, nil
}

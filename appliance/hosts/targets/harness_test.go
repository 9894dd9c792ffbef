package targets

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
	"github.com/pmsapp/pmsapp/target/scsi/scsitest"
)

const (
	worldHold = 10 * time.Second // hold_timeout
	groupA    = 3
	groupB    = 4
)

// world is two nodes with everything that hosts talk to, over connections in memory. The test plays the controller,
// the mirror and the catalog. A world lives in a synctest bubble.
type world struct {
	t      *testing.T
	volume ids.Volume
	mapped bool       // to a host; otherwise the volume is exported
	second ids.Volume // if it is not zero, the host has it as LUN 2, and A serves it; for mapped volumes only
	data   *blocktest.Memory
	store  *scsitest.ReservationStore
	a, b   *worldNode

	sentAway byte // how many initiator ports the nodes have sent away
	presumed bool // Unit.Presumed, from the next call of catalog on

	mu             sync.Mutex
	raft           uint16 // the group of the node that leads according to Raft
	leader, serves uint16 // the groups of the leader, and of the node that serves, according to the catalog
	known, certain bool   // known: the nodes know the export; certain: they are sure that they know all exports
	size           int64  // the size of the volume
}

// worldNode is one of the two nodes.
type worldNode struct {
	w      *world
	group  uint16
	addr   netip.AddrPort
	hosts  *Registry
	server *target.Server
	conns  chan net.Conn
	closed chan struct{}
	line   *line // if it is not nil, the next connection goes through it
}

func newWorld(t *testing.T, mapped bool) *world {
	w := &world{t: t, volume: ids.NewVolume(), mapped: mapped, size: geometry.Size,
		data:  blocktest.NewMemory(4*geometry.Size, geometry.Logical),
		store: &scsitest.ReservationStore{TargetPorts: []uint16{groupA, groupB}}}
	w.a, w.b = w.node(groupA, "192.0.2.1:3260"), w.node(groupB, "192.0.2.2:3260")
	return w
}

func (w *world) node(group uint16, addr string) *worldNode {
	n := &worldNode{w: w, group: group, addr: netip.MustParseAddrPort(addr), conns: make(chan net.Conn),
		closed: make(chan struct{})}
	hold := func() time.Duration { return worldHold }
	n.hosts = New(Config{Group: group, Hold: hold, Log: slog.New(slog.DiscardHandler),
		Certain: func() bool { w.mu.Lock(); defer w.mu.Unlock(); return w.certain },
		Portals: func() []target.Portal {
			return []target.Portal{{Addr: w.a.addr, Group: groupA}, {Addr: w.b.addr, Group: groupB}}
		},
		Peers: scsi.Peers{Forward: RetryDescribes(n.elsewhere, hold), Groups: func(v ids.Volume) []scsi.PortGroup {
			w.mu.Lock()
			defer w.mu.Unlock()
			serves := w.serves
			if v == w.second {
				serves = groupA
			}
			return Groups([]uint16{groupA, groupB}, w.leader, serves, false)
		}}})
	var err error
	n.server, err = target.New(target.Config{Provider: Provider{Hosts: n.hosts}, Group: group,
		IsAuthFailureFinal: n.hosts.IsAuthFailureFinal, Tunables: target.DefaultTunables()})
	if err != nil {
		w.t.Fatal(err)
	}
	go n.server.Serve(n) // ends when the node is closed
	return n
}

// port returns the initiator port of the host's usual session, which no node has sent away.
func (w *world) port() iscsi.ISID { return iscsi.ISID{0x80, 0, 0, 0, w.sentAway, 1} }

// elsewhere sends a forwarded command to the leader. In the product this goes through the cluster's port.
func (n *worldNode) elsewhere(q scsi.ForwardedCommand, done func(scsi.Response, bool, error)) (end func()) {
	n.w.mu.Lock()
	to := n.w.a
	switch n.w.raft {
	case n.group, 0:
		to = nil
	case groupB:
		to = n.w.b
	}
	n.w.mu.Unlock()
	if to == nil {
		done(scsi.Response{}, false, ErrNotServed)
		return func() {}
	}
	end, served, err := to.hosts.ExecuteForwarded(q, func(a scsi.Response, err error) { done(a, true, err) })
	if err != nil || !served {
		done(scsi.Response{}, false, ErrNotServed)
		return func() {}
	}
	return end
}

// catalog makes both nodes know a new state of the catalog.
func (w *world) catalog(leader, serves uint16) {
	w.mu.Lock()
	w.leader, w.serves = leader, serves
	known := w.known
	w.mu.Unlock()
	for _, n := range []*worldNode{w.a, w.b} {
		s, index := w.store.Reservations()
		g := geometry
		g.Size = w.size
		unit := Unit{Volume: w.volume, Name: "vol", Geometry: g, Access: serves, Presumed: w.presumed, Reserved: s,
			Index: index}
		var exports []Export
		var hosts []Host
		var volumes []Unit
		switch {
		case !known:
		case w.mapped:
			hosts = []Host{{Name: "h", IQNs: []string{"iqn.h"}, LUNs: []HostLUN{{w.volume, 1, false}},
				Paths: PathsNodes}}
			volumes = []Unit{unit}
			if w.second != (ids.Volume{}) {
				hosts[0].LUNs = append(hosts[0].LUNs, HostLUN{w.second, 2, false})
				volumes = append(volumes, Unit{Volume: w.second, Name: "second", Geometry: geometry, Access: groupA})
			}
		default:
			exports = []Export{{Unit: unit, LUN: 1, Paths: PathsNodes}}
		}
		if err := n.hosts.Apply(exports, hosts, volumes); err != nil {
			w.t.Fatal(err)
		}
	}
}

// serve makes the node serve the volume by a new mirror.
func (n *worldNode) serve() *fakeMirror { return n.serveLost(0) }

// serveLost does the same by a mirror that reports how often acknowledged writes may have been lost.
func (n *worldNode) serveLost(losses uint64) *fakeMirror {
	m := &fakeMirror{data: n.w.data, held: map[*block.Request]*time.Timer{}, losses: losses, size: n.w.size}
	n.hosts.Serve(n.w.volume, m, n.w.store)
	return m
}

func (w *world) close() {
	for _, n := range []*worldNode{w.a, w.b} {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		n.server.Shutdown(ctx)
		n.hosts.StandbyAll()
	}
}

// Accept implements net.Listener.
func (n *worldNode) Accept() (net.Conn, error) {
	select {
	case c := <-n.conns:
		return c, nil
	case <-n.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The server calls it more than once.
func (n *worldNode) Close() error {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	select {
	case <-n.closed:
	default:
		close(n.closed)
	}
	return nil
}

// Addr implements net.Listener.
func (n *worldNode) Addr() net.Addr { return net.TCPAddrFromAddrPort(n.addr) }

// pipe is one end of a connection in memory, with addresses.
type pipe struct {
	net.Conn
	local, remote net.Addr
}

func (p pipe) LocalAddr() net.Addr  { return p.local }
func (p pipe) RemoteAddr() net.Addr { return p.remote }

// fakeMirror carries requests out on the data, holds them as a mirror does, or fails them. A request that is held has
// not been carried out.
type fakeMirror struct {
	data   *blocktest.Memory
	losses uint64
	size   int64

	mu      sync.Mutex
	holding bool
	fails   func(*block.Request) error
	held    map[*block.Request]*time.Timer
}

func (m *fakeMirror) Geometry() block.Geometry {
	g := geometry
	g.Losses, g.Size = m.losses, m.size
	return g
}

func (m *fakeMirror) Submit(r *block.Request) {
	m.mu.Lock()
	if m.fails != nil {
		if err := m.fails(r); err != nil {
			m.mu.Unlock()
			r.Err = err
			r.Done(r)
			return
		}
	}
	if m.holding {
		m.held[r] = time.AfterFunc(worldHold, func() { m.end(r, block.ErrHeld) })
		m.mu.Unlock()
		return
	}
	m.mu.Unlock()
	m.data.Submit(r)
}

// end ends a held request: with an error, or by carrying it out.
func (m *fakeMirror) end(r *block.Request, err error) {
	m.mu.Lock()
	timer, ok := m.held[r]
	delete(m.held, r)
	m.mu.Unlock()
	if !ok {
		return
	}
	timer.Stop()
	if err == nil {
		m.data.Submit(r)
		return
	}
	r.Err = err
	r.Done(r)
}

func (m *fakeMirror) hold() {
	m.mu.Lock()
	m.holding = true
	m.mu.Unlock()
}

// release ends all held requests, and stops holding.
func (m *fakeMirror) release(err error) {
	m.mu.Lock()
	m.holding = false
	var all []*block.Request
	for r := range m.held {
		all = append(all, r)
	}
	m.mu.Unlock()
	for _, r := range all {
		m.end(r, err)
	}
}

// fail makes the requests fail for which f returns an error. If f is nil, none fails any more.
func (m *fakeMirror) fail(f func(*block.Request) error) {
	m.mu.Lock()
	m.fails = f
	m.mu.Unlock()
}

// fence plays the end of the epoch: all held requests fail, and all later ones.
func (m *fakeMirror) fence() {
	m.fail(func(*block.Request) error { return block.ErrEnded })
	m.release(block.ErrEnded)
}

// StandbyAll calls Standby for every volume.
func (r *Registry) StandbyAll() {
	r.mu.Lock()
	served := map[ids.Volume]struct{}{}
	for v := range r.devices {
		served[v] = struct{}{}
	}
	for v := range r.holdDevices {
		served[v] = struct{}{}
	}
	r.mu.Unlock()
	for v := range served {
		r.Standby(v)
	}
}

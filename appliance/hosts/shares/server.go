package shares

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/hosts/ports"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/groups"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// Sockets are the sockets of a node's NFS server: one pair, TCP and UDP, for NFS, and a second one if there is a
// portmapper.
type Sockets struct {
	streams []net.Listener
	packets []net.PacketConn
	rpcbind *nfs.Registration // nil unless the machine's rpcbind is to stand in for the portmapper
}

// Listen opens the sockets for the configured addresses. If the NFS address is empty, it opens no socket. If the port
// of the portmapper cannot be opened, Listen goes on without it. Then clients ask the machine's rpcbind (RpcbindLoop),
// or need the options port and mountport.
func Listen(nfs, portmap string, log *slog.Logger) (*Sockets, error) {
	s := &Sockets{}
	if nfs == "" {
		return s, nil
	}
	if err := s.listen("address.nfs", nfs); err != nil {
		return nil, err
	}
	if portmap == "" {
		return s, nil
	}
	if err := s.listen("address.portmap", portmap); err != nil {
		if s.rpcbind = RpcbindFor(nfs, portmap); s.rpcbind == nil || s.rpcbind.Check(context.Background()) != nil {
			log.Warn("there is no portmapper, so clients need the options port and mountport, and showmount does "+
				"not work", "err", err)
		}
	}
	return s, nil
}

func (s *Sockets) listen(key, addr string) error {
	l, err := ports.Listen(key, addr)
	if err != nil {
		return err
	}
	p, err := ports.ListenPacket(key, l.Addr().String())
	if err != nil {
		l.Close()
		return err
	}
	s.streams, s.packets = append(s.streams, l), append(s.packets, p)
	return nil
}

// Streams returns the TCP sockets.
func (s *Sockets) Streams() []net.Listener { return s.streams }

// Portmap reports whether there are sockets for a portmapper.
func (s *Sockets) Portmap() bool { return len(s.streams) > 1 }

// Close closes the sockets, so that no new client can connect. It may be called several times.
func (s *Sockets) Close() {
	for _, l := range s.streams {
		l.Close()
	}
	for _, p := range s.packets {
		p.Close()
	}
}

// ServerConfig is what a Server needs.
type ServerConfig struct {
	Sockets *Sockets
	Cluster *cluster.Cluster
	Events  *events.Log
	Hold    func() time.Duration // returns hold_timeout
	Now     func() time.Time     // returns the time on which the nodes agree
	// OpenSnapshot returns a device that reads a snapshot, as long as this node serves its volume.
	OpenSnapshot func(catalog.Snapshot) (SnapshotBytes, error)
	Log          *slog.Logger
	// Writable returns how many more bytes the pools of a volume can take. It may be nil.
	Writable func(ids.Volume) int64
	// GuestRequests is passed on in share.Config.
	GuestRequests func() int64
	// Current is passed on in nfs.Config.
	Current func(context.Context) bool
	// Stale is called for each call with a handle of a share that is not exported. It may be nil.
	Stale func(share ids.Volume, client netip.Addr)
}

// Server is a node's NFS server with its Shares. Even if it has no sockets, the shares are open, for admins.
type Server struct {
	*Shares
	parts    ServerConfig
	frontEnd atomic.Pointer[frontEnd]
	local    sync.Map // a *localAddresses for each virtual address
	resets   vip.DelayedResets
}

// NewServer returns a Server. Clients can connect after Run was called.
func NewServer(cfg ServerConfig) (*Server, error) {
	c, exports := cfg.Cluster, newExportCache(cfg.Cluster.State)
	s := &Server{parts: cfg, Shares: New(Config{
		Catalog:   func(v ids.Volume, epoch uint64) share.Catalog { return shareCatalog{c, v, epoch} },
		TotalMeta: func() int64 { return c.State().TreeMeta() },
		Quota:     func(v ids.Volume, uid uint32) int64 { return c.State().QuotaOf(v, uid) },
		Exports:   exports.list, Export: exports.lookUp,
		Certain: func(ctx context.Context) bool {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return c.VerifyLeader(ctx)
		},
		Hold: cfg.Hold, Now: cfg.Now, Log: cfg.Log,
		Snapshots:       func(v ids.Volume) []catalog.Snapshot { return c.State().SnapshotsOf(v) },
		UnreliableTimes: func(x catalog.Snapshot) bool { return c.State().WasForcedSince(x) },
		OpenSnapshot:    cfg.OpenSnapshot,
		Writable:        cfg.Writable,
		GuestRequests:   cfg.GuestRequests,
		HasEligibleReplica: func(id ids.Volume) bool {
			v := c.State().Volumes[id]
			return v.HasEligibleReplica()
		},
	})}
	first, err := s.newFrontEnd(cfg.Sockets)
	if err != nil {
		return nil, err
	}
	s.frontEnd.Store(first)
	return s, nil
}

func (s *Server) newFrontEnd(sockets *Sockets) (d *frontEnd, err error) {
	d, c, log := &frontEnd{sockets: sockets, replaced: make(chan struct{})}, s.parts.Cluster, s.parts.Log
	all := sockets.streams
	if len(all) == 0 {
		return d, nil
	}
	port := func(l net.Listener) uint16 { return netip.MustParseAddrPort(l.Addr().String()).Port() }
	at := nfs.Ports{NFS: port(all[0]), Mount: port(all[0]), Portmap: 111}
	if sockets.Portmap() {
		at.Portmap = port(all[1])
	}
	d.nfs, err = nfs.New(nfs.Config{Exports: s.Shares, Key: c.Secret("file handles of shares"), Ports: at,
		Stale: s.parts.Stale, Current: s.parts.Current, BeforeClose: s.beforeClose,
		LocalAddrs: s.ownAddresses, Log: log, Groups: groups.New(log).Of, Refused: refusalReporter(func(e event.Event) {
			e.Node = c.Self()
			s.parts.Events.Add(e)
		}, time.Now)})
	return d, err
}

// VirtualServices returns the services that need sockets of their own at the virtual address, because the usual ones
// do not accept connections to it. They use the same ports as elsewhere, because the portmapper reports only one port.
func (s *Server) VirtualServices(virtual netip.Addr) (all []vip.Service) {
	d := s.frontEnd.Load()
	for _, l := range d.sockets.streams {
		own, err := netip.ParseAddrPort(l.Addr().String())
		if err == nil && !own.Addr().IsUnspecified() && own.Addr() != virtual {
			all = append(all, vip.Service{Port: own.Port(), Stream: d.nfs.Serve, Packet: d.nfs.ServePacket})
		}
	}
	return all
}

// Drop ends the clients' connections. The next leader answers the calls that were not answered (invariant 8, fence).
func (s *Server) Drop(cause error) {
	if d := s.frontEnd.Load(); d.nfs != nil {
		d.nfs.Drop(cause)
	}
}

// Drain waits for the end of the NFS calls that were accepted before the rules of a share were restricted.
func (s *Server) Drain(ctx context.Context, v ids.Volume) error {
	d := s.frontEnd.Load()
	if d.nfs == nil {
		return nil
	}
	return d.nfs.Drain(ctx, v)
}

// Unlocked notifies the NFS server that locks on a share were released by somebody other than their client. Clients
// that wait for these locks now get them.
func (s *Server) Unlocked(v ids.Volume) {
	if d := s.frontEnd.Load(); d.nfs != nil {
		d.nfs.Unlocked(v)
	}
}

// IsRunning tells whether the machine of a client answers on one of its connections before ctx ends.
func (s *Server) IsRunning(ctx context.Context, client netip.Addr) bool {
	d := s.frontEnd.Load()
	return d.nfs != nil && d.nfs.IsRunning(ctx, client)
}

// Shutdown ends the clients' connections after the calls in flight have been answered, or when ctx ends.
func (s *Server) Shutdown(ctx context.Context) error {
	d := s.frontEnd.Load()
	if d.nfs == nil {
		return nil
	}
	return d.nfs.Shutdown(ctx)
}

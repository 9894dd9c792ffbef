package nfs

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net"
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// Config is what New needs to make a Server.
type Config struct {
	Exports Exports
	// Current waits until Exports has all changes that were made before the call, and returns false if this node cannot
	// know that. It may be nil if Exports never lags.
	Current func(context.Context) bool
	// Key makes file handles hard to guess. It must be the same on every node and must never change, because handles
	// that were made with another key are refused. It has at most 64 bytes. If it is empty, the check in a handle is
	// only a checksum.
	Key   []byte
	Ports Ports
	// ClientPortmap is the port of the portmap on clients; 0 means 111. The server asks it for the lock manager of a
	// client that has waited for a lock.
	ClientPortmap uint16
	Log           *slog.Logger // nil: nothing is logged
	Limits        rpc.Limits
	// Refused, if not nil, is called for each connection that was refused because too many connections are open. It
	// must not block.
	Refused func(rpc.Refusal)
	// BeforeClose, if not nil, is called for each connection that ends, before it is closed. It must not block.
	BeforeClose func(net.Conn)
	// Stale, if not nil, is called for each call with a handle of a share that is not exported. It must not block.
	Stale func(share ids.Volume, client netip.Addr)
	// Groups returns the groups of a user that this machine knows. It is nil if they cannot be looked up. It may take
	// some seconds, and is called by many goroutines at once.
	Groups func(ctx context.Context, uid uint32) []uint32
	// LocalAddrs returns this machine's own addresses if its argument is the virtual address, and nil for any other
	// address. The first result identifies local clients in NLM locks. It must be the source address that this machine
	// uses to reach the virtual address while another node has it. If that source address is unknown, the first result
	// must be the virtual address itself.
	//
	// LocalAddrs is called concurrently, for each call of a client on this machine, so it must be fast. It may be nil
	// if there is no virtual address.
	LocalAddrs func(netip.Addr) []netip.Addr
}

// Ports are the ports that portmap reports to clients.
type Ports struct {
	NFS     uint16 // TCP; 2049 is usual
	Mount   uint16 // TCP and UDP, for MOUNT, NLM and NSM; may be the same as NFS
	Portmap uint16 // TCP and UDP; clients expect 111
}

// ErrConfig is returned for an invalid Config.
var ErrConfig = errors.New("nfs: invalid configuration")

// Server answers portmap, MOUNT, NLM, NSM and NFS on every socket that it is given. So all of these except portmap
// can share a port. NFS is available only over TCP.
type Server struct {
	cfg     Config
	log     *slog.Logger
	handles handleCodec
	rpc     *rpc.Server
	retries retransmitGuard
	late    delayedWrites
	drains  callTracker
	mounts  mountList
	usage   mountUsage
	users   recentUsers
	load    loadCounters

	portRefusals portRefusals
	grants       *lockGranter
	turns        messageQueues
}

// New returns a Server. It starts no goroutine.
func New(cfg Config) (*Server, error) {
	if cfg.Exports == nil || len(cfg.Key) > 64 || cfg.Ports.NFS == 0 || cfg.Ports.Mount == 0 || cfg.Ports.Portmap == 0 {
		return nil, ErrConfig
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, log: cfg.Log, handles: handleCodec{cfg.Key},
		retries: retransmitGuard{busy: map[retryKey]chan struct{}{}},
		drains:  callTracker{busy: map[ids.Volume]*shareCalls{}}}
	s.late.seed = maphash.MakeSeed()
	s.grants = newLockGranter(s)
	var err error
	s.rpc, err = rpc.New(rpc.Config{
		Programs: []rpc.Program{
			{Number: nfs3.Program, Low: nfs3.Version, High: nfs3.Version, Serve: s.nfs, NonIdempotent: isModifyingProc},
			{Number: nfs3.MountProgram, Low: mountVersion, High: mountVersion, UDP: true, Serve: s.mount},
			{Number: lockProgram, Low: lockVersion, High: lockVersion, UDP: true, Serve: s.nlm,
				NonIdempotent: modifiesLocks},
			{Number: stateProgram, Low: stateVersion, High: stateVersion, UDP: true, Serve: s.nsm,
				NonIdempotent: func(proc uint32) bool { return proc == stateNotify }},
			{Number: nfs3.PortProgram, Low: portVersion, High: bindVersion, UDP: true, Serve: s.portmap},
		},
		AlignedOffset: writeDataOffset,
		// Known only selects the resource limits, and grants no access. So it does not matter here which server address
		// the client has called.
		Known:   func(a netip.Addr) bool { return s.isKnownClient(s.origin(a, a)) },
		Refused: cfg.Refused, Log: cfg.Log, Limits: cfg.Limits,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	s.rpc.BeforeClose(cfg.BeforeClose)
	return s, nil
}

// Serve serves the connections of l, and ServePacket the datagrams of p. Both always return an error; after Shutdown
// it is rpc.ErrShutdown.
func (s *Server) Serve(l net.Listener) error         { return s.rpc.Serve(l) }
func (s *Server) ServePacket(p net.PacketConn) error { return s.rpc.ServePacket(p) }

// Shutdown stops granting blocked locks and reading calls. It waits until the calls in progress are answered or ctx is
// done, and then closes all connections (rpc.Server.Shutdown).
func (s *Server) Shutdown(ctx context.Context) error {
	s.grants.close()
	return s.rpc.Shutdown(ctx)
}

// Drop ends all connections. Calls in progress get no reply, because another node may serve the shares now (invariant
// 8, fence).
func (s *Server) Drop(cause error) { s.rpc.Drop(cause) }

// Drain waits for all NFS calls to a share that are in progress when it is called (invariant 17, serve first). To
// change or remove an export, first change it in Exports and then call Drain.
func (s *Server) Drain(ctx context.Context, share ids.Volume) error { return s.drains.wait(ctx, share) }

// Unlocked must be called when locks of a share were released by other means than an NLM call to this server. The
// server then grants them to blocked clients.
func (s *Server) Unlocked(share ids.Volume) { s.grants.retryShare(share) }

// errExportsLag leaves a call without a reply, so that the client tries again.
var errExportsLag = errors.New("nfs: this node's list of exports may be out of date")

// currentExports returns all exports, for a reply that denies that there are others. Clients take that as final.
func (s *Server) currentExports(ctx context.Context) ([]*Export, error) {
	if s.cfg.Current != nil && !s.cfg.Current(ctx) {
		return nil, errExportsLag
	}

	return s.cfg.Exports.All(), nil
}

// isKnownClient tells whether a client may use at least one export.
func (s *Server) isKnownClient(client clientOrigin) bool {
	for _, e := range s.cfg.Exports.All() {
		if _, ok := e.rule(client); ok {
			return true
		}
	}
	return false
}

// nfs answers the calls of NFS version 3.
func (s *Server) nfs(ctx context.Context, rc *rpc.Call, out *rpc.Reply) error {
	if rc.Proc == nfs3.ProcNull {
		return nil
	}
	if rc.Proc >= nfs3.Procedures {
		return sunrpc.ProcUnavail
	}
	c := s.newCall(rc, out)
	defer func() { c.leave() }()
	if isModifyingProc(rc.Proc) {
		args := *rc.Args // a copy, because procedures read the arguments from their beginning again
		leave, err := s.retries.enter(ctx, retryKey{c.caller.Client, rc.XID, rc.Proc,
			string(args.Opaque(nfs3.MaxHandle))})
		if err != nil {
			return err
		}
		defer leave()
	}
	defer c.countLoad()

	return procedures[rc.Proc](c, ctx)
}

// procedures has the procedures of NFS version 3 by their numbers.
var procedures = [nfs3.Procedures]func(*call, context.Context) error{
	nfs3.ProcGetattr:     (*call).getattr,
	nfs3.ProcSetattr:     (*call).setattr,
	nfs3.ProcLookup:      (*call).lookup,
	nfs3.ProcAccess:      (*call).access,
	nfs3.ProcReadlink:    (*call).readlink,
	nfs3.ProcRead:        (*call).read,
	nfs3.ProcWrite:       (*call).write,
	nfs3.ProcCreate:      (*call).create,
	nfs3.ProcMkdir:       (*call).mkdir,
	nfs3.ProcSymlink:     (*call).symlink,
	nfs3.ProcMknod:       (*call).mknod,
	nfs3.ProcRemove:      (*call).remove,
	nfs3.ProcRmdir:       (*call).remove,
	nfs3.ProcRename:      (*call).rename,
	nfs3.ProcLink:        (*call).link,
	nfs3.ProcReaddir:     (*call).readdir,
	nfs3.ProcReaddirplus: (*call).readdirplus,
	nfs3.ProcFsstat:      (*call).fsstat,
	nfs3.ProcFsinfo:      (*call).fsinfo,
	nfs3.ProcPathconf:    (*call).pathconf,
	nfs3.ProcCommit:      (*call).commit,
}

// Package browse shows all backups of a repository as files, by NFS on the loopback address. It needs no cluster.
//
// The export has a directory VOLUME/BACKUP for each backup, and a symbolic link VOLUME/latest to the newest one. A
// backup's directory contains the image of a volume, or the files of a share. The server is willscott/go-nfs. It has no
// portmapper and no file locking. It does not authenticate users either, so it accepts connections only from root and
// from the user who runs it.
package browse

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"

	gonfs "github.com/willscott/go-nfs"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// callsAtOnce is how many calls of one connection are answered at the same time. A mount has a single connection, so a
// guest that runs from it would otherwise wait for a distant repository once for each read.
const callsAtOnce = 16

// Config says what a Server shows.
type Config struct {
	Backups []repository.Backup // the oldest first
	// Open returns the files of a backup. It is called when a client first looks into the backup. The files
	// must be safe for concurrent use.
	Open func(ctx context.Context, id string) (restore.Source, error)
	// OnReadError is called, from any goroutine, for each path that could not be read. It is needed because the NFS
	// client gets only a status code, and often a misleading one.
	OnReadError func(path string, err error)
	Port        uint16 // 0: any that is free
}

// Server serves backups.
type Server struct {
	cfg      Config
	listener *net.TCPListener
}

// Listen opens the TCP port. The caller must then call Serve.
func Listen(cfg Config) (*Server, error) {
	at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), cfg.Port)
	l, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(at))
	if err != nil {
		return nil, fmt.Errorf("opening the port for NFS: %w", err)
	}
	return &Server{cfg, l}, nil
}

// Port returns the port for both NFS and MOUNT.
func (s *Server) Port() uint16 { return s.listener.Addr().(*net.TCPAddr).AddrPort().Port() }

// MountOptions returns the options with which Linux mounts the export "127.0.0.1:/". With "soft", programs get errors
// when the server has ended, and do not hang.
func (s *Server) MountOptions() string {
	return fmt.Sprintf("ro,nosuid,nodev,soft,vers=3,tcp,nolock,noacl,port=%d,mountport=%[1]d", s.Port())
}

// URL returns the address by which programs with libnfs find a path of the export.
func (s *Server) URL(path string) string {
	return fmt.Sprintf("nfs://127.0.0.1/%s?nfsport=%d&mountport=%[2]d&auto-traverse-mounts=0", path, s.Port())
}

// silenceGoNFSLog turns off the log of go-nfs, which is global, and would report each client that asks for an unknown
// program.
var silenceGoNFSLog = sync.OnceFunc(func() { gonfs.Log.SetLevel(gonfs.PanicLevel) })

// Serve answers clients until ctx ends, and then closes their connections and the port.
func (s *Server) Serve(ctx context.Context) error {
	silenceGoNFSLog()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { s.listener.Close() })
	server := gonfs.Server{Handler: newHandler(newTree(ctx, s.cfg)), Context: ctx, EnabledNFSVersions: []uint32{3},
		ConcurrentHandlers: callsAtOnce}
	if err := server.Serve(&ownerOnlyListener{s.listener, ctx}); ctx.Err() == nil {
		return fmt.Errorf("accepting a connection: %w", err)
	}
	return nil
}

package limits

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/nfs/rpc"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// These are the second bytes of the addresses of clients: createShare gives only the first ones access.
const (
	withAccess byte = iota
	withoutAccess
)

func TestNodeWorksWithMostNFSConnections(t *testing.T) {
	limits := rpc.DefaultLimits()
	s := newSite(t, testsite.Options{Nodes: 1, NFS: true},
		usage{volumes: 1, nfsConnections: int64(limits.Connections + limits.Unknown)})

	files := s.createShare(api.NewVolume{Name: "files", Size: gib, Replicas: 1})
	s.Succeeds(files.create("image"))

	// The mount has one connection.
	s.openMostNFSConnections(withAccess, limits.Connections-1, limits.PerClient)
	s.openMostNFSConnections(withoutAccess, limits.Unknown, limits.PerUnknown)
	s.reached("all connections")

	s.Must(files.write("image", 0, "a"))
	s.Must(s.snapshot("first", "files"))
	s.Must(files.write("image", 0, "b"))
	s.Run("snapshot restore --yes files first")
	files.expect("image", 0, "a")
}

// openMostNFSConnections checks the limit of one address, and then that of all addresses of a kind.
func (s *site) openMostNFSConnections(kind byte, total, perClient int) {
	s.T.Helper()

	connect := func(client int) error { return s.connectToNFS(net.IPv4(127, kind, 1, byte(client+1))) }

	s.each(perClient, func(int) error { return connect(0) })

	if err := connect(0); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		s.T.Errorf("expected connection %d of one address to be closed, got: %v", perClient+1, err)
	}

	s.each(total-perClient, func(i int) error { return connect(1 + i/perClient) })

	if err := connect(total/perClient + 1); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		s.T.Errorf("expected one more connection of another address to be closed, got: %v", err)
	}
}

// connectToNFS opens a connection for the rest of the test, and waits for the answer to a NULL call.
func (s *site) connectToNFS(from net.IP) error {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}

	conn, err := dialer.DialContext(s.Ctx, "tcp", s.Nodes[0].Config.Address.NFS)
	if err != nil {
		return err
	}

	s.T.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(waitLimit))

	// The record mark, the XID, CALL, RPC 2, NFS 3, NULL, and no credentials (RFC 5531).
	null := []uint32{1<<31 | 40, 1, 0, 2, 100003, 3, 0, 0, 0, 0, 0}
	if err := binary.Write(conn, binary.BigEndian, null); err != nil {
		return err
	}

	const answerLength = 28

	return errOf(io.ReadFull(conn, make([]byte, answerLength)))
}

package nfs_test

import (
	"context"
	"net"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/memshare"
)

// from is a connection in memory that seems to come from a port of 127.0.0.1.
type from struct {
	net.Conn
	port int
}

func (f from) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: f.port} }

// ruled starts a server for a share with one rule. The returned function makes clients that call from any port.
func ruled(t *testing.T, share nfs.Share, rule nfs.Rule, groups func(context.Context, uint32) []uint32) func(int,
	sunrpc.Cred) *nfsclient.Client {
	t.Helper()
	p := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
	exports := &memshare.Exports{}
	rule.Clients = everybody
	exports.Set(nfs.Export{Path: "/vol", ID: ids.Volume{1}, Share: share, Rules: []nfs.Rule{rule}})
	srv, err := nfs.New(nfs.Config{Exports: exports, Ports: nfs.Ports{NFS: 1, Mount: 1, Portmap: 1}, Groups: groups})
	if err != nil {
		t.Fatal(err)
	}
	go srv.Serve(p)
	t.Cleanup(func() {
		if err := srv.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return func(port int, cred sunrpc.Cred) *nfsclient.Client {
		c := nfsclient.New(sunrpc.ClientConfig{Cred: cred, Dial: func(context.Context) (net.Conn, error) {
			a, b := net.Pipe()
			p.conns <- from{b, port}
			return a, nil
		}})
		t.Cleanup(c.Close)
		return c
	}
}

// TestSecure: with Secure, an export can be used only from ports below 1024. This holds for mounts, and also for
// calls with a file handle that the caller has guessed or overheard.
func TestSecure(t *testing.T) {
	root := sunrpc.Cred{Flavor: sunrpc.AuthSys}
	client := ruled(t, memshare.New(8<<20), nfs.Rule{Secure: true}, nil)
	h, _, err := client(1023, root).Mount(t.Context(), "/vol")
	want(t, "MNT from port 1023", err, nil)
	_, err = client(1000, root).Getattr(t.Context(), h)
	want(t, "GETATTR from port 1000", err, nil)
	_, _, err = client(1024, root).Mount(t.Context(), "/vol")
	want(t, "MNT from port 1024", err, nfs3.ErrAccess)
	_, err = client(50000, root).Getattr(t.Context(), h)
	want(t, "GETATTR from port 50000", err, nfs3.ErrAccess)
	_, _, err = ruled(t, memshare.New(8<<20), nfs.Rule{}, nil)(50000, root).Mount(t.Context(), "/vol")
	want(t, "MNT from port 50000, without the option", err, nil)
}

// TestManageGIDs: a call names at most 16 groups. If it names 16, the user may be in others, which are looked up if
// the rule has ManageGIDs.
func TestManageGIDs(t *testing.T) {
	sixteen := make([]uint32, 16)
	for i := range sixteen {
		sixteen[i] = uint32(100 + i)
	}
	share := memshare.New(8 << 20)
	root := ruled(t, share, nfs.Rule{}, nil)(1000, sunrpc.Cred{Flavor: sunrpc.AuthSys})
	h, _, err := root.Mount(t.Context(), "/vol")
	if err != nil {
		t.Fatal(err)
	}
	team, err := root.Mkdir(t.Context(), h, "team", nfs3.SetAttr{Mode: new(uint32(0o770)), GID: new(uint32(200))})
	if err == nil {
		_, err = root.Mkdir(t.Context(), team.File, "in", mode(0o777))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what   string
		rule   nfs.Rule
		groups []uint32
		want   error
	}{
		{"the 17th group", nfs.Rule{ManageGIDs: true}, sixteen, nil},
		{"without the option", nfs.Rule{}, sixteen, nfs3.ErrAccess},
		{"who names 15 is in no others", nfs.Rule{ManageGIDs: true}, sixteen[:15], nfs3.ErrAccess},
		{"who is nobody", nfs.Rule{ManageGIDs: true, Squash: nfs.SquashAll, AnonUID: 9, AnonGID: 9}, sixteen,
			nfs3.ErrAccess},
	} {
		client := ruled(t, share, c.rule, func(_ context.Context, uid uint32) []uint32 {
			if uid != 7 {
				t.Errorf("%s: user %d is looked up", c.what, uid)
			}
			return []uint32{200, 0}
		})
		_, _, err := client(1000, sunrpc.Cred{Flavor: sunrpc.AuthSys, UID: 7, GID: 7, Groups: c.groups}).Mount(
			t.Context(), "/vol/team/in")
		want(t, c.what, err, c.want)
	}
}

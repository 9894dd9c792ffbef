package nfs_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// bind returns the arguments of GETADDR and similar procedures of rpcbind.
func bind(prog, vers uint32, netid string) func(*xdr.Encoder) {
	return func(e *xdr.Encoder) {
		e.Uint32(prog)
		e.Uint32(vers)
		for _, s := range []string{netid, "", "root"} {
			e.String(s)
		}
	}
}

// ask calls a procedure over UDP.
func ask(t *testing.T, c net.Conn, xid, prog, vers, proc uint32, args func(*xdr.Encoder)) (*xdr.Decoder, error) {
	t.Helper()
	var e xdr.Encoder
	sunrpc.WriteCall(&e, sunrpc.Header{XID: xid, Prog: prog, Vers: vers, Proc: proc, Cred: sunrpc.Cred{
		Flavor: sunrpc.AuthSys}}, "h")
	if args != nil {
		args(&e)
	}
	b := make([]byte, 9000)
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write(e.B); err != nil {
		t.Fatal(err)
	}
	n, err := c.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	r := xdr.NewDecoder(b[:n], nil)
	_, err = sunrpc.ReadReply(r)
	return r, err
}

// TestBind asks for universal addresses over TCP and UDP, as macOS and clients with IPv6 do.
func TestBind(t *testing.T) {
	d := open(t)
	packets := d.packets()
	port := netip.MustParseAddrPort(d.addr).Port()
	here := fmt.Sprintf("127.0.0.1.%d.%d", port>>8, port&255)
	xid := uint32(0)
	byUDP := func(vers, proc uint32, args func(*xdr.Encoder)) (*xdr.Decoder, error) {
		xid++
		return ask(t, packets, xid, nfs3.PortProgram, vers, proc, args)
	}
	byTCP := func(vers, proc uint32, args func(*xdr.Encoder)) (*xdr.Decoder, error) {
		return d.c.RPC().Call(t.Context(), nfs3.PortProgram, vers, proc, args, nil)
	}
	for _, c := range []struct {
		what             string
		ask              func(vers, proc uint32, args func(*xdr.Encoder)) (*xdr.Decoder, error)
		vers, proc       uint32
		prog, progVers   uint32
		netid, addresses string
	}{
		{"GETADDR of NFS", byTCP, 3, 3, nfs3.Program, 3, "tcp", here},
		{"GETADDR of NFS", byTCP, 4, 3, nfs3.Program, 3, "tcp", here},
		{"NFS by TCP, asked by UDP", byUDP, 4, 3, nfs3.Program, 3, "tcp", here},
		{"NFS by UDP", byUDP, 4, 3, nfs3.Program, 3, "udp", ""},
		{"the lock manager, as it was asked", byUDP, 3, 3, 100021, 4, "", here},
		{"GETADDR of another version", byTCP, 4, 3, nfs3.Program, 4, "tcp", here},
		{"GETVERSADDR", byUDP, 4, 9, nfs3.Program, 3, "tcp", here},
		{"GETVERSADDR of another version", byUDP, 4, 9, nfs3.Program, 4, "tcp", ""},
		{"what is not there", byTCP, 3, 3, 100227, 3, "tcp", ""},
	} {
		r, err := c.ask(c.vers, c.proc, bind(c.prog, c.progVers, c.netid))
		if got := r.String(99); err != nil || got != c.addresses || r.Err() != nil || r.Left() != 0 {
			t.Errorf("%s, version %d: %q, want %q (%v, %v)", c.what, c.vers, got, c.addresses, err, r.Err())
		}
	}
	r, err := byUDP(4, 11, bind(nfs3.MountProgram, 3, ""))
	var all [][5]string
	for r.Bool() {
		all = append(all, [5]string{r.String(99), r.String(99), fmt.Sprint(r.Uint32()), r.String(99), r.String(99)})
	}
	if diff := cmp.Diff(all, [][5]string{{here, "tcp", "3", "inet", "tcp"}, {here, "udp", "1", "inet", "udp"}}); err !=
		nil || diff != "" || r.Left() != 0 {
		t.Error("GETADDRLIST:", err, diff)
	}
	r, err = byTCP(3, 4, nil)
	n := 0
	for ; r.Bool(); n++ {
		if _, _, _, at, _ := r.Uint32(), r.Uint32(), r.String(99), r.String(99), r.String(99); at != here {
			t.Error("DUMP:", at)
		}
	}
	if err != nil || n != 13 || r.Left() != 0 {
		t.Error("DUMP:", err, n)
	}
	for _, vers := range []uint32{3, 4} {
		for _, proc := range []uint32{1, 2} {
			if r, err := byTCP(vers, proc, bind(1, 1, "tcp")); err != nil || r.Bool() {
				t.Errorf("version %d, procedure %d: somebody changes what is registered: %v", vers, proc, err)
			}
		}
		_, err := byTCP(vers, 3, nil)
		want(t, "GETADDR of nothing", err, sunrpc.GarbageArgs)
		_, err = byTCP(vers, 5, bind(1, 1, "tcp"))
		want(t, "CALLIT", err, sunrpc.ProcUnavail)
	}
	_, err = byTCP(3, 9, bind(nfs3.Program, 3, "tcp"))
	want(t, "version 3 of GETVERSADDR", err, sunrpc.ProcUnavail)
}

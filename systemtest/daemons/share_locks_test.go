package daemons

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// These are procedures and results of NLM version 4.
const (
	nlmLock, nlmUnlock             = 2, 4
	nlmGranted, nlmDenied, nlmWait = 0, 1, 3
)

// nlm locks or unlocks a whole file in the name of a host.
func nlm(ctx context.Context, c *nfsclient.Client, proc uint32, host string, file nfs3.Handle, wait bool) (uint32,
	error) {
	return nlmWithState(ctx, c, nlmCall{proc: proc, host: host, file: file, wait: wait, state: 1})
}

// nlmCall is a call about a whole file. Each boot of a host, which has its own state number, uses another process.
type nlmCall struct {
	proc, state uint32
	host        string
	file        nfs3.Handle
	wait        bool
}

func nlmWithState(ctx context.Context, c *nfsclient.Client, call nlmCall) (uint32, error) {
	proc, host, file, wait := call.proc, call.host, call.file, call.wait
	r, err := c.RPC().Call(ctx, 100021, 4, proc, func(e *xdr.Encoder) {
		e.String("cookie")
		if proc == nlmLock {
			e.Bool(wait)
			e.Bool(true)
		}
		e.String(host)
		e.Opaque(file)
		e.String("owner")
		e.Uint32(call.state)
		e.Uint64(0)
		e.Uint64(0)
		if proc == nlmLock {
			e.Bool(false)
			e.Uint32(call.state)
		}
	}, nil)
	if err != nil {
		return 0, err
	}
	if cookie := r.String(64); cookie != "cookie" {
		return 0, fmt.Errorf("the answer is to %q", cookie)
	}
	return r.Uint32(), r.Err()
}

// TestLocksOverALeadersDeath: a lock still belongs to its owner after the leader has died, without being reclaimed. A
// host that waits for the lock asks again, as lock managers do, and gets it when it is free.
func TestLocksOverALeadersDeath(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3, NFS: true})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if _, err := c.Client().CreateShare(ctx, api.NewVolume{Name: "s", Size: 64 << 20, Replicas: 2}); err != nil {
		t.Fatal(err)
	}
	s, err := c.Client().SetShareRule(ctx, "s",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	if err != nil {
		t.Fatal(err)
	}
	at := netip.AddrPortFrom(netip.MustParseAddrPort(c.Virtual).Addr(), s.Servers[0].Port).String()
	a, b := nfsclient.New(nfsclient.Dial(at)), nfsclient.New(nfsclient.Dial(at))
	defer a.Close()
	defer b.Close()
	h, _, err := a.Mount(ctx, s.Path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := a.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: h, Name: "f"}, How: nfs3.Guarded})
	if err != nil {
		t.Fatal(err)
	}
	is := func(what string, c *nfsclient.Client, proc uint32, host string, wait bool, want uint32) {
		t.Helper()
		if got, err := nlm(ctx, c, proc, host, f.File, wait); err != nil || got != want {
			t.Fatalf("%s: %d, not %d (%v)", what, got, want, err)
		}
	}
	is("the first lock", a, nlmLock, "a", false, nlmGranted)
	is("the second waits", b, nlmLock, "b", true, nlmWait)
	st, err := c.WaitStatus(ctx, "all to be well", local.Timeout, func(st api.Status) bool {
		return st.Bound && bothInSync(st)
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Must(c.Kill(c.Index(st.Leader)))
	is("the lock is there under the next leader", b, nlmLock, "b", false, nlmDenied)
	is("its owner has it", a, nlmLock, "a", false, nlmGranted)
	is("the first gives it back", a, nlmUnlock, "a", false, nlmGranted)
	is("the second gets it", b, nlmLock, "b", true, nlmGranted)
	is("then the first has to wait", a, nlmLock, "a", false, nlmDenied)
}

// TestLocksOfADeadHost: a host dies for good while it has locked a disk image. Every node shows the lock to an admin,
// who can release it, so that another host can start the guest. Other hosts' locks stay.
func TestLocksOfADeadHost(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3, NFS: true})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	admin := c.Client()
	if _, err := admin.CreateShare(ctx, api.NewVolume{Name: "s", Size: 64 << 20, Replicas: 2}); err != nil {
		t.Fatal(err)
	}
	s, err := admin.ExportShareTo(ctx, "s", []string{"127.0.0.99", "127.0.0.0/255.0.0.0"},
		api.ShareRule{Squash: "none"})
	if err != nil || len(s.Rules) != 2 {
		t.Fatal(s.Rules, err)
	}
	c.Run("share export s --client 127.0.0.0/8 --insecure")
	at := netip.AddrPortFrom(netip.MustParseAddrPort(c.Virtual).Addr(), s.Servers[0].Port).String()
	host := func(ip string) *nfsclient.Client {
		cfg := nfsclient.Dial(at)
		cfg.Dial = func(ctx context.Context) (net.Conn, error) {
			d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
			return d.DialContext(ctx, "tcp", at)
		}
		return nfsclient.New(cfg)
	}
	dead, next := host("127.0.0.91"), host("127.0.0.92")
	defer next.Close()
	h, _, err := dead.Mount(ctx, s.Path)
	if err != nil {
		t.Fatal(err)
	}
	lock := func(c *nfsclient.Client, name string, file nfs3.Handle, want uint32) {
		t.Helper()
		if got, err := nlm(ctx, c, nlmLock, name, file, false); err != nil || got != want {
			t.Fatalf("%s: %d, not %d (%v)", name, got, want, err)
		}
	}
	var files []nfs3.Handle
	for _, name := range []string{"vm1.qcow2", "vm2.qcow2"} {
		f, err := dead.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: h, Name: name}, How: nfs3.Guarded})
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f.File)
	}
	lock(dead, "hv1", files[0], nlmGranted)
	lock(next, "hv2", files[1], nlmGranted)
	dead.Close()
	lock(next, "hv2", files[0], nlmDenied)
	all, err := admin.ShareLocks(ctx, "s")
	if err != nil || len(all) != 2 || all[0].Client != "127.0.0.91" || all[0].Name != "hv1" ||
		all[0].File != "/vm1.qcow2" || !all[0].Exclusive || all[0].Since == nil {
		t.Fatal(all, err)
	}
	if _, err := admin.UnlockShare(ctx, "s", []string{"hv1", "hv3"}); !errors.Is(err, api.ErrNotFound) {
		t.Fatal(err)
	}
	c.Refuses("make sure that hv1 is off", "share unlock s --client hv1 --accept widens-access")
	lock(next, "hv2", files[0], nlmDenied)
	if freed, err := admin.UnlockShare(ctx, "s", []string{"127.0.0.91"}); err != nil || len(freed) != 1 ||
		freed[0].File != "/vm1.qcow2" {
		t.Fatal(freed, err)
	}
	lock(next, "hv2", files[0], nlmGranted)
	if all, err = admin.ShareLocks(ctx, "s"); err != nil || len(all) != 2 || all[0].Name != "hv2" ||
		all[1].Name != "hv2" {
		t.Fatal(all, err)
	}
	if _, err := admin.UnlockShare(ctx, "s", []string{"hv2"}); !errors.Is(err, api.ErrConflict) {
		t.Fatal("the locks of a host that is running:", err)
	}
	if freed, err := admin.UnlockRunning(ctx, "s", []string{"hv2"}); err != nil || len(freed) != 2 {
		t.Fatal(freed, err)
	}
	if err := admin.UnexportShareTo(ctx, "s", []string{"127.0.0.99", "127.0.0.98"}); !errors.Is(err, api.ErrNotFound) {
		t.Fatal(err)
	}
	if s, err := admin.Share(ctx, "s"); err != nil || len(s.Rules) != 2 {
		t.Fatal("a part of a withdrawal that was refused is done:", s.Rules, err)
	}
}

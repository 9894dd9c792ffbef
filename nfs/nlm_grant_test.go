package nfs_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/porttest"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/memshare"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// granted is a callback that a client's lock manager has received.
type granted struct {
	owner    string
	off, len uint64
	file     nfs3.Handle
	answer   chan uint32 // the status to answer with
}

// lockManager starts a client's portmap and lock manager on one port. Callbacks are sent to the returned channel.
func lockManager(t *testing.T) (uint16, chan granted) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := l.Addr().(*net.TCPAddr).AddrPort().Port()
	calls := make(chan granted)
	srv, err := rpc.New(rpc.Config{Programs: []rpc.Program{
		{Number: nfs3.PortProgram, Low: 2, High: 2, Serve: func(_ context.Context, _ *rpc.Call, r *rpc.Reply) error {
			r.Uint32(uint32(port))
			return nil
		}},
		{Number: 100021, Low: 4, High: 4, Serve: func(ctx context.Context, c *rpc.Call, r *rpc.Reply) error {
			cookie := c.Args.String(64)
			c.Args.Bool()
			c.Args.String(64)
			g := granted{file: c.Args.Opaque(64), answer: make(chan uint32)}
			g.owner = c.Args.String(64)
			c.Args.Uint32()
			g.off, g.len = c.Args.Uint64(), c.Args.Uint64()
			if c.Proc != 5 || c.Args.Err() != nil || c.Args.Left() != 0 || cookie != "cookie" {
				t.Errorf("procedure %d, %v", c.Proc, c.Args.Err())
			}
			select {
			case calls <- g:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			select {
			case stat := <-g.answer:
				r.String(cookie)
				r.Uint32(stat)
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	go srv.Serve(l)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := srv.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	return port, calls
}

// openWith is like open, for clients with a lock manager.
func openWith(t *testing.T) (*testServer, nfs3.Handle, chan granted) {
	t.Helper()
	port, calls := lockManager(t)
	d, f := openAt(t, port, nfs.FindSlowly)
	return d, f, calls
}

// nextGrant returns the next callback.
func nextGrant(t *testing.T, calls chan granted) granted {
	t.Helper()
	select {
	case g := <-calls:
		return g
	case <-time.After(30 * time.Second):
		t.Fatal("nobody is told of a lock")
		return granted{}
	}
}

// openAt is like open, for clients whose portmap uses the given port. The functions in set change the server before
// it serves.
func openAt(t *testing.T, port uint16, set ...func(*nfs.Server)) (*testServer, nfs3.Handle) {
	t.Helper()
	d := open(t)
	f := d.file("f", 0o666, "")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr).AddrPort()
	srv, err := nfs.New(nfs.Config{Exports: d.exports, Key: []byte("key"), ClientPortmap: port, Ports: nfs.Ports{
		NFS: at.Port(), Mount: at.Port(), Portmap: at.Port()}})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range set {
		f(srv)
	}
	go srv.Serve(l)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := srv.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	d.addr = at.String()
	d.c = d.client(sunrpc.Cred{Flavor: sunrpc.AuthSys})
	return d, f
}

// owned returns a request for an exclusive lock of bytes 0 to 9. Procedure 2 (LOCK) waits for it.
func owned(owner string) lockCall {
	return lockCall{proc: 2, host: "h", owner: owner, len: 10, exclusive: true, block: true}
}

func (d *testServer) is(f nfs3.Handle, what string, l lockCall, proc, want uint32) {
	d.t.Helper()
	l.proc = proc
	if stat, _ := d.lock(f, l); stat != want {
		d.t.Errorf("%s: %d, want %d", what, stat, want)
	}
}

// holder returns the owner of a lock on the first byte.
func (d *testServer) holder(f nfs3.Handle) string {
	d.t.Helper()
	_, h := d.lock(f, lockCall{proc: 1, host: "other", owner: "test", len: 1, exclusive: true})
	return h.Owner.Handle
}

const (
	isGranted = 0
	isDenied  = 1
	isBlocked = 3
)

// TestFreedByOthers: locks can be released without a call to the server, for instance by an admin. Clients that wait
// for them are told at once, and need not ask again.
func TestFreedByOthers(t *testing.T) {
	port, calls := lockManager(t)
	var srv *nfs.Server
	d, f := openAt(t, port, nfs.FindSlowly, func(s *nfs.Server) { srv = s })
	dead := owned("a")
	dead.host = "dead"
	d.is(f, "the first", dead, 2, isGranted)
	d.is(f, "the second", owned("b"), 2, isBlocked)
	local := netip.MustParseAddr("127.0.0.1")
	if err := d.share.Release(t.Context(), nfs.Caller{Client: local, XID: 1, Sum: 1},
		rangelock.Owner{Addr: local, Host: "dead"}, 0); err != nil {
		t.Fatal(err)
	}
	srv.Unlocked(d.export.ID)
	g := nextGrant(t, calls)
	if g.owner != "b" {
		t.Error(g.owner)
	}
	g.answer <- isGranted
}

func TestGranted(t *testing.T) {
	d, f, calls := openWith(t)
	d.is(f, "the first", owned("a"), 2, isGranted)
	d.is(f, "the second", owned("b"), 2, isBlocked)
	d.is(f, "the third", owned("c"), 2, isBlocked)
	d.is(f, "the second asks again", owned("b"), 2, isBlocked)
	d.is(f, "UNLOCK", owned("a"), 4, isGranted)
	// It has asked again, so it is behind the third one now.
	g := nextGrant(t, calls)
	if g.owner != "c" || g.off != 0 || g.len != 10 || string(g.file) != string(f) {
		t.Errorf("%+v", g)
	}
	if h := d.holder(f); h != "c" {
		t.Errorf("%q has the lock when its owner is told", h)
	}
	g.answer <- isGranted
	d.is(f, "UNLOCK", owned("c"), 4, isGranted)
	g = nextGrant(t, calls)
	if g.owner != "b" {
		t.Error(g.owner)
	}
	g.answer <- isGranted
	if h := d.holder(f); h != "b" {
		t.Errorf("%q has the lock", h)
	}
}

// refusing is a share that calls a function when it has refused a lock, before it returns the conflicting one.
type refusing struct {
	*memshare.Share
	refused func(nfs.Ref, rangelock.Lock)
}

func (r refusing) Lock(ctx context.Context, c nfs.Caller, f nfs.Ref, l rangelock.Lock) (*rangelock.Lock, error) {
	conflict, err := r.Share.Lock(ctx, c, f, l)
	if conflict != nil {
		r.refused(f, *conflict)
	}
	return conflict, err
}

// TestNoOvertaking: a lock becomes free just after the server has tried it for the first client that waits. That client
// gets it all the same, and not the second one.
func TestNoOvertaking(t *testing.T) {
	port, calls := lockManager(t)
	var srv *nfs.Server
	d, f := openAt(t, port, nfs.FindSlowly, func(s *nfs.Server) { srv = s })
	d.is(f, "the first", owned("a"), 2, isGranted)
	d.is(f, "the second", owned("b"), 2, isBlocked)
	d.is(f, "the third", owned("c"), 2, isBlocked)
	nfs.AwaitGrants(srv)
	e := d.export
	e.Share = refusing{d.share, func(f nfs.Ref, held rangelock.Lock) {
		if held.Owner.Handle != "a" {
			return
		}
		c := nfs.Caller{Client: held.Owner.Addr, XID: 1, Sum: 1}
		if err := d.share.Unlock(t.Context(), c, f, held); err != nil {
			t.Error(err)
		}
		srv.Unlocked(e.ID)
	}}
	d.exports.Set(e)
	srv.Unlocked(e.ID)
	g := nextGrant(t, calls)
	if g.owner != "b" {
		t.Errorf("%q is told first", g.owner)
	}
	g.answer <- isGranted
}

// TestDowngrade: the holder of an exclusive lock makes it a shared one. A client that waits for a shared lock gets it.
func TestDowngrade(t *testing.T) {
	port, calls := lockManager(t)
	var srv *nfs.Server
	d, f := openAt(t, port, nfs.FindSlowly, func(s *nfs.Server) { srv = s })
	shared := func(owner string) lockCall {
		l := owned(owner)
		l.exclusive = false
		return l
	}
	d.is(f, "the writer", owned("a"), 2, isGranted)
	d.is(f, "the reader", shared("b"), 2, isBlocked)
	nfs.AwaitGrants(srv)
	d.is(f, "the writer becomes a reader", shared("a"), 2, isGranted)
	g := nextGrant(t, calls)
	if g.owner != "b" {
		t.Error(g.owner)
	}
	g.answer <- isGranted
}

// TestNotWanted: a client does not want its lock any more, so the next one gets it.
func TestNotWanted(t *testing.T) {
	d, f, calls := openWith(t)
	d.is(f, "the first", owned("a"), 2, isGranted)
	d.is(f, "the second", owned("b"), 2, isBlocked)
	d.is(f, "the third", owned("c"), 2, isBlocked)
	d.is(f, "the fourth", owned("d"), 2, isBlocked)
	third := owned("c")
	third.proc = 3
	d.granted(f, "CANCEL", third)
	d.is(f, "CANCEL again", owned("c"), 3, isDenied)
	d.is(f, "UNLOCK", owned("a"), 4, isGranted)
	g := nextGrant(t, calls)
	// The client asks again while it is being told of its lock. The server must not answer before the callback has
	// ended. Otherwise the lock could be granted and then released.
	again := make(chan uint32, 1)
	go func() {
		r, err := d.c.RPC().Call(context.WithoutCancel(t.Context()), 100021, 4, 2, owned(g.owner).encode(f), nil)
		if err != nil {
			t.Error(err)
			return
		}
		r.String(64)
		again <- r.Uint32()
	}()
	d.is(f, "CANCEL of what is being granted", owned(g.owner), 3, isDenied)
	if g.owner != "b" {
		t.Error(g.owner)
	}
	select {
	case stat := <-again:
		t.Error("answered while its client is told:", stat)
	default:
	}
	g.answer <- isDenied
	// Now the next one who waits gets the lock, or the one who has asked again, if his request is faster.
	switch stat := <-again; stat {
	case isBlocked:
	case isGranted:
		d.is(f, "UNLOCK of who was faster", owned(g.owner), 4, isGranted)
	default:
		t.Error("asked again:", stat)
	}
	next := nextGrant(t, calls)
	if next.owner != "d" {
		t.Error(next.owner)
	}
	next.answer <- isGranted
	if h := d.holder(f); h != "d" {
		t.Errorf("%q has the lock", h)
	}
}

// TestClientUnreachable: a client that could not be told of its lock gets it when it asks again.
func TestClientUnreachable(t *testing.T) {
	d, f, calls := openWith(t)
	d.is(f, "the first", owned("a"), 2, isGranted)
	d.is(f, "the second", owned("b"), 2, isBlocked)
	if _, err := d.c.RPC().Call(t.Context(), 100024, 1, 6, func(e *xdr.Encoder) { e.String("h"); e.Uint32(3) },
		nil); err != nil {
		t.Fatal(err)
	}
	g := nextGrant(t, calls) // the owner of the first lock has restarted
	d.srv.Drop(errors.New("lost"))
	g.answer <- 9 // An unknown status means that the client does not want the lock.
	d.is(f, "asked again", owned("b"), 2, isGranted)
}

// TestUnreachable: a client that was never told of its lock does not keep it.
func TestUnreachable(t *testing.T) {
	d, f := openAt(t, netip.MustParseAddrPort(porttest.Reserve(t, "127.0.0.1")).Port())
	d.is(f, "the first", owned("a"), 2, isGranted)
	d.is(f, "the second", owned("b"), 2, isBlocked)
	d.is(f, "UNLOCK", owned("a"), 4, isGranted)
	free := owned("c")
	free.block = false
	d.granted(f, "a lock that its client knows nothing of", free)
}

// granted repeats a request until the lock is granted.
func (d *testServer) granted(f nfs3.Handle, what string, l lockCall) {
	d.t.Helper()
	untilGranted(d.t, what, func() uint32 {
		stat, _ := d.lock(f, l)
		return stat
	})
}

// untilGranted repeats a request until its status says that it is granted. A CANCEL can be denied at first: right after
// a LOCK that waits, the server looks once more whether the lock is free, and meanwhile the lock may be granted.
func untilGranted(t testing.TB, what string, ask func() uint32) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for limit := time.After(time.Minute); ; {
		if ask() == isGranted {
			return
		}
		select {
		case <-tick.C:
		case <-limit:
			t.Fatal("not granted within a minute: ", what)
		}
	}
}

// TestUpgrade: a client has a shared lock and waits for an exclusive one. When it stops waiting, it keeps the shared
// lock.
func TestUpgrade(t *testing.T) {
	d, f, calls := openWith(t)
	shared := func(owner string) lockCall {
		l := owned(owner)
		l.exclusive = false
		return l
	}
	d.is(f, "the first", shared("a"), 2, isGranted)
	d.is(f, "the second", shared("b"), 2, isGranted)
	d.is(f, "the first wants it alone", owned("a"), 2, isBlocked)
	d.is(f, "somebody else waits, too", owned("c"), 2, isBlocked)
	d.is(f, "UNLOCK of the second", shared("b"), 4, isGranted)
	d.is(f, "an UNLOCK that takes nothing", shared("b"), 4, isGranted)
	if h := d.holder(f); h != "a" {
		t.Errorf("%q has the lock", h)
	}
	cancel := owned("a")
	cancel.proc = 3
	d.granted(f, "CANCEL of what was not granted behind his back", cancel)
	if h := d.holder(f); h != "a" {
		t.Errorf("%q has the lock after all", h)
	}
	d.is(f, "the first asks again", owned("a"), 2, isGranted)
	d.is(f, "UNLOCK of the first", owned("a"), 4, isGranted)
	if g := nextGrant(t, calls); g.owner != "c" {
		t.Error(g.owner)
	} else {
		g.answer <- isGranted
	}
}

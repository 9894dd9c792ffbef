package rpc

import (
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// from is a connection in memory that seems to come from an address.
type from struct {
	net.Conn
	addr string
}

func (f from) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(f.addr), 1000))
}

func (f *fixture) dialFrom(addr string) net.Conn {
	a, b := net.Pipe()
	f.l.conns <- from{b, addr}
	return a
}

// TestLimits: known and unknown clients open more connections than they may. Each refusal is reported, and unknown
// clients do not take places from known ones.
func TestLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{Connections: 4, PerClient: 3, Unknown: 3, PerUnknown: 2, Calls: 9})
		var reported []string
		f.srv.cfg.Refused = func(r Refusal) { reported = append(reported, r.String()) }
		f.srv.cfg.Known = func(a netip.Addr) bool { return strings.HasPrefix(a.String(), "10.") }
		open := map[net.Conn]bool{}
		dial := func(addr string, refused string) {
			t.Helper()
			reported = nil
			c := f.dialFrom(addr)
			synctest.Wait()
			switch {
			case refused == "" && reported == nil:
				open[c] = true
			case refused != "" && len(reported) == 1 && strings.Contains(reported[0], refused):
				gone(t, c)
			default:
				t.Errorf("%s: %q, want %q", addr, reported, refused)
			}
		}
		dial("192.0.2.1", "")
		dial("192.0.2.1", "")
		dial("192.0.2.1", "192.0.2.1 has 2 NFS connections open, as many")
		dial("192.0.2.2", "")
		dial("192.0.2.3", "3 NFS connections of addresses that no share is exported to are open")
		dial("10.0.0.1", "")
		dial("10.0.0.1", "")
		dial("10.0.0.1", "")
		dial("10.0.0.1", "10.0.0.1 has 3 NFS connections open, as many")
		dial("10.0.0.2", "")
		dial("10.0.0.3", "4 NFS connections of all clients are open, as many as there may be; 10.0.0.3 wanted one more")
		// Unknown clients may have fewer calls in progress.
		for c := range open {
			go func() {
				for xid := range uint32(20) {
					c.Write(record(xid, hold, nil))
				}
			}()
		}
		synctest.Wait()
		if n := f.calls.Load(); n != 4*9+3*unknownCalls {
			t.Error(n, "calls are under way")
		}
		close(f.goOn)
		for c := range open {
			c.Close()
		}
		synctest.Wait()
		dial("10.0.0.1", "")
		dial("192.0.2.1", "")
		for c := range open {
			c.Close()
		}
		f.shutdown()
		if len(f.srv.perClient) != 0 || f.srv.unknown != 0 {
			t.Error("left:", f.srv.perClient, f.srv.unknown)
		}
		idle(t, f.srv)
	})
}

// TestDefaultLimits: several hosts behind one address open a connection for each disk of their guests.
func TestDefaultLimits(t *testing.T) {
	const disks = 3000
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		all := make([]net.Conn, disks)
		for i := range all {
			all[i] = f.dialFrom("10.0.0.1")
		}
		last := all[disks-1]
		go last.Write(record(1, echo, func(e *xdr.Encoder) { e.String("x") }))
		reply(t, sunrpc.NewRecordReader(last, 8192))
		for _, c := range all {
			c.Close()
		}
		f.shutdown()
	})
}

// TestIdle checks how much memory a connection without calls takes. BenchmarkIdle measures it for 9,000 connections.
func TestIdle(t *testing.T) {
	if n := idleCost(t, 500); n > 20<<10 {
		t.Error(n, "bytes for each idle connection")
	}
}

// TestGoneWhileFull: a client has as many calls in progress as it may, all of them are held up, and it closes the
// connection. The calls end, and its place becomes free.
func TestGoneWhileFull(t *testing.T) {
	f := start(t, Limits{Calls: 2})
	c := f.dialTCP()
	for xid := range uint32(3) {
		if _, err := c.Write(record(xid, hold, nil)); err != nil {
			t.Fatal(err)
		}
	}
	<-f.held
	<-f.held
	c.Close()
	f.shutdown() // It waits for the calls.
}

// TestGoneWhileDraining: a client closes its connection while its call is held up and the server is shutting down.
// The shutdown does not wait for that call.
func TestGoneWhileDraining(t *testing.T) {
	f := start(t, Limits{Calls: 2})
	c := f.dialTCP()
	if _, err := c.Write(record(1, hold, nil)); err != nil {
		t.Fatal(err)
	}
	<-f.held
	done := make(chan struct{})
	go func() { f.shutdown(); close(done) }()
	for !f.srv.draining.Load() {
		runtime.Gosched()
	}
	c.Close()
	<-done
}

// TestBecomesKnown: a share is exported to a client that is already connected. From then on it may have as many calls
// in progress as other known clients.
func TestBecomesKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{Calls: 9})
		var known atomic.Bool
		f.srv.cfg.Known = func(netip.Addr) bool { return known.Load() }
		c := f.dial()
		in := sunrpc.NewRecordReader(c, 8192)
		call := func(xid uint32) {
			c.Write(record(xid, echo, func(e *xdr.Encoder) { e.String("x") }))
			reply(t, in)
		}
		call(1)
		known.Store(true)
		call(2)
		go func() {
			for xid := range uint32(20) {
				c.Write(record(100+xid, hold, nil))
			}
		}()
		synctest.Wait()
		if n := f.calls.Load(); n != 2+9 {
			t.Error(n-2, "calls are under way")
		}
		close(f.goOn)
		c.Close()
		f.shutdown()
		idle(t, f.srv)
	})
}

func TestConnectionTakesMostCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		most := DefaultLimits().Calls
		f := start(t, Limits{})
		f.held = make(chan struct{}, most+1)
		c := f.dial()

		go func() {
			for xid := range uint32(most + 1) {
				c.Write(record(xid, hold, nil))
			}
		}()
		synctest.Wait()

		if got := f.calls.Load(); got != int64(most) {
			t.Errorf("expected %d calls in flight, got %d", most, got)
		}

		close(f.goOn)

		replies := sunrpc.NewRecordReader(c, 8192)
		for range most + 1 {
			reply(t, replies)
		}

		c.Close()
		f.shutdown()
	})
}

func TestIdleConnectionIsClosedAtDefaultTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		began := time.Now()
		gone(t, f.dial())

		if got, want := time.Since(began), DefaultLimits().Idle; got != want {
			t.Errorf("expected the connection to be closed after %v, got %v", want, got)
		}

		f.shutdown()
	})
}

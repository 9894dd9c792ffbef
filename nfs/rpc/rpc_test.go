package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The program of these tests. echo returns its argument. hold waits until the test lets it go on. big returns as many
// bytes as its argument says. fail gets no reply.
const (
	program = 400000
	echo    = 1
	hold    = 2
	big     = 3
	fail    = 4
)

var errFail = errors.New("no answer")

type fixture struct {
	t     *testing.T
	srv   *Server
	l     *listener
	goOn  chan struct{}
	held  chan struct{} // receives a value when a call is held
	calls atomic.Int64
}

// listener accepts connections in memory.
type listener struct {
	conns chan net.Conn
	once  sync.Once
	done  chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}
func (l *listener) Close() error   { l.once.Do(func() { close(l.done) }); return nil }
func (l *listener) Addr() net.Addr { return &net.TCPAddr{} }

func start(t *testing.T, limits Limits) *fixture {
	f := &fixture{t: t, l: &listener{conns: make(chan net.Conn), done: make(chan struct{})}, goOn: make(chan struct{}),
		held: make(chan struct{}, 64)}
	var err error
	f.srv, err = New(Config{Programs: []Program{{Number: program, Low: 1, High: 1, UDP: true, Serve: f.serve,
		NonIdempotent: func(proc uint32) bool { return proc == hold }}}, Limits: limits})
	if err != nil {
		t.Fatal(err)
	}
	go f.srv.Serve(f.l)
	return f
}

func (f *fixture) serve(ctx context.Context, c *Call, r *Reply) error {
	f.calls.Add(1)
	switch c.Proc {
	case echo:
		p := c.Args.Opaque(1 << 20)
		if c.Args.Err() != nil {
			return sunrpc.GarbageArgs
		}
		r.Opaque(p)
		return nil
	case hold:
		f.held <- struct{}{}
		select {
		case <-f.goOn:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	case big:
		n := int(c.Args.Uint32())
		if err := r.Reserve(ctx, n); err != nil {
			return err
		}
		r.Data(block.Get(n))
		return nil
	}
	return errFail
}

func (f *fixture) dial() net.Conn {
	a, b := net.Pipe()
	f.l.conns <- b
	return a
}

// dialTCP connects over the loopback interface. Only then can the server notice that the client has closed the
// connection.
func (f *fixture) dialTCP() *net.TCPConn {
	f.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		f.t.Fatal(err)
	}
	go f.srv.Serve(l)
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		f.t.Fatal(err)
	}
	return c.(*net.TCPConn)
}

func (f *fixture) shutdown() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := f.srv.Shutdown(ctx); err != nil {
		f.t.Error(err)
	}
	if err := f.srv.Serve(f.l); !errors.Is(err, ErrShutdown) {
		f.t.Error("serving after the shutdown:", err)
	}
}

func record(xid, proc uint32, args func(*xdr.Encoder)) []byte {
	var e xdr.Encoder
	e.Uint32(0)
	sunrpc.WriteCall(&e, sunrpc.Header{XID: xid, Prog: program, Vers: 1, Proc: proc}, "")
	if args != nil {
		args(&e)
	}
	e.Patch(0, sunrpc.Mark(e.Len()-4))
	return e.B
}

// reply reads a reply and returns its XID and results.
func reply(t *testing.T, r *sunrpc.RecordReader) (uint32, *xdr.Decoder) {
	t.Helper()
	_, err := r.Begin()
	if err != nil {
		t.Fatal(err)
	}
	rec, err := r.Rest(func([]byte) int { return 0 }, func(int) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	d := rec.Decoder()
	xid, err := sunrpc.ReadReply(d)
	if err != nil {
		t.Fatal(err)
	}
	return xid, d
}

// gone waits until the server has closed a connection.
func gone(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); err != nil && !errors.Is(err, io.ErrClosedPipe) {
		t.Error(err)
	}
}

func TestManyAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		c := f.dial()
		r := sunrpc.NewRecordReader(c, 1<<20)
		for xid := range uint32(10) {
			c.Write(record(xid, hold, nil))
		}
		c.Write(record(99, echo, func(e *xdr.Encoder) { e.String("past them") }))
		if xid, d := reply(t, r); xid != 99 || d.String(99) != "past them" {
			t.Error("a call waits for others:", xid)
		}
		close(f.goOn)
		seen := map[uint32]bool{}
		for range 10 {
			xid, _ := reply(t, r)
			seen[xid] = true
		}
		if len(seen) != 10 {
			t.Error(seen)
		}
		c.Close()
		f.shutdown()
	})
}

// TestFragments: a call arrives in several fragments, and the data of the reply ends with padding.
func TestFragments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		c := f.dial()
		r := sunrpc.NewRecordReader(c, 1<<20)
		whole := record(7, echo, func(e *xdr.Encoder) { e.Opaque(bytes.Repeat([]byte("x"), 9001)) })[4:]
		go func() {
			for i := 0; i < len(whole); i += 1000 {
				part := whole[i:min(len(whole), i+1000)]
				var e xdr.Encoder
				e.Uint32(uint32(len(part)))
				if i+1000 >= len(whole) {
					e.Patch(0, sunrpc.Mark(len(part)))
				}
				c.Write(append(e.B, part...))
			}
		}()
		if xid, d := reply(t, r); xid != 7 || len(d.Opaque(1<<20)) != 9001 || d.Left() != 0 {
			t.Error("fragments:", xid)
		}
		go c.Write(record(8, big, func(e *xdr.Encoder) { e.Uint32(70001) }))
		if xid, d := reply(t, r); xid != 8 || len(d.Opaque(1<<20)) != 70001 || d.Left() != 0 {
			t.Error("data:", xid)
		}
		c.Close()
		f.shutdown()
	})
}

func TestDropped(t *testing.T) {
	l := Limits{Connections: 3, Calls: 4, Record: 8192, Memory: 1 << 20, Idle: time.Hour, Stall: time.Minute}
	for name, c := range map[string]struct {
		send  []byte
		after time.Duration
	}{
		"a call without an answer":  {record(1, fail, nil), 0},
		"a reply":                   {[]byte{0x80, 0, 0, 8, 0, 0, 0, 1, 0, 0, 0, 1}, 0},
		"too long":                  {[]byte{0x80, 0, 0x20, 1}, 0},
		"too long in fragments":     {append(append([]byte{0, 0, 0x20, 0}, make([]byte, 8192)...), 0, 0, 0, 1), 0},
		"nothing":                   {nil, time.Hour},
		"a begun record":            {[]byte{0x80, 0, 1, 0, 1}, time.Minute},
		"a begun fragment":          {[]byte{0, 0, 1, 0, 1}, time.Minute},
		"replies that nobody reads": {record(1, echo, func(e *xdr.Encoder) { e.String("x") }), time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, l)
				conn := f.dial()
				defer conn.Close()
				go conn.Write(c.send)
				open := func() int {
					synctest.Wait()
					f.srv.mu.Lock()
					defer f.srv.mu.Unlock()
					return len(f.srv.conns)
				}
				if c.after > 0 {
					time.Sleep(c.after - time.Nanosecond)
					if open() != 1 {
						t.Error("dropped too early")
					}
					time.Sleep(time.Nanosecond)
				}
				if open() != 0 {
					t.Error("not dropped after", c.after)
				}
				f.shutdown()
				idle(t, f.srv)
			})
		})
	}
}

// idle fails the test if the server still holds memory.
func idle(t *testing.T, s *Server) {
	t.Helper()
	for _, m := range []*memoryBudget{s.incoming, s.outgoing} {
		if m.left != s.cfg.Memory || len(m.have) != 0 || len(m.waiting) != 0 {
			t.Errorf("%d of %d bytes are left, %d hold, %d wait", m.left, s.cfg.Memory, len(m.have), len(m.waiting))
		}
	}
}

func TestBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{Connections: 2, Calls: 3, Record: 8192, Memory: 1 << 20})
		a, b := f.dial(), f.dial()
		gone(t, f.dial()) // a third connection
		f.srv.mu.Lock()
		if len(f.srv.perClient) != 1 {
			t.Error(f.srv.perClient)
		}
		f.srv.mu.Unlock()
		go func() {
			for xid := range uint32(10) {
				a.Write(record(xid, hold, nil))
			}
		}()
		synctest.Wait()
		if n := f.calls.Load(); n != 3 {
			t.Error(n, "calls are under way")
		}
		// The other connection is not affected.
		go b.Write(record(1, echo, func(e *xdr.Encoder) { e.String("x") }))
		reply(t, sunrpc.NewRecordReader(b, 8192))
		close(f.goOn)
		r := sunrpc.NewRecordReader(a, 8192)
		for range 10 {
			reply(t, r)
		}
		a.Close()
		b.Close()
		f.shutdown()
		idle(t, f.srv)
	})
}

// TestPerClient: the number of connections of one client is limited, and a place becomes free when one ends.
func TestPerClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{PerClient: 2})
		a, b := f.dial(), f.dial()
		gone(t, f.dial())
		a.Close()
		synctest.Wait()
		c := f.dial()
		go c.Write(record(1, echo, func(e *xdr.Encoder) { e.String("x") }))
		reply(t, sunrpc.NewRecordReader(c, 8192))
		b.Close()
		c.Close()
		f.shutdown()
		if len(f.srv.perClient) != 0 {
			t.Error(f.srv.perClient)
		}
	})
}

// TestUnknown: clients that may not use any export can only make small calls.
func TestUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		f.srv.cfg.Known = func(a netip.Addr) bool { return false }
		c := f.dial()
		go c.Write(record(1, echo, func(e *xdr.Encoder) { e.Opaque(make([]byte, 3000)) }))
		reply(t, sunrpc.NewRecordReader(c, 8192))
		go c.Write(record(2, echo, func(e *xdr.Encoder) { e.Opaque(make([]byte, 5000)) }))
		gone(t, c)
		f.shutdown()
	})
}

// TestSlowReaders: a client does not read its replies. Their memory is limited: while there is none, no further
// replies are made.
func TestSlowReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{Calls: 64, Record: 8192, Memory: 1 << 20, Stall: time.Minute})
		c := f.dial()
		go func() {
			for xid := range uint32(20) {
				c.Write(record(xid, big, func(e *xdr.Encoder) { e.Uint32(100 << 10) }))
			}
		}()
		synctest.Wait()
		f.srv.outgoing.mu.Lock()
		for _, have := range f.srv.outgoing.have {
			if have > 1<<18 {
				t.Error(have, "bytes of replies for one connection")
			}
		}
		waiting := len(f.srv.outgoing.waiting)
		f.srv.outgoing.mu.Unlock()
		if waiting != 18 {
			t.Error(waiting, "wait for memory")
		}
		// The client reads again. Everything arrives before the server's timeout, or the connection is dropped.
		gone(t, c)
		f.shutdown()
		idle(t, f.srv)
	})
}

func TestShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		c := f.dial()
		c.Write(record(1, hold, nil))
		synctest.Wait()
		done := make(chan error)
		go func() { done <- f.srv.Shutdown(context.Background()) }()
		synctest.Wait()
		select {
		case err := <-done:
			t.Fatal("it does not wait for a call:", err)
		default:
		}
		close(f.goOn)
		if xid, _ := reply(t, sunrpc.NewRecordReader(c, 8192)); xid != 1 {
			t.Error(xid)
		}
		gone(t, c)
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Limits{})
		c := f.dial()
		c.Write(record(1, hold, nil))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := f.srv.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		gone(t, c)
		idle(t, f.srv)
	})
}

// TestHungUp: a client makes a call and closes its connection. If the call has not begun by then, it never does.
func TestHungUp(t *testing.T) {
	f := start(t, Limits{Calls: 1})
	c := f.dialTCP()
	c.Write(record(1, hold, nil))
	<-f.held
	c.Write(record(2, echo, func(e *xdr.Encoder) { e.String("late") }))
	c.CloseWrite()
	close(f.goOn)
	if xid, _ := reply(t, sunrpc.NewRecordReader(c, 8192)); xid != 1 {
		t.Error(xid)
	}
	if n, err := c.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Error("a call is answered that came before its connection's end")
	}
	c.Close()
	f.shutdown()
	if n := f.calls.Load(); n != 1 {
		t.Error(n, "calls were begun")
	}
}

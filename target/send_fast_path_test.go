package target_test

import (
	"bytes"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/vnet"
	"github.com/pmsapp/pmsapp/target"
)

// oneByOne sends n writes, each after the response to the one before. The client's ExpStatSN acknowledges that answer.
func oneByOne(c *client, n int) {
	c.t.Helper()
	for range n {
		if a := c.write(make([]byte, 512)); a.Status() != 0 {
			c.t.Fatal(a.Status())
		}
	}
}

// TestDirectAnswers: the reader sends the same answers as the writer would.
func TestDirectAnswers(t *testing.T) {
	_, addr := serve(t, &fakeProvider{})
	c := login(t, addr)
	for i := range 60 {
		n := []int{512, 4096, 60 << 10, 300 << 10}[i%4]
		data, last := c.read(n)
		want := make([]byte, n)
		for k := range want {
			want[k] = pattern(k)
		}
		if !bytes.Equal(data, want) || last.Status() != 0 {
			t.Fatalf("read %d of %d bytes: %d, status %d", i, n, len(data), last.Status())
		}
	}
}

// TestDirectSlowInitiator: an initiator that reads nothing for a while gets all answers in the end, although the
// reader began to send one and the writer has to finish it.
func TestDirectSlowInitiator(t *testing.T) {
	_, addr := serve(t, &fakeProvider{})
	c := login(t, addr)
	oneByOne(c, 40)
	c.conn.(*net.TCPConn).SetReadBuffer(128 << 10)
	const n = 40
	for range n {
		c.send(readCommand(64<<10), nil)
	}
	<-time.After(200 * time.Millisecond) // Meanwhile the responses fill the connection's buffers.
	for range n {
		for {
			if a := c.expect(iscsi.OpDataIn); a.Has(iscsi.FlagStatus) {
				break
			}
		}
	}
}

// TestDirectLeaves: the reader has sent a part of a response, and the session ends before the writer can send the
// rest. The memory of that answer is freed.
func TestDirectLeaves(t *testing.T) {
	srv, addr := serve(t, &fakeProvider{})
	small, large := srv.Free()
	c := login(t, addr)
	oneByOne(c, 4)
	if n := srv.LeaveHalfSent(64 << 10); n != 1 {
		t.Fatal(n, "sessions")
	}
	if err := srv.DropSessions(t.Context(), func(target.SessionInfo) bool {
		return true
	}, errors.New("the host is gone")); err != nil {
		t.Fatal(err)
	}
	if s, l := srv.Free(); s != small || l != large {
		t.Errorf("%d and %d bytes were not given back", small-s, large-l)
	}
}

// elsewhereNexus ends each task on a goroutine of its own, when all others are waiting again.
type elsewhereNexus struct{ *fakeNexus }

func (x elsewhereNexus) Execute(t *target.Task) {
	t.Moved = int64(length(t.CDB))
	time.AfterFunc(time.Microsecond, func() { t.Done(t) })
}

// TestAnswerWithoutWriter: if commands come one by one, the goroutine that ends a command also sends its response.
func TestAnswerWithoutWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		elsewhere := func(x *fakeNexus) target.Nexus { return elsewhereNexus{x} }
		var network vnet.Network
		l, err := network.Listen("127.0.0.1:3260")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		s, _ := serveInMemory(t, p, func(c *target.Config) { c.Provider = openWith{p, elsewhere} })
		c := dial(t, inMemory{l.Addr(), &network})
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conn := vnet.NewDirect(t, accepted)
		go s.ServeConn(conn)
		if err := c.tryLogin(loginConfig(), 0); err != nil {
			t.Fatal(err)
		}
		oneByOne(c, 40)
		before := conn.Writes.Load()
		const commands = 200
		oneByOne(c, commands)
		if n := conn.Writes.Load() - before; n > 0 {
			t.Errorf("the writer had to send %d times for %d commands", n, commands)
		}
	})
}

// openWith is a Provider whose nexuses are made by a function.
type openWith struct {
	*fakeProvider
	nexus func(*fakeNexus) target.Nexus
}

func (p openWith) Open(l target.Login) (target.OpenResult, error) {
	o, err := p.fakeProvider.Open(l)
	if err == nil {
		o.Nexus = p.nexus(o.Nexus.(*fakeNexus))
	}
	return o, err
}

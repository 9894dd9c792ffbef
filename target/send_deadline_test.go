package target_test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/vnet"
	"github.com/pmsapp/pmsapp/target"
)

// cloggedConn is a connection that takes no more bytes once isFull is set.
type cloggedConn struct {
	net.Conn
	isFull atomic.Bool
	unread net.Conn // one end of a pipe that nobody reads
}

func (c *cloggedConn) Write(b []byte) (int, error) {
	if c.isFull.Load() {
		return c.unread.Write(b)
	}
	return c.Conn.Write(b)
}

func (c *cloggedConn) SetWriteDeadline(t time.Time) error { return c.unread.SetWriteDeadline(t) }

func (c *cloggedConn) Close() error {
	c.unread.Close()
	return c.Conn.Close()
}

// lateConn is a connection on which a deadline for reads is set only after all other goroutines have come to rest.
type lateConn struct{ net.Conn }

func (c lateConn) SetReadDeadline(t time.Time) error {
	synctest.Wait()
	return c.Conn.SetReadDeadline(t)
}

// loginThrough returns an idle session in virtual time. The target uses the connection that wrap returns.
func loginThrough(t *testing.T, wrap func(net.Conn) net.Conn) (*target.Server, *client) {
	var network vnet.Network
	l, err := network.Listen("127.0.0.1:3260")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s, _ := serveInMemory(t, &fakeProvider{})
	c := dial(t, inMemory{l.Addr(), &network})
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	go s.ServeConn(wrap(accepted))
	if err := c.tryLogin(loginConfig(), 0); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return s, c
}

func dropAll(t testing.TB, s *target.Server, cause error) {
	t.Helper()
	if err := s.DropSessions(t.Context(), func(target.SessionInfo) bool { return true }, cause); err != nil {
		t.Fatal(err)
	}
}

// TestAsyncDropTimeout: an initiator that reads nothing delays its async drop message only for a moment, also if the
// writer first has to send the rest of a response. A hand-over waits for that.
func TestAsyncDropTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := new(cloggedConn)
		conn.unread, _ = net.Pipe()
		s, _ := loginThrough(t, func(c net.Conn) net.Conn { conn.Conn = c; return conn })
		conn.isFull.Store(true)
		s.LeaveHalfSent(64 << 10)
		began := time.Now()
		if dropAll(t, s, target.ErrMoved); time.Since(began) != 100*time.Millisecond {
			t.Error("the session ended after", time.Since(began))
		}
	})
}

// TestAsyncDropAfterDeadline: the writer's last deadline is over, as it is when a loop has sent all answers for a
// while. The async drop message is sent even if the writer is faster than the goroutine that drops the session.
func TestAsyncDropAfterDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var conn lateConn
		s, c := loginThrough(t, func(c net.Conn) net.Conn { conn.Conn = c; return conn })
		conn.SetWriteDeadline(time.Now())
		dropAll(t, s, target.ErrMoved)
		c.expect(iscsi.OpAsync)
	})
}

package target_test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/vtime"
	"github.com/pmsapp/pmsapp/internal/vtime/vnet"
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

// TestFarewellTime: an initiator that reads nothing delays its farewell only for a moment, also if the writer first has
// to send the rest of an answer. A hand-over waits for that.
func TestFarewellTime(t *testing.T) {
	vtime.Test(t, func(t *testing.T) {
		var network vnet.Network
		l, err := network.Listen("127.0.0.1:3260")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		s, _ := serveInMemory(t, &fakeProvider{})
		c := dial(t, inMemory{l.Addr(), &network})
		conn := new(cloggedConn)
		if conn.Conn, err = l.Accept(); err != nil {
			t.Fatal(err)
		}
		conn.unread, _ = net.Pipe()
		go s.ServeConn(conn)
		if err := c.tryLogin(loginConfig(), 0); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		conn.isFull.Store(true)
		s.LeaveHalfSent(64 << 10)
		began := time.Now()
		all := func(target.SessionInfo) bool { return true }
		if err := s.DropSessions(t.Context(), all, target.ErrMoved); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 100*time.Millisecond {
			t.Errorf("the session ended after %v", took)
		}
	})
}

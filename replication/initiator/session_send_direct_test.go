package initiator

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi/iscsitest"
	"github.com/pmsapp/pmsapp/internal/vnet"
)

// watched is a connection that counts how often the writer sends. What Submit sends itself is not counted, because it
// uses the descriptor.
type watched struct {
	net.Conn // not a *net.TCPConn, to which net.Buffers would write without Write
	writes   atomic.Int64
}

func (c *watched) SyscallConn() (syscall.RawConn, error) { return c.Conn.(syscall.Conn).SyscallConn() }

func (c *watched) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// dialWatched opens a session over a watched connection with a send buffer of this size.
func dialWatched(t *testing.T, addr string, buffer int) (*Session, *watched) {
	w, cfg := new(watched), config(addr)
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		w.Conn = c
		return w, c.(*net.TCPConn).SetWriteBuffer(buffer)
	}
	return mustDial(t, cfg), w
}

// TestSubmitSends: a command that comes alone is sent by Submit, and not by the writer.
func TestSubmitSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &memory{data: make([]byte, 1<<20)}
		network := &memoryNet{t: t}
		cfg := config(network.listen(func(c *iscsitest.Conn) { c.Serve(m.execute) }))
		var conn *vnet.Direct
		cfg.Dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
			c, err := network.Dial(ctx, kind, address)
			conn = vnet.NewDirect(t, c)
			return conn, err
		}
		s := mustDial(t, cfg)
		alone := func(c *Command) *Command {
			synctest.Wait() // The reader and the writer have finished with the command before.
			return run(s, c)
		}
		for range directSendAfter {
			alone(&Command{CDB: cdb(2, 0), DataIn: make([]byte, 512)})
		}
		synctest.Wait()
		before, out, in := conn.Writes.Load(), make([]byte, 4096), make([]byte, 4096)
		const commands = 100
		for i := range commands {
			out[0] = byte(i)
			if c := alone(&Command{CDB: cdb(1, 0), DataOut: out}); c.Err != nil || c.Status != 0 {
				t.Fatal(c.Err, c.Status)
			}
			if c := alone(&Command{CDB: cdb(2, 0), DataIn: in}); c.Err != nil || !bytes.Equal(in, out) {
				t.Fatal(c.Err, "or other data than was written")
			}
		}
		if n := conn.Writes.Load() - before; n > 0 {
			t.Errorf("the writer had to send %d times for %d commands", n, 2*commands)
		}
	})
}

// TestSubmitNeverWaits: if the connection does not take a whole command, Submit leaves the rest to the writer, and the
// target gets every byte once.
func TestSubmitNeverWaits(t *testing.T) {
	m, reads := &memory{data: make([]byte, 1<<20)}, make(chan struct{})
	addr := iscsitest.Listen(t, iscsitest.Config{}, func(c *iscsitest.Conn) {
		<-reads
		c.Serve(m.execute)
	})
	s, conn := dialWatched(t, addr, 4096)
	waitForWriter(t, s)
	// Before the target reads anything, the connection takes what fits into its buffers. So the commands are held.
	const commands = 60
	before := conn.writes.Load()
	ended := make(chan *Command, commands)
	for i := range commands {
		c := &Command{CDB: cdb(1, i*8192), DataOut: bytes.Repeat([]byte{byte(i + 1)}, 8192)}
		c.Done = func(c *Command) { ended <- c }
		s.Submit(c)
	}
	eventually(t, func() bool { return conn.writes.Load() > before })
	close(reads)
	for range commands {
		if c := <-ended; c.Err != nil || c.Status != 0 {
			t.Fatal(c.Err, c.Status)
		}
	}
	for i := range commands {
		if got := m.data[i*8192 : (i+1)*8192]; !bytes.Equal(got, bytes.Repeat([]byte{byte(i + 1)}, 8192)) {
			t.Errorf("write %d has arrived wrongly", i)
		}
	}
}

// TestSubmitToClosed: a command that Submit could not send, because the connection is closed, ends with an error.
func TestSubmitToClosed(t *testing.T) {
	addr := iscsitest.Listen(t, iscsitest.Config{}, func(c *iscsitest.Conn) { io.Copy(io.Discard, c) })
	for range 50 {
		s, conn := dialWatched(t, addr, 1<<20)
		waitForWriter(t, s)
		go conn.Close()
		if c := run(s, &Command{CDB: cdb(1, 0), DataOut: make([]byte, 4096)}); c.Err == nil {
			t.Fatal("the command has ended well")
		}
		<-s.Done()
	}
}

// waitForWriter returns when the writer waits for something to send.
func waitForWriter(t *testing.T, s *Session) {
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
		s.mu.Lock()
		waits := s.sender == senderNone
		s.mu.Unlock()
		if waits {
			return
		}
		<-time.After(time.Millisecond)
	}
	t.Fatal("the writer never waits")
}

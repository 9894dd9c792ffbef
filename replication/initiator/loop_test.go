package initiator

import (
	"bytes"
	"context"
	"net"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/ioloop/looptest"
	"github.com/pmsapp/pmsapp/internal/iscsi/iscsitest"
)

// TestLoopNeverWaits: if the target reads nothing, the loop leaves its commands to the writer, and goes on. The target
// gets every byte once.
func TestLoopNeverWaits(t *testing.T) {
	const commands, size = 120, 8192
	m, loops := &memory{data: make([]byte, commands*size)}, looptest.Unwatched(t)
	cfg := config(iscsitest.Listen(t, iscsitest.Config{}, func(c *iscsitest.Conn) { c.Serve(m.execute) }))
	cfg.Loops = loops
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			err = c.(*net.TCPConn).SetWriteBuffer(4096)
			c = ioloop.Adopt(c)
		}
		return c, err
	}
	s := mustDial(t, cfg)
	eventually(t, func() bool {
		run(s, &Command{CDB: cdb(2, 0), DataIn: make([]byte, 512)})
		return s.reader.IsOnLoop()
	})
	m.mu.Lock()
	ended := make(chan *Command, commands)
	var want []byte
	loops.For(0).Later(func() {
		for i := range commands {
			data := bytes.Repeat([]byte{byte(i + 1)}, size)
			want = append(want, data...)
			s.Submit(&Command{CDB: cdb(1, i*size), DataOut: data, Done: func(c *Command) { ended <- c }})
		}
		loops.For(0).Later(m.mu.Unlock) // This step follows the one that sends.
	})
	for range commands {
		if c := <-ended; c.Err != nil || c.Status != 0 {
			t.Fatal(c.Err, c.Status)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !bytes.Equal(m.data, want) {
		t.Error("the target has other bytes")
	}
}

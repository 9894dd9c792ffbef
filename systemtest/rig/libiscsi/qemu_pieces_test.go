package libiscsi

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block/blocktest"
	"github.com/pmsapp/pmsapp/internal/vnet"
	"github.com/pmsapp/pmsapp/systemtest/rig/lunserver"
)

// slowListener accepts connections that send at 100 Mbit/s.
type slowListener struct {
	net.Listener
	wasLimited *atomic.Bool
}

func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return slowConn{vnet.NewLink(c, 12_500_000, 1<<20), l.wasLimited}, nil
}

// slowConn notes that the target has limited its buffer, and so cuts long reads into its shortest pieces. Its link
// always looks full, so that this does not depend on the speed of the machine.
type slowConn struct {
	*vnet.Link
	wasLimited *atomic.Bool
}

func (c slowConn) Backlog() (unsent int, rate uint64) { return 1 << 20, 1 }

func (c slowConn) LimitUnsent(bytes int) {
	c.wasLimited.Store(true)
	c.Link.LimitUnsent(bytes)
}

// TestQemuReadsInPieces: QEMU's initiator puts long reads together, although other responses come between their pieces.
func TestQemuReadsInPieces(t *testing.T) {
	requireQemu(t)
	s := lunserver.Start(t, blocktest.NewMemory(64<<20, 512))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	var wasLimited atomic.Bool
	go s.Server.Serve(slowListener{l, &wasLimited}) // it returns when the listener is closed
	s.Addr = l.Addr()

	const reads, long = 16, 1<<20 - 512
	args := []string{"-f", "raw", "-t", "none", s.URL()}
	add := func(format string, values ...any) { args = append(args, "-c", fmt.Sprintf(format, values...)) }
	for i := range reads {
		add("write -P %d %dM 1M", i+1, i)
	}
	for i := range reads {
		add("aio_read -P %d %dM %d", i+1, i, long)
	}
	for i := range reads {
		add("read -P %d %dM 4k", i+1, i)
		add("write %dM 4k", reads+i)
	}
	add("aio_flush")

	out := run(t, "qemu-io", args...)
	if strings.Contains(out, "failed") || strings.Count(out, fmt.Sprintf("read %d/%[1]d bytes", long)) != reads {
		t.Errorf("expected %d long reads with the right data, but QEMU says:\n%s", reads, out)
	}
	if !wasLimited.Load() {
		t.Error("the target has never limited its buffer, expected it to send short pieces")
	}
}

package bypass

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/sendbuffer"
)

const (
	// maxProxiedConns is how many connections a node proxies at the same time, at most. Each has two buffers of
	// bufferSize.
	maxProxiedConns, bufferSize = 512, 16 << 10
	// connectTimeout is how long the proxying node tries to connect to the requested node.
	connectTimeout = 2 * time.Second
)

// Connect connects directly to the node with this address.cluster. It fails if the cluster has no such node.
type Connect func(ctx context.Context, node netip.AddrPort) (*ioloop.Socket, error)

// Proxy forwards TCP connections between two other nodes that cannot reach each other directly. The zero value is ready
// for use, and its methods are safe for concurrent use.
type Proxy struct{ open atomic.Int32 }

// ProxiedConn is a connection that this node forwards between two other nodes.
type ProxiedConn struct {
	proxy     *Proxy
	near, far *ioloop.Socket
}

// Accept reads the request of a new connection, and connects to the node that it names. The caller sets a deadline for
// the request, and has to call Run on the ProxiedConn. If Accept returns false, it has closed the connection.
func (p *Proxy) Accept(ctx context.Context, near *ioloop.Socket, keys [][]byte, connect Connect) (ProxiedConn, bool) {
	var r request
	if binary.Read(near, binary.BigEndian, &r) != nil || !r.isValid(keys) {
		reject(near, declined)
		return ProxiedConn{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	x, err := ProxiedConn{proxy: p, near: near}, ErrDeclined
	if p.open.Add(1) <= maxProxiedConns {
		x.far, err = connect(ctx, netip.AddrPortFrom(netip.AddrFrom16(r.To.Address).Unmap(), r.To.Port))
	}
	if err == nil {
		// If one of these fails, the connection has failed, and Run ends at once.
		_ = binary.Write(near, binary.BigEndian, connected)
		_ = near.SetDeadline(time.Time{})
		return x, true
	}
	p.open.Add(-1)
	if errors.Is(err, syscall.ECONNREFUSED) {
		reject(near, refused)
	} else {
		reject(near, declined)
	}
	return ProxiedConn{}, false
}

func reject(c *ioloop.Socket, why outcome) {
	_ = binary.Write(c, binary.BigEndian, why) // otherwise the other end sees the end of the connection
	c.Close()
}

// Run copies bytes in both directions until both ends have closed, one has failed, or ctx ends.
func (x ProxiedConn) Run(ctx context.Context) {
	defer x.proxy.open.Add(-1)
	defer context.AfterFunc(ctx, x.reset)()
	var work panicguard.Group
	work.Go(func() { x.copy(x.far, x.near) })
	x.copy(x.near, x.far)
	work.Wait()
	x.near.Close()
	x.far.Close()
}

// copy forwards one direction of the connection. If a write to an end fails, the opposite direction stays open, so that
// the bytes which that end has already sent are still delivered.
func (x ProxiedConn) copy(to, from *ioloop.Socket) {
	buf, w := make([]byte, bufferSize), newSendWindow(to, from)
	out := sendbuffer.NewForwarder(to, nil)
	for {
		n, err := from.Read(buf)
		if errors.Is(err, io.EOF) {
			_ = to.CloseWrite() // if that end has failed, the other direction learns of it
			return
		} else if err != nil {
			x.reset()
			return
		}
		if _, err := out.Write(buf[:n]); err != nil {
			return
		}
		if w.wrote(n) {
			w.limit(to)
		}
	}
}

// reset tells both ends at once that the connection has failed.
func (x ProxiedConn) reset() {
	for _, c := range []*ioloop.Socket{x.near, x.far} {
		_ = c.SetLinger(0) // this fails if the connection is closed already
		c.Close()
	}
}

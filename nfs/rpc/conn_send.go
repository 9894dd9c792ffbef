package rpc

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"runtime"
	"time"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/sendbuffer"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// batchThreshold is the number of calls in progress on a connection above which the sender yields once, so that more
// replies can be sent with the same system call.
const batchThreshold = 4

// send queues a reply. If no goroutine is sending, the caller sends until the queue is empty.
func (c *conn) send(a *queuedReply) {
	binary.BigEndian.PutUint32(a.r.B, sunrpc.Mark(len(a.r.B)-sunrpc.MarkLen+len(a.r.data)+xdr.Pad(len(a.r.data))))
	c.mu.Lock()
	c.queue = append(c.queue, a)
	if c.sending {
		c.mu.Unlock()
		return
	}
	c.sending = true
	if len(c.slots) > batchThreshold {
		// Yield once, to batch replies. Calls often complete together, because they have shared a disk flush. Their
		// goroutines are then runnable, and queue their replies, which one system call can send. Calls that still wait
		// for something do not delay this reply.
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
	for len(c.queue) > 0 || c.order.Len() > 0 {
		completed := c.queue
		c.queue = nil
		c.mu.Unlock()
		c.write(c.order.Next(completed))
		c.mu.Lock()
	}
	c.sending = false
	c.mu.Unlock()
}

// describeReply lets all replies be reordered, as RPC allows. A long directory listing counts as data.
func describeReply(a **queuedReply) sendbuffer.Response {
	r := &(*a).r
	if len(r.B) > callCost {
		return sendbuffer.Response{Bytes: len(r.B) + len(r.data)}
	}
	return sendbuffer.Response{Flow: r.flow, Bytes: len(r.data)}
}

// write sends a batch of replies, which the client must receive within Limits.Stall. If that fails, it closes the
// connection.
func (c *conn) write(all []*queuedReply) {
	var pad [3]byte
	bufs := make(net.Buffers, 0, 3*len(all))
	for _, a := range all {
		bufs = append(bufs, a.r.B)
		if n := len(a.r.data); n > 0 {
			bufs = append(bufs, a.r.data, pad[:xdr.Pad(n)])
		}
	}
	err := context.Cause(c.ctx)
	if err == nil {
		if err = c.net.SetWriteDeadline(time.Now().Add(c.srv.cfg.Stall)); err == nil {
			_, err = ioloop.WriteBuffers(c.net, &bufs)
		}
	}
	if err != nil {
		c.end(fmt.Errorf("sending replies: %w", err))
		c.net.Close()
	}
	for _, a := range all {
		c.freeReply(a)
	}
}

package rpc

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/sendbuffer"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
)

// ErrShutdown is the cause of the end of calls and connections when the server is shut down.
var ErrShutdown = errors.New("rpc: the server is shut down")

// errGone is the cause when the client has closed its connection.
var errGone = errors.New("rpc: closed by the client")

// callCost is the memory that a call takes besides its record, in bytes: its goroutine, its table entries, and a
// short reply.
const callCost = 4096

// maxIdle bounds the number of idle worker goroutines that are kept for reuse, over all connections together.
const maxIdle = 256

// conn is a connection. One goroutine reads from it (run). Each call is served by a goroutine of its own, which is
// reused if possible. A goroutine that has a reply sends it together with all other queued replies, unless another
// goroutine is already sending.
type conn struct {
	srv     *Server
	net     net.Conn
	client  netip.AddrPort
	ctx     context.Context
	end     context.CancelCauseFunc
	slots   chan struct{} // one entry for each call in progress, until its reply is sent
	jobs    chan job      // passes calls from the reader to goroutines that wait for one
	calls   sync.WaitGroup
	known   bool         // the client is known; used by the reader only
	evicted *evictedXIDs // which replies of this connection are no longer remembered
	number  uint64       // Call.Conn

	wasUnknown bool          // the client was unknown when the connection was accepted
	siblings   *client       // all connections of the client's address
	place      *list.Element // the entry for this connection in siblings.open

	mu      sync.Mutex
	queue   []*queuedReply // replies to be sent
	sending bool           // a goroutine is sending

	order sendbuffer.Queue[*queuedReply] // the replies that wait for their turn; it belongs to whoever is sending
}

// job is a call that was read and is to be served. The field held is how many bytes it has taken from the memory budget
// for calls (Server.incoming).
type job struct {
	rec    sunrpc.Record
	held   int64
	number uint64 // Call.Number
}

// queuedReply is a reply to be sent. The field incoming is how many bytes its call has taken from the budget
// Server.incoming; they are returned when the reply is sent.
type queuedReply struct {
	r        Reply
	incoming int64
}

// run serves the connection until it ends, and returns why.
func (c *conn) run() error {
	c.order = sendbuffer.NewQueue(c.net, describeReply, nil) // a record cannot be interrupted
	err := c.read()
	close(c.jobs)
	if errors.Is(err, errDraining) {
		err = c.drain()
	}
	c.end(err)
	c.net.Close()
	c.calls.Wait()
	return context.Cause(c.ctx)
}

var errDraining = errors.New("rpc: no more calls are read")

// drain waits until the replies to all calls are sent, or the client closes the connection. It returns why the
// connection ends.
func (c *conn) drain() error {
	answered := make(chan struct{})
	go func() {
		c.calls.Wait()
		close(answered)
	}()
	look := time.NewTicker(hangupCheckInterval)
	defer look.Stop()
	for {
		select {
		case <-answered:
			return ErrShutdown
		case <-look.C:
			if hungUp(c.net) {
				return errGone
			}
		}
	}
}

// read reads calls and starts them, until reading fails or the server shuts down.
func (c *conn) read() error {
	l := c.srv.cfg.Limits
	records := sunrpc.NewRecordReader(c.net, l.Record)
	for {
		if err := c.setReadTimeout(l.Idle); err != nil {
			return err
		}
		n, err := records.Begin()
		if err != nil {
			return c.readFailureCause(err)
		}
		if !c.isKnown() && n > unknownRecord {
			return fmt.Errorf("%w: it has %d bytes, and its client may not use any share", sunrpc.ErrRecord, n)
		}
		if err := c.acquireSlot(); err != nil {
			return err
		}
		held := int64(n + callCost)
		if err := c.srv.incoming.take(c.ctx, c, held); err != nil {
			return err
		}
		if err := c.setReadTimeout(l.Stall); err != nil {
			return err
		}
		rec, err := records.Rest(c.srv.cfg.AlignedOffset, func(n int) bool {
			ok := c.isKnown() && c.srv.incoming.tryTake(c, int64(n))
			if ok {
				held += int64(n)
			}
			return ok
		})
		if err == nil && hungUp(c.net) {
			rec.Free()
			// The client has closed the connection, so it will repeat the call on a new one (DESIGN.md, "Retries").
			err = errGone
		}
		if err != nil {
			c.srv.incoming.release(c, held)
			return c.readFailureCause(err)
		}
		j := job{rec, held, c.srv.callsRead.Add(1)}
		select {
		case c.jobs <- j:
		default:
			c.calls.Go(func() { c.work(j) })
		}
	}
}

// hangupCheckInterval is the interval at which a connection is checked while nothing is read from it. Without the
// check, nobody would notice that the client has closed it.
const hangupCheckInterval = time.Second

// acquireSlot waits until the connection may have one more call in progress.
func (c *conn) acquireSlot() error {
	select {
	case c.slots <- struct{}{}:
		return nil
	default:
	}
	look := time.NewTicker(hangupCheckInterval)
	defer look.Stop()
	for {
		select {
		case c.slots <- struct{}{}:
			return nil
		case <-c.ctx.Done():
			return context.Cause(c.ctx)
		case <-look.C:
			if hungUp(c.net) {
				return errGone
			}
		}
	}
}

// work serves a call, and then waits for further ones, unless too many goroutines are waiting already. Reusing a
// goroutine saves the cost of growing a new goroutine's stack.
func (c *conn) work(j job) {
	for more := true; more; c.srv.idle.Add(-1) {
		c.serveCall(j)
		if c.srv.idle.Add(1) > maxIdle {
			more = false
			continue
		}
		j, more = <-c.jobs
	}
}

// isKnown tells whether the client is known (Config.Known), and so has the higher resource limits. Once known, a client
// stays known on this connection. That grants no access: the RPC program checks permissions for each call.
func (c *conn) isKnown() bool {
	if !c.known && c.srv.isKnown(c.client.Addr()) {
		c.known = true
		for range c.srv.cfg.Calls - unknownCalls {
			<-c.slots
		}
	}
	return c.known
}

// setReadTimeout sets the deadline for the next read. It returns errDraining if the server is shutting down.
func (c *conn) setReadTimeout(d time.Duration) error {
	if err := c.net.SetReadDeadline(time.Now().Add(d)); err != nil {
		return err
	}
	// This cannot race with Shutdown, which first sets the flag draining and then a read deadline. Either this check
	// sees the flag, or Shutdown's deadline overwrites ours and ends the read.
	if c.srv.draining.Load() {
		return errDraining
	}
	return nil
}

// readFailureCause returns the cause for a failed read.
func (c *conn) readFailureCause(err error) error {
	switch {
	case c.srv.draining.Load():
		return errDraining
	case c.ctx.Err() != nil:
		return context.Cause(c.ctx)
	case errors.Is(err, io.EOF):
		return errGone
	}
	return err
}

// serveCall serves one call and sends its reply. Afterwards it frees the slot and the memory of the call.
func (c *conn) serveCall(j job) {
	a, ok := c.srv.answers.Get().(*queuedReply)
	if !ok {
		a = &queuedReply{}
		a.r.B = make([]byte, 0, 512)
	}
	a.incoming, a.r.out = j.held, c
	a.r.B = a.r.B[:sunrpc.MarkLen]
	call := &Call{Client: c.client, Server: addrPort(c.net.LocalAddr()), Conn: c.number,
		HasOlderConn: c.siblings.oldest.Load() < c.number, Number: j.number, evicted: c.evicted}
	err := c.srv.serve(c.ctx, j.rec.Decoder(), call, &a.r, false)
	if !call.isRetained {
		j.rec.Free()
	}
	if errors.Is(err, errInProgress) {
		c.freeReply(a)
		return
	}
	if err != nil {
		c.freeReply(a)
		c.end(err)
		c.net.Close()
		return
	}
	c.send(a)
}

// freeReply frees what a reply holds.
func (c *conn) freeReply(a *queuedReply) {
	a.r.free()
	c.srv.incoming.release(c, a.incoming)
	c.srv.outgoing.release(c, a.r.reserve)
	if b := a.r.B; cap(b) <= callCost {
		*a = queuedReply{}
		a.r.B = b[:0]
		c.srv.answers.Put(a)
	}
	<-c.slots
}

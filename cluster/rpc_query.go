package cluster

import (
	"context"
	"net"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// maxQueryStreamIdle is how long an unused stream is kept for queries. Monitors ask once a minute.
	maxQueryStreamIdle = 90 * time.Second
	// maxLongIdleStreams limits how many streams are kept that long, so that all nodes together stay below maxStreams.
	maxLongIdleStreams = 32
	// keptStreamTimeout is how long a query relies on a kept stream alone.
	keptStreamTimeout = 100 * time.Millisecond
)

// LongQuery is a request that says itself whether it only reads. If so, it may reuse a stream. It is never sent twice,
// because its answer may take long, or cost the callee much.
type LongQuery interface{ OnlyReads() bool }

// callee is the node that is called, and the way to open a stream to it.
type callee struct {
	node ids.Node
	dial func(context.Context, ids.Node) (net.Conn, error)
}

// call makes a call. One that may change something gets a new stream: after the failure of a kept one, nobody would
// know whether it may be sent again.
func (c *Cluster) call(ctx context.Context, to callee, method string, in, out any) error {
	if attached, isAttached := in.(Attached); isAttached && len(attached.Data) == 0 {
		in = attached.Request
	}

	send := c.query
	if long, isLong := in.(LongQuery); isLong && long.OnlyReads() {
		send = c.queryOnce
	} else if c.cfg.IsQuery == nil || !c.cfg.IsQuery(method) {
		conn, err := to.dial(ctx, to.node)
		if err != nil {
			return err
		}

		return callOnStream(ctx, conn, method, in, out)
	}

	request, err := newRequest(method, in)
	if err != nil {
		return err
	}
	request.KeepAlive = true

	response, err := send(ctx, to, request)
	if err != nil {
		return err
	}

	return response.decode(method, out)
}

// query sends a request on a kept stream. If that is closed or stays silent, it also tries a new one. The first
// response counts, so a slow callee loses no time.
func (c *Cluster) query(ctx context.Context, to callee, request rpcMessage) (response rpcMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	kept, isThere := c.takeQueryStream(to.node)
	if !isThere {
		return c.queryOnNewStream(ctx, to, request)
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)

		response, err = c.exchangeAndKeep(ctx, kept, request)
		if err == nil {
			cancel()
		}
	}()

	select {
	case <-ended:
		if err == nil {
			return response, nil
		}
	case <-time.After(keptStreamTimeout):
	}

	second, secondErr := c.queryOnNewStream(ctx, to, request)
	cancel()
	<-ended

	if err != nil {
		return second, secondErr
	}

	return response, nil
}

// queryOnce sends a request on a kept stream that has just answered a ping, or else on a new one.
func (c *Cluster) queryOnce(ctx context.Context, to callee, request rpcMessage) (rpcMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	kept, isThere := c.takeQueryStream(to.node)
	if isThere && ping(ctx, kept.conn) {
		return c.exchangeAndKeep(ctx, kept, request)
	}

	return c.queryOnNewStream(ctx, to, request)
}

// ping tells whether a stream answers within keptStreamTimeout, and can carry another call. Otherwise it closes it.
func ping(ctx context.Context, conn net.Conn) bool {
	ctx, cancel := context.WithTimeout(ctx, keptStreamTimeout)
	defer cancel()

	keepOpen := context.AfterFunc(ctx, func() { conn.Close() })
	response, err := exchange(conn, rpcMessage{Method: string(termMethod), Body: []byte("{}"), KeepAlive: true}, nil)

	return err == nil && response.KeepAlive && keepOpen()
}

func (c *Cluster) takeQueryStream(to ids.Node) (keptStream, bool) {
	c.closeOutdatedStreams()

	return c.idleStreams.takeNewest(func(s keptStream) bool { return s.to == to && s.isForQuery })
}

func (c *Cluster) queryOnNewStream(ctx context.Context, to callee, request rpcMessage) (rpcMessage, error) {
	authorities := c.closeOutdatedStreams()

	conn, err := to.dial(ctx, to.node)
	if err != nil {
		return rpcMessage{}, err
	}

	s := keptStream{conn: conn, to: to.node, authorities: authorities, isForQuery: true}

	return c.exchangeAndKeep(ctx, s, request)
}

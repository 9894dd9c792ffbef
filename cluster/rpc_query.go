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

// callee is the node that is called, and the way to open a stream to it.
type callee struct {
	node ids.Node
	dial func(context.Context, ids.Node) (net.Conn, error)
}

// call makes a call. One that may change something gets a new stream: after the failure of a kept one, nobody would
// know whether it may be sent again.
func (c *Cluster) call(ctx context.Context, to callee, method string, in, out any) error {
	if c.cfg.IsQuery == nil || !c.cfg.IsQuery(method) {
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

	response, err := c.query(ctx, to, request)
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

	authorities := c.closeOutdatedStreams()
	onNewStream := func() (rpcMessage, error) {
		conn, err := to.dial(ctx, to.node)
		if err != nil {
			return rpcMessage{}, err
		}

		s := keptStream{conn: conn, to: to.node, authorities: authorities, isForQuery: true}

		return c.exchangeAndKeep(ctx, s, request)
	}

	kept, isThere := c.idleStreams.takeNewest(func(s keptStream) bool { return s.to == to.node && s.isForQuery })
	if !isThere {
		return onNewStream()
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

	second, secondErr := onNewStream()
	cancel()
	<-ended

	if err != nil {
		return second, secondErr
	}

	return response, nil
}

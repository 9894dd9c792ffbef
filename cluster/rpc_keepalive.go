package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// keptCallTimeout is how long a call of CallIdempotent goes on, also if its caller has stopped waiting.
	keptCallTimeout = time.Second
	// maxStreamIdle is how long CallIdempotent keeps an unused stream. The other end waits longer.
	maxStreamIdle = 2 * time.Second
	// maxRunningCalls limits how many calls may outlive their callers.
	maxRunningCalls = 64
)

// CallIdempotent is like Call, for heartbeats and other short calls that may arrive twice or late. It reuses streams,
// because a busy machine may need longer for a TLS handshake than such a caller waits. For the same reason the call
// goes on when ctx ends, so that its stream is ready for the next one.
func (c *Cluster) CallIdempotent(ctx context.Context, to ids.Node, method string, in, out any) error {
	if err := cmp.Or(ctx.Err(), c.ctx.Err()); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCall, method, err)
	}

	request, err := newRequest(method, in)
	if err != nil {
		return err
	}
	request.KeepAlive = true

	began := time.Now()
	callCtx, cancel := context.WithTimeout(c.ctx, keptCallTimeout)
	if c.runningCalls.Add(1) > maxRunningCalls {
		defer cancel()
	}

	var response rpcMessage
	done := make(chan error, 1)
	go func() {
		defer c.runningCalls.Add(-1)
		defer cancel()

		var err error
		response, err = c.exchangeOnKeptStream(callCtx, to, request)
		done <- err
	}()

	select {
	case err = <-done:
	case <-ctx.Done():
		// The link may have failed. Older idle streams use it too, and each would make one more call time out.
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			c.idleStreams.closeIf(func(s keptStream) bool { return s.to == to && s.idleSince.Before(began) })
		}
		err = fmt.Errorf("%w: %s: %w", ErrCall, method, ctx.Err())
	}
	if err != nil {
		return err
	}

	return response.decode(method, out)
}

// exchangeOnKeptStream sends a request on an idle stream. If there is none, or if the other end has closed it, it opens
// a new one. So the caller learns at once if that node's process has ended.
func (c *Cluster) exchangeOnKeptStream(ctx context.Context, to ids.Node, request rpcMessage) (rpcMessage, error) {
	authorities := c.closeOutdatedStreams()

	if s, isThere := c.idleStreams.take(to); isThere {
		response, err := c.exchangeAndKeep(ctx, s, request)
		if err == nil || ctx.Err() != nil {
			return response, err
		}
	}

	conn, err := c.dialForCall(ctx, to)
	if err != nil {
		return rpcMessage{}, err
	}

	return c.exchangeAndKeep(ctx, keptStream{conn: conn, to: to, authorities: authorities}, request)
}

// closeOutdatedStreams closes the idle streams whose handshakes prove nothing any more, because their node is removed,
// or the cluster's keys have changed. It returns the digests of the CAs that are accepted now.
func (c *Cluster) closeOutdatedStreams() (authorities [][sha256.Size]byte) {
	for _, k := range c.id.acceptedKeys() {
		authorities = append(authorities, k.digest())
	}

	nodes := c.State().Nodes
	c.idleStreams.closeIf(func(s keptStream) bool {
		_, isMember := nodes[s.to]
		return !isMember || !slices.Equal(s.authorities, authorities)
	})

	return authorities
}

// exchangeAndKeep makes one call. Then it keeps the stream if the other end does, and closes it otherwise.
func (c *Cluster) exchangeAndKeep(ctx context.Context, s keptStream, request rpcMessage) (rpcMessage, error) {
	stop := context.AfterFunc(ctx, func() { s.conn.Close() })
	response, err := exchange(s.conn, request, nil)
	isOpen := stop()

	if isOpen && err == nil && response.KeepAlive {
		c.idleStreams.put(s)
	} else {
		s.conn.Close()
	}

	return response, err
}

// keptStream is a stream that can carry one call after the other.
type keptStream struct {
	conn        net.Conn
	to          ids.Node
	authorities [][sha256.Size]byte // the digests of the CAs that were accepted at its handshake
	isForQuery  bool                // it may have been idle for long, so no heartbeat relies on it
	idleSince   time.Time
	expiry      *time.Timer // closes it while it is idle
}

// streamPool has the idle streams to other nodes. Its methods are safe for concurrent use.
type streamPool struct {
	mu   sync.Mutex // guards idle
	idle []keptStream
}

func (p *streamPool) put(s keptStream) {
	p.mu.Lock()
	defer p.mu.Unlock()

	conn, limit := s.conn, maxStreamIdle
	if s.isForQuery && len(p.idle) < maxLongIdleStreams {
		limit = maxQueryStreamIdle
	}

	s.idleSince = time.Now()
	s.expiry = time.AfterFunc(limit, func() {
		p.closeIf(func(other keptStream) bool { return other.conn == conn })
	})
	p.idle = append(p.idle, s)
}

// take returns the stream for heartbeats to a node that was used last, so that needless ones expire.
func (p *streamPool) take(to ids.Node) (keptStream, bool) {
	return p.takeNewest(func(s keptStream) bool { return s.to == to && !s.isForQuery })
}

func (p *streamPool) takeNewest(matches func(keptStream) bool) (keptStream, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for i, s := range slices.Backward(p.idle) {
		if matches(s) {
			s.expiry.Stop()
			p.idle = slices.Delete(p.idle, i, i+1)
			return s, true
		}
	}

	return keptStream{}, false
}

// closeIf closes the idle streams that match.
func (p *streamPool) closeIf(matches func(keptStream) bool) {
	for {
		s, isThere := p.takeNewest(matches)
		if !isThere {
			return
		}

		go s.conn.Close() // TLS writes an alert, which may wait for the link.
	}
}

package rpc

import (
	"context"
	"net"
	"sync"
)

// BeforeClose has f called once for each connection that ends, before the server closes it. f must not block.
// BeforeClose must be called before Serve.
func (s *Server) BeforeClose(f func(net.Conn)) { s.beforeClose = f }

// newConnContext returns the context of a connection, and the function that ends it. Whoever closes the connection
// calls that first.
func (s *Server) newConnContext(c net.Conn) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(s.ctx)
	if s.beforeClose == nil {
		return ctx, cancel
	}

	announce := sync.OnceFunc(func() { s.beforeClose(c) })

	return ctx, func(cause error) {
		cancel(cause)
		announce()
	}
}

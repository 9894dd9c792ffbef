// Package httplimit has an HTTPS server that bounds its connections and the memory of its calls.
// No single address can use these up. DESIGN.md has the limits and the argument.
package httplimit

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

// Server is an http.Server with limits, which hold for all its listeners together. Only ServeTLS applies them. Its
// handler calls Reserve for each request that has valid credentials.
type Server struct {
	http.Server

	log         *slog.Logger
	admission   admission
	budget      budget
	wrapHandler sync.Once
}

// NewServer returns a Server without a handler.
func NewServer(config *tls.Config, log *slog.Logger) *Server {
	s := &Server{log: log}

	s.ReadHeaderTimeout, s.ReadTimeout, s.IdleTimeout = 5*time.Second, 30*time.Second, time.Minute
	s.MaxHeaderBytes = 16 << 10
	s.ErrorLog = slog.NewLogLogger(log.Handler(), slog.LevelDebug)
	s.TLSConfig = config

	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true) // With HTTP/2, a call that waits for memory would block the others of its connection.

	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, connOf(c))
	}
	s.ConnState = func(c net.Conn, state http.ConnState) { s.admission.setIdle(connOf(c), state == http.StateIdle) }

	return s
}

// ServeTLS is http.Server.ServeTLS within the limits.
func (s *Server) ServeTLS(l net.Listener, certFile, keyFile string) error {
	s.wrapHandler.Do(func() { s.Handler = watchingAnswers(s.Handler) })

	limited := s.listen(l)
	defer limited.Close()

	return s.Server.ServeTLS(limited, certFile, keyFile)
}

// connKey is the context key of a request's *conn.
type connKey struct{}

func connOf(c net.Conn) *conn { return c.(*tls.Conn).NetConn().(*conn) }

// Package httplimit has an HTTPS server that bounds its connections, its HTTP/2 streams and the memory of its calls.
// No single address can use these up. DESIGN.md has the limits and the argument.
package httplimit

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	maxHTTP2          = 16 // connections
	maxAnonymousHTTP2 = 2
	maxStreams        = 64 // of one HTTP/2 connection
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
	s.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: maxStreams, MaxReadFrameSize: 16 << 10,
		MaxReceiveBufferPerConnection: 1 << 20}
	s.ErrorLog = slog.NewLogLogger(log.Handler(), slog.LevelDebug)
	s.TLSConfig = s.limitingHTTP2(config)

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

// limitingHTTP2 returns a configuration that offers only HTTP/1.1 while there are too many HTTP/2 connections.
func (s *Server) limitingHTTP2(config *tls.Config) *tls.Config {
	onlyHTTP1 := config.Clone()
	onlyHTTP1.NextProtos = []string{"http/1.1"}

	limiting := config.Clone()
	limiting.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, "h2") && s.admission.admitHTTP2(hello.Conn.(*conn)) {
			return nil, nil // crypto/tls keeps the configuration
		}

		return onlyHTTP1, nil
	}

	return limiting
}

// connKey is the context key of a request's *conn.
type connKey struct{}

func connOf(c net.Conn) *conn { return c.(*tls.Conn).NetConn().(*conn) }

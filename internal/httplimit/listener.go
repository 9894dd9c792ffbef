package httplimit

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/accept"
)

// listener accepts all connections at once, so that a flood cannot fill the kernel's queue, which serves in the order
// of arrival. Its method Accept returns them when they are admitted.
type listener struct {
	net.Listener
	server *Server

	wake   chan struct{} // has an element if a connection may have been admitted
	closed chan struct{}
	once   sync.Once
	ended  chan struct{} // closed when the accept loop has ended
	err    error         // why it has ended
}

// conn is a connection of a Server.
type conn struct {
	net.Conn
	listener *listener
	source   netip.Addr

	// The mutex of the server's admission guards these fields.
	arrival   uint64 // counts the connections of the server
	admitted  time.Time
	idleSince time.Time // zero: it is busy, or has had no request yet
}

func (s *Server) listen(inner net.Listener) *listener {
	l := &listener{Listener: inner, server: s, wake: make(chan struct{}, 1), closed: make(chan struct{}),
		ended: make(chan struct{})}

	go func() {
		defer close(l.ended)

		l.err = accept.Loop(inner, s.log, l.closed, func(c net.Conn) {
			from, _ := netip.ParseAddrPort(c.RemoteAddr().String()) // All connections without one are one source.
			s.admission.arrive(&conn{Conn: c, listener: l, source: from.Addr().Unmap()})
		})

		s.admission.dropUnserved(l)
	}()

	return l
}

// Accept returns the next connection that is admitted.
func (l *listener) Accept() (net.Conn, error) {
	for {
		if c := l.server.admission.takeAdmitted(l); c != nil {
			return c, nil
		}

		select {
		case <-l.wake:
		case <-l.ended:
			return nil, l.err
		}
	}
}

// Close closes the listener, and the connections that Accept has not returned yet.
func (l *listener) Close() (err error) {
	l.once.Do(func() {
		close(l.closed)
		err = l.Listener.Close()
	})

	<-l.ended
	return err
}

// Close closes the connection, and gives its place to another one.
func (c *conn) Close() error {
	c.listener.server.admission.leave(c)

	return c.Conn.Close()
}

package vip

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// serviceSockets are the sockets that a Holder opens at its floating address, for Config.Services. If one cannot be
// opened, the others are served all the same.
type serviceSockets struct {
	all   []*serviceSocket
	ended chan error // receives the error of a server that has ended by itself; capacity 1
	work  sync.WaitGroup
}

// serviceSocket is one TCP or UDP socket at the floating address.
type serviceSocket struct {
	addr   netip.AddrPort
	listen func(addr string) (c io.Closer, serve func() error, err error)
	closer io.Closer     // nil while it is not open
	over   chan struct{} // closed when its server has ended
}

func newServiceSockets(c Config, services []Service) *serviceSockets {
	s := &serviceSockets{ended: make(chan error, 1)}
	for _, v := range services {
		addr := netip.AddrPortFrom(c.Addr, v.Port)
		if v.Stream != nil {
			s.all = append(s.all, &serviceSocket{addr: addr, listen: func(addr string) (io.Closer, func() error,
				error) {
				l, err := listen(addr, c.Interface != "")
				return l, func() error { return v.Stream(l) }, err
			}})
		}
		if v.Packet != nil {
			s.all = append(s.all, &serviceSocket{addr: addr, listen: func(addr string) (io.Closer, func() error,
				error) {
				p, err := net.ListenPacket("udp", addr)
				return p, func() error { return v.Packet(p) }, err
			}})
		}
	}
	return s
}

// open opens all sockets that are not open. It returns the errors of those that cannot be opened.
func (s *serviceSockets) open() (err error) {
	for _, k := range s.all {
		if k.closer != nil {
			select {
			case <-k.over:
				k.closer.Close()
				k.closer = nil
			default:
				continue
			}
		}
		c, serve, e := k.listen(k.addr.String())
		switch {
		case errors.Is(e, syscall.EADDRINUSE):
			err = errors.Join(err, fmt.Errorf("%s is in use, by the former leader perhaps: %w", k.addr, e))
			continue
		case errors.Is(e, syscall.EADDRNOTAVAIL):
			err = errors.Join(err, fmt.Errorf("%s is not an address of this host; name an interface in [virtual]: %w",
				k.addr, e))
			continue
		case e != nil:
			err = errors.Join(err, e)
			continue
		}
		k.closer, k.over = c, make(chan struct{})
		over := k.over
		s.work.Go(func() {
			err := serve()
			close(over)
			select {
			case s.ended <- err:
			default: // another server's error is already there
			}
		})
	}
	return err
}

// close closes all sockets, and waits until the goroutines that serve them have ended.
func (s *serviceSockets) close() {
	for _, k := range s.all {
		if k.closer != nil {
			k.closer.Close()
		}
	}
	s.work.Wait()
}

// Package vnet is an in-memory network for tests in virtual time. Such tests cannot use real sockets, because virtual
// time does not advance while a goroutine waits for one. The network has streams and datagrams, without any latency.
package vnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// backlog is how many connections or packets wait at an address. Further ones are refused or lost.
const backlog = 1024

// Network connects addresses of the form IP:PORT. The zero value is ready. It must be used within one synctest bubble,
// and its methods are safe for concurrent use.
type Network struct {
	mu        sync.Mutex // guards the fields below, and is held while something is put into an inbox
	listeners map[netip.AddrPort]*inbox[net.Conn]
	sockets   map[netip.AddrPort]*inbox[packet]
	port      uint16 // the source port of the latest Dial
}

// inbox has what has arrived at an address.
type inbox[T any] struct {
	at      netip.AddrPort
	arrived chan T
	closed  chan struct{}
}

// bind takes an address. The caller holds Network.mu.
func bind[T any](all *map[netip.AddrPort]*inbox[T], address string) (*inbox[T], error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	if (*all)[at] != nil {
		return nil, &net.OpError{Op: "listen", Err: syscall.EADDRINUSE}
	}
	if *all == nil {
		*all = map[netip.AddrPort]*inbox[T]{}
	}
	(*all)[at] = &inbox[T]{at, make(chan T, backlog), make(chan struct{})}
	return (*all)[at], nil
}

// unbind frees the address. The caller holds Network.mu.
func (in *inbox[T]) unbind(all map[netip.AddrPort]*inbox[T]) error {
	if all[in.at] != in {
		return net.ErrClosed
	}
	delete(all, in.at)
	close(in.closed)
	return nil
}

// put queues x without blocking. It returns false if the inbox is nil or full.
func (in *inbox[T]) put(x T) bool {
	if in == nil {
		return false
	}
	select {
	case in.arrived <- x:
		return true
	default:
		return false
	}
}

func (in *inbox[T]) take() (x T, err error) {
	select {
	case x = <-in.arrived:
		return x, nil
	case <-in.closed:
		return x, net.ErrClosed
	}
}

// Listen accepts streams at an address.
func (n *Network) Listen(address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	in, err := bind(&n.listeners, address)
	if err != nil {
		return nil, err
	}
	return listener{n, in}, nil
}

// Dial opens a stream from 127.0.0.1, as DialContext of a net.Dialer does. It is refused if nothing listens there.
func (n *Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.port++
	near, far := pipe(netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), n.port), to)
	if !n.listeners[to].put(far) {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: near.RemoteAddr(), Err: syscall.ECONNREFUSED}
	}
	return near, nil
}

type listener struct {
	n  *Network
	in *inbox[net.Conn]
}

func (l listener) Accept() (net.Conn, error) { return l.in.take() }
func (l listener) Addr() net.Addr            { return net.TCPAddrFromAddrPort(l.in.at) }

// Close also closes the streams that nobody has accepted.
func (l listener) Close() error {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	for {
		select {
		case c := <-l.in.arrived:
			c.Close()
		default:
			return l.in.unbind(l.n.listeners)
		}
	}
}

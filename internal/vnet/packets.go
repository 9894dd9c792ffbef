package vnet

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"
)

type packet struct {
	data []byte
	from net.Addr
}

// ListenPacket opens an in-memory datagram socket at an address. The socket does not support deadlines.
func (n *Network) ListenPacket(address string) (net.PacketConn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	in, err := bind(&n.sockets, address)
	if err != nil {
		return nil, err
	}
	return socket{n, in}, nil
}

type socket struct {
	n  *Network
	in *inbox[packet]
}

func (s socket) ReadFrom(b []byte) (int, net.Addr, error) {
	p, err := s.in.take()
	return copy(b, p.data), p.from, err
}

// WriteTo succeeds also if the packet is lost.
func (s socket) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return 0, err
	}
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.n.sockets[s.in.at] != s.in {
		return 0, net.ErrClosed
	}
	s.n.sockets[to].put(packet{slices.Clone(b), s.LocalAddr()})
	return len(b), nil
}

func (s socket) Close() error {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	return s.in.unbind(s.n.sockets)
}

func (s socket) LocalAddr() net.Addr            { return net.UDPAddrFromAddrPort(s.in.at) }
func (socket) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (socket) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (socket) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

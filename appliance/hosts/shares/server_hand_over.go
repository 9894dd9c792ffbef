package shares

import (
	"net"
	"net/netip"
)

// beforeClose keeps the client of a connection waiting if the virtual address is about to leave this node. Linux would
// reconnect within a millisecond, and an attempt that finds the address on its way costs it up to 3 s.
func (s *Server) beforeClose(c net.Conn) {
	local, err := netip.ParseAddrPort(c.LocalAddr().String())
	if err != nil || local.Addr().IsLoopback() { // A loopback address stays on its machine.
		return
	}

	if _, isVirtual := s.local.Load(local.Addr()); isVirtual && !s.parts.Cluster.IsLeader() {
		s.resets.Keep(c)
	}
}

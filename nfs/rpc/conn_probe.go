package rpc

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// probePollInterval is the interval at which IsClientAlive looks for a reply to its probes.
const probePollInterval = 20 * time.Millisecond

// IsClientAlive tells whether a client's machine is running. It has the kernel send keep-alive probes on the
// connections that match, and returns true as soon as anything arrives on one of them. It returns false when no
// matching connection is open, or when ctx ends. An open connection alone proves nothing, because a machine that loses
// power does not close its connections. The first probe is sent after at most a second.
func (s *Server) IsClientAlive(ctx context.Context, match func(client, server netip.Addr) bool) bool {
	s.probing.Lock() // A concurrent call would save the short keep-alive interval, and restore that.
	defer s.probing.Unlock()
	before := map[net.Conn]uint32{}
	for _, c := range s.connsOf(match) {
		if segments, open := receivedSegments(c); open {
			before[c] = segments
			defer startKeepAlive(c)()
		}
	}
	look := time.NewTicker(probePollInterval)
	defer look.Stop()
	for len(before) > 0 {
		select {
		case <-ctx.Done():
			return false
		case <-look.C:
		}
		for c, then := range before {
			if now, open := receivedSegments(c); !open { // A machine that has restarted answers a probe with a reset.
				delete(before, c)
			} else if now != then {
				return true
			}
		}
	}
	return false
}

func (s *Server) connsOf(match func(client, server netip.Addr) bool) (all []net.Conn) {
	s.mu.Lock()
	conns := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range conns {
		if match(c.client.Addr(), addrPort(c.net.LocalAddr()).Addr()) {
			all = append(all, c.net)
		}
	}
	return all
}

// receivedSegments returns how many segments have arrived on a TCP connection, and whether it is open at both ends.
func receivedSegments(c net.Conn) (segments uint32, open bool) {
	withSocket(c, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			segments, open = info.Segs_in, info.State == unix.BPF_TCP_ESTABLISHED
		}
	})
	return segments, open
}

// startKeepAlive makes the kernel probe a connection that has been idle for a second, until the returned function is
// called. Errors are ignored, because they only mean that the connection is closed.
func startKeepAlive(c net.Conn) (undo func()) {
	set := func(on, idle int) {
		withSocket(c, func(fd int) {
			_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, on)
			_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, idle)
		})
	}
	var on, idle int
	withSocket(c, func(fd int) {
		on, _ = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE)
		idle, _ = unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
	})
	set(1, 1)
	return func() { set(on, idle) }
}

// withSocket calls f with the descriptor of a connection, unless it has none or is closed.
func withSocket(c net.Conn, f func(fd int)) {
	if sc, ok := c.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { f(int(fd)) })
		}
	}
}

// OpenConns returns the numbers of the open connections, as in Call.Conn.
func (s *Server) OpenConns() map[uint64]bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	open := make(map[uint64]bool, len(s.conns))
	for c := range s.conns {
		open[c.number] = true
	}

	return open
}

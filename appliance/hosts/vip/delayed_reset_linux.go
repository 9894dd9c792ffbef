package vip

import (
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// resetDelay is how long a connection outlives its server. After a hand-over the next holder has woken the client
	// long before.
	resetDelay = time.Second
	// maxDelayedResets bounds the file descriptors that wait for their reset.
	maxDelayedResets = 1024
)

// DelayedResets keeps clients from reconnecting to a node that is about to give their address up (DESIGN.md, "When the
// address is given up"). Its zero value is ready, and it is safe for concurrent use.
type DelayedResets struct{ waiting atomic.Int32 }

// Keep is called before a server closes a TCP connection. The client then notices nothing until it gets a reset after
// resetDelay, whether or not this machine still has the address. If that is not possible, Keep does nothing.
func (d *DelayedResets) Keep(c net.Conn) {
	socket, isSocket := c.(syscall.Conn)
	if !isSocket {
		return
	}

	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { d.keepSocket(int(fd)) }) // It fails only if c is closed already.
	}
}

// keepSocket makes a copy of a socket's file descriptor, and closes that later.
func (d *DelayedResets) keepSocket(fd int) {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.State != unix.BPF_TCP_ESTABLISHED || d.waiting.Load() >= maxDelayedResets {
		return
	}

	// Only a transparent socket can send from an address that the machine has given up.
	if unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_TRANSPARENT, 1) != nil {
		return
	}

	kept, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return
	}

	// A FIN would be repeated for minutes, because its acknowledgement goes to the next holder.
	_ = unix.SetsockoptLinger(kept, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})

	d.waiting.Add(1)
	time.AfterFunc(resetDelay, func() {
		unix.Close(kept)
		d.waiting.Add(-1)
	})
}

package api

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// errRefused is the error of a connection to a port at which nothing listens.
const errRefused = syscall.ECONNREFUSED

// limitUnacknowledged makes a socket fail if its packets are not acknowledged within deadPeerTimeout.
func limitUnacknowledged(_, _ string, c syscall.RawConn) error {
	var err error
	failed := c.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadPeerTimeout.Milliseconds()))
	})

	return errors.Join(failed, err)
}

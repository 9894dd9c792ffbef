package exclusive

import (
	"io"
	"net"
	"syscall"
)

// A child process that is forked at the wrong moment holds a copy of a descriptor until its exec. The process that uses
// the port next would then fail. So no child is started while TryPort runs.

// TryPort checks that an address is free: it listens there, and closes the socket again. The network is "tcp" or "udp".
func TryPort(network, address string) (err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	var socket io.Closer
	if network == "udp" {
		socket, err = net.ListenPacket(network, address)
	} else {
		socket, err = net.Listen(network, address)
	}
	if err != nil {
		return err
	}
	return socket.Close()
}

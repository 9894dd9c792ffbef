package cluster

import (
	"context"
	"io"
	"net"
	"sync"
	"time"
)

// This file has both ends of the test of a single port.

const (
	// nonceLength is the length of a port's answer. It tells the machine that joins from another one with the same
	// private address.
	nonceLength = 16
	// udpProbe asks for the nonce. It is longer than the answer, so the responder amplifies nothing.
	udpProbe = "pmsapp join probe"

	portProbeTimeout = 2 * time.Second
	udpProbeAttempts = 4
)

// nodePort is a port at which other nodes reach a node.
type nodePort struct {
	Protocol string `json:"Protocol"` // "tcp" or "udp"
	Address  string `json:"Address"`
}

// unreachablePorts tests all ports at once. If isNonce is nil, it suffices that a TCP port accepts a connection.
func unreachablePorts(ctx context.Context, ports []nodePort, isNonce func([]byte) bool) (blocked []nodePort) {
	isReached := make([]bool, len(ports))

	var work sync.WaitGroup
	for i, p := range ports {
		work.Go(func() { isReached[i] = p.answers(ctx, isNonce) })
	}
	work.Wait()

	for i, p := range ports {
		if !isReached[i] {
			blocked = append(blocked, p)
		}
	}

	return blocked
}

func (p nodePort) answers(ctx context.Context, isNonce func([]byte) bool) bool {
	deadline := time.Now().Add(portProbeTimeout)
	dialer := net.Dialer{Deadline: deadline}

	conn, err := dialer.DialContext(ctx, p.Protocol, p.Address)
	if err != nil {
		return false
	}
	defer conn.Close()

	if isNonce == nil {
		return true
	}

	answer := make([]byte, nonceLength)
	if p.Protocol == "tcp" {
		conn.SetDeadline(deadline)
		_, err = io.ReadFull(conn, answer)

		return err == nil && isNonce(answer)
	}

	for range udpProbeAttempts {
		conn.SetDeadline(time.Now().Add(portProbeTimeout / udpProbeAttempts))
		io.WriteString(conn, udpProbe) // If this fails, no answer comes.

		n, err := conn.Read(answer)
		if err == nil && isNonce(answer[:n]) {
			return true
		}
	}

	return false
}

// portResponder answers the probes of nodes, at the ports that this machine's node will open later.
type portResponder struct {
	nonce   []byte
	sockets []io.Closer
	work    sync.WaitGroup
}

func (r *portResponder) listen(protocol, address string) error {
	if protocol == "udp" {
		socket, err := net.ListenPacket(protocol, address)
		if err != nil {
			return err
		}

		r.sockets = append(r.sockets, socket)
		r.work.Go(func() { r.answerPackets(socket) })

		return nil
	}

	listener, err := net.Listen(protocol, address)
	if err != nil {
		return err
	}

	r.sockets = append(r.sockets, listener)
	r.work.Go(func() { r.answerConnections(listener) })

	return nil
}

func (r *portResponder) answerConnections(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}

		conn.Write(r.nonce) // It fits into the buffer of a new socket, so this does not block.
		conn.Close()
	}
}

func (r *portResponder) answerPackets(socket net.PacketConn) {
	packet := make([]byte, len(udpProbe))

	for {
		n, from, err := socket.ReadFrom(packet)
		if err != nil {
			return
		}

		if string(packet[:n]) == udpProbe {
			socket.WriteTo(r.nonce, from) // The node repeats its probe if this fails.
		}
	}
}

func (r *portResponder) close() {
	for _, socket := range r.sockets {
		socket.Close()
	}

	r.work.Wait()
}

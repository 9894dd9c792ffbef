package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	firstCard  = 3        // the file descriptor of the first machine's network card
	largest    = 64 << 10 // the size of a packet, in bytes
	maxPackets = 4096     // that are on their way to a machine; more are dropped, as by any switch
	maxTurn    = 16       // how many packets of a machine are taken before others have their turn
)

// packet is a packet on its way.
type packet struct {
	data []byte // with the kernel's header in front
	due  time.Duration
}

// port is the switch's end of a machine's cable.
type port struct {
	cableState
	address netip.Addr
	card    int      // the file descriptor of the machine's network card
	queue   []packet // that will arrive there, in this order
	isCut   bool     // link.Cut has its address
}

// switchState is the state of the switch. One thread does everything.
type switchState struct {
	link
	began time.Time
	ports []*port
	polls []unix.PollFd // the ports' cards, and the standard input, which says how the cables are
	free  [][]byte      // buffers for packets
}

// serveSwitch passes on packets between the machines with the given addresses until the standard input is closed.
func serveSwitch(addresses []string) error {
	x := &switchState{began: time.Now(), Rate: 10e9}
	for i, a := range addresses {
		address, err := netip.ParseAddr(a)
		if err != nil {
			return err
		}
		p := &port{address: address, card: firstCard + i}
		if err := unix.SetNonblock(p.card, true); err != nil {
			return fmt.Errorf("the network card of %s: %w", a, err)
		}
		x.ports = append(x.ports, p)
		x.polls = append(x.polls, unix.PollFd{Fd: int32(p.card), Events: unix.POLLIN})
	}
	x.polls = append(x.polls, unix.PollFd{Fd: int32(os.Stdin.Fd()), Events: unix.POLLIN})
	// Timers of a normal thread may be 50 µs late, which is as long as a packet is to take.
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("asking for exact timers: %w", err)
	}
	for {
		on, err := x.turn()
		if !on || err != nil {
			return err
		}
	}
}

// turn waits for the next packet to come or to be due, and handles all of them. It returns false at the end.
func (x *switchState) turn() (on bool, err error) {
	var timeout *unix.Timespec
	if next, any := x.deliver(); any {
		t := unix.NsecToTimespec(int64(max(0, next-time.Since(x.began))))
		timeout = &t
	}
	if _, err := unix.Ppoll(x.polls, timeout, nil); errors.Is(err, unix.EINTR) {
		return true, nil
	} else if err != nil {
		return false, fmt.Errorf("waiting for packets: %w", err)
	}
	for i, p := range x.ports {
		if x.polls[i].Revents == 0 {
			continue
		}
		if err := x.take(p); err != nil {
			return false, fmt.Errorf("receiving from %v: %w", p.address, err)
		}
	}
	if x.polls[len(x.ports)].Revents == 0 {
		return true, nil
	}
	return x.change()
}

// change reads how the cables are from now on.
func (x *switchState) change() (on bool, err error) {
	line := make([]byte, 4096) // each message is one write to a pipe, which is not divided
	n, err := unix.Read(int(os.Stdin.Fd()), line)
	if n <= 0 || err != nil {
		return false, err
	}

	for message := range bytes.Lines(line[:n]) {
		if err := json.Unmarshal(message, &x.link); err != nil {
			return false, err
		}
	}
	for _, p := range x.ports {
		p.isCut = slices.Contains(x.Cut[:], p.address.String())
	}
	return true, nil
}

// deliver hands over all packets that are due, and returns when the next one is.
func (x *switchState) deliver() (next time.Duration, any bool) {
	now := time.Since(x.began)
	for _, p := range x.ports {
		n := 0
		for ; n < len(p.queue) && p.queue[n].due <= now; n++ {
			// A packet that the machine does not take is lost, as on a real network. TCP sends it again.
			_, _ = unix.Write(p.card, p.queue[n].data)
			x.free = append(x.free, p.queue[n].data[:cap(p.queue[n].data)])
		}
		p.queue = p.queue[:copy(p.queue, p.queue[n:])]
		if len(p.queue) > 0 && (!any || p.queue[0].due < next) {
			next, any = p.queue[0].due, true
		}
	}
	return next, any
}

// take takes packets that a machine has sent.
func (x *switchState) take(from *port) error {
	for range maxTurn {
		if len(x.free) == 0 {
			x.free = append(x.free, make([]byte, offload+largest))
		}
		data := x.free[len(x.free)-1]
		n, err := unix.Read(from.card, data)
		if errors.Is(err, unix.EAGAIN) {
			return nil
		}
		if err != nil {
			return err
		}
		to := x.receiver(data[:n])
		if to == nil || len(to.queue) == maxPackets || from.isCut && to.isCut {
			continue
		}
		x.free = x.free[:len(x.free)-1]
		due := x.pass(&from.cableState, &to.cableState, time.Since(x.began), onWire(data[:n]))
		to.queue = append(to.queue, packet{data[:n], due})
	}
	return nil
}

// receiver returns the port to which an IPv4 packet has to go, or nil if there is none.
func (x *switchState) receiver(data []byte) *port {
	const destination = offload + 16
	if len(data) < destination+4 || data[offload]>>4 != 4 {
		return nil
	}
	address := netip.AddrFrom4([4]byte(data[destination:]))
	for _, p := range x.ports {
		if p.address == address {
			return p
		}
	}
	return nil
}

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// machine is a computer on the network: a network namespace with a network card, whose cable is the file card.
type machine struct {
	address string
	space   *os.File // the network namespace
	card    *os.File
}

// newMachine makes a machine. Without a name it is the one on which this process runs.
func newMachine(name, address string) (*machine, error) {
	space, in := "/proc/thread-self/ns/net", []string{}
	if name != "" {
		if err := command("ip", "netns", "add", name); err != nil {
			return nil, err
		}
		space, in = "/run/netns/"+name, []string{"-n", name}
	}
	m := &machine{address: address}
	var err error
	if m.space, err = os.Open(space); err != nil {
		return nil, err
	}
	if err := m.run(func() error { m.card, err = newCard(); return err }); err != nil {
		return nil, err
	}
	for _, args := range [][]string{{"link", "set", "lo", "up"}, {"address", "add", address + "/16", "dev", cardName},
		{"link", "set", cardName, "txqueuelen", "4000", "up"}} {
		if err := command("ip", append(in, args...)...); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, out)
	}
	return nil
}

const cardName = "eth0"

// newCard makes a network card in the namespace of this thread. Who reads the file gets the packets that the machine
// sends, and what is written to it arrives there. As with a real card, the kernel leaves to it the checksums, and the
// division of long packets.
func newCard() (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("opening /dev/net/tun: %w", err)
	}
	card := os.NewFile(uintptr(fd), cardName)
	r, err := unix.NewIfreq(cardName)
	if err != nil {
		return nil, err
	}
	r.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, r); err != nil {
		return nil, fmt.Errorf("making a network card: %w", err)
	}
	if err := unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4); err != nil {
		return nil, fmt.Errorf("the offload of a network card: %w", err)
	}
	return card, nil
}

// run runs f on a thread that belongs to the machine. The sockets that f makes belong to it for good.
func (m *machine) run(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		err := unix.Setns(int(m.space.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			err = f()
		}
		result <- err
	}()
	return <-result
}

// dial connects from the machine to an IP address. (The socket is made by the thread that calls DialContext only if no
// name has to be resolved.)
func (m *machine) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = m.run(func() error {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

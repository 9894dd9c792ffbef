package vip

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// machineAddress is the address of the machine itself, and of the clients.
const machineAddress = "192.0.2.1"

// machine is a network namespace with a Holder and a server that listens on every address.
type machine struct {
	*Holder
	t        *testing.T
	listener net.Listener
}

// newMachine sets up the present namespace. The parameter network is "tcp4", or "tcp" for a server with IPv6 sockets.
func newMachine(t *testing.T, network string) *machine {
	bridge := &netlink.Bridge{Name: "near"}
	if err := netlink.LinkAdd(bridge); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { netlink.LinkDel(bridge) })
	link(t, "lo")
	give(t, link(t, "near"), machineAddress+"/24", 0)

	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // as in the product: the kernel closes sockets of Multipath TCP in the background

	listener, err := plain.Listen(t.Context(), network, ":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	holder := New(Config{Addr: netip.MustParseAddr(guarded), Prefix: 24, Interface: "near", Lifetime: time.Minute,
		WasHeldRecently: func() bool { return true }, Log: slog.Default()})
	t.Cleanup(holder.Release)

	return &machine{holder, t, listener}
}

func (m *machine) hold() {
	m.Hold()
	waitFor(m.t, "the address", m.Bound)
}

// connect returns both ends of a new connection to the server.
func (m *machine) connect(from, to string) (client, server net.Conn) {
	m.t.Helper()

	client, err := net.DialTCP("tcp", &net.TCPAddr{IP: net.ParseIP(from)},
		&net.TCPAddr{IP: net.ParseIP(to), Port: m.listener.Addr().(*net.TCPAddr).Port})
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { client.Close() })

	server, err = m.listener.Accept()
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { server.Close() })

	client.SetDeadline(time.Now().Add(local.Timeout))

	return client, server
}

// states returns the TCP states of the sockets at the floating address.
func (m *machine) states() map[uint8]bool {
	all := map[uint8]bool{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := netlink.SocketDiagTCP(family)
		if err != nil {
			m.t.Fatal(err)
		}

		for _, s := range sockets {
			if s.ID.Source.String() == guarded {
				all[s.State] = true
			}
		}
	}

	return all
}

func (m *machine) awaitStates(wanted ...uint8) {
	m.t.Helper()

	for _, state := range wanted {
		waitFor(m.t, fmt.Sprint("a socket in the TCP state ", state), func() bool { return m.states()[state] })
	}
}

// closeTwoConnections leaves sockets in FIN-WAIT-2 and TIME-WAIT. It returns the client of the first, which has not
// read its answer yet.
func (m *machine) closeTwoConnections() net.Conn {
	client, server := m.connect(machineAddress, guarded)
	server.Close()
	io.ReadAll(client)
	client.Close()

	client, server = m.connect(machineAddress, guarded)
	io.WriteString(server, "answer")
	server.Close()

	m.awaitStates(netlink.TCP_TIME_WAIT, netlink.TCP_FIN_WAIT2)

	return client
}

func (m *machine) expectOpen(client, server net.Conn) {
	m.t.Helper()

	server.Write([]byte{1})
	if _, err := client.Read(make([]byte, 1)); err != nil {
		m.t.Errorf("expected that the connection to %s goes on, got %v", client.RemoteAddr(), err)
	}
}

func TestReturningAddressFindsNoOldSocket(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}

	for _, network := range []string{"tcp4", "tcp"} {
		t.Run(network, func(t *testing.T) {
			m := newMachine(t, network)
			m.hold()

			answered := m.closeTwoConnections()
			waiting, _ := m.connect(machineAddress, guarded)
			m.connect(guarded, machineAddress) // a callback of the lock manager
			leaving, _ := m.connect(machineAddress, guarded)
			leaving.Close()
			left, closedLast := m.connect(machineAddress, guarded)
			left.Close()
			io.ReadAll(closedLast)
			_, closedLate := m.connect(machineAddress, guarded)
			otherClient, otherServer := m.connect(machineAddress, machineAddress)

			m.Release()
			closedLast.Close()
			closedLate.Close()
			m.awaitStates(netlink.TCP_ESTABLISHED, netlink.TCP_CLOSE_WAIT, netlink.TCP_LAST_ACK, netlink.TCP_FIN_WAIT1)
			m.hold()

			if states := m.states(); len(states) > 0 {
				t.Fatalf("expected no socket at the address, got sockets in the TCP states %v", states)
			}

			if _, err := waiting.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("expected a reset for the client that waits, got %v", err)
			}

			if got, err := io.ReadAll(answered); string(got) != "answer" || err != nil {
				t.Errorf("expected the answer that was sent before, got %q and %v", got, err)
			}

			m.expectOpen(otherClient, otherServer)
			m.expectOpen(m.connect(machineAddress, guarded))
		})
	}
}

// A process that is killed leaves the address on the interface. The next one may have accepted clients there already.
func TestInheritedAddressLosesOnlyClosedSockets(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}

	m := newMachine(t, "tcp")
	if err := m.addrs.add(m.cfg, addressStatus{near: true}); err != nil {
		t.Fatal(err)
	}
	answered := m.closeTwoConnections()
	client, server := m.connect(machineAddress, guarded)

	m.hold()

	if states := m.states(); len(states) != 1 || !states[netlink.TCP_ESTABLISHED] {
		t.Errorf("expected only the established socket, got sockets in the TCP states %v", states)
	}

	if got, err := io.ReadAll(answered); string(got) != "answer" || err != nil {
		t.Errorf("expected the answer that was sent before, got %q and %v", got, err)
	}

	m.expectOpen(client, server)
}

func TestConnectionThatEndsDuringTheSweepSparesItsListener(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}

	m := newMachine(t, "tcp")
	m.hold()
	_, server := m.connect(machineAddress, guarded)

	destroyed, err := destroySockets(m.Address(), func(*netlink.Socket) bool {
		server.(*net.TCPConn).SetLinger(0)
		server.Close()

		return true
	})

	if len(destroyed) > 0 || err != nil {
		t.Fatalf("expected that nothing is destroyed, got %d sockets and %v", len(destroyed), err)
	}

	m.expectOpen(m.connect(machineAddress, guarded))
}

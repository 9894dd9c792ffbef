package vip

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ioloop"
)

func TestDelayedResetReachesTheClientAfterTheAddressIsGone(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}

	for _, network := range []string{"tcp4", "tcp"} {
		t.Run(network, func(t *testing.T) {
			var resets DelayedResets

			m := newMachine(t, network)
			m.hold()

			client, server := m.connect(machineAddress, guarded)
			io.WriteString(server, "answer")

			server = ioloop.Adopt(server) // as the node's listeners do
			resets.Keep(server)
			server.Close()
			m.Release()

			if got, err := io.ReadAll(client); string(got) != "answer" || !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("expected the answer and then a reset, got %q and %v", got, err)
			}

			waitFor(t, "the end of the socket", func() bool {
				return len(m.states()) == 0 && resets.waiting.Load() == 0
			})
		})
	}
}

func TestAddressThatReturnsBeforeTheResetFindsNoKeptSocket(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}

	m := newMachine(t, "tcp4")
	m.hold()

	client, server := m.connect(machineAddress, guarded)
	new(DelayedResets).Keep(server)
	server.Close()
	m.Release()
	m.hold()

	if left := m.states(); len(left) > 0 {
		t.Errorf("expected no socket at the address, got the states %v", left)
	}

	if got, err := io.ReadAll(client); len(got) > 0 || !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("expected only a reset, got %q and %v", got, err)
	}
}

func TestConnectionThatItsClientHasClosedGetsNoDelayedReset(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}

	m := newMachine(t, "tcp4")
	m.hold()

	client, server := m.connect(machineAddress, guarded)
	client.(*net.TCPConn).CloseWrite()
	io.ReadAll(server)

	new(DelayedResets).Keep(server)
	server.Close()

	if _, err := io.ReadAll(client); err != nil {
		t.Errorf("expected an orderly end of the connection, got %v", err)
	}
}

package vip

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
)

// TestOwnClients: a hypervisor has the address on its bridge, and a guest there waits for an answer when the address
// leaves. The guest must learn that at once, and a connection to the host's own address must go on.
func TestOwnClients(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}
	if err := netlink.LinkAdd(&netlink.Bridge{Name: "near"}); err != nil {
		t.Fatal(err)
	}
	link(t, "lo")
	give(t, link(t, "near"), "192.0.2.1/24", 0)
	h := holdNear()
	waitFor(t, "the address", h.Bound)
	l, err := net.Listen("tcp", ":3260")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	connect := func(host string) (client, server net.Conn) {
		client, err := net.Dial("tcp", host+":3260")
		if err == nil {
			server, err = l.Accept()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close(); server.Close() })
		client.SetReadDeadline(time.Now().Add(20 * time.Second))
		return client, server
	}
	guest, target := connect(guarded)
	other, page := connect("192.0.2.1")

	h.Release()
	target.Close() // too late: this cannot reach the guest
	if _, err := guest.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the guest still waits at an address that has left")
	}
	page.Write([]byte{1})
	if _, err := other.Read(make([]byte, 1)); err != nil {
		t.Error("a connection to the host's own address has ended:", err)
	}
}

package vip

import (
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// TestAmongOthers: whatever happens to the virtual address, the host keeps its own addresses.
func TestAmongOthers(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}
	for _, promote := range []string{"0", "1"} {
		t.Run("promote_secondaries "+promote, func(t *testing.T) {
			t.Run("own", func(t *testing.T) { ownAddress(t, wire(t, promote)) })
			t.Run("configured anew", func(t *testing.T) { reconfigured(t, wire(t, promote)) })
			t.Run("left by an earlier version", func(t *testing.T) { leftBefore(t, wire(t, promote)) })
		})
	}
	t.Run("another host's", func(t *testing.T) { anotherHosts(t, wire(t, "1")) })
}

// wire creates the interface "near", with "far" at the other end.
func wire(t *testing.T, promote string) netlink.Link {
	t.Helper()
	if err := netlink.LinkAdd(&netlink.Veth{Name: "near", PeerName: "far"}); err != nil {
		t.Fatal(err)
	}
	near := link(t, "near")
	t.Cleanup(func() { netlink.LinkDel(near) })
	link(t, "far")
	if err := os.WriteFile("/proc/sys/net/ipv4/conf/near/promote_secondaries", []byte(promote), 0); err != nil {
		t.Fatal(err)
	}
	return near
}

// give adds an address to an interface, for some seconds, or for ever if seconds is 0.
func give(t *testing.T, l netlink.Link, prefix string, seconds int) {
	t.Helper()
	a := &netlink.Addr{IPNet: network(netip.MustParsePrefix(prefix)), ValidLft: seconds, PreferedLft: seconds}
	if err := netlink.AddrAdd(l, a); err != nil {
		t.Fatal(err)
	}
}

// has checks that the host has exactly these addresses.
func has(t *testing.T, want ...string) {
	t.Helper()
	all, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, a := range all {
		got = append(got, a.IPNet.String())
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Fatalf("%v, not %v", got, want)
	}
}

func holdNear() *Holder {
	h := New(Config{Addr: netip.MustParseAddr(guarded), Prefix: 24, Interface: "near", Lifetime: 5 * time.Second,
		Log: slog.New(slog.DiscardHandler)})
	h.Hold()
	return h
}

func ownAddress(t *testing.T, near netlink.Link) {
	give(t, near, guarded+"/24", 0)
	h := holdNear()
	waitFor(t, "the reason", func() bool { return strings.Contains(h.Fault(), "own address") })
	h.Release()
	has(t, guarded+"/24")
}

func reconfigured(t *testing.T, near netlink.Link) {
	give(t, near, "192.0.2.1/24", 0)
	h := holdNear()
	waitFor(t, "the address", h.Bound)
	if err := netlink.AddrDel(near, &netlink.Addr{IPNet: network(netip.MustParsePrefix("192.0.2.1/24"))}); err != nil {
		t.Fatal(err)
	}
	has(t, guarded+"/32")
	waitFor(t, "a way to its network", func() bool { return source(t) == guarded })
	give(t, near, "192.0.2.1/24", 0)
	if s := source(t); s != "192.0.2.1" {
		t.Error("new connections come from ", s)
	}
	h.Release()
	has(t, "192.0.2.1/24")
	if s := source(t); s != "192.0.2.1" {
		t.Error("new connections come from ", s)
	}
}

// source returns the address from which this host reaches another one in the network. It is empty if it does not reach
// it.
func source(t *testing.T) string {
	t.Helper()
	r, err := netlink.RouteGet(net.IPv4(192, 0, 2, 99))
	if err != nil || len(r) == 0 {
		return ""
	}
	return r[0].Src.String()
}

func leftBefore(t *testing.T, near netlink.Link) {
	give(t, near, guarded+"/24", 5) // the first address of its network; the kernel removes the next one with it
	give(t, near, "192.0.2.1/24", 0)
	h := holdNear()
	waitFor(t, "the address", h.Bound)
	has(t, "192.0.2.1/24", guarded+"/32")
	h.Release()
	has(t, "192.0.2.1/24")
}

// anotherHosts: the other end of the wire is a host that has the address, and whose kernel answers for it.
func anotherHosts(t *testing.T, near netlink.Link) {
	give(t, near, "192.0.2.1/24", 0)
	far := link(t, "far")
	space, moved, ready := make(chan *os.File), make(chan struct{}), make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			t.Error(err)
		}
		f, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			t.Error(err)
		}
		space <- f
		<-moved
		ready <- netlink.LinkSetUp(far)
		ready <- netlink.AddrAdd(far, &netlink.Addr{IPNet: network(netip.MustParsePrefix(guarded + "/24"))})
	}()
	f := <-space
	defer f.Close()
	if err := netlink.LinkSetNsFd(far, int(f.Fd())); err != nil {
		t.Fatal(err)
	}
	close(moved)
	for range 2 {
		if err := <-ready; err != nil {
			t.Fatal(err)
		}
	}
	h := holdNear()
	waitFor(t, "the other's hardware address", func() bool {
		return strings.Contains(h.Fault(), far.Attrs().HardwareAddr.String())
	})
	has(t, "192.0.2.1/24")
	h.Release()
	has(t, "192.0.2.1/24")
}

package vip

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Set for the process of a host: the connections of the former host, as JSON.
const formerConnections = "PMSAPP_VIP_TEST_FORMER"

// TestPowerCut: a client has sent a call, its kernel knows that the call has arrived, and then the leader's host
// disappears without a word. The client is woken by the next leader, and by nothing else before its own timeouts.
func TestPowerCut(t *testing.T) {
	if former, ok := os.LookupEnv(formerConnections); ok {
		host(t, former)
		return
	}
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}
	for _, isReported := range []bool{true, false} {
		t.Run(fmt.Sprint("told ", isReported), func(t *testing.T) { powerCut(t, isReported, false) })
	}
	// A holder that gives the address up wakes its clients itself, also one that it has not reported yet.
	t.Run("released", func(t *testing.T) { powerCut(t, false, true) })
}

// host is a process that has the address, in a network namespace of its own.
func host(t *testing.T, list string) {
	release := make(chan os.Signal, 1)
	signal.Notify(release, syscall.SIGUSR1)
	fmt.Println("process", os.Getpid())
	var former []Connection
	if err := json.Unmarshal([]byte(list), &former); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the interface", func() bool {
		l, err := netlink.LinkByName("near")
		return err == nil && netlink.LinkSetUp(l) == nil
	})
	h := New(Config{Addr: netip.MustParseAddr(guarded), Prefix: 24, Interface: "near", Lifetime: 3 * time.Second,
		Services: []Service{{Port: 2049, Stream: silent}}, FormerConnections: func() []Connection { return former },
		WasHeldRecently: func() bool { return true }, Policy: func() ConflictPolicy { return PolicyYield },
		Log: slog.Default()})
	h.Hold()
	waitFor(t, "the address", h.Bound)
	fmt.Println("held")
	waitFor(t, "a connection", func() bool {
		all, err := h.Connections()
		if err != nil {
			t.Fatal(err)
		}
		if len(all) == 0 {
			return false
		}
		b, err := json.Marshal(all)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Printf("has %s\n", b)
		return true
	})
	<-release
	own := &netlink.Addr{IPNet: network(netip.MustParsePrefix("192.0.2.11/24"))} // it keeps the route to the client
	if err := netlink.AddrAdd(link(t, "near"), own); err != nil {
		t.Fatal(err)
	}
	h.Release()
	fmt.Println("released")
	select {}
}

// startHost starts a host and connects it to a bridge. awaitLine waits for a line that the host prints, and cut
// disconnects the host.
func startHost(t *testing.T, bridge netlink.Link, name string,
	former []Connection) (awaitLine func(prefix string) string,
	cut func()) {
	t.Helper()
	list, err := json.Marshal(former)
	if err != nil {
		t.Fatal(err)
	}
	if err := netlink.LinkAdd(&netlink.Veth{Name: name, PeerName: "near"}); err != nil {
		t.Fatal(err)
	}
	port, near := link(t, name), link(t, "near")
	if err := netlink.LinkSetMaster(port, bridge); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestPowerCut$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), formerConnections+"="+string(list))
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if err := netlink.LinkSetNsPid(near, cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
	gone := false
	cut = func() {
		if !gone {
			gone = true
			netlink.LinkDel(port) // before the host's kernel can send anything
			cmd.Process.Kill()
			cmd.Wait()
		}
	}
	t.Cleanup(cut)
	lines := bufio.NewScanner(out)
	// Lines that were read but not asked for yet: a connection may be reported before or after its call.
	var unread []string
	return func(prefix string) string {
		t.Helper()
		for i := 0; i < len(unread) || lines.Scan(); i++ {
			if i == len(unread) {
				unread = append(unread, lines.Text())
			}
			if s, ok := strings.CutPrefix(unread[i], prefix); ok {
				unread = slices.Delete(unread, i, i+1)
				return s
			}
		}
		t.Fatalf("%s does not say %q", name, prefix)
		return ""
	}, cut
}

// connectToHost makes the bridge br0 with a host that has the address. It returns a connection to that host with a call
// that the host has acknowledged, and what startHost returns.
func connectToHost(t *testing.T) (c net.Conn, awaitLine func(string) string, cut func()) {
	bridge := netlink.Link(&netlink.Bridge{Name: "br0"})
	if err := netlink.LinkAdd(bridge); err != nil {
		t.Fatal(err)
	}
	bridge = link(t, "br0")
	t.Cleanup(func() { netlink.LinkDel(bridge) })
	if err := netlink.AddrAdd(bridge,
		&netlink.Addr{IPNet: &net.IPNet{IP: net.IPv4(192, 0, 2, 1), Mask: net.CIDRMask(24, 32)}}); err != nil {
		t.Fatal(err)
	}
	awaitLine, cut = startHost(t, bridge, "first", nil)
	awaitLine("held")
	c, err := net.DialTimeout("tcp", guarded+":2049", local.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if _, err := c.Write([]byte("call")); err != nil {
		t.Fatal(err)
	}
	awaitLine("read")
	// The acknowledgment of the call may be delayed. Without it the client would send the call again, and get a reset
	// for that.
	waitFor(t, "all to be acknowledged", func() bool { return unsent(t, c) == 0 })
	// Keep-alive probes would find out by themselves, too.
	if err := c.(*net.TCPConn).SetKeepAlive(false); err != nil {
		t.Fatal(err)
	}
	return c, awaitLine, cut
}

func powerCut(t *testing.T, isReported, isReleased bool) {
	c, awaitLine, cut := connectToHost(t)
	var former []Connection
	if err := json.Unmarshal([]byte(awaitLine("has ")), &former); err != nil {
		t.Fatal(err)
	}
	if len(former) != 1 || former[0].Port != 2049 || former[0].Client.String() != c.LocalAddr().String() {
		t.Fatal(former, c.LocalAddr())
	}
	if !isReported {
		former = nil
	}
	if !isReleased {
		cut()
	}
	next, _ := startHost(t, link(t, "br0"), "second", former)
	next("held")
	if isReleased { // The second host has the address already, so the verdict does not depend on how soon it starts.
		pid, err := strconv.Atoi(awaitLine("process "))
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(pid, syscall.SIGUSR1); err != nil {
			t.Fatal(err)
		}
		awaitLine("released")
		isReported = true
	}
	wait := time.Second
	if isReported {
		wait = local.Timeout
	}
	c.SetReadDeadline(time.Now().Add(wait))
	_, err := c.Read(make([]byte, 1))
	switch {
	case isReported && !errors.Is(err, syscall.ECONNRESET):
		t.Fatal("not woken: ", err)
	case !isReported && !errors.Is(err, os.ErrDeadlineExceeded):
		t.Fatal("this test proves nothing: without being woken the client hears, too: ", err)
	}
}

// unsent returns how many bytes of a connection are not acknowledged yet.
func unsent(t *testing.T, c net.Conn) (n int) {
	t.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if cerr := raw.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) }); cerr != nil ||
		err != nil {
		t.Fatal(cerr, err)
	}
	return n
}

// TestBareACK compares a packet with one that was made by hand, with the checksums that a kernel would compute.
func TestBareACK(t *testing.T) {
	b := bareACK(netip.MustParseAddr("192.0.2.7"), Connection{2049, netip.MustParseAddrPort("192.0.2.1:1023")})
	want := "45000028000000004006f6c7c0000207c0000201" + "080103ff000000000000000050100400"
	if got := fmt.Sprintf("%x", b[:36]); got[:len(want)] != want {
		t.Errorf("%s\n%s", got, want)
	}
	if len(b) != 40 || checksum(b[:20]) != 0 {
		t.Errorf("%x", b)
	}
}

// TestOwnClient: a program is connected to another machine's address, which then comes to the program's own machine.
// Nobody has reported the connection, and the former holder says nothing.
func TestOwnClient(t *testing.T) {
	if os.Getenv(inside) == "" {
		inNewNamespace(t)
		return
	}
	c, _, cut := connectToHost(t)
	cut()
	if err := netlink.LinkSetUp(link(t, "lo")); err != nil {
		t.Fatal(err)
	}
	h := New(Config{Addr: netip.MustParseAddr(guarded), Prefix: 24, Interface: "br0", Lifetime: 3 * time.Second,
		Log: slog.Default()})
	h.Hold()
	defer h.Release()
	c.SetReadDeadline(time.Now().Add(local.Timeout))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatal("not woken: ", err)
	}
}

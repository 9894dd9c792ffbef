package vip

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// hangRole is set for the processes of the test below that run on the machine with the address.
const hangRole = "PMSAPP_VIP_TEST_HANG"

// TestGuardianReleasesAddressOfHangingProcess stops the process that holds the address. A guest on its machine must
// lose its connection when another node announces the address, and not before. The process must not take the address
// back when it goes on.
func TestGuardianReleasesAddressOfHangingProcess(t *testing.T) {
	switch {
	case os.Getenv(hangRole) != "":
		holdUntilTaken(t)
		return
	case os.Getenv(inside) == "":
		inNewNamespace(t)
		return
	}
	if err := netlink.LinkAdd(&netlink.Veth{Name: "near", PeerName: "far"}); err != nil {
		t.Fatal(err)
	}
	near, far := link(t, "near"), link(t, "far")
	runtime.LockOSThread() // Pdeathsig comes when this thread ends, and dialIn ends the threads that it gets.
	defer runtime.UnlockOSThread()
	holder, expectLine := startHolderProcess(t, near)
	space, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", holder.Pid))
	if err != nil {
		t.Fatal(err)
	}
	defer space.Close()
	expectLine("held")

	guest, other := dialIn(t, space, guarded+":2049"), dialIn(t, space, "127.0.0.1:2050")
	if err := holder.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if err := readWithin(guest, 3*hangTicks*hangTick/2); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("before an announcement the guest should go on waiting, but it gets %v", err)
	}

	give(t, far, guarded+"/24", 0)
	if err := (kernel{}).announce(Config{Interface: "far", Addr: netip.MustParseAddr(guarded)}); err != nil {
		t.Fatal(err)
	}
	if err := readWithin(guest, local.Timeout); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the guest's connection should end after the announcement, but it still waits")
	}
	if hasAddress(t, space) {
		t.Error("the address should be gone before the guest connects again, but the machine still has it")
	}
	if err := readWithin(other, hangTick); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a connection to another address should stay, but it gets %v", err)
	}

	if err := holder.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	expectLine("taken")
}

// holdUntilTaken is the process that holds the address, in a network namespace of its own.
func holdUntilTaken(t *testing.T) {
	const lifetime = 9 * time.Second
	g, err := NewGuardian(lifetime, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	waitFor(t, "the interface", func() bool {
		l, err := netlink.LinkByName("near")
		return err == nil && netlink.LinkSetUp(l) == nil
	})
	link(t, "lo")
	for _, port := range []string{":2049", ":2050"} {
		l, err := net.Listen("tcp", port)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
	}

	h := New(Config{Addr: netip.MustParseAddr(guarded), Prefix: 24, Interface: "near", Lifetime: lifetime, Guardian: g,
		Log: slog.Default()})
	h.Hold()
	defer h.Release()
	waitFor(t, "the address", h.Bound)
	fmt.Println("held")
	waitFor(t, "the address to be left to the other node", func() bool { return h.IsContested() && !h.Bound() })
	fmt.Println("taken")
}

// startHolderProcess starts holdUntilTaken, and gives it an interface. expectLine checks its next line of output.
func startHolderProcess(t *testing.T, near netlink.Link) (_ *os.Process, expectLine func(line string)) {
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), hangRole+"=holder")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	if err := netlink.LinkSetNsPid(near, cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}

	lines := bufio.NewScanner(out)
	return cmd.Process, func(want string) {
		t.Helper()
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("the holder should say %q, but says %q", want, lines.Text())
		}
	}
}

// dialIn connects to an address from a network namespace.
func dialIn(t *testing.T, space *os.File, address string) (c net.Conn) {
	t.Helper()
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		err := unix.Setns(int(space.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			c, err = net.Dial("tcp", address)
		}
		failed <- err
	}()
	if err := <-failed; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// readWithin returns the error of a read from a connection on which nothing is sent.
func readWithin(c net.Conn, limit time.Duration) error {
	c.SetReadDeadline(time.Now().Add(limit))
	_, err := c.Read(make([]byte, 1))
	return err
}

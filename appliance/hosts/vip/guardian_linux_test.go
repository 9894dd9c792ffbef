package vip

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

const (
	leaderLock  = "PMSAPP_VIP_TEST_LEADER"   // set for the process of a leader: the file that it locks
	leaderWaits = "PMSAPP_VIP_TEST_PATIENCE" // how long its guardian waits for the next leader
	guarded     = "192.0.2.7"
)

// TestGuardianEnds: the guardian ends when it is closed. If it is killed, a warning is logged.
func TestGuardianEnds(t *testing.T) {
	defer goleak.VerifyNone(t)
	var log strings.Builder
	for _, kill := range []bool{false, true} {
		g, err := NewGuardian(5*time.Second, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		if kill {
			if err := syscall.Kill(g.pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			<-g.ended
		}
		g.Close()
		if isReported := strings.Contains(log.String(),
			"guardian of the virtual address has ended"); isReported != kill {
			t.Fatalf("killed: %v: %s", kill, log.String())
		}
		if err := syscall.Kill(g.pid, 0); !errors.Is(err, syscall.ESRCH) {
			t.Fatal("it is there: ", err)
		}
	}
}

// TestGuardianIgnores: the guardian ignores the signals that a process group gets, except those that no process can
// ignore.
func TestGuardianIgnores(t *testing.T) {
	g, err := NewGuardian(5*time.Second, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", g.pid))
	if err != nil {
		t.Fatal(err)
	}
	_, mask, _ := strings.Cut(string(b), "SigBlk:\t")
	mask, _, _ = strings.Cut(mask, "\n")
	if n, err := strconv.ParseUint(mask, 16, 64); err != nil ||
		n != ^uint64(1<<(syscall.SIGKILL-1)|1<<(syscall.SIGSTOP-1)) {
		t.Fatal(mask, err)
	}
}

// TestGuardian: when the process of a leader is killed, its clients notice nothing until another node announces the
// address. Then their connections are reset, and the former leader's host loses the address. Without an announcement
// the connections are reset after a while, and the host keeps the address.
func TestGuardian(t *testing.T) {
	if lock := os.Getenv(leaderLock); lock != "" {
		leader(t, lock)
		return
	}
	if os.Getenv(inside) != "" {
		t.Run("announced", func(t *testing.T) { guardedDeath(t, true) })
		t.Run("not announced", func(t *testing.T) { guardedDeath(t, false) })
		return
	}
	inNewNamespace(t)
}

// leader is the process of a leader, in a network namespace of its own. It runs until it is killed.
func leader(t *testing.T, lock string) {
	g, err := NewGuardian(time.Minute, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	waits, err := time.ParseDuration(os.Getenv(leaderWaits))
	if err != nil {
		t.Fatal(err)
	}
	g.state.timeout = unix.NsecToTimespec(waits.Nanoseconds())
	f, err := os.Create(lock)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the interface", func() bool {
		l, err := netlink.LinkByName("near")
		return err == nil && netlink.LinkSetUp(l) == nil
	})
	h := New(Config{Addr: netip.MustParseAddr(guarded), Prefix: 24, Interface: "near", Lifetime: time.Minute,
		Guardian: g,
		Services: []Service{{Port: 2049, Stream: silent}}, Log: slog.Default()})
	h.Hold()
	waitFor(t, "the address", h.Bound)
	fmt.Println("held")
	select {}
}

// silent reads calls of 4 bytes, and answers none of them.
func silent(l net.Listener) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		if _, err := io.ReadFull(c, make([]byte, 4)); err != nil {
			return err
		}
		fmt.Println("read") // reports the call, but does not answer it
	}
}

func guardedDeath(t *testing.T, announce bool) {
	pair := &netlink.Veth{Name: "near", PeerName: "far"}
	if err := netlink.LinkAdd(pair); err != nil {
		t.Fatal(err)
	}
	near, far := link(t, "near"), link(t, "far")
	defer netlink.LinkDel(far)
	if err := netlink.AddrAdd(far,
		&netlink.Addr{IPNet: &net.IPNet{IP: net.IPv4(192, 0, 2, 1), Mask: net.CIDRMask(24, 32)}}); err != nil {
		t.Fatal(err)
	}
	lock := filepath.Join(t.TempDir(), "lock")
	waits := time.Second
	if announce {
		waits = 10 * local.Timeout
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestGuardian$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), leaderLock+"="+lock, leaderWaits+"="+waits.String())
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()
	// Keeps the namespace after the process has ended.
	space, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	defer space.Close()
	if err := netlink.LinkSetNsPid(near, cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
	awaitLine := bufio.NewScanner(out)
	hear := func(what string) {
		t.Helper()
		for awaitLine.Scan() {
			if awaitLine.Text() == what {
				return
			}
		}
		t.Fatal("the leader does not say ", what)
	}
	hear("held")
	c, err := net.DialTimeout("tcp", guarded+":2049", local.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte("call")); err != nil {
		t.Fatal(err)
	}
	hear("read")

	dies := time.Now()
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	cmd.Wait()
	f, err := os.Open(lock)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	waitFor(t, "the process's lock to end", func() bool {
		return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
	})
	if announce {
		c.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
		if n, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("the client was told of the death: ", n, err)
		}
		if !hasAddress(t, space) {
			t.Fatal("the address is gone before anybody has announced it")
		}
		if err := (kernel{}).announce(Config{Interface: "far", Addr: netip.MustParseAddr(guarded)}); err != nil {
			t.Fatal(err)
		}
	}
	c.SetReadDeadline(time.Now().Add(local.Timeout))
	if n, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatal("not reset: ", n, err)
	}
	if announce {
		waitFor(t, "the address to go", func() bool { return !hasAddress(t, space) })
		return
	}
	if took := time.Since(dies); took < waits {
		t.Errorf("told after %v, before the guardian has waited for %v", took, waits)
	}
	if !hasAddress(t, space) {
		t.Error("the address was removed, which may be a new process's")
	}
}

// hasAddress reports whether an interface in a network namespace has the address.
func hasAddress(t *testing.T, space *os.File) bool {
	t.Helper()
	has := make(chan bool)
	go func() {
		defer close(has)
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if err := unix.Setns(int(space.Fd()), unix.CLONE_NEWNET); err != nil {
			t.Error(err)
			return
		}
		all, err := listAddresses()
		if err != nil {
			t.Error(err)
		}
		has <- slices.ContainsFunc(all, Address.isFloating)
	}()
	return <-has
}

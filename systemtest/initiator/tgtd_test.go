package initiator

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/porttest"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
)

const tgtdName = "iqn.2001-04.com.example:tgtd"

// skip skips the test. It prints the reason even without -v.
func skip(t *testing.T, format string, args ...any) {
	t.Helper()
	fmt.Fprintf(os.Stderr, "SKIPPED %s: %s\n", t.Name(), fmt.Sprintf(format, args...))
	t.Skipf(format, args...)
}

// startTgtd starts Debian's tgtd with LUN 1 of 64 MiB, and returns its portal and a function that runs tgtadm. If tgtd
// is not installed, it skips the test and prints the reason.
func startTgtd(t *testing.T) (portal string, admin func(args ...string)) {
	t.Helper()
	for _, p := range []string{"tgtd", "tgtadm"} {
		if _, err := exec.LookPath(p); err != nil {
			skip(t, "%s is missing (Debian package tgt)", p)
		}
	}
	const sockets = "/var/run/tgtd"
	if err := os.MkdirAll(sockets, 0o755); err != nil {
		skip(t, "tgtd needs %s: %v", sockets, err)
	}
	if f, err := os.CreateTemp(sockets, "test"); err != nil {
		skip(t, "tgtd needs to write to %s: %v", sockets, err)
	} else {
		f.Close()
		os.Remove(f.Name())
	}
	portal = porttest.Reserve(t, "127.0.0.1")
	image := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, 64<<20); err != nil {
		t.Fatal(err)
	}
	// The port is unique, so the name of the control socket is, too.
	control := fmt.Sprint(netip.MustParseAddrPort(portal).Port() % 32768)
	daemon := child.Start(t, exec.Command("tgtd", "-f", "-C", control, "--iscsi", "portal="+portal))
	t.Cleanup(func() {
		daemon.Kill() // on SIGTERM it would wait for its targets
		os.Remove(sockets + "/socket." + control)
		os.Remove(sockets + "/socket." + control + ".lock")
		if t.Failed() {
			t.Logf("tgtd: %s", daemon.Output())
		}
	})
	try := func(args ...string) ([]byte, error) {
		return exec.Command("tgtadm", append([]string{"-C", control, "--lld", "iscsi"}, args...)...).CombinedOutput()
	}
	admin = func(args ...string) {
		t.Helper()
		if out, err := try(args...); err != nil {
			t.Fatalf("tgtadm %v: %v: %s", args, err, out)
		}
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for range 3000 {
		if _, err := try("--mode", "sys", "--op", "show"); err == nil {
			break
		}
		<-tick.C
	}
	admin("--mode", "target", "--op", "new", "--tid", "1", "--targetname", tgtdName)
	admin("--mode", "logicalunit", "--op", "new", "--tid", "1", "--lun", "1", "--backing-store", image)
	admin("--mode", "logicalunit", "--op", "update", "--tid", "1", "--lun", "1", "--params", "thin_provisioning=1")
	admin("--mode", "target", "--op", "bind", "--tid", "1", "--initiator-address", "ALL")
	return portal, admin
}

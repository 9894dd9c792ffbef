package guest

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// imageVar is the environment variable that passes the image's files to the test's process in the namespaces.
const imageVar = "PMSAPP_GUEST_IMAGE"

// outside runs the test in a process of its own, whose network, mount and process namespaces end with it. In the
// process that `go test` started it returns true once the other process has ended, and fails the test if that one
// failed. In the other process it returns false and the image.
func outside(t *testing.T) (img image, yes bool) {
	t.Helper()
	return apart(t, findImage)
}

// apart does what outside does, for tests that get their image from find, or need none.
func apart(t *testing.T, find func(*testing.T) image) (img image, yes bool) {
	t.Helper()
	if v := os.Getenv(imageVar); v != "" {
		img.kernel, img.root, _ = strings.Cut(v, "\n")
		settle(t)
		return img, false
	}
	if os.Getuid() != 0 {
		t.Skip("needs root, to make namespaces and the guests' image")
	}
	img = find(t)
	args := []string{"-test.run=^" + regexp.QuoteMeta(t.Name()) + "$", "-test.v"}
	for _, a := range os.Args[1:] {
		if !strings.HasPrefix(a, "-test.") || strings.HasPrefix(a, "-test.timeout") {
			args = append(args, a)
		}
	}
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), imageVar+"="+img.kernel+"\n"+img.root, fmt.Sprint(laneVar, "=", takeLane(t)))
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS |
		syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Skipf("this machine does not allow namespaces: %v", err)
	}
	ran := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		// The inner process also prints its own results, which would be counted as further tests.
		switch s := lines.Text(); {
		case strings.HasPrefix(s, "--- PASS: "+t.Name()):
			ran = true
		case strings.HasPrefix(s, "=== "), strings.HasPrefix(s, "--- "), s == "PASS", s == "FAIL":
		default:
			// Each message keeps its own file and line, by which the runner tells the error from the logs of nodes.
			fmt.Fprintln(t.Output(), s)
		}
	}
	if err := cmd.Wait(); err != nil || !ran {
		t.Fatalf("in the namespaces: %v; passed: %v", err, ran)
	}
	return img, true
}

// settle prepares the namespaces: private mounts, their own /proc, and an address on the loopback interface.
func settle(t *testing.T) {
	t.Helper()
	for _, m := range []struct {
		what, at, kind string
		flags          uintptr
	}{{"none", "/", "", syscall.MS_REC | syscall.MS_PRIVATE}, {"proc", "/proc", "proc", 0},
		{"run", "/run", "tmpfs", 0}} {
		if err := syscall.Mount(m.what, m.at, m.kind, m.flags, ""); err != nil {
			t.Fatalf("mounting %s: %v", m.at, err)
		}
	}
	sh(t, "ip link set lo up")
}

// sh runs a shell command and returns its output.
func sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	text := fmt.Sprintf(format, args...)
	out, err := exec.Command("sh", "-ec", text).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", text, err, out)
	}
	return string(out)
}

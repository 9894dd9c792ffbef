package admin

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/systemtest/rig/child"
)

// atTerminal starts a command as a person does: its input and its standard error are a terminal.
func atTerminal(t *testing.T, bin string, args ...string) *child.Process {
	t.Helper()
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pty.Close() })
	n, err := unix.IoctlGetInt(int(pty.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(pty.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return child.Start(t, exec.Command("sh",
		append([]string{"-c", fmt.Sprintf(`exec "$0" "$@" </dev/pts/%[1]d 2>/dev/pts/%[1]d`, n), bin}, args...)...))
}

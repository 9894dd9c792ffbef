// Package places starts real places for repositories of backups on loopback: MinIO as a server of S3, and OpenSSH's
// sshd. It also runs the kopia program. `make deps` installs the servers; if one is missing, the test is skipped.
package places

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// find returns the path of a program: from PATH, from /usr/sbin, or from where .ci/deps puts those of conda-forge.
func find(t testing.TB, name, from string) string {
	t.Helper()
	cache, _ := os.UserCacheDir()
	for _, path := range []string{name, "/usr/sbin/" + name, filepath.Join(cache, "pmsapp/conda/bin", name)} {
		if found, err := exec.LookPath(path); err == nil {
			return found
		}
	}
	t.Skipf("%s is missing (%s)", name, from)
	return ""
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// server is a process that listens on loopback until the test ends.
type server struct {
	Endpoint string // HOST:PORT
	cmd      *exec.Cmd
}

// Signal sends a signal to the server, such as SIGSTOP to make it hang.
func (s *server) Signal(sig syscall.Signal) { _ = syscall.Kill(-s.cmd.Process.Pid, sig) }

// serve starts what command returns for a free port, and waits until ready succeeds. It tries other ports if the
// program ends, since somebody else may have taken the port meanwhile.
func serve(t testing.TB, command func(endpoint string) *exec.Cmd, ready func(endpoint string) error) server {
	t.Helper()
	for try := 1; ; try++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		s := server{Endpoint: l.Addr().String()}
		must(t, l.Close())
		var log bytes.Buffer
		s.cmd = command(s.Endpoint)
		s.cmd.Stdout, s.cmd.Stderr, s.cmd.WaitDelay = &log, &log, 100*time.Millisecond
		s.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
		must(t, s.cmd.Start())
		ended := make(chan struct{})
		go func() {
			_ = s.cmd.Wait()
			close(ended)
		}()
		stop := func() {
			select {
			case <-ended:
			default:
				s.Signal(syscall.SIGKILL)
				<-ended
			}
		}
		if err = await(ended, func() error { return ready(s.Endpoint) }); err == nil {
			t.Cleanup(stop)
			return s
		}
		if stop(); try == 3 {
			t.Fatalf("%s does not serve: %v\n%s", s.cmd.Path, err, &log)
		}
	}
}

func await(ended <-chan struct{}, ready func() error) error {
	for bound := time.After(2 * time.Minute); ; {
		err := ready()
		if err == nil {
			return nil
		}
		select {
		case <-ended:
			return fmt.Errorf("it has ended: %w", err)
		case <-bound:
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

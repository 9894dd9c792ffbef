package clustersetup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/pmsapp/pmsapp/internal/version"
)

// marker begins the lines of a session that are for this program. Other lines come from ssh, sudo or a shell.
const marker = "pmsapp-setup: "

// These follow the marker before a session has told its version.
const (
	needsPassword = "password"
	needsPackage  = "missing"
)

// session is the connection to one machine.
type session struct {
	name  string
	cmd   *exec.Cmd
	in    io.WriteCloser
	out   *bufio.Reader
	state string // the last line before the agent's answers: needsPackage, or the version
}

// open runs a command that begins a session. The session must be closed if it is not nil, even with an error.
func open(ctx context.Context, name string, command []string, admin Admin) (*session, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout

	if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
		return nil, err
	}

	context.AfterFunc(ctx, func() { out.Close() }) // A child of sudo may outlive the command.
	s := &session{name: name, cmd: cmd, in: in, out: bufio.NewReader(out)}

	return s, s.greet(admin)
}

// greet answers sudo until the machine has told its version, or that it lacks the package.
func (s *session) greet(admin Admin) (err error) {
	for {
		s.state, err = s.next()
		switch {
		case err != nil:
			return fmt.Errorf("%w\n  Check that the machine is on, and that ssh %s works", err, s.name)
		case s.state == needsPackage, s.state == "pmsapp "+version.Release:
			return nil
		case s.state != needsPassword:
			return fmt.Errorf("it has %s, but this is pmsapp %s: install the same version on all machines", s.state,
				version.Release)
		case admin.AskSecret == nil:
			return errors.New("sudo needs a password there: use a terminal, or log in as root")
		}

		password, err := admin.AskSecret("Password for sudo on " + s.name + ": ")
		if err != nil {
			return err
		}

		fmt.Fprintln(s.in, password) // The next read reports a lost connection.
	}
}

// install sends Debian packages to a machine that lacks pmsApp, and waits until they are installed.
func (s *session) install(files []string, admin Admin) error {
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return err
		}

		fmt.Fprintf(s.in, "%d\n%s", len(data), data) // greet reports a lost connection.
	}

	fmt.Fprintln(s.in, 0)

	return s.greet(admin)
}

// next returns the next line that has the marker. If the session ends before, the error has the other lines.
func (s *session) next() (string, error) {
	others := "the connection has ended"
	for {
		line, err := s.out.ReadString('\n')
		if err != nil {
			return "", errors.New(others)
		}

		line = strings.TrimSpace(line)
		if _, text, isOurs := strings.Cut(line, marker); isOurs {
			return text, nil
		}

		others += "\n  " + line
	}
}

// call has the machine's agent do a step.
func (s *session) call(r request) (a answer, _ error) {
	_ = json.NewEncoder(s.in).Encode(r) // If that fails, next tells why.

	line, err := s.next()
	if err != nil {
		return a, err
	}

	err = json.Unmarshal([]byte(line), &a)
	if a.Error != "" {
		err = errors.New(a.Error)
	}

	return a, err
}

// close ends the session. Its errors have been reported by then.
func (s *session) close() {
	s.in.Close()
	_ = s.cmd.Wait()
}

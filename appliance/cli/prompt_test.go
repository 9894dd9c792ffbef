package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// console is a pseudo-terminal at which the test plays the user.
type console struct {
	*os.File          // the user's end: what is written to it is typed, what is read from it is shown
	tty      *os.File // the command's end
	seen     strings.Builder
}

func newConsole(t *testing.T) *console {
	t.Helper()
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("this machine has no pseudo-terminals:", err)
	}
	t.Cleanup(func() { pty.Close() })
	fd := int(pty.Fd())
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this machine has no pseudo-terminals:", err)
	}
	t.Cleanup(func() { tty.Close() })
	return &console{File: pty, tty: tty}
}

// awaits reads what the terminal shows until that contains a text.
func (c *console) awaits(t *testing.T, text string) {
	t.Helper()
	buf := make([]byte, 1024)
	for !strings.Contains(c.seen.String(), text) {
		n, err := c.Read(buf)
		if err != nil {
			t.Fatalf("waiting for %q, after %q: %v", text, &c.seen, err)
		}
		c.seen.Write(buf[:n])
	}
}

// answers waits for each prompt, and types the answer to it. prompts has them in turn.
func (c *console) answers(t *testing.T, prompts ...string) {
	t.Helper()
	for i := 0; i < len(prompts); i += 2 {
		c.awaits(t, prompts[i])
		c.shows(t, false)
		c.seen.Reset()
		fmt.Fprintln(c, prompts[i+1])
	}
}

// shows waits until the terminal shows what is typed (echo is true), or hides it.
func (c *console) shows(t *testing.T, echo bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; runtime.Gosched() {
		mode, err := unix.IoctlGetTermios(int(c.tty.Fd()), unix.TCGETS)
		if err != nil || time.Now().After(end) {
			t.Fatalf("the terminal shows what is typed: not as it is to be, %t (%v)", echo, err)
		}
		if (mode.Lflag&unix.ECHO != 0) == echo {
			return
		}
	}
}

// TestSecretsAreHidden: a person at a terminal is asked for a secret, twice for a new one, and what they type is not
// shown.
func TestSecretsAreHidden(t *testing.T) {
	const secret = "correct horse battery"
	type answer struct {
		all []string
		err error
	}
	for name, x := range map[string]struct {
		read  func(e *env) ([]string, error)
		typed []string
		want  string // a part of the error; empty: the secret is returned
	}{
		"one that exists": {func(e *env) ([]string, error) { return secretLines(e, "the secret", "", 1) },
			[]string{"Secret: ", secret}, ""},
		"a new one": {func(e *env) ([]string, error) { return freshSecrets(e, "the new password", "", 1) },
			[]string{"New password: ", secret, "The same again: ", secret}, ""},
		"with a slip": {func(e *env) ([]string, error) { return chapSecrets(e, "", 1) },
			[]string{"CHAP secret: ", secret, "The same again: ", secret + "x"}, "the two entries differ"},
		"none": {func(e *env) ([]string, error) { return secretLines(e, "the secret", "", 1) },
			[]string{"Secret: ", ""}, "nothing was typed"},
	} {
		t.Run(name, func(t *testing.T) {
			c, end := newConsole(t), make(chan answer, 1)
			go func() {
				all, err := x.read(&env{In: c.tty, Out: c.tty, Err: c.tty, ctx: t.Context()})
				end <- answer{all, err}
				fmt.Fprintln(c.tty, "the end")
			}()
			c.answers(t, x.typed...)
			c.awaits(t, "the end")
			if strings.Contains(c.seen.String(), "horse") {
				t.Errorf("the terminal shows %q", &c.seen)
			}
			got := <-end
			if x.want == "" && (got.err != nil || got.all[0] != secret) {
				t.Errorf("%q, %v", got.all, got.err)
			}
			if x.want != "" && (got.err == nil || !strings.Contains(got.err.Error(), x.want)) {
				t.Errorf("%q, %v", got.all, got.err)
			}
		})
	}
}

// TestLongLock: a lock of many years has to be confirmed, at the terminal or by --yes. Nobody could undo a typing
// error in the year.
func TestLongLock(t *testing.T) {
	c := newConsole(t)
	at := func(days int) *date { return &date{time.Now().AddDate(0, 0, days)} }
	person, pipes := Streams{In: c.tty, Err: c.tty}, Streams{In: strings.NewReader(""), Err: io.Discard}
	with := func(s Streams, yes bool) *env { return &env{globals: &globals{Yes: yes}, Streams: s, ctx: t.Context()} }
	e, script := with(person, false), with(pipes, false)
	for name, err := range map[string]error{"none": e.confirmLock(nil), "a month": e.confirmLock(at(30)),
		"--yes": with(person, true).confirmLock(at(36000)), "a script, a month": script.confirmLock(at(30)),
		"a script with --yes": with(pipes, true).confirmLock(at(36000))} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := script.confirmLock(at(36000)); err == nil || !strings.Contains(err.Error(), "use --yes") {
		t.Errorf("a script: %v", err)
	}
	for answer, want := range map[string]bool{"y": true, "": false, "no": false} {
		fmt.Fprintln(c, answer)
		if err := e.confirmLock(at(36000)); (err == nil) != want {
			t.Errorf("%q: %v", answer, err)
		}
	}
	c.awaits(t, "in 98.6 years")
}

// TestInterrupted: after a command was interrupted while it asked for a secret, the terminal shows again what is
// typed.
func TestInterrupted(t *testing.T) {
	c := newConsole(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	end := make(chan error, 1)
	go func() {
		_, err := secretLines(&env{In: c.tty, Err: io.Discard, ctx: ctx}, "the secret", "", 1)
		end <- err
	}()
	c.shows(t, false)
	interrupt()
	if err := <-end; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	c.shows(t, true)
	if !term.IsTerminal(int(c.tty.Fd())) {
		t.Error("it is no terminal any more")
	}
}

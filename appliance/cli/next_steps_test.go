package cli

import (
	"io"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyAPersonIsAsked(t *testing.T) {
	tty := newConsole(t).tty
	if err := unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: 80}); err != nil {
		t.Fatal(err)
	}

	person := Streams{In: tty, Out: tty, Err: tty}

	for name, e := range map[string]*env{
		"a person":        {globals: &globals{}, Streams: person},
		"--yes":           {globals: &globals{Yes: true}, Streams: person},
		"--json":          {globals: &globals{JSON: true}, Streams: person},
		"captured output": {globals: &globals{}, Streams: Streams{In: tty, Out: io.Discard, Err: tty}},
		"input by a pipe": {globals: &globals{}, Streams: Streams{In: strings.NewReader("y\n"), Out: tty, Err: tty}},
	} {
		if got, want := e.mayAsk(), name == "a person"; got != want {
			t.Errorf("%s: expected asked=%v, got %v", name, want, got)
		}
	}
}

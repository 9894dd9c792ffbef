package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestPromptTakesAllLinesOfAPastedToken(t *testing.T) {
	const want = "part1.part2.part3"

	for name, c := range map[string]struct{ paste, typed string }{
		"one line":                      {want, "\r"},
		"wrapped":                       {"part1.\rpart2.\rpart3\r", ""},
		"without its last line break":   {"part1.\rpart2.\rpart3", "\r"},
		"with blanks, and from Windows": {"\r\n part1. \r\npart2.\u00a0\r\npart3\r\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			person := newConsole(t)
			e := &env{In: person.tty, Err: person.tty, ctx: t.Context()}

			tokens := make(chan string, 1)
			go func() {
				token, err := readToken(e, "the invitation", "")
				if err != nil {
					token = err.Error()
				}

				fmt.Fprintln(person.tty, "the end")
				tokens <- token
			}()

			person.awaits(t, "Invitation: ")
			person.shows(t, false)
			fmt.Fprint(person, c.paste)
			fmt.Fprint(person, c.typed)
			person.awaits(t, "the end")

			if got := <-tokens; got != want {
				t.Errorf("expected the token %q, got %q", want, got)
			}
			if strings.Contains(person.seen.String(), "part") {
				t.Errorf("expected the token to be hidden, but the terminal shows %q", &person.seen)
			}

			person.shows(t, true)
			fmt.Fprintln(person, "next")

			e.Err = io.Discard
			if got, err := e.promptLine(person.tty, ""); got != "next" {
				t.Errorf("expected that nothing of the paste is left for the next reader, got %q, %v", got, err)
			}
		})
	}
}

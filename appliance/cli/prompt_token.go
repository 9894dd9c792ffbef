package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

// pastePause is how long a terminal must be quiet after a line break before a paste counts as complete.
const pastePause = 300 * time.Millisecond

// askToken prompts for a token, which a mail program may have wrapped. It takes all lines of a paste, because those
// that it left would go to the shell and its history.
func (e *env) askToken(t *os.File, what string) (string, error) {
	pasted, err := e.askHiddenWith(t, promptFor(what)+": ", readPaste)
	if err != nil {
		return "", err
	}

	var token strings.Builder
	for line := range strings.Lines(pasted) {
		part, _ := textfile.Line(line) // No token has blanks, so their removal needs no note.
		token.WriteString(part)
	}

	if token.Len() == 0 {
		return "", fmt.Errorf("%s is needed, but nothing was typed", what)
	}

	return token.String(), nil
}

// readPaste reads a line from a terminal without echo, and all that follows it without a pause.
func readPaste(fd int) (_ []byte, err error) {
	before, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unix.IoctlSetTermios(fd, unix.TCSETS, before)) }()

	// ReadPassword restores the mode that it finds, and the echo must stay off after the first line.
	mode := *before
	mode.Lflag &^= unix.ECHO
	mode.Iflag |= unix.ICRNL
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &mode); err != nil {
		return nil, err
	}

	first, err := term.ReadPassword(fd)
	if err != nil {
		return nil, err
	}

	// A paste often ends without a line break, and the canonical mode would hide that last line.
	mode.Lflag &^= unix.ICANON
	mode.Cc[unix.VMIN], mode.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &mode); err != nil {
		return nil, err
	}

	return readUntilPause(fd, append(first, '\n'))
}

// readUntilPause appends a terminal's input to text until a pause follows a line break. Within a line it waits for the
// key Enter, which would otherwise answer the next question.
func readUntilPause(fd int, text []byte) ([]byte, error) {
	buf := make([]byte, 1024)

	for len(text) <= maxSecrets {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(pastePause.Milliseconds()))
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return nil, err
		case ready == 0 && bytes.HasSuffix(text, []byte("\n")):
			return text, nil
		case ready == 0:
			continue
		}

		n, err := unix.Read(fd, buf)
		if err != nil {
			return nil, err
		}
		if n == 0 {
			return nil, io.ErrUnexpectedEOF
		}

		text = append(text, buf[:n]...)
	}

	return nil, errors.New("it is too long for a token")
}

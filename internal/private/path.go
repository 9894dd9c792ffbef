package private

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
)

// Hidden stands in place of the name of a file.
const Hidden = "(hidden)"

// Path is the name or the path of a file in a share, or a list of such paths. A conversion to string gives the name.
type Path string

// String returns Hidden.
func (Path) String() string { return Hidden }

// GoString implements fmt.GoStringer.
func (Path) GoString() string { return Hidden }

// MarshalText implements encoding.TextMarshaler, which JSON and the log use.
func (Path) MarshalText() ([]byte, error) { return []byte(Hidden), nil }

// Reveal implements Revealer.
func (p Path) Reveal() string { return string(p) }

// Revealer is a value that has a second text, with the names of files.
type Revealer interface{ Reveal() string }

// Reveal returns the message of an error for somebody who may see the names of files.
func Reveal(err error) string {
	if r, ok := err.(Revealer); ok {
		return r.Reveal()
	}

	return err.Error()
}

// Sprintf is fmt.Sprintf that reveals its arguments. It takes %v or %s for them.
func Sprintf(format string, a ...any) string {
	a = slices.Clone(a)
	for i := range a {
		if r, ok := a[i].(Revealer); ok {
			a[i] = r.Reveal()
		}
	}

	return fmt.Sprintf(format, a...)
}

// Because returns an error that wraps err, and has a text of its own. Only Reveal shows the paths in that text.
func Because(err error, format string, a ...any) error {
	return &pathError{err, fmt.Sprintf(format, a...), Sprintf(format, a...)}
}

type pathError struct {
	cause            error
	hidden, revealed string
}

func (e *pathError) Error() string  { return e.hidden }
func (e *pathError) Reveal() string { return e.revealed }
func (e *pathError) Unwrap() error  { return e.cause }

const logKey = "file_names"

// LogAttr names files in the node's own log, which only root reads. HideInLog removes them again.
func LogAttr(paths ...string) slog.Attr { return slog.String(logKey, fmt.Sprintf("%q", paths)) }

// loggedNames matches the result of LogAttr in both formats of the log. Its quotation marks make both quote it.
var loggedNames = regexp.MustCompile(`(` + logKey + `(?:=|":))"(?:\\.|[^"\\])*"`)

// HideInLog returns lines of the log without what LogAttr has put there.
func HideInLog(lines []byte) []byte { return loggedNames.ReplaceAll(lines, []byte(`$1"`+Hidden+`"`)) }

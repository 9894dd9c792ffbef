// Package fault has errors that know their kind and what an admin can do about them. A package declares its errors
// with New and wraps them as usual. The code that answers an admin calls Of to get kind and hint.
package fault

import (
	"errors"
	"fmt"
)

// Kind says who or what is responsible for an error.
type Kind uint8

// The kinds.
const (
	Internal Kind = iota // all other errors, which are unexpected
	Invalid              // the request makes no sense
	NotFound             // something that was named does not exist
	Conflict             // the present state does not allow the request
	NoLeader             // there is no leader, or another node leads; the same request may succeed later
)

// ErrRejected is catalog.ErrRejected. It is declared here for the API, whose client must build without the catalog.
var ErrRejected = errors.New("the proposal was rejected")

// Error is an error with a kind. Its text is for people and does not name a package. Like the errors of errors.New,
// it is compared by its address.
type Error struct {
	kind       Kind
	text, hint string
}

// New returns a new error. hint says what an admin can do about it, as a command or in a few words. It may be empty.
func New(kind Kind, text, hint string) error { return &Error{kind: kind, text: text, hint: hint} }

// Named returns a new error that also has a machine-readable reason (see Reasons). REST responses include the reason,
// so that programs can distinguish the error from others of its kind.
func Named(reason string, kind Kind, text, hint string) error {
	return With(reason, "", New(kind, text, hint))
}

func (e *Error) Error() string { return e.text }

// Because returns an error with a text of its own that wraps err. Use it when the new text already contains
// everything that the text of err says. err comes from New, or wraps such an error.
func Because(err error, format string, a ...any) error {
	return &because{fmt.Sprintf(format, a...), err}
}

type because struct {
	text string
	is   error
}

func (b *because) Error() string { return b.text }
func (b *because) Unwrap() error { return b.is }

// Of returns the kind and the hint of the outermost Error in err, or Internal if there is none.
func Of(err error) (Kind, string) {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.kind, e.hint
	}
	return Internal, ""
}

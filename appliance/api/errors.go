package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// Error is the answer to a call that failed. Its text is written for people and says what to do.
type Error struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	// Reason tells some errors from others with the same code. It is absent for most of them.
	Reason string `json:"reason,omitempty"`
}

func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Message
	}
	return e.Message + " (" + e.Hint + ")"
}

// Is reports whether t has the same code.
func (e *Error) Is(t error) bool {
	o, ok := t.(*Error)
	return ok && o.Code == e.Code
}

// These are the kinds of errors, each with its code and HTTP status.
var (
	// ErrInvalid is returned for a request that makes no sense.
	ErrInvalid = &Error{Status: http.StatusBadRequest, Code: "invalid"}
	// ErrToken is returned for a call without a token, or with one that is not valid.
	ErrToken = &Error{Status: http.StatusUnauthorized, Code: "token"}
	// ErrRole is returned to a caller who is known but whose role does not allow the call.
	ErrRole = &Error{Status: http.StatusForbidden, Code: "role"}
	// ErrNotFound is returned when what the request names does not exist.
	ErrNotFound = &Error{Status: http.StatusNotFound, Code: "not-found"}
	// ErrConflict is returned when the cluster's state does not allow it: a name in use, an exported volume, the last
	// node.
	ErrConflict = &Error{Status: http.StatusConflict, Code: "conflict"}
	// ErrWait is returned to a caller who has tried too often, and has to wait.
	ErrWait = &Error{Status: http.StatusTooManyRequests, Code: "wait"}
	// ErrNoLeader is returned when no node leads, or when the leader changed during the call. The call may be
	// repeated.
	ErrNoLeader = &Error{Status: http.StatusServiceUnavailable, Code: "no-leader"}
	// ErrInternal is returned for everything else.
	ErrInternal = &Error{Status: http.StatusInternalServerError, Code: "internal"}
)

// ReasonNotServed is the reason of a conflict if no node serves the volume at present. After a failover the same call
// succeeds a moment later.
const ReasonNotServed = fault.NotServed

// NotServed makes the error for a call that needs a volume to be served.
func NotServed(hint, volume string) *Error {
	return Errorf(ErrConflict, hint, "%v", fault.Because(catalog.ErrNotServed, "%s is not served", volume))
}

// Errorf makes an error of the given kind. hint says what to do about it. If an argument is an error with a reason, the
// new error has that reason, too.
func Errorf(kind *Error, hint, format string, a ...any) *Error {
	// The reason follows these words, and admins know of no proposals.
	text := strings.ReplaceAll(fmt.Sprintf(format, a...), catalog.ErrRejected.Error()+": ", "")
	e := &Error{Status: kind.Status, Code: kind.Code, Message: text, Hint: hint}
	for _, argument := range a {
		if err, ok := argument.(error); ok {
			e.Reason = cmp.Or(e.Reason, fault.Reason(err))
		}
	}
	return e
}

// asError turns any error into one that can be sent to a client. The package that made the error has attached its kind
// and a hint (package fault).
func asError(err error) *Error {
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	switch kind, hint := fault.Of(err); kind {
	case fault.Invalid:
		return Errorf(ErrInvalid, hint, "%v", err)
	case fault.NotFound:
		return Errorf(ErrNotFound, hint, "%v", err)
	case fault.Conflict:
		return Errorf(ErrConflict, hint, "%v", err)
	case fault.NoLeader:
		return Errorf(ErrNoLeader, hint, "the leader has changed: %v", err)
	}
	return Errorf(ErrInternal, "", "%v", err)
}

// envelope is the body of an answer that reports an error.
type envelope struct {
	Error *Error `json:"error"`
}

// decodeError reads the answer to a call that failed.
func decodeError(status int, body []byte) error {
	var e envelope
	if json.Unmarshal(body, &e) != nil || e.Error == nil {
		return Errorf(&Error{Status: status, Code: "internal"}, "is this a pmsApp API address?",
			"the answer does not come from pmsApp: HTTP status %d", status)
	}
	e.Error.Status = status
	return e.Error
}

package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/private"
)

// Error is the answer to a call that failed. Its text is written for people, says what to do, and may change with
// any release. Programs should branch on Code, Reason and Field instead.
type Error struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	// Reason distinguishes between errors that have the same code. Most errors have no reason.
	Reason string `json:"reason,omitempty"`
	// Field is the JSON name of the request's field that is wrong. It is absent if no single field is to blame.
	Field string `json:"field,omitempty"`
	// Harms has what the call would have to accept, if Reason is ReasonHarm.
	Harms []Harm `json:"harms,omitempty"`

	revealed string // Message with the names of files; empty: it names none
}

// Facts returns e.Reason and e.Field. The function fault.Facts uses this method to find them when another error wraps
// e.
func (e *Error) Facts() (reason, field string) { return e.Reason, e.Field }

// In returns a copy of e whose Field names the wrong field of the request, as in Errorf(ErrInvalid.In("size"), ...).
func (e *Error) In(field string) *Error {
	own := *e
	own.Field = field
	return &own
}

// For returns a copy of e with the given Reason.
func (e *Error) For(reason string) *Error {
	own := *e
	own.Reason = reason
	return &own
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
	// ErrConflict is returned when the cluster's state does not allow the call, for example because a name is in use, a
	// volume is still exported, or the node is the last one.
	ErrConflict = &Error{Status: http.StatusConflict, Code: "conflict"}
	// ErrWait is returned to a caller who has tried too often, and has to wait.
	ErrWait = &Error{Status: http.StatusTooManyRequests, Code: "wait"}
	// ErrNoLeader is returned when no node leads, or when the leader changed during the call. The call may be
	// repeated.
	ErrNoLeader = &Error{Status: http.StatusServiceUnavailable, Code: "no-leader"}
	// ErrBusy is the ErrNoLeader for an obstacle that passes by itself within seconds. Only its Reason tells it apart.
	ErrBusy = ErrNoLeader.For(ReasonBusy)
	// ErrInternal is returned for everything else.
	ErrInternal = &Error{Status: http.StatusInternalServerError, Code: "internal"}
)

// These are the values of Error.Reason. docs/REST.md says what each means.
const (
	ReasonBusy             = fault.Busy
	ReasonChecking         = fault.Checking
	ReasonChecksumMismatch = fault.ChecksumMismatch
	ReasonCodeNeeded       = fault.CodeNeeded
	ReasonEnrolmentNeeded  = fault.EnrolmentNeeded
	ReasonGone             = fault.Gone
	ReasonHarm             = fault.Harm
	ReasonInProgress       = fault.InProgress
	ReasonLastCopy         = fault.LastCopy
	ReasonNameTaken        = fault.NameTaken
	ReasonNoPlace          = fault.NoPlace
	ReasonNoSpace          = fault.NoSpace
	ReasonNotServed        = fault.NotServed
	ReasonOverQuota        = fault.OverQuota
	ReasonOverSubscribed   = fault.OverSubscribed
	ReasonTooManyDeletions = fault.TooManyDeletions
	ReasonUnknownField     = fault.UnknownField
	ReasonWrongClock       = fault.WrongClock
)

// NotServed makes the error for a call that needs a volume to be served.
func NotServed(hint, volume string) *Error {
	return Errorf(ErrConflict.For(ReasonNotServed), hint, "%s is not served", volume)
}

// Errorf makes an error of the given kind. The parameter hint says what to do about it. Reason and Field are copied
// from the parameter kind. Where that leaves them empty, they are taken from the errors among the format arguments.
func Errorf(kind *Error, hint, format string, a ...any) *Error {
	// Drop the text of ErrRejected. It is about Raft proposals, which mean nothing to admins, and the real reason
	// follows it.
	text := strings.ReplaceAll(fmt.Sprintf(format, a...), fault.ErrRejected.Error()+": ", "")
	e := &Error{Status: kind.Status, Code: kind.Code, Message: text, Hint: hint, Reason: kind.Reason, Field: kind.Field}
	if revealed := private.Sprintf(format, a...); revealed != fmt.Sprintf(format, a...) {
		e.revealed = revealed
	}

	for _, argument := range a {
		if err, ok := argument.(error); ok {
			reason, field := fault.Facts(err)
			e.Reason, e.Field = cmp.Or(e.Reason, reason), cmp.Or(e.Field, field)
		}
	}
	return e
}

// asError converts any error into an *Error that can be sent to a client. It takes the kind and the hint that were
// attached to err with package fault. An error without a kind becomes ErrInternal. One with ReasonBusy becomes
// ErrBusy, however it was wrapped.
func asError(err error) *Error {
	e := errorOfKind(err)
	if e.Reason == ReasonBusy {
		e.Status, e.Code = ErrBusy.Status, ErrBusy.Code
	}
	return e
}

func errorOfKind(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		own := *e
		own.Reason, own.Field = fault.Facts(err)
		return &own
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

package delegation

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// WireError is an error that is sent to another node. On the receiving node, errors.Is still matches each wrapped error
// that is listed in errorCodes, and errors.As still finds a wrapped catalog.Rejection.
type WireError struct {
	Text      string             `json:"Text"`
	Is        []string           `json:"Is,omitempty"` // names from errorCodes
	Rejection *catalog.Rejection `json:"Rejection,omitempty"`
}

// errorCode is the name under which an error is sent. Names must never change, because nodes of two releases use them.
type errorCode struct {
	name string
	err  error
}

// errorCodes returns the errors that the other node has to recognize. A wrapping error is listed before the error that
// it wraps, so that packError sends only the more specific name.
func errorCodes() []errorCode {
	return []errorCode{
		{"term", peer.ErrGeneration}, {"epoch", peer.ErrEpoch}, {"not-told", peer.ErrNotAnnounced},
		{"lost", peer.ErrLost},
		{"pool-full", peer.ErrNoSpace}, {"disk", peer.ErrMedium}, {"no-replica", peer.ErrNoReplica},
		{"no-source", peer.ErrNoSource}, {"invalid-command", peer.ErrInvalid},

		{"unknown", catalog.ErrUnknown}, {"rejected", catalog.ErrRejected}, {"catalog-epoch", catalog.ErrEpoch},
		{"version", catalog.ErrVersion}, {"last-member", catalog.ErrLastMember}, {"no-volume", catalog.ErrNoVolume},
		{"no-place", catalog.ErrNoReplica}, {"reservations", catalog.ErrReservations},
		{"not-served", catalog.ErrNotServed}, {"limit", catalog.ErrLimit}, {"invalid", catalog.ErrInvalid},
		{"too-long", catalog.ErrTooLong}, {"old-node", catalog.ErrOldNode}, {"unfinished", catalog.ErrUnfinished},

		{"busy", mirror.ErrBusy}, {"member", mirror.ErrMember}, {"stopped", mirror.ErrStopped},
		{"closed", mirror.ErrClosed}, {"stale", mirror.ErrStale}, {"set", mirror.ErrSet},
		{"retired", mirror.ErrRetired}, {"slow", mirror.ErrSlow}, {"flush", mirror.ErrFlush},
		{"incarnation", mirror.ErrIncarnation}, {"cut-late", mirror.ErrPointTimeout},
		{"cut-member", mirror.ErrPointMemberLost}, {"params", mirror.ErrParams}, {"unreadable", mirror.ErrUnreadable},
		{"readable", mirror.ErrReadable},

		{"full", block.ErrNoSpace}, {"medium", block.ErrMedium}, {"held", block.ErrHeld}, {"ended", block.ErrEnded},
		{"range", block.ErrRange},

		{"deadline", context.DeadlineExceeded}, {"canceled", context.Canceled},
	}
}

// packError returns err in the form in which it is sent, or nil if err is nil.
func packError(err error) *WireError {
	if err == nil {
		return nil
	}
	f := &WireError{Text: err.Error()}
	var has []error
	if errors.As(err, &f.Rejection) {
		has = append(has, f.Rejection)
	}
	for _, c := range errorCodes() {
		if errors.Is(err, c.err) && !errors.Is(errors.Join(has...), c.err) {
			f.Is, has = append(f.Is, c.name), append(has, c.err)
		}
	}
	return f
}

// unpack returns the error that was packed. If the original was itself one of errorCodes or a catalog.Rejection, and
// not a wrapper of one, unpack returns that same error without a wrapper.
func (f *WireError) unpack() error {
	if f == nil {
		return nil
	}
	e := &remoteError{text: f.Text}
	if f.Rejection != nil {
		e.is = append(e.is, f.Rejection)
	}
	for _, name := range f.Is {
		for _, c := range errorCodes() {
			if c.name == name {
				e.is = append(e.is, c.err)
			}
		}
	}
	if len(e.is) == 1 && e.is[0].Error() == f.Text {
		return e.is[0]
	}
	return e
}

// remoteError is an error that another node has sent.
type remoteError struct {
	text string
	is   []error
}

func (e *remoteError) Error() string   { return e.text }
func (e *remoteError) Unwrap() []error { return e.is }

package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/pmsapp/pmsapp/appliance/api/hints"
)

// FromPage marks a request as coming from the web interface, whose users cannot give the options of the command line.
func FromPage(r *http.Request) *http.Request {
	return r.WithContext(AmendCall(r.Context(), func(c *ServerCall) { c.isFromPage = true }))
}

// readerOf returns which kind of user (hints.Reader) will read the errors of the API call that ctx belongs to.
func (s *Server) readerOf(ctx context.Context) (r hints.Reader) {
	r.NoOptions = ServerCallOf(ctx).isFromPage
	switch who := CallerOf(ctx); {
	case who.IsPlugin():
		return hints.Reader{NoOptions: true, Runs: hints.None}
	case who.tableRole() == reader || who.tableRole() == operator:
		r.Runs = hints.NotAdmins
		r.AdminCommands = s.adminCommands
	}
	return r
}

// withFittingHint returns a copy of e whose hint is adapted to the role and the client of the API caller (see
// hints.Fit).
func (s *Server) withFittingHint(ctx context.Context, e *Error) *Error {
	own := *e // copy e, which may be a shared sentinel such as ErrInvalid
	own.Hint = hints.Fit(e.Hint, s.readerOf(ctx))
	return &own
}

// fittedBody returns the body of another node's reply. If the reply is an error, its hint is adapted to the API caller.
// The other node cannot do this fully, because it does not know whether the call comes from the web interface.
func (s *Server) fittedBody(ctx context.Context, r Reply) []byte {
	var message envelope
	if r.Status == http.StatusOK || json.Unmarshal(r.Body, &message) != nil || message.Error == nil {
		return r.Body
	}
	e := s.withFittingHint(ctx, message.Error)
	if b, err := json.Marshal(envelope{e}); err == nil && e.Hint != message.Error.Hint {
		return b
	}
	return r.Body
}

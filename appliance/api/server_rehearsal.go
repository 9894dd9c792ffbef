package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// This file answers POST /v1/rehearsal. docs/adr/rehearsals.md says why that changes nothing.

// addRehearsal lets a call be rehearsed. c has the bare handler, without the audit log and the records of calls.
func (s *Server) addRehearsal(c call, guards []Guard) {
	if !c.isChange() || c.file != nil || c.takesBytes || c.pattern == postRehearsal.pattern {
		return
	}

	bare := c
	bare.do = func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		if !c.mayBeRehearsed.holds(body) {
			return nil, StopUnjudged(ctx)
		}

		return c.do(ctx, r, request, body)
	}
	do := s.guarded(bare, guards)

	s.rehearsals.HandleFunc(c.pattern, func(w http.ResponseWriter, r *http.Request) {
		t := w.(*trial)
		t.isFound = true

		t.err = cmp.Or(c.admits(CallerOf(r.Context()), r, t.sent), c.checkEmpty(r, t.sent))
		if t.err == nil {
			_, t.err = do(r.Context(), r, NewRequest(), t.sent)
		}
	})
}

// trial is one rehearsal. It passes through an http.ServeMux, which finds the call and the wildcards of its path.
type trial struct {
	recorder
	sent    []byte
	isFound bool
	err     error
}

// rehearse answers POST /v1/rehearsal.
func (s *Server) rehearse(ctx context.Context, _ string, call RehearsedCall) (Verdict, error) {
	verdict := Verdict{Judged: true}
	inner := AmendCall(rehearsal.Begin(ctx), func(c *ServerCall) {
		c.rehearsal, c.unaccepted = &verdict, allHarmKinds()
	})

	t := &trial{recorder: recorder{header: http.Header{}}, sent: call.Body}

	r, err := http.NewRequestWithContext(inner, call.Method, "https://node"+call.Path, nil)
	if err == nil && strings.HasPrefix(call.Path, "/") {
		s.rehearsals.ServeHTTP(t, r)
	}
	if !t.isFound {
		return Verdict{}, Errorf(ErrInvalid.In("path"), "/v1/openapi.json lists the calls",
			"%.10s %.200s is no call that changes something", call.Method, call.Path)
	}

	if rehearsal.WasStopped(inner) {
		t.err = nil
	}

	refusal := cmp.Or(t.err, RefuseHarms(ctx, verdict.Harms...))
	if refusal != nil {
		verdict.Refusal = s.withFittingHint(ctx, asError(refusal))
		if verdict.Refusal.Status >= http.StatusInternalServerError {
			return Verdict{}, refusal
		}
	}

	return verdict, nil
}

// collectHarms notes harms if ctx belongs to a rehearsed call, which goes on as if they were accepted. It tells whether
// that is so.
func collectHarms(ctx context.Context, harms []Harm) bool {
	verdict := ServerCallOf(ctx).rehearsal
	if verdict == nil {
		return false
	}

	for _, h := range harms {
		if !slices.ContainsFunc(verdict.Harms, func(known Harm) bool { return known.Text == h.Text }) {
			verdict.Harms = append(verdict.Harms, h)
		}
	}

	return true
}

// StopUnjudged is like rehearsal.Stop, for a call that may still be refused after this point. It is internal to the
// daemon.
func StopUnjudged(ctx context.Context) error {
	verdict := ServerCallOf(ctx).rehearsal
	if verdict != nil {
		verdict.Judged = false
	}

	return rehearsal.Stop(ctx)
}

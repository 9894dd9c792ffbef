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

// mayBeRehearsed tells whether the handler of a call has no effect before it meets rehearsal.Stop. The handlers of all
// other calls never run in a rehearsal.
func (c call) mayBeRehearsed(body []byte) bool {
	switch c.pattern {
	case SetSpaceEndpoint.pattern, SetRulesEndpoint.pattern, SetThrottleEndpoint.pattern, SetBesideEndpoint.pattern,
		RequireSecondFactorEndpoint.pattern, SetEncryptionEndpoint.pattern, SetGuestCompressionEndpoint.pattern,
		SetNFSEndpoint.pattern, SetClusterNameEndpoint.pattern, RemoveClusterNameEndpoint.pattern,
		SetTunablesEndpoint.pattern, SetRoomEndpoint.pattern, ClearRoomEndpoint.pattern, RemoveUPSEndpoint.pattern,
		SetHeartbeatEndpoint.pattern, RemoveHeartbeatEndpoint.pattern, RemoveCatalogCopiesEndpoint.pattern,
		AddReceiverEndpoint.pattern, RemoveReceiverEndpoint.pattern,
		AddUserEndpoint.pattern, SetRoleEndpoint.pattern, RemoveUserEndpoint.pattern,
		CreateScheduleEndpoint.pattern, SetScheduleEndpoint.pattern, DeleteScheduleEndpoint.pattern,
		SetGroupMemberEndpoint.pattern, RemoveGroupMemberEndpoint.pattern, AddHostEndpoint.pattern,
		SetHostLoginEndpoint.pattern, SetPathsEndpoint.pattern, PlaceHostEndpoint.pattern, RemoveHostEndpoint.pattern,
		CreateVolumeEndpoint.pattern, ResizeVolumeEndpoint.pattern, SetVolumeEndpoint.pattern,
		ExportLUNEndpoint.pattern, UnexportLUNEndpoint.pattern, MapLUNEndpoint.pattern, UnmapLUNEndpoint.pattern,
		CreateShareEndpoint.pattern, SetShareOwnerEndpoint.pattern, ExportShareEndpoint.pattern,
		UnexportShareEndpoint.pattern:
		return true

	case AddReplicaEndpoint.pattern: // A move is not rehearsed.
		var r NewReplica
		return decode(body, &r) == nil && r.Node+r.Instead+r.Pool == ""

	case SetRepositoryEndpoint.pattern: // A new place or key is tried by writing there.
		var s SetRepository
		return decode(body, &s) == nil && s.Address+s.Node+s.Passphrase == "" && s.RepositoryKeys == RepositoryKeys{}
	}

	return false
}

// addRehearsal lets a call be rehearsed. c has the bare handler, without the audit log and the records of calls.
func (s *Server) addRehearsal(c call, guards []Guard) {
	if !c.isChange() || c.file != nil || c.takesBytes || c.pattern == postRehearsal.pattern {
		return
	}

	bare := c
	bare.do = func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		if !c.mayBeRehearsed(body) {
			return nil, nil
		}

		return c.do(ctx, r, request, body)
	}
	do := s.guarded(bare, guards)

	s.rehearsals.HandleFunc(c.pattern, func(w http.ResponseWriter, r *http.Request) {
		t := w.(*trial)
		t.isFound = true

		t.err = cmp.Or(c.admits(CallerOf(r.Context()), r, t.sent), c.checkEmpty(r, t.sent))
		if t.err == nil {
			t.isJudged = c.mayBeRehearsed(t.sent)
			_, t.err = do(r.Context(), r, NewRequest(), t.sent)
		}
	})
}

// trial is one rehearsal. It passes through an http.ServeMux, which finds the call and the wildcards of its path.
type trial struct {
	recorder
	sent              []byte
	isFound, isJudged bool
	err               error
}

// rehearse answers POST /v1/rehearsal.
func (s *Server) rehearse(ctx context.Context, _ string, call RehearsedCall) (Verdict, error) {
	found := &foundHarms{}
	inner := context.WithValue(rehearsal.Begin(ctx), foundHarmsKey{}, found)
	inner = context.WithValue(inner, unacceptedKey{}, allHarmKinds())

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

	verdict := Verdict{Judged: t.isJudged || t.err != nil, Harms: found.all}
	if refusal := cmp.Or(t.err, RefuseHarms(ctx, found.all...)); refusal != nil {
		verdict.Refusal = s.withFittingHint(ctx, asError(refusal))
		if verdict.Refusal.Status >= http.StatusInternalServerError {
			return Verdict{}, refusal
		}
	}

	return verdict, nil
}

type foundHarmsKey struct{}

// foundHarms collects the harms of a rehearsed call, which goes on as if they were accepted.
type foundHarms struct {
	all []Harm
}

// collectHarms notes harms if ctx belongs to a rehearsed call, and tells whether it does.
func collectHarms(ctx context.Context, harms []Harm) bool {
	found, isRehearsed := ctx.Value(foundHarmsKey{}).(*foundHarms)
	if !isRehearsed {
		return false
	}

	for _, h := range harms {
		if !slices.ContainsFunc(found.all, func(known Harm) bool { return known.Text == h.Text }) {
			found.all = append(found.all, h)
		}
	}

	return true
}

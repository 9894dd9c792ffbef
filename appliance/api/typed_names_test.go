package api

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestClientReachesWhatAnEarlierReleaseHasNamedWithDots(t *testing.T) {
	call := row{pattern: "DELETE /v1/schedules/{name}"}

	for _, name := range []string{".", "..", "...", "a.b"} {
		var got string

		mux := http.NewServeMux()
		mux.HandleFunc(call.pattern, func(_ http.ResponseWriter, r *http.Request) {
			got = r.PathValue("name")
		})

		r := httptest.NewRequest(http.MethodDelete, call.url(name), nil)
		mux.ServeHTTP(httptest.NewRecorder(), r)

		if err := checkPath(r); err != nil || got != name {
			t.Errorf("%s names the schedule %q (%v), want %q", r.URL, got, err, name)
		}
	}
}

func TestInvitationMayBeWrappedAnywhere(t *testing.T) {
	access := accessPrefix + "." + strings.Repeat("A", 43) + "." + strings.Repeat("A", 43)
	addresses := []string{"192.0.2.1:7443", "192.0.2.2:7443"}
	token := InvitationToken(access, addresses)

	for at := range len(token) {
		for _, lineBreak := range []string{"\n", "\r\n", " \n    "} {
			gotAccess, got, err := ParseInvitation(token[:at] + lineBreak + token[at:])
			if err != nil || gotAccess != access || !slices.Equal(got, addresses) {
				t.Fatalf("%q at %d: got %s for %q (%v), want the invitation", lineBreak, at, gotAccess, got, err)
			}
		}
	}

	for _, other := range []string{"Invitation:\n" + token, token + "\nRegards", token + " thanks"} {
		if _, got, err := ParseInvitation(other); err == nil {
			t.Errorf("got the addresses %q from %q, want an error", got, other)
		}
	}
}

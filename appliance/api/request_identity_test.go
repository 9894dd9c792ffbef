package api

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestAuditedOnce: the event log gets one entry for a call, also when another node passed the call on, and however
// often the client repeated it because the answer was lost. A second call with the same content gets an entry of its
// own.
func TestAuditedOnce(t *testing.T) {
	w := newWorld(t)
	send := func(s *Server, key, body string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://node/v1/hosts",
			strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+w.token)
		r.Header.Set("Idempotency-Key", key)
		a := &recorder{header: http.Header{}}
		if s.ServeHTTP(a, r); a.status != http.StatusOK {
			t.Fatalf("%d %s", a.status, &a.body)
		}
	}
	first, second := strings.Repeat("1", 16), strings.Repeat("2", 16)
	send(w.b.server, first, `{"name":"h1","iqns":["iqn.x:1"]}`)
	send(w.b.server, first, `{"iqns":["iqn.x:1"], "name":"h1"}`)
	send(w.a.server, first, `{"name":"h1","iqns":["iqn.x:1"]}`)
	if len(w.a.did) != 1 || len(w.b.did) != 0 {
		t.Errorf("one call is told as %q, and %q", w.a.did, w.b.did)
	}
	send(w.b.server, second, `{"name":"h1","iqns":["iqn.x:1"]}`)
	if len(w.a.did) != 2 || !slices.Equal(w.a.did[:1], w.a.did[1:]) {
		t.Errorf("two calls are told as %q", w.a.did)
	}
}

// TestAskedAcrossReleases: a call that is repeated to a node of the next release, whose type for the body has more
// fields, is recognised as the same call. Two sizes that a float64 would round to one number are different calls.
func TestAskedAcrossReleases(t *testing.T) {
	type now struct{ Size int64 }
	type next struct {
		Size int64
		More []string
	}
	r := httptest.NewRequest(http.MethodPost, "/v1/volumes", nil)
	body := []byte(`{"size": 9007199254740993}`)
	first := call{body: reflect.TypeFor[now]()}.requestDigest(r, body)
	if again := (call{body: reflect.TypeFor[next]()}).requestDigest(r,
		body); string(again) != string(first) {
		t.Errorf("%s is %s for the next release", first, again)
	}
	if other := (call{body: reflect.TypeFor[now]()}).requestDigest(r, []byte(`{"size": 9007199254740992}`)); string(
		other) == string(first) {
		t.Errorf("two calls ask for %s", other)
	}
}

package api

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// fakeUsers is a back end that knows callers by their tokens, and keeps what the server records.
type fakeUsers struct {
	tokens map[string]Caller
	alone  bool // no leader can be asked about tokens
	did    []string
	rules  Rules
}

func (f *fakeUsers) Here() string { return "a" }
func (f *fakeUsers) Access(_ context.Context, digest []byte) (Caller, error) {
	for text, c := range f.tokens {
		if d := sha256.Sum256([]byte(text)); slices.Equal(d[:], digest) {
			c.Alone = f.alone
			return c, nil
		}
	}
	return Caller{}, errUnknownToken()
}
func (f *fakeUsers) Record(who Caller, did AuditEntry) {
	text := fmt.Sprintf("%s %s (%s)", who.Name, did.Did, did.Call)
	if did.Err != nil {
		text += ": this failed: " + did.Err.Error()
	}
	f.did = append(f.did, text)
}
func (f *fakeUsers) RecordNow(_ context.Context, who Caller, did AuditEntry) {
	did.Did = "at once " + did.Did
	f.Record(who, did)
}
func (f *fakeUsers) Rules(context.Context) (Rules, error) { return f.rules, nil }

func callers() map[string]Caller {
	return map[string]Caller{"reader": {Name: "token reader", Role: "read-only"},
		"operator": {Name: "user operator", Role: "operator"}, "admin": {Name: "user admin", Role: "admin"},
		"plugin": {Name: "token plugin", Role: "plugin", Prefix: "csi-"},
		"spare":  {Name: "token spare", Role: "plugin", Prefix: "standby-"},
		"odd":    {Name: "user odd", Role: "of a later release"}}
}

// answer returns the HTTP status of a call. The caller has the given token, or none if it is empty. name replaces all
// wildcards in the path.
func answer(s *Server, c call, token, name string) (status int) {
	method, path, _ := strings.Cut(c.pattern, " ")
	for _, key := range []string{"name", "node", "volume", "host", "id"} {
		path = strings.ReplaceAll(path, "{"+key+"}", name)
	}
	body := map[string]any{}
	for key := range strings.FieldsSeq(c.names) {
		switch {
		case key[0] == '?':
			path += "?" + key[1:] + "=" + name
		case c.body != nil && key[0] != '{' && key != "*" && key != "-":
			body[key] = name
			if i := slices.IndexFunc(reflect.VisibleFields(c.body), func(f reflect.StructField) bool {
				return strings.HasPrefix(f.Tag.Get("json"), key)
			}); reflect.VisibleFields(c.body)[i].Type.Kind() == reflect.Slice {
				body[key] = []string{name}
			}
		}
	}
	b, _ := json.Marshal(body)
	r, err := http.NewRequest(method, "https://node"+path, strings.NewReader(string(b)))
	if err != nil {
		return 0
	}
	r.RemoteAddr = "192.0.2.1:1"
	r.Header.Set("Idempotency-Key", strings.Repeat("x", 16))
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := &recorder{header: http.Header{}}
	defer func() {
		if recover() != nil { // the fake back end lacks the method: the server has admitted the call
			status = http.StatusOK
		}
	}()
	s.ServeHTTP(w, r)
	return w.status
}

// TestWhoMayWhat compares who may make which call with testdata/roles.txt. UPDATE=1 writes that file; read the
// difference when it changes.
func TestWhoMayWhat(t *testing.T) {
	admin := sha256.Sum256([]byte("init"))
	s := newServer(&fake{leading: true, volumes: map[string]NewVolume{}, seen: map[string]bool{},
		tokens: callers()}, func() [32]byte { return admin })
	s.Metrics(http.NotFoundHandler())
	var out strings.Builder
	print := func(cells ...any) { fmt.Fprintf(&out, "%-70s %-9s %-10s %-9s %-6s %-18s %s\n", cells...) }
	print("CALL", "STRANGER", "READ-ONLY", "OPERATOR", "ADMIN", "PLUGIN, ITS NAMES", "PLUGIN, OTHERS")
	calls := slices.Clone(s.calls)
	slices.SortFunc(calls, func(a, b call) int { return strings.Compare(a.pattern, b.pattern) })
	for _, c := range calls {
		row := []any{c.pattern}
		for _, who := range [][2]string{{"", "csi-1"}, {"reader", "csi-1"}, {"operator", "csi-1"}, {"admin", "csi-1"},
			{"plugin", "csi-1"}, {"plugin", "vm-1"}} {
			status := answer(s, c, who[0], who[1])
			is := "yes"
			if status == http.StatusUnauthorized || status == http.StatusForbidden {
				is = "-"
			}
			row = append(row, is)
		}
		print(row...)
		if c.may != anonymous {
			if got := answer(s, c, "odd", "csi-1"); got != http.StatusUnauthorized {
				t.Errorf("%s: %d for a role that nobody knows", c.pattern, got)
			}
			if got := answer(s, c, "wrong", "csi-1"); got != http.StatusUnauthorized {
				t.Errorf("%s: %d for a wrong token", c.pattern, got)
			}
		}
		if got := answer(s, c, "init", "csi-1"); got == http.StatusUnauthorized || got == http.StatusForbidden {
			t.Errorf("%s: %d for the token of init", c.pattern, got)
		}
		// A plugin is refused if it names a volume by its id, which does not show whether the name has the plugin's
		// prefix. Only for a deletion does the leader look the name up.
		refusal := http.StatusForbidden
		if c.pattern == DeleteVolumeEndpoint.pattern || c.pattern == DeleteShareEndpoint.pattern {
			refusal = http.StatusNotFound
		}
		if got := answer(s, c, "plugin", "c51000000000000000000000000000ff"); strings.Contains(c.names, "{") &&
			got != refusal {
			t.Errorf("%s: %d for a plugin that gives an id", c.pattern, got)
		}
		if got := answer(s, c, "spare", "standby-c51000000000000000000000000000ff"); strings.Contains(c.names, "{") &&
			got != http.StatusForbidden {
			t.Errorf("%s: %d for a plugin that names a standby volume", c.pattern, got)
		}
	}
	const file = "testdata/roles.txt"
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(out.String()) {
		if !strings.Contains(string(want), line) {
			t.Errorf("%s does not have this line (UPDATE=1 writes it): %s", file, line)
		}
	}
}

// TestPassedOn: when a call is passed on, the node that answers checks the token itself, knows who the caller is, and
// records the call.
func TestPassedOn(t *testing.T) {
	w := newWorld(t)
	w.a.tokens = callers()
	token := strings.Replace(w.token, tokenPrefix, accessPrefix, 1)
	// B has not heard yet that the token was revoked.
	w.b.tokens = map[string]Caller{token: {Name: "user anna", Role: "operator"}}
	c := w.client(t, w.bs.URL)
	c.token = token
	if _, err := c.CreateVolume(t.Context(), NewVolume{Name: "v", Size: 4096}); !errors.Is(err, ErrToken) {
		t.Fatalf("a token that was revoked: %v", err)
	}
	w.a.tokens[token] = Caller{Name: "user anna", Role: "read-only"}
	if _, err := c.CreateVolume(t.Context(), NewVolume{Name: "v", Size: 4096}); !errors.Is(err, ErrRole) ||
		!strings.Contains(err.Error(), "needs the role operator") {
		t.Fatalf("a role that was taken: %v", err)
	}
	w.a.tokens[token] = Caller{Name: "user anna", Role: "operator"}
	if _, err := c.CreateVolume(t.Context(), NewVolume{Name: "v", Size: 4096}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.client(t, w.bs.URL).CreateVolume(t.Context(), NewVolume{Name: "w", Size: 4096}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.client(t, w.bs.URL).ForceVolume(t.Context(), "v", Force{}); err != nil {
		t.Fatal(err)
	}
	want := []string{"user anna created the volume v (POST /v1/volumes, name v, size 4096)",
		"the admin token created the volume w (POST /v1/volumes, name w, size 4096)"}
	if !slices.Equal(w.a.did, want) || len(w.b.did) != 0 {
		t.Errorf("%q, %q", w.a.did, w.b.did)
	}

	// A node's own call has no caller.
	own := Call{Method: "DELETE", Path: "/v1/volumes/v", Request: NewRequest()}
	if r := w.b.peer.Do(t.Context(), own); r.Status != http.StatusOK {
		t.Errorf("%d %s", r.Status, r.Body)
	}
}

// TestAlone: without a leader, a token that was valid before may only read. The admin token allows what it always
// does.
func TestAlone(t *testing.T) {
	w := newWorld(t)
	w.b.peer, w.b.alone = nil, true
	c := w.client(t, w.bs.URL)
	if _, err := c.Status(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	token := strings.Replace(w.token, tokenPrefix, accessPrefix, 1)
	w.b.tokens = map[string]Caller{token: {Name: "user anna", Role: "admin"}}
	c.token = token
	if _, err := c.Status(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if _, err := c.AddPool(t.Context(), NewPool{Path: "/p"}); !errors.Is(err, ErrNoLeader) {
		t.Fatal(err)
	}
}

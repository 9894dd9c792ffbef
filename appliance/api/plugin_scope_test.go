package api

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// MayReach gives all hosts to plugins.
func (f *fakeUsers) MayReach(context.Context, Reach) error { return nil }

// noHosts is a back end in which no host belongs to a plugin.
type noHosts struct {
	*fake
	asked Reach
}

func (b *noHosts) MayReach(_ context.Context, r Reach) error {
	b.asked = r
	return Errorf(ErrRole, "say --host, or pmsapp token set", "it is not its host")
}

// TestReach tries every way in which a call of a plugin can name a host. It fails for a new way that it does not try.
func TestReach(t *testing.T) {
	named, all := Reach{Hosts: []string{"h"}}, Reach{HostsOf: []string{"csi-1"}}
	ways := map[string]struct {
		path, body string
		want       Reach
	}{
		"POST /v1/maps host":                   {"/v1/maps", `{"volume":"csi-1","HOST":"h"}`, named},
		"DELETE /v1/maps/{volume}/{host} host": {"/v1/maps/csi-1/h", ``, named},
		"POST /v1/maps hosts":                  {"/v1/maps", `{"volume":"csi-1","hosts":["h"]}`, named},
		"POST /v1/luns hosts":                  {"/v1/luns", `{"volume":"csi-1","hosts":["h"]}`, named},
		"POST /v1/luns read_only_hosts":        {"/v1/luns", `{"volume":"csi-1","read_only_hosts":["h"]}`, named},
		"POST /v1/luns only_hosts": {"/v1/luns", `{"hosts":["h"],"only_hosts":true,
			"volume":"csi-1"}`, named},
		"POST /v1/luns no_hosts":                {"/v1/luns", `{"volume":"csi-1","hosts":["h"],"no_hosts":true}`, named},
		"POST /v1/volumes hosts":                {"/v1/volumes", `{"name":"csi-1","hosts":["h"]}`, named},
		"POST /v1/shares hosts":                 {"/v1/shares", `{"name":"csi-1","hosts":["h"]}`, named},
		"POST /v1/clones hosts":                 {"/v1/clones", `{"source":"csi-1","hosts":["h"]}`, named},
		"POST /v1/clones same_hosts":            {"/v1/clones", `{"source":"csi-1","same_hosts":true}`, all},
		"POST " + snapshotPath + "/export host": {"/v1/volumes/csi-1/snapshots/s/export", `{"host":"h"}`, named},
		"DELETE /v1/volumes/{name} unexport":    {"/v1/volumes/csi-1?unexport=yes", ``, all},
	}
	b := &noHosts{fake: &fake{leading: true, tokens: callers()}}
	s := newServer(b, func() [32]byte { return sha256.Sum256([]byte("init")) })
	for _, c := range s.calls {
		if c.names == "-" {
			continue
		}
		var keys []string
		if strings.Contains(c.pattern, "{host}") {
			keys = append(keys, "host")
		}
		if c.body != nil {
			for _, f := range reflect.VisibleFields(c.body) {
				key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				keys = append(keys, key)
			}
		}
		for _, key := range keys {
			if _, tried := ways[c.pattern+" "+key]; strings.Contains(key, "host") && !tried {
				t.Errorf("%s names hosts in %q", c.pattern, key)
			}
		}
	}
	for way, c := range ways {
		b.asked = Reach{}
		e := refusalOf(t, s, "plugin", strings.Fields(way)[0], c.path, c.body, false)
		if e.Code != ErrRole.Code || !slices.Equal(b.asked.Hosts, c.want.Hosts) ||
			!slices.Equal(b.asked.HostsOf, c.want.HostsOf) {
			t.Errorf("%s: %v, after the question %+v", way, e, b.asked)
		}
		if e.Hint != "ask an admin of pmsApp: pmsapp token set" {
			t.Errorf("%s: the hint is %q", way, e.Hint)
		}
	}
}

// refusalOf makes a call that is to fail, and returns its error.
func refusalOf(t *testing.T, s *Server, token, method, path, body string, page bool) *Error {
	t.Helper()
	r, err := http.NewRequest(method, "https://node"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Idempotency-Key", strings.Repeat("x", 16))
	r.Header.Set("Authorization", "Bearer "+token)
	if page {
		r = FromPage(r)
	}
	w := &recorder{header: http.Header{}}
	s.ServeHTTP(w, r)
	var message envelope
	if err := json.Unmarshal(w.body.Bytes(), &message); err != nil || message.Error == nil {
		t.Fatalf("%s %s: %s", method, path, &w.body)
	}
	return message.Error
}

// behindLeader is a back end whose leader refuses each call with a hint for an admin at the command line.
type behindLeader struct{ *fake }

func (behindLeader) Forward(context.Context, string, Call) (Reply, error) {
	b, err := json.Marshal(envelope{Errorf(ErrConflict, "pmsapp pool add PATH; or say --over-subscribe", "no room")})
	return Reply{Status: http.StatusConflict, Body: b}, err
}

// TestHintsOfLeader: the node that has received a call fits the leader's hint, whichever release the leader has.
func TestHintsOfLeader(t *testing.T) {
	s := newServer(behindLeader{&fake{tokens: callers()}},
		func() [32]byte { return sha256.Sum256([]byte("init")) })
	for _, c := range []struct {
		token string
		page  bool
		want  string
	}{
		{"admin", false, "pmsapp pool add PATH; or say --over-subscribe"},
		{"admin", true, "pmsapp pool add PATH"},
		{"operator", false, "ask an admin: pmsapp pool add PATH; or say --over-subscribe"},
		{"plugin", false, "ask an admin of pmsApp: pmsapp pool add PATH"},
	} {
		if e := refusalOf(t, s, c.token, "POST", "/v1/volumes", `{"name":"csi-1"}`, c.page); e.Hint != c.want {
			t.Errorf("%+v: %q", c, e.Hint)
		}
	}
}

package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"testing"
)

func (f *fake) ExportShareTo(_ context.Context, _, name string, clients []string, r ShareRule) (Share, error) {
	s := Share{Path: "/" + name}
	for _, c := range clients {
		r.Client = c
		s.Rules = append(s.Rules, r)
	}
	return s, nil
}

func (f *fake) UnexportShareTo(context.Context, string, string, []string) error { return nil }

func TestParseClients(t *testing.T) {
	for in, want := range map[string]string{
		"192.0.2.5":                  "192.0.2.5/32",
		"192.0.2.0/24":               "192.0.2.0/24",
		"192.0.2.5/24":               "192.0.2.0/24",
		"0.0.0.0/0":                  "0.0.0.0/0",
		"2001:db8::1":                "2001:db8::1/128",
		"2001:db8::1/64":             "2001:db8::/64",
		"fe80::1%eth0":               "fe80::1/128",
		"192.0.2.0/255.255.255.0":    "192.0.2.0/24",
		"192.0.2.77/255.255.255.240": "192.0.2.64/28",
		"192.0.2.7/255.255.255.255":  "192.0.2.7/32",
		"192.0.2.*":                  "192.0.2.0/24",
		"192.0.*.*":                  "192.0.0.0/16",
		"10.*.*.*":                   "10.0.0.0/8",
	} {
		if p, err := ParseClients(in); err != nil || p != netip.MustParsePrefix(want) {
			t.Errorf("%s: %v, not %s (%v)", in, p, want, err)
		}
	}
	for _, in := range []string{"", " ", "*", "*.*.*.*", "192.0.*.1", "192.0.2", "192.0.2.*/24", "192.0.2.300",
		"192.0.2.0/33", "192.0.2.0/", "/24",
		"192.0.2.0/255.0.255.0", "192.0.2.0/0.0.0.255", "::ffff:192.0.2.1", "::ffff:192.0.2.0/120", "host",
		"192.0.2.1,192.0.2.2",
		"2001:db8::/255.255.255.0", "1.2.3.4.*"} {
		if p, err := ParseClients(in); err == nil {
			t.Errorf("%q is taken for %v", in, p)
		}
	}
}

// TestShareClients: a rule for one client is sent in the form that every release knows, rules for several clients in
// the new form, and no request has both.
func TestShareClients(t *testing.T) {
	w := newWorld(t)
	c := w.client(t, w.bs.URL)
	for _, clients := range [][]string{{"192.0.2.1"}, {"192.0.2.1", "192.0.2.2"}} {
		s, err := c.ExportShareTo(t.Context(), "s", clients, ShareRule{Squash: "none"})
		if err != nil || len(s.Rules) != len(clients) {
			t.Fatal(s, err)
		}
		for i, r := range s.Rules {
			if r != (ShareRule{Client: clients[i], Squash: "none", AnonUID: Nobody, AnonGID: Nobody}) {
				t.Error(r)
			}
		}
	}
	both := NewShareRule{ShareRule{Client: "192.0.2.1"}, []string{"192.0.2.2"}}
	if err := c.call(t.Context(), http.MethodPost, "/v1/shares/s/rules", both, nil); !errors.Is(err, ErrInvalid) {
		t.Error(err)
	}
	if err := c.UnexportShareTo(t.Context(), "s", []string{"192.0.2.1", "192.0.2.2"}); err != nil {
		t.Error(err)
	}
}

func TestSquashedUsersBecomeRootOnlyWithAnonRoot(t *testing.T) {
	w := newWorld(t)
	c := w.client(t, w.bs.URL)

	for fields, want := range map[string]string{
		`"read_only":true`:               "65534:65534",
		`"squash":"root"`:                "65534:65534",
		`"squash":"all"`:                 "65534:65534",
		`"squash":"all","anon_uid":1000`: "1000:65534",
		`"squash":"all","anon_uid":null`: "65534:65534",

		// The Go client of 0.6.0 sends 0 if a program names no ID.
		`"anon_uid":0,"anon_gid":0`:                   "65534:65534",
		`"squash":"none","anon_uid":0,"anon_gid":0`:   "65534:65534",
		`"squash":"all","anon_uid":0,"anon_gid":0`:    "refused",
		`"squash":"all","anon_uid":1000,"anon_gid":0`: "refused",

		`"squash":"all","anon_root":true`:                           "65534:65534",
		`"squash":"all","anon_root":true,"anon_uid":0`:              "0:65534",
		`"squash":"all","anon_root":true,"anon_uid":0,"anon_gid":0`: "0:0",
	} {
		for _, clients := range []string{`"client":"192.0.2.1"`, `"clients":["192.0.2.1"]`} {
			body := json.RawMessage("{" + clients + "," + fields + "}")

			var share Share
			err := c.call(t.Context(), http.MethodPost, "/v1/shares/s/rules", body, &share)

			got := "refused"
			if err == nil {
				got = fmt.Sprintf("%d:%d", share.Rules[0].AnonUID, share.Rules[0].AnonGID)
			} else if !errors.Is(err, ErrInvalid) {
				t.Fatal(err)
			}

			if got != want {
				t.Errorf("%s: expected %s, got %s", body, want, got)
			}
		}
	}
}

func TestGoClientSquashesToNobodyByDefault(t *testing.T) {
	w := newWorld(t)
	c := w.client(t, w.bs.URL)

	share, err := c.ExportShare(t.Context(), "s", ShareRule{Client: "192.0.2.1", Squash: "all"})
	if err != nil {
		t.Fatal(err)
	}

	if r := share.Rules[0]; r.AnonUID != Nobody || r.AnonGID != Nobody {
		t.Errorf("expected the user and the group 65534, got %+v", r)
	}
}

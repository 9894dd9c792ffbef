package api

import (
	"cmp"
	"context"
	"net/netip"
	"testing"
)

func (f *fake) SetShareRule(_ context.Context, _, name string, r NewShareRule) (Share, error) {
	s := Share{Name: name}
	clients := r.Clients
	if clients == nil {
		clients = []string{r.Client}
	}
	for _, c := range clients {
		s.Rules = append(s.Rules, ShareRule{Client: c, Squash: r.Squash, AnonUID: *cmp.Or(r.AnonUID, new(uint32)),
			AnonGID: *cmp.Or(r.AnonGID, new(uint32))})
	}
	return s, nil
}

func (f *fake) UnexportShareTo(context.Context, string, string, []string) error { return nil }

func TestParseClients(t *testing.T) {
	for in, want := range map[string]string{
		"192.0.2.5":                  "192.0.2.5/32",
		"192.0.2.0/24":               "192.0.2.0/24",
		"0.0.0.0/0":                  "0.0.0.0/0",
		"2001:db8::1":                "2001:db8::1/128",
		"2001:db8::/64":              "2001:db8::/64",
		"fe80::1%eth0":               "fe80::1/128",
		"192.0.2.0/255.255.255.0":    "192.0.2.0/24",
		"192.0.2.64/255.255.255.240": "192.0.2.64/28",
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
		"192.0.2.1,192.0.2.2", "192.0.2.5/24", "2001:db8::1/64", "192.0.2.77/255.255.255.240",
		"2001:db8::/255.255.255.0", "1.2.3.4.*"} {
		if p, err := ParseClients(in); err == nil {
			t.Errorf("%q is taken for %v", in, p)
		}
	}
}

func TestGoClientSendsOneRuleForSeveralClients(t *testing.T) {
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
	if err := c.UnexportShareTo(t.Context(), "s", []string{"192.0.2.1", "192.0.2.2"}); err != nil {
		t.Error(err)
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

package cli

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// names is a resolver that knows a few hosts.
func names(_ context.Context, network, host string) (all []netip.Addr, err error) {
	known := map[string][]string{"hv1": {"192.0.2.1"}, "hv2.example.org": {"192.0.2.2", "::ffff:192.0.2.2",
		"2001:db8::2"}, "me": {"127.0.1.1"}, "localhost": {"127.0.0.1"}, "odd": {}}
	if known[host] == nil || network != "ip" {
		return nil, errors.New("no such host")
	}
	for _, a := range known[host] {
		all = append(all, netip.MustParseAddr(a))
	}
	return all, nil
}

func TestClients(t *testing.T) {
	for _, c := range []struct {
		values []string
		want   []namedClient
	}{
		{nil, nil},
		{[]string{"192.0.2.1", "192.0.2.2"}, []namedClient{{"192.0.2.1", "192.0.2.1"}, {"192.0.2.2", "192.0.2.2"}}},
		{[]string{"192.0.2.1, 192.0.2.0/24", "192.0.2.*"}, []namedClient{{"192.0.2.1", "192.0.2.1"}, {"192.0.2.0/24",
			"192.0.2.0/24"}, {"192.0.2.*", "192.0.2.0/24"}}},
		{[]string{"10.0.0.0/255.0.0.0"}, []namedClient{{"10.0.0.0/255.0.0.0", "10.0.0.0/8"}}},
		{[]string{"hv1,hv2.example.org"}, []namedClient{{"hv1", "192.0.2.1"}, {"hv2.example.org", "192.0.2.2"},
			{"hv2.example.org", "2001:db8::2"}}},
		{[]string{"localhost"}, []namedClient{{"localhost", "127.0.0.1"}}},
	} {
		if got, err := clientsOf(t.Context(), c.values, names); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%q: %v %v", c.values, got, err)
		}
	}
	for value, want := range map[string]string{"": "empty", "192.0.2.1,": "empty", " ": "empty",
		"192.0.2.300": "neither an address nor", "*": "neither an address nor",
		"hv9": "no such host", "me": "127.0.1.1", "odd": "no address", "hv1/24": "neither an address nor",
		"*.example.org": "neither an address nor"} {
		got, err := clientsOf(t.Context(), []string{value}, names)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v %v", value, got, err)
		}
	}
}

// TestClientFlags: a repeated flag keeps all its values, and an empty value does not count as a missing flag.
func TestClientFlags(t *testing.T) {
	parse := func(args ...string) (g grammar) {
		t.Helper()
		p, err := kong.New(&g)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Parse(args); err != nil {
			t.Fatal(err)
		}
		return g
	}
	got := parse("share", "export", "s", "--client", "a,b", "--client", "c").Share.Export.Client
	if !slices.Equal(got, []string{"a,b", "c"}) {
		t.Errorf("%q", got)
	}
	for _, command := range []string{"export", "unexport", "unlock"} {
		g := parse("share", command, "s", "--client", "")
		var err error
		switch e := (&env{ctx: t.Context()}); command { // the commands fail before they need a cluster
		case "export":
			err = g.Share.Export.Run(e)
		case "unexport":
			err = g.Share.Unexport.Run(e)
		case "unlock":
			err = g.Share.Unlock.Run(e)
		}
		if err == nil || !strings.Contains(err.Error(), "--client") {
			t.Errorf("%s: %v", command, err)
		}
	}
	if got := parse("share", "unexport", "s").Share.Unexport.Client; len(got) != 0 {
		t.Errorf("%q", got)
	}
}

func TestLockedBytes(t *testing.T) {
	for want, l := range map[string]api.ShareLock{"all": {}, "100-": {Offset: 100}, "100-100": {Offset: 100, Length: 1},
		"0-9": {Length: 10}} {
		if got := lockedBytes(l); got != want {
			t.Errorf("%+v: %s, not %s", l, got, want)
		}
	}
}

package origin

import (
	"net/netip"
	"strings"
	"testing"
)

func networks(list string) (out []netip.Prefix) {
	for s := range strings.FieldsSeq(list) {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}

func only(list string) Set { return Only(networks(list)...) }

func TestHas(t *testing.T) {
	s := only("192.0.2.0/25 2001:db8::/64 fe80::1/128")
	for address, want := range map[string]bool{"192.0.2.127": true, "192.0.2.128": false, "::ffff:192.0.2.1": true,
		"2001:db8::7": true, "2001:db8:1::7": false, "fe80::1%eth0": true, "::c000:201": false} {
		a := netip.MustParseAddr(address)
		if s.Has(a) != want || only("").Has(a) || !(Set{}).Has(a) {
			t.Errorf("%s is judged wrongly", address)
		}
	}
	if only("0.0.0.0/0 ::/0").Has(netip.Addr{}) {
		t.Error("an address that is not known is allowed")
	}
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		s, o Set
		want bool
	}{
		{Set{}, Set{}, true},
		{Set{}, only("10.0.0.0/8"), true},
		{only("0.0.0.0/0"), Set{}, false},
		{only("10.0.0.0/8"), only(""), true},
		{only(""), only("10.0.0.1/32"), false},
		{only("10.0.0.0/8"), only("10.1.0.0/16 10.0.0.1/32"), true},
		{only("10.0.0.0/16"), only("10.0.0.0/8"), false},
		{only("::/0"), only("10.0.0.1/32"), false},
	} {
		if got := c.s.Covers(c.o); got != c.want {
			t.Errorf("%v covers %v: %v", c.s, c.o, got)
		}
	}
}

func TestStableAddress(t *testing.T) {
	own := networks("127.0.0.1/8 127.0.0.9/32 192.0.2.10/32 10.0.0.5/8 192.0.2.5/24 192.0.2.6/24 198.51.100.1/32 " +
		"2001:db8::10/128 2001:db8::5/64")
	for address, want := range map[string]string{"192.0.2.10": "192.0.2.5", "2001:db8::10": "2001:db8::5",
		"192.0.2.6": "192.0.2.6", "192.0.2.77": "192.0.2.77", "198.51.100.1": "198.51.100.1",
		"127.0.0.9": "127.0.0.9"} {
		if got := StableAddress(netip.MustParseAddr(address), own); got.String() != want {
			t.Errorf("%s is taken for %s, and not for %s", address, got, want)
		}
	}
}

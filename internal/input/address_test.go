package input

import (
	"cmp"
	"net/netip"
	"testing"
)

func TestAddressesAreReadAsProgramsWriteThem(t *testing.T) {
	four, six := netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("fd00::1")

	for text, want := range map[string]Address{
		" 10.0.0.5\n":            {IP: four},
		"10.0.0.5:3260":          {IP: four, Port: 3260},
		"10.0.0.5:3260,1":        {IP: four, Port: 3260},
		"10.0.0.5/24":            {IP: four, Network: netip.PrefixFrom(four, 24)},
		"10.0.0.5/255.255.255.0": {IP: four, Network: netip.PrefixFrom(four, 24)},
		"fd00::1":                {IP: six},
		"[fd00::1]":              {IP: six},
		"[fd00::1]:3260,1":       {IP: six, Port: 3260},
		"fd00::1/64":             {IP: six, Network: netip.PrefixFrom(six, 64)},
	} {
		got, err := ParseAddress(text)
		if err != nil || got != want {
			t.Errorf("%q: got %+v and the error %v, want %+v", text, got, err, want)
		}
	}
}

func TestWrongAddressesAreRefusedWithTheirCause(t *testing.T) {
	for text, cause := range map[string]string{
		"10.0.0.5:3260":        "",
		"10.0.0.5/24":          "",
		"10.0.0.5/32":          "",
		"10.0.0.5:3261":        "would be 3260, and not 3261",
		"10.0.0.5/16":          "the network is 10.0.0.0/24",
		"10.0.0.0/24":          "it is a network",
		"10.0.0.5/33":          "from 0 to 32",
		"10.0.0.5/255.0.255.0": "no netmask",
		"10.0.0.5:0":           "from 1 to 65535",
		"10.0.0.010":           "leading zero",
		"10.0.0.600":           "write it as in",
		"fd00::1":              "IPv6 is not supported",
	} {
		a, err := ParseIPv4(text)
		checkCause(t, text, cmp.Or(err, a.CheckPort(3260), a.CheckNetwork(netip.MustParsePrefix("10.0.0.0/24"))), cause)
	}
}

func TestNetworkTakesAnAddressWithItsPort(t *testing.T) {
	for _, text := range []string{"10.0.0.5:51234", "10.0.0.5:3260,1"} {
		got, err := Network(text)
		if err != nil || got.String() != "10.0.0.5/32" {
			t.Errorf("%q: got %v and the error %v, want 10.0.0.5/32", text, got, err)
		}
	}
}

func TestHostPortTakesTheURLOfANode(t *testing.T) {
	for text, want := range map[string]string{
		"office:7443": "office:7443", "https://[fd00::1]:7443/": "[fd00::1]:7443", "office": "", "a@b:7443": "",
	} {
		got, err := HostPort(text)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q and the error %v, want %q", text, got, err, want)
		}
	}
}

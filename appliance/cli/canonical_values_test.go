package cli

import (
	"fmt"
	"maps"
	"regexp"
	"testing"

	"github.com/alecthomas/kong"
)

// canonicalForms has for each struct tag what users type, and what the command must send for it.
var canonicalForms = map[string]map[string]string{
	"networks": {"10.0.0.5:3260,1": "[10.0.0.5]", "10.0.0.0/255.255.255.0": "[10.0.0.0/24]", "[fd00::1]": "[fd00::1]",
		"10.0.0.5,10.1.*.*, @esx": "[10.0.0.5 10.1.0.0/16 @esx]", "any": "[any]", "10.0.0.5,": "[10.0.0.5 ]"},
	"network": {"10.0.0.5/255.255.255.0": "10.0.0.0/24", "10.0.0.5/32": "10.0.0.5/32", "cable": "cable"},
	"ip":      {"10.0.0.5/24": "10.0.0.5", "10.0.0.5:3260,1": "10.0.0.5", "10.0.0.0/24": "10.0.0.0/24"},
	"ip-port": {"10.0.0.5/24": "[10.0.0.5]", "10.0.0.5:7460": "[10.0.0.5:7460]", "[fd00::1]": "[fd00::1]"},
	"host-port": {"https://10.0.0.5:7443/": "[10.0.0.5:7443]", "a.lan:7443, b.lan:7443": "[a.lan:7443 b.lan:7443]",
		"https://a.lan": "[https://a.lan]"},
	"initiator": {"InitiatorName=iqn.1993-08.org.debian:01:A": "iqn.1993-08.org.debian:01:a", "Pve1": "Pve1"},
}

// sentAsTyped has the addresses that need no such tag, with the reason.
var sentAsTyped = map[*regexp.Regexp]string{
	regexp.MustCompile(`^(virtual-address set|home-address add) `): "the leader checks the port and the prefix",
	regexp.MustCompile(`^share \w+ client$`):                       "the command reads them itself",
	regexp.MustCompile(`^(init|join) link$`):                       "package setup reads them on this machine",
	regexp.MustCompile(`^(repository|backup) .*address$`):          "it is a URL or a path",
}

func TestEachAddressIsSentInItsCanonicalForm(t *testing.T) {
	isAddress := regexp.MustCompile(` (address|addresses|subnet|client|link|api|portal|network)$`)
	unused := maps.Clone(canonicalForms)

	eachValue(func(name, kind string, v *kong.Value) {
		delete(unused, kind)

		for text, want := range canonicalForms[kind] {
			got, err := parseValue(v, text)
			if err != nil || fmt.Sprint(got) != want {
				t.Errorf("%s %q: got %v and the error %v, want %s", name, text, got, err, want)
			}
		}

		isCovered := canonicalForms[kind] != nil || !isAddress.MatchString(name)
		for names := range sentAsTyped {
			isCovered = isCovered || names.MatchString(name)
		}

		if !isCovered {
			t.Errorf("%s is sent as it was typed, want a tag of canonicalForms, or a reason in sentAsTyped", name)
		}
	})

	for kind := range unused {
		t.Errorf("no flag has the tag %s, want at least one", kind)
	}
}

func TestTimeoutsAreSentInAFormThatOlderLeadersRead(t *testing.T) {
	got, err := assignments([]string{"a=1,5s", "b=a minute", "c=7d", "d=1,500 s"})

	want := map[string]string{"a": "1.5s", "b": "1m0s", "c": "7d", "d": "1,500 s"}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v and the error %v, want %v", got, err, want)
	}
}

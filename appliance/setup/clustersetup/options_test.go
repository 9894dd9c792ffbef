package clustersetup

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestOptionsThatDoNotFitAreRefused(t *testing.T) {
	two := []string{"pve1", "admin@pve2.example.com"}

	for _, x := range []struct {
		options Options
		want    string // empty: they are valid
	}{
		{Options{Nodes: two, Witness: "-", Pool: []string{"/srv/a=b", "pve2.example.com=/dev/sdb"}}, ""},
		{Options{Nodes: []string{"root@2001:db8::1"}}, ""},
		{Options{Witness: "nas"}, "give both"},
		{Options{Nodes: []string{"my host"}}, "no name of a machine"},
		{Options{Nodes: []string{"o'brien"}}, "no name of a machine"},
		{Options{Nodes: []string{"-v"}}, "no name of a machine"},
		{Options{Nodes: two, Witness: "pve1"}, "named twice"},
		{Options{Nodes: two, Home: []string{"192.0.2.21"}}, "one address for each"},
		{Options{Nodes: two, Home: []string{"192.0.2.21", "192.0.2"}}, "--home: "},
		{Options{Nodes: two, Home: []string{"192.0.2.21", virtual}}, "given twice"},
		{Options{Nodes: two, Pool: []string{"sdb"}}, "neither a whole path"},
		{Options{Nodes: two, Witness: "nas", Pool: []string{"nas=/dev/sdb"}}, "for one of --nodes"},
	} {
		x.options.Virtual = virtual

		err := x.options.Validate()
		if (err == nil) != (x.want == "") || (err != nil && !strings.Contains(err.Error(), x.want)) {
			t.Errorf("%+v: expected %q, got %v", x.options, x.want, err)
		}
	}
}

func TestPluginNeverSharesTheNameOrThePrefixOfAToken(t *testing.T) {
	for want, tokens := range map[string][]api.Access{
		"pms":  {{Name: "prometheus"}, {Name: "k8s", Prefix: "pmsk-"}},
		"pms2": {{Name: "other", Prefix: "pms-old-"}},
		"pms3": {{Name: "pms"}, {Name: "other", Prefix: "pms2-"}},
	} {
		if got := freeTokenName("pms", tokens); got != want {
			t.Errorf("beside %+v: expected %s, got %s", tokens, want, got)
		}
	}
}

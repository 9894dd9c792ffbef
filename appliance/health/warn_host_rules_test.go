package health

import (
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// exportsToNameOf adds the host esx1, and a volume whose export lists that host's initiator.
func (s *site) exportsToNameOf(volume string, h catalog.Host, e catalog.Export) {
	h.Name, h.IQNs = "esx1", []string{"iqn.esx1"}
	e.Volume, e.Initiators = s.volume(volume, InSync, InSync).ID, h.IQNs
	s.State.Hosts, s.State.Exports = map[string]catalog.Host{h.Name: h}, map[ids.Volume]catalog.Export{e.Volume: e}
}

func hostRuleStates() []troubled {
	return []troubled{{"an export ignores the secret of a host", func(s *site) {
		s.exportsToNameOf("vm1", catalog.Host{CHAPUser: "esx1"}, catalog.Export{})
	}}}
}

func TestOnlyAnExportThatAdmitsMoreThanItsHostIsWarnedOf(t *testing.T) {
	from := func(network string) catalog.SourceAddresses {
		return catalog.SourceAddresses{Networks: []netip.Prefix{netip.MustParsePrefix(network)}}
	}
	machine, lan := from("192.0.2.1/32"), from("192.0.2.0/24")
	withCHAP := catalog.Host{CHAPUser: "u", CHAPSecret: []byte("one")}

	for name, c := range map[string]struct {
		owner  string
		host   catalog.Host
		export catalog.Export
		want   int
	}{
		"a host without rules": {"", catalog.Host{}, catalog.Export{}, 0},
		"no addresses":         {"", catalog.Host{From: machine}, catalog.Export{}, 1},
		"more addresses":       {"", catalog.Host{From: machine}, catalog.Export{From: lan}, 1},
		"fewer addresses":      {"", catalog.Host{From: lan}, catalog.Export{From: machine}, 0},
		"a former secret":      {"", withCHAP, catalog.Export{CHAPUser: "u", CHAPSecret: []byte("two")}, 1},
		"the same secret":      {"", withCHAP, catalog.Export{CHAPUser: "u", CHAPSecret: []byte("one")}, 0},
		"a plugin's disk":      {"guest 100", withCHAP, catalog.Export{}, 0},
	} {
		s := newSite()
		s.exportsToNameOf("vm1", c.host, c.export)
		s.Volumes[0].Owner = c.owner

		if got := hostRulesIgnored(s.Facts); len(got) != c.want {
			t.Errorf("%s: expected %d warnings, got %v", name, c.want, got)
		}
	}
}

package setup

import (
	"iter"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
)

func own(networks ...string) (all []Address) {
	for i, n := range networks {
		p := netip.MustParsePrefix(n)
		all = append(all, Address{p.Addr().String(), "eth" + string(rune('0'+i)), p.Masked().String(), p})
	}
	return all
}

// TestConfig: the configuration that each plan makes from the defaults, or the setting that is refused.
func TestConfig(t *testing.T) {
	one, two := own("192.0.2.7/24"), own("192.0.2.7/24", "198.51.100.7/25")
	yes := true
	virtual := func(s string) *string { return &s }
	for name, c := range map[string]struct {
		plan  Plan
		own   []Address
		wrong string // what the finding is about
		want  func(*config.Config)
	}{
		"nothing": {own: one, want: func(*config.Config) {}},
		"its only address": {plan: Plan{Cluster: "192.0.2.7", Portal: "192.0.2.7"}, own: one,
			want: func(*config.Config) {}},
		"one of two": {plan: Plan{Name: "b", Cluster: "198.51.100.7", Portal: "192.0.2.7"}, own: two,
			want: func(c *config.Config) {
				c.Name, c.Address.Cluster, c.Address.Portal = "b", "198.51.100.7:7460", "192.0.2.7:3260"
			}},
		"virtual": {plan: Plan{Virtual: virtual(" 198.51.100.9 ")}, own: two, want: func(c *config.Config) {
			c.Virtual.Portal, c.Virtual.Interface, c.Virtual.Prefix = "198.51.100.9:3260", "eth1", 25
		}},
		"no virtual": {plan: Plan{Virtual: virtual("")}, own: two, want: func(*config.Config) {}},
		"shares": {plan: Plan{Shares: &yes}, own: two, want: func(c *config.Config) {
			c.Address.NFS, c.Address.Portmap = "0.0.0.0:2049", "0.0.0.0:111"
		}},
		"virtual elsewhere":   {plan: Plan{Virtual: virtual("203.0.113.1")}, own: two, wrong: "virtual.portal"},
		"virtual is no IP":    {plan: Plan{Virtual: virtual("here")}, own: two, wrong: "virtual.portal"},
		"a name with a blank": {plan: Plan{Name: "node 1"}, own: two, wrong: "name"},
		"a wrong address":     {plan: Plan{Cluster: "192.0.2"}, own: two, wrong: "address.cluster"},
		"a part of a path":    {plan: Plan{Pools: []string{"srv"}}, own: two, wrong: "pools"},
		"a pool twice":        {plan: Plan{Pools: []string{"/srv", "/srv/"}}, own: two, wrong: "file"},
		"a trailing slash": {plan: Plan{Pools: []string{"/srv/pool/"}}, own: two,
			want: func(c *config.Config) { c.Pools = []string{"/srv/pool"} }},
		"a witness alone": {plan: Plan{Witness: true}, own: two, wrong: "witness"},
		"a witness": {plan: Plan{Witness: true, Join: "t", Pools: []string{"/srv"}}, own: two,
			want: func(*config.Config) {}},
	} {
		file := config.Default()
		file.Name = "a"
		got, wrong := c.plan.config(file, c.own)
		if c.wrong != "" {
			if len(wrong) != 1 || wrong[0].About != c.wrong {
				t.Errorf("%s: %+v", name, wrong)
			}
			continue
		}
		c.want(&file)
		a, err := file.Text()
		if err != nil {
			t.Fatal(err)
		}
		b, err := got.Text()
		if err != nil || len(wrong) > 0 || string(a) != string(b) {
			t.Errorf("%s: %v %v\n%s", name, err, wrong, strings.TrimPrefix(string(b), string(a)))
		}
	}
}

// TestAdoptVirtualAddress: a machine that joins gets the cluster's virtual address, on the interface that is in its
// network.
func TestAdoptVirtualAddress(t *testing.T) {
	for reported, want := range map[string]struct{ portal, on, wrong string }{
		"":                  {"", "", ""}, // the cluster has none: the one in the file is from an earlier attempt
		"192.0.2.9:3260":    {"192.0.2.9:3260", "eth9", ""},
		"198.51.100.9:3261": {"198.51.100.9:3261", "eth1", ""},
		"127.0.0.9:3260":    {"127.0.0.9:3260", "", ""},
		"203.0.113.1:3260": {"", "",
			"203.0.113.1 is in none of this machine's networks (192.0.2.0/24, 198.51.100.0/25)"},
	} {
		c := config.Default()
		c.Virtual.Portal, c.Virtual.Interface = "192.0.2.9:3260", "eth9"
		err := adoptVirtualAddress(&c, reported, own("192.0.2.7/24", "198.51.100.7/25"))
		if want.wrong != "" {
			if err == nil || !strings.Contains(err.Error(), want.wrong) {
				t.Errorf("%s: %v", reported, err)
			}
		} else if err != nil || c.Virtual.Portal != want.portal || c.Virtual.Interface != want.on {
			t.Errorf("%s: %v, %+v", reported, err, c.Virtual)
		}
	}
}

// TestQueryClusterSettings: only the storage nodes of a cluster know its virtual address. If none of them answers, the
// machine cannot join, rather than use the address in its own file.
func TestQueryClusterSettings(t *testing.T) {
	const portal = "192.0.2.9:3260"
	here, none := nodeResponse{Portal: portal, Shares: 2049}, nodeResponse{}
	storage, witness := nodeResponse{Electable: true}, nodeResponse{}
	for name, c := range map[string]struct {
		virtual, report []nodeResponse
		portal          string
		known, refused  bool
	}{
		"a storage node has it": {virtual: []nodeResponse{none, here}, portal: portal, known: true},
		"there is none": {[]nodeResponse{none, none}, []nodeResponse{storage, witness}, "", true,
			false},
		"a witness alone knows the question": {[]nodeResponse{none}, []nodeResponse{storage, witness, storage}, "",
			false, false},
		"nobody knows the question": {nil, []nodeResponse{storage}, "", false, false},
		"a witness alone answers":   {[]nodeResponse{none}, []nodeResponse{witness}, "", false, true},
		"nobody answers":            {refused: true},
	} {
		got, known, err := queryClusterSettings(func(method string) iter.Seq[nodeResponse] {
			return slices.Values(map[string][]nodeResponse{"virtual": c.virtual, "report": c.report}[method])
		})
		if got.Portal != c.portal || (got.Shares != 0) != (c.portal != "") || known != c.known ||
			(err != nil) != c.refused {
			t.Errorf("%s: %+v, %v, %v", name, got, known, err)
		}
	}
}

// TestEnableNFS: a machine that joins a cluster serves shares if the cluster does. An address in the machine's own file
// takes precedence.
func TestEnableNFS(t *testing.T) {
	for _, c := range []struct {
		portal, file string
		port         uint16
		want         string
	}{
		{"0.0.0.0:3260", "", 2049, "0.0.0.0:2049"}, {"192.0.2.7:3260", "", 2050, "192.0.2.7:2050"},
		{"0.0.0.0:3260", "", 0, ""}, {"0.0.0.0:3260", "0.0.0.0:2051", 2049, "0.0.0.0:2051"},
	} {
		cfg := config.Default()
		cfg.Address.Portal, cfg.Address.NFS, cfg.Address.Portmap = c.portal, c.file, ""
		if isNew := enableNFS(&cfg, c.port); cfg.Address.NFS != c.want || isNew != (c.want != c.file) ||
			isNew != (cfg.Address.Portmap != "") {
			t.Errorf("%+v: %+v", c, cfg.Address)
		}
	}
}

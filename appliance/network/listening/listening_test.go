package listening

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// twoNodes have an office network, the bridge of Docker, a cable in their files, and one that they do not use.
func twoNodes() (*catalog.State, map[ids.Node]Report) {
	st := &catalog.State{Upgraded: catalog.Version, Nodes: map[ids.Node]catalog.Node{}}
	reports := map[ids.Node]Report{}
	for _, i := range []byte{1, 2} {
		at := func(format string) string { return fmt.Sprintf(format, i) }
		st.Nodes[ids.Node{i}] = catalog.Node{ID: ids.Node{i}, Name: at("n%d"), Address: at("192.0.2.%d:7460"),
			Version: catalog.Version, Links: []string{at("10.0.1.%d/24")}}
		reports[ids.Node{i}] = Report{Own: catalog.Node{Links: []string{at("192.0.2.%d/24"), "172.17.0.1/16",
			at("10.0.1.%d/24"), at("10.0.2.%d/24")}}.Cables()}
	}
	return st, reports
}

func TestCableFor(t *testing.T) {
	st, reports := twoNodes()
	for _, x := range []struct {
		subnet string
		used   *bool
		ends   int
		err    error
	}{
		{"10.0.2.0/24", new(true), 2, nil},
		{"10.0.2.1/24", new(true), 2, nil},
		{"10.0.2.0/24", new(false), 0, nil},
		{"10.0.2.0/24", nil, 0, api.ErrInvalid},
		{"10.0.2.1", new(true), 0, api.ErrInvalid},
		{"192.0.2.0/24", new(true), 0, api.ErrConflict},
		{"172.17.0.0/16", new(true), 0, api.ErrConflict},
		{"10.0.1.0/24", new(false), 0, api.ErrConflict},
	} {
		c, err := cableFor(st, reports, api.SetCable{Subnet: x.subnet, Used: x.used})
		if !errors.Is(err, x.err) || len(c.Ends) != x.ends {
			t.Errorf("%s: %+v, %v", x.subnet, c, err)
		}
	}
}

func TestSingleAddressesOfARoutedMeshBecomeEndsOfTheNamedSubnet(t *testing.T) {
	st, reports := twoNodes()
	for id, report := range reports {
		report.Own = append(report.Own, netip.MustParsePrefix(fmt.Sprintf("10.15.15.%d/32", id[0])),
			netip.MustParsePrefix(fmt.Sprintf("fd00::%d/128", id[0])))
		reports[id] = report
	}

	for subnet, want := range map[string][]string{
		"10.15.15.0/24": {"10.15.15.1/24", "10.15.15.2/24"},
		"fd00::/64":     {"fd00::1/64", "fd00::2/64"},
		"10.15.15.1/32": nil, // It has only one node.
		"10.0.0.0/16":   nil, // Ordinary cables keep their own subnets.
		"0.0.0.0/0":     nil, // It includes the network of the cluster.
	} {
		command, err := cableFor(st, reports, api.SetCable{Subnet: subnet, Used: new(true)})

		var got []string
		for _, end := range command.Ends {
			got = append(got, end.Address)
		}

		if !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%s: expected the ends %v, got %v and the error %v", subnet, want, got, err)
		}
	}
}

func TestPortFor(t *testing.T) {
	st, _ := twoNodes()
	expect := func(when string, on bool, port int, want uint16, refusal error) {
		t.Helper()
		got, err := portFor(st, api.SetNFS{On: &on, Port: port})
		if !errors.Is(err, refusal) || err == nil && got != want {
			t.Errorf("%s: %d, %v", when, got, err)
		}
	}
	expect("at first", true, 0, 2049, nil)
	expect("too large", true, 1<<16, 0, api.ErrInvalid)
	n := st.Nodes[ids.Node{2}]
	n.NFS = "192.0.2.2:2050"
	st.Nodes[n.ID] = n
	expect("a file has a port", true, 0, 2050, nil)
	st.Listening.NFS = 2050
	expect("off", false, 0, 0, nil)
	st.Volumes = map[ids.Volume]catalog.Volume{{1}: {ID: ids.Volume{1}, Name: "iso"}}
	st.Shares = map[ids.Volume]catalog.ShareExport{{1}: {Rules: []catalog.ShareRule{{}}}}
	expect("off with clients", false, 0, 0, api.ErrConflict)
	expect("another port with clients", true, 2049, 0, api.ErrConflict)
	expect("again", true, 0, 2050, nil)
}

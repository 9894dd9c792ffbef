package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestFollowersAreUpgradedBeforeTheLeader(t *testing.T) {
	for _, c := range []struct{ releases, node, want string }{
		{"111", "", "c"},
		{"112", "", "b"},
		{"122", "", "a"},
		{"222", "", ""},
		{"111", "a", "a"},
		{"1", "x", `there is no node "x" (pmsapp node list shows them)`},
	} {
		var s api.Status
		for i, release := range c.releases {
			s.Nodes = append(s.Nodes, api.Node{Name: string(rune('a' + i)), Leader: i == 0, Version: string(release)})
		}

		got, err := nextToUpgrade(s, c.node, "2")
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("with the releases %s and the node %q: got %q, want %q", c.releases, c.node, got, c.want)
		}
	}
}

func TestRefusedReleaseNamesTheNextStep(t *testing.T) {
	const floor, previous, newest = catalog.Floor, catalog.OldestProgram, catalog.Version
	cluster := func(version, a, b int) api.Upgrade {
		return api.Upgrade{Version: version, Nodes: map[string]int{"a": a, "b": b}}
	}

	for name, c := range map[string]struct {
		upgrade api.Upgrade
		want    string // a part of the error; empty: there is none
	}{
		"the previous release":        {cluster(previous, previous, previous), ""},
		"a mixture at the floor":      {cluster(floor, previous, newest), ""},
		"a catalog below the floor":   {cluster(floor-1, previous, previous), "pmsapp cluster upgrade finish"},
		"a node of an older release":  {cluster(floor, previous, previous-1), "release of b is too old"},
		"an older release everywhere": {cluster(floor-1, floor-1, floor-1), "stop pmsApp on all nodes"},
		"the first release":           {api.Upgrade{}, "stop pmsApp on all nodes"},
		"a later, finished upgrade":   {cluster(newest+1, newest+1, newest+1), "install the release that the others"},
	} {
		err := checkRelease(c.upgrade)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.want)
		}
	}
}

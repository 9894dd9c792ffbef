package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestUpgradable: which node is upgraded next, and which upgrades are refused.
func TestUpgradable(t *testing.T) {
	cluster := func(releases ...string) api.Status {
		s := api.Status{Leader: "a"}
		for i, r := range releases {
			name := string(rune('a' + i))
			s.Nodes = append(s.Nodes, api.Node{Name: name, State: "alive", Voter: true, Leader: i == 0, Version: r})
		}
		return s
	}
	for name, c := range map[string]struct {
		s    api.Status
		u    api.Upgrade
		node string
		base int    // the version of the catalog that the release before knows
		want string // the next node, or a part of the error
	}{
		"followers first":              {cluster("1", "1", "1"), api.Upgrade{Version: 3}, "", 3, "c"},
		"then the others":              {cluster("1", "1", "2"), api.Upgrade{Version: 3}, "", 3, "b"},
		"the leader last":              {cluster("1", "2", "2"), api.Upgrade{Version: 3}, "", 3, "a"},
		"all have it":                  {cluster("2", "2", "2"), api.Upgrade{Version: 3}, "", 3, ""},
		"one that is named":            {cluster("1", "1", "1"), api.Upgrade{Version: 3}, "a", 3, "a"},
		"no such node":                 {cluster("1"), api.Upgrade{Version: 3}, "x", 3, `there is no node "x"`},
		"back after the upgrade's end": {cluster("2", "2"), api.Upgrade{Version: 8}, "b", 3, "older than the release"},
		"two releases at once": {cluster("1", "1"), api.Upgrade{Version: 3, Nodes: map[string]int{"a": 3, "b": 4}}, "",
			4,
			"a has a release that is too old"},
		"from a release with no upgrade to finish": {cluster("1", "1"), api.Upgrade{Version: 3}, "", 3, "b"},
		"while some nodes have the new one": {cluster("1", "2"), api.Upgrade{Version: 3,
			Nodes: map[string]int{"a": 3, "b": 7}}, "", 3, "a"},
		"the one before not finished": {
			cluster("2", "2"), api.Upgrade{Version: 3, Nodes: map[string]int{"a": 4, "b": 4}}, "", 4,
			"the upgrade before is not finished"},
	} {
		t.Run(name, func(t *testing.T) {
			next, err := upgradable(c.s, c.u, c.node, program{"2", c.base, 7})
			if err != nil {
				next = err.Error()
			}
			if next != c.want && (err == nil || !strings.Contains(next, c.want)) {
				t.Errorf("%q instead of %q", next, c.want)
			}
		})
	}
}

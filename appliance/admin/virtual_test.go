package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/health"
)

func TestVirtualWarnings(t *testing.T) {
	const a, b = "192.0.2.10:3260", "192.0.2.100:3260"
	for _, c := range []struct {
		name  string
		views map[string]health.VirtualView
		want  []string // a part of each warning
	}{
		{"none", map[string]health.VirtualView{"n1": {}, "n2": {}}, nil},
		{"the same", map[string]health.VirtualView{"n1": {Portal: a}, "n2": {Portal: a}}, nil},
		{"one has none", map[string]health.VirtualView{"n1": {Portal: a}, "n2": {}, "n3": {Portal: a}},
			[]string{a + " on n1, n3; none on n2"}},
		{"a slip", map[string]health.VirtualView{"n1": {Portal: a}, "n2": {Portal: b}},
			[]string{b + " on n2; " + a + " on n1"}},
		{"faults", map[string]health.VirtualView{"n2": {Portal: a, Fault: "two"}, "n1": {Portal: a, Fault: "one"}},
			[]string{"node n1, virtual address " + a + ": one", "node n2, virtual address " + a + ": two"}},
	} {
		got := virtualWarnings(c.views)
		if len(got) != len(c.want) || slices.ContainsFunc(c.want,
			func(w string) bool { return !strings.Contains(strings.Join(got, "\n"), w) }) {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}

package cli

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestVerdict: with --check, the exit status reports warnings, except those of ignored kinds.
func TestVerdict(t *testing.T) {
	two := api.Status{Alerts: []api.Alert{{Kind: "upgrade"}, {Kind: "pool-full"}}, Warnings: []string{"a", "b"}}
	for _, c := range []struct {
		f    alertFlags
		s    api.Status
		want string
	}{
		{alertFlags{}, two, ""},
		{alertFlags{Check: true}, api.Status{}, ""},
		{alertFlags{Check: true}, two, "status has warnings: 2 (upgrade, pool-full)"},
		{alertFlags{Check: true, Ignore: []string{"upgrade"}}, two, "status has warnings: 1 (pool-full)"},
		{alertFlags{Check: true, Ignore: []string{"upgrade", "pool-full"}}, two, ""},
	} {
		got := ""
		if err := c.f.verdict(c.s); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%+v: %q, not %q", c.f, got, c.want)
		}
	}
}

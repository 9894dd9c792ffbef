package admin

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestChangedExportNamesTheHostsThatItShutsOut(t *testing.T) {
	sessions := []api.Session{{Host: "pve1", Initiator: "iqn.a"}, {Host: "pve1", Initiator: "iqn.a"},
		{Initiator: "iqn.b"}}

	for _, c := range []struct{ initiators, want []string }{
		{nil, nil},
		{[]string{"IQN.A"}, []string{"iqn.b"}},
		{[]string{"iqn.c"}, []string{"iqn.b", "pve1"}},
	} {
		shutOut := sessionsShutOut(slices.Clone(sessions), api.LUN{Initiators: c.initiators}, nil)
		if got := hostsOf(shutOut, ""); !slices.Equal(got, c.want) {
			t.Errorf("an export to %q shuts out %q, want %q", c.initiators, got, c.want)
		}
	}
}

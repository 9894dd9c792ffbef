package grants

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestNarrowedExportKeepsTheInnocentAndAdmitsNobodyElse(t *testing.T) {
	hosts := []string{"esx", "pve"}
	mixed := api.NewExport{Hosts: hosts, Initiators: []string{"iqn.a"}, CHAPUser: "a", CHAPSecret: "first-secret"}
	ofHosts := api.NewExport{Hosts: hosts, ReadOnlyHosts: &[]string{"esx"}}

	for name, c := range map[string]struct {
		export  api.NewExport
		revoked []right
		want    *api.NewExport
	}{
		"nothing":            {mixed, nil, &mixed},
		"the only initiator": {mixed, rightsOf(initiatorRight, "iqn.a"), &api.NewExport{Hosts: hosts}},
		"its secret":         {mixed, hashedRights(secretRight, "first-secret"), &api.NewExport{Hosts: hosts}},
		"a read-only host":   {ofHosts, rightsOf(hostRight, "esx"), &api.NewExport{Hosts: []string{"pve"}}},
		"all hosts":          {ofHosts, rightsOf(hostRight, hosts...), nil},
	} {
		st := &catalog.State{}
		for _, r := range c.revoked {
			g := grant{owner{kind: export, name: "vm"}, r}
			st.Revocations.Volumes = append(st.Revocations.Volumes, g.digest())
		}

		got, _ := RecordOf(st).Narrow("vm", c.export)
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("after revoking %s: expected another export (-want +got):\n%s", name, diff)
		}
	}
}

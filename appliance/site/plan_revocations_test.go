package site

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestNarrowedExportKeepsTheInnocentAndAdmitsNobodyElse(t *testing.T) {
	hosts := []string{"esx", "pve"}
	mixed := api.NewExport{Hosts: hosts, Initiators: []string{"iqn.a"}, CHAPUser: "a", CHAPSecret: "first-secret"}
	ofHosts := api.NewExport{Hosts: hosts, ReadOnlyHosts: &[]string{"esx"}}

	stateWith := func(e catalog.Export) *catalog.State {
		return &catalog.State{Volumes: map[ids.Volume]catalog.Volume{{1}: {Name: "vm"}},
			Exports: map[ids.Volume]catalog.Export{{1}: e}}
	}
	whole := catalog.Export{Hosts: []catalog.ExportHost{{Name: "esx"}, {Name: "pve"}}, Initiators: []string{"iqn.a"},
		CHAPSecret: []byte("first-secret")}

	for name, c := range map[string]struct {
		export api.NewExport
		revoke func(*catalog.Export)
		want   *api.NewExport
	}{
		"nothing":            {mixed, func(*catalog.Export) {}, &mixed},
		"the only initiator": {mixed, func(e *catalog.Export) { e.Initiators = nil }, &api.NewExport{Hosts: hosts}},
		"its secret":         {mixed, func(e *catalog.Export) { e.CHAPSecret = nil }, &api.NewExport{Hosts: hosts}},
		"all hosts":          {ofHosts, func(e *catalog.Export) { e.Hosts = nil }, nil},

		"a read-only host": {ofHosts, func(e *catalog.Export) { e.Hosts = e.Hosts[1:] },
			&api.NewExport{Hosts: []string{"pve"}}},
	} {
		left := whole
		c.revoke(&left)

		st := stateWith(left)
		st.Revocations, _ = grants.Compare(stateWith(whole), st).Revocations()

		got, _ := narrowExport(grants.RecordOf(st), "vm", c.export)
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("after revoking %s: expected another export (-want +got):\n%s", name, diff)
		}
	}
}

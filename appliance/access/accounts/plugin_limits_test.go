package accounts

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestPluginCannotTakeAnExportFromAForeignHost(t *testing.T) {
	st, v := catalog.Empty(), catalog.Volume{ID: ids.Volume{1}, Name: "pve-1"}
	st.Upgraded, st.Volumes[v.ID] = catalog.Version, v
	st.APITokens = []catalog.APIToken{{Name: "pve", Prefix: "pve-", Digest: []byte{1}, Hosts: []string{"own"}}}
	who := api.Caller{Name: "pve", Prefix: "pve-", Digest: []byte{1}}

	for host, want := range map[string]error{"own": nil, "foreign": api.ErrRole} {
		st.Exports[v.ID] = catalog.Export{Volume: v.ID, Hosts: []catalog.ExportHost{{Name: host}}}

		if err := mayReach(st, who, api.Reach{HostsOf: []string{v.Name}}); !errors.Is(err, want) {
			t.Errorf("exported to %s: expected the error %v, got %v", host, want, err)
		}
	}
}

package luns

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestHostsAreProposedOnlyAfterTheUpgrade(t *testing.T) {
	st, v := catalog.Empty(), catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	names := []string{"iqn.2026-11.test:esx1"}
	st.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: names}}
	st.Exports[v.ID] = catalog.Export{Volume: v.ID, Initiators: names}

	for upgraded, want := range map[int]bool{catalog.ExportHostsSince - 1: false, catalog.ExportHostsSince: true} {
		st.Upgraded = upgraded

		hosts, text := hostsToPropose(st, v), proposal(st, api.Harm{Initiators: names})
		if (len(hosts) > 0) != want || strings.Contains(text, "--host") != want {
			t.Errorf("version %d: expected the host to be proposed: %v, got %q and %q", upgraded, want, hosts, text)
		}
	}
}

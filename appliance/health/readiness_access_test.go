package health

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOnlyCopyForbidsMaintenanceOnlyForHostsThatNeedNotWait(t *testing.T) {
	for _, c := range []struct {
		name                     string
		wanted                   int
		isExported               bool
		refusals, adminsRefusals int
	}{
		{"one replica, no access", 1, false, 0, 0},
		{"degraded, no access", 2, false, 0, 0},
		{"one replica with a host", 1, true, 1, 0},
		{"degraded with a host", 2, true, 1, 1},
	} {
		f := sceneOf("a b w").volume("v", "a").that(func(v *Volume) { v.Wanted = c.wanted }).facts()
		for i := range f.Nodes {
			f.Nodes[i].Machine, f.Nodes[i].Virtual = &Machine{}, &VirtualView{} // It answers.
		}

		f.State.Exports, f.State.Maps = map[ids.Volume]catalog.Export{}, nil
		if c.isExported {
			f.State.Exports[f.Volumes[0].ID] = catalog.Export{}
		}

		got := Readiness(f, f.Leader, Maintain)
		if len(got.Refusals) != c.refusals || len(got.ForAdmin().Refusals) != c.adminsRefusals {
			t.Errorf("%s: expected %d refusals, %d of them for an admin, got %+v", c.name, c.refusals,
				c.adminsRefusals, got.Refusals)
		}

		line := strings.Join(f.StopsWithLeader(), " ")
		if f.FailoverRemedy() != "" || strings.Contains(line, "only good copy of v") != c.isExported {
			t.Errorf("%s: expected figures, and a line only if it has a host, got %q and %q", c.name,
				f.FailoverRemedy(), line)
		}
	}
}

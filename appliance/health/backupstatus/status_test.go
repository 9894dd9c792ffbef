package backupstatus

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestMaintenance: a repository cannot be reached while its node is in maintenance. That is trouble only when the
// maintenance is overdue.
func TestMaintenance(t *testing.T) {
	st, n := catalog.Empty(), catalog.Node{ID: ids.NewNode(), Name: "node1"}
	st.Nodes, st.Maintenance = map[ids.Node]catalog.Node{n.ID: n}, n.ID
	r := catalog.Repository{Node: n.Name,
		Failures: []catalog.JobFailure{{Cause: catalog.CauseUnreachable}}}
	for _, st.Window.Overdue = range []bool{false, true} {
		if _, fails := JobFailure(st, r); fails != st.Window.Overdue {
			t.Errorf("overdue is %v, and trouble %v", st.Window.Overdue, fails)
		}
	}
}

func TestRestoreThatFailedBeforeTheUpgradeNamesNoFiles(t *testing.T) {
	stored := catalog.JobFailure{Job: catalog.JobRestore, Text: `the backup cannot be read in "/ledger" and 3 more`}

	const want = "the backup cannot be read in (hidden)"
	if got := jobFailureOf(catalog.Repository{}, stored).Error; got != want {
		t.Errorf("expected %q, got %q", want, got)
	}
}

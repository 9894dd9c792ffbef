package filerestore

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// TestDroppedSafetySnapshot: a restore that changes nothing keeps no snapshot, and its answer names none.
func TestDroppedSafetySnapshot(t *testing.T) {
	for _, c := range []struct {
		report restore.Report
		want   bool
	}{
		{restore.Report{Same: 5, Newer: restore.Names{Count: 1}}, false},
		{restore.Report{Files: 1}, true},
		{restore.Report{Files: 1, Added: 1}, false},
		{restore.Report{Files: 2, Added: 1}, true},
		{restore.Report{Set: 1}, true},
		{restore.Report{Deleted: 1}, true},
	} {
		if got := hasReplaced(c.report); got != c.want {
			t.Errorf("%+v: %v", c.report, got)
		}
	}
	for _, needless := range []bool{false, true} {
		x := &restoreJob{done: make(chan struct{}), out: api.RollbackResult{Before: "before"}, safetyDropped: needless}
		close(x.done)
		if out, err := x.awaitResult(t.Context()); err != nil || (out.Before == "") != needless {
			t.Errorf("needless %v: %+v, %v", needless, out, err)
		}
	}
}

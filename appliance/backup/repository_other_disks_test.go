package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestFindOtherDisks: the leader looks only at directories whose repository is missing, and causes a warning.
func TestFindOtherDisks(t *testing.T) {
	st := catalog.Empty()
	st.Upgraded, st.Repositories = catalog.Version, map[ids.ID]catalog.Repository{}
	add := func(name, address string, isRemovable bool, cause catalog.FailureCause) {
		r := catalog.Repository{ID: ids.ID{byte(len(st.Repositories) + 1)},
			Failures: []catalog.JobFailure{{Cause: cause}},
			Name:     name, Node: "a", Address: address,
			Removable: isRemovable}
		st.Repositories[r.ID] = r
	}
	add("swapped", "/mnt/a", false, catalog.CauseNotThere)
	add("unmounted", "/mnt/b", false, catalog.CauseNotThere)
	add("full", "/mnt/c", false, catalog.CauseFull)
	add("bucket", "s3://host/bucket", false, catalog.CauseNotThere)
	add("in-the-safe", "/mnt/d", true, catalog.CauseNotThere)
	add("overdue", "/mnt/d", true, catalog.CauseNotThere)
	late := warning.BackupOverdue.About(warning.Repository("overdue"),
		warning.LateBackups{Volumes: warning.VolumesOf([]string{"vm1"})})
	alarm := warning.MatchAlarms([]warning.Warning{late}, st)[0].Next
	alarm.Since = time.Now()
	st.Alarms = map[string]catalog.Alarm{alarm.Key(): alarm}
	got := findOtherDisks(st, func(r catalog.Repository) bool { return r.Name != "unmounted" })
	if !slices.Equal(got, []string{"overdue", "swapped"}) {
		t.Error(got)
	}
}

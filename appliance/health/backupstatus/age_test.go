package backupstatus

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestBackupsAreAsOldAsThoseOfTheMostNeglectedVolume(t *testing.T) {
	erp, mail, nas, nightly := ids.Volume{1}, ids.Volume{2}, ids.ID{3}, ids.ID{4}
	night := time.Date(2027, 1, 5, 2, 0, 0, 0, time.UTC)
	noon := night.Add(10 * time.Hour)

	backup := func(name string, at time.Time, by ids.ID) catalog.LastBackup {
		return catalog.LastBackup{Snapshot: ids.ID{9}, Name: name, Time: at, Schedule: by}
	}
	scheduled, manual := backup("nightly", night, nightly), backup("manual", noon, ids.ID{})

	type last = map[ids.Volume]catalog.LastBackup

	for name, c := range map[string]struct {
		last          last
		hasNoSchedule bool
		want          Age
	}{
		"one volume is backed up by hand": {last{erp: manual, mail: scheduled}, false, Age{night, "nightly", nil}},
		"that backup is deleted":          {last{mail: scheduled}, false, Age{night, "nightly", []string{"erp"}}},
		"the schedule has not run yet":    {last{erp: manual}, false, Age{}},
		"all are backed up by hand":       {last{erp: manual, mail: manual}, false, Age{noon, "manual", nil}},
		"the only backup is deleted":      {nil, false, Age{}},
		"there is no schedule":            {last{mail: manual}, true, Age{noon, "manual", nil}},
		"there is neither":                {nil, true, Age{}},
	} {
		st := &catalog.State{Volumes: map[ids.Volume]catalog.Volume{
			erp: {ID: erp, Name: "erp"}, mail: {ID: mail, Name: "mail"}}}
		if !c.hasNoSchedule {
			st.Schedules = map[ids.ID]catalog.Schedule{nightly: {ID: nightly, Volumes: []string{"*"}, BackupTo: nas}}
		}

		r := catalog.Repository{ID: nas, Last: c.last, LastRun: catalog.CompleteRun{Name: "manual", Time: noon}}
		if diff := cmp.Diff(c.want, AgeOfScheduled(st, r)); diff != "" {
			t.Errorf("%s: expected another age (-want +got):\n%s", name, diff)
		}
	}
}
